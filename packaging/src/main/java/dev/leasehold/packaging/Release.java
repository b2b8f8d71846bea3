// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.packaging;

import java.time.Instant;
import java.util.Locale;

/**
 * The version, time and architecture of the packages.
 *
 * @param projectVersion as in the pom, e.g. {@code 0.1.0-SNAPSHOT}
 * @param time the modification time of every file, so that the same sources give the same packages
 * @param machine the architecture of the Java runtime image
 */
public record Release(String projectVersion, Instant time, Machine machine) {

  /**
   * An architecture under the names that packages give it.
   *
   * @param debian as Debian calls it
   * @param rpm as RPM calls it
   */
  public record Machine(String debian, String rpm) {
    /**
     * Returns the architecture of the running JVM.
     *
     * @throws IllegalStateException if it is neither amd64 nor aarch64; no other was ever tested
     */
    public static Machine current() {
      String arch = System.getProperty("os.arch", "");
      return switch (arch) {
        case "amd64" -> new Machine("amd64", "x86_64");
        case "aarch64" -> new Machine("arm64", "aarch64");
        default -> throw new IllegalStateException("no packages are made on " + arch);
      };
    }
  }

  /** Returns the package version, in which a tilde sorts a snapshot before its release. */
  public String version() {
    return projectVersion.toLowerCase(Locale.ROOT).replace('-', '~');
  }
}

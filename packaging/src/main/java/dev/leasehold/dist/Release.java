// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.dist;

import java.time.Instant;
import java.util.Locale;

/**
 * What is packaged.
 *
 * @param projectVersion as in the pom, e.g. {@code 0.1.0-SNAPSHOT}
 * @param time of every file in it, so that the same sources give the same packages
 * @param machine what its runtime image runs on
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
     * That of the running JVM.
     *
     * @throws IllegalStateException on another one, for which nothing was ever tested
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

  /** A tilde sorts a snapshot before its release, with both package managers. */
  public String version() {
    return projectVersion.toLowerCase(Locale.ROOT).replace('-', '~');
  }
}

// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli;

import dev.leasehold.linux.Scripts;

/** The version of this program. */
public final class Version {
  /** The version number, which Maven copies from the parent POM into the resource. */
  public static final String TEXT = Scripts.text(Version.class, "version.txt").strip();

  private Version() {}

  /** Describes the Java runtime in one line. */
  static String java() {
    return "Java %s (%s) in %s"
        .formatted(
            Runtime.version(), System.getProperty("java.vendor"), System.getProperty("java.home"));
  }
}

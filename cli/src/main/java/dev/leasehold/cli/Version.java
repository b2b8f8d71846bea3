// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli;

/** The version of this program. */
public final class Version {
  /** The version number. {@code CommandLineTest} checks that it is the project's version. */
  public static final String TEXT = "0.5.0";

  private Version() {}

  /** Describes the Java runtime in one line. */
  static String java() {
    return "Java %s (%s) in %s"
        .formatted(
            Runtime.version(), System.getProperty("java.vendor"), System.getProperty("java.home"));
  }
}

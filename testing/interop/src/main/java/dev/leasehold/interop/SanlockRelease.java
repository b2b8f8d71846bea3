// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.interop;

import dev.leasehold.testkit.Needs;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Assumptions;

/**
 * A release of the C program: the installed one, or one of a later Debian, unpacked beside it and
 * started with its own libraries (docs/spec/sanlock-5.md).
 */
public enum SanlockRelease {
  /** Debian 12 has 3.8.5. */
  INSTALLED(""),
  /** Debian 13 has 3.9.5. */
  TRIXIE("trixie"),
  /** 5.1.1 or later: the first one that makes areas in another format. */
  SID("sid");

  private static final String LOADER = "lib64/ld-linux-x86-64.so.2";

  private final String suite;

  SanlockRelease(String suite) {
    this.suite = suite;
  }

  /**
   * Skips the test unless this release can be started. A later release is fetched and unpacked when
   * it is needed for the first time on a machine.
   */
  public void need() {
    Programs.needSanlock();
    if (this == INSTALLED) {
      return;
    }
    if (Needs.find("apt-get").isEmpty() || !"amd64".equals(System.getProperty("os.arch"))) {
      Assumptions.abort("needs apt-get and an amd64 machine");
    }
    Programs.Result unpacked = unpacked();
    if (unpacked.status() != 0) {
      Assumptions.abort("needs sanlock of Debian " + suite + ": " + unpacked.output());
    }
  }

  /** Prints where it is; that takes long only the first time. */
  private Programs.Result unpacked() {
    Path script = Path.of(System.getProperty("leasehold.root"), "testing", "lab", "packages.sh");
    return Programs.run(Map.of(), List.of(script.toString(), suite));
  }

  /** How the program is started; its own words follow. */
  public List<String> command() {
    if (this == INSTALLED) {
      return Programs.resolve(List.of("sanlock"));
    }
    Path root = Path.of(unpacked().output().strip());
    return List.of(
        root.resolve(LOADER).toString(),
        "--library-path",
        root.resolve("usr/lib/x86_64-linux-gnu").toString(),
        "--argv0",
        "sanlock",
        root.resolve("usr/sbin/sanlock").toString());
  }
}

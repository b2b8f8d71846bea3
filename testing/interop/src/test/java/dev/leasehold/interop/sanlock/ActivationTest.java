// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.interop.sanlock;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.interop.Programs;
import dev.leasehold.interop.SanlockDaemon;
import dev.leasehold.testkit.Needs;
import dev.leasehold.testkit.Slow;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** A socket that systemd made is served: clients that came before the daemon are answered. */
@Slow
class ActivationTest {
  @TempDir Path dir;

  @Test
  void aSocketThatWasHandedOverIsServed() throws Exception {
    Programs.needSanlock();
    Needs.programs("perl");
    Path run = dir.resolve("run");
    try (SanlockDaemon daemon = SanlockDaemon.startOursActivated(run, "activated")) {
      Object made = Files.getAttribute(run.resolve("sanlock.sock"), "unix:ino");
      assertThat(daemon.client("status", "-D").output()).contains("our_host_name=activated");
      assertThat(Files.getAttribute(run.resolve("sanlock.sock"), "unix:ino")).isEqualTo(made);
    }
  }
}

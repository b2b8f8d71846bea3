// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;

/** {@code leasehold settings} with real daemons. */
@Execution(ExecutionMode.CONCURRENT)
class ClusterSettingsCommandTest {
  @Test
  void aSettingReachesAnotherHostAtItsRestartAndOutlivesItsRecord() throws Exception {
    try (Sandbox box = Sandbox.create()) {
      Sandbox other = box.otherMachine("two");
      GuestHost one = GuestHost.of(box, "host_name = \"one\"");
      GuestHost two = GuestHost.of(other, "host_name = \"two\"");
      one.daemon();
      Cli daemon = two.daemon();
      String config = one.configuration().toString();
      String[] show = {"settings", "--config", config};
      box.pollUntil(out -> out.matches("(?s).*\ntwo .* path .*"), show);

      box.start("settings", "--config", config, "lease_identity", "canonical").expect(0);
      other.pollUntil(
          out -> out.contains("the cluster's lease_identity has changed"),
          "status",
          "--lease-dir",
          box.leases().toString());
      daemon.signal("TERM");
      daemon.code();
      two.daemon();
      assertThat(box.pollUntil(out -> out.matches("(?s).*\ntwo .* canonical .*"), show))
          .containsPattern("one .* path");

      Path record = box.leases().resolve(".leasehold/settings");
      Files.delete(record);
      box.pollUntil(out -> out.lines().anyMatch(it -> it.matches(".cluster.*canonical.*")), show);
    }
  }
}

// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.leases;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.cluster.config.ConfFile;
import dev.leasehold.cluster.config.ConfigFiles;
import dev.leasehold.engine.holder.KillPath;
import java.nio.charset.StandardCharsets;
import java.util.Optional;
import java.util.UUID;
import org.junit.jupiter.api.Test;

/** What people are told of the programs that stop guests. */
class LossProgramTest {

  private static Optional<String> message(String action) throws Exception {
    String text = "lost_lease_action = \"" + action + "\"\n";
    ConfigFiles files =
        ConfigFiles.of(
            ConfFile.parse("l.conf", text.getBytes(StandardCharsets.UTF_8)),
            ConfFile.empty("q.conf"));
    return new LossProgram(files.config()).of(new UUID(1, 2)).map(LossProgram::describe);
  }

  @Test
  void describe() throws Exception {
    assertThat(message("poweroff")).hasValue("is being powered off");
    assertThat(message("kill")).isEmpty();
    assertThat(LossProgram.describe(new KillPath("/usr/bin/x", "--pid", true)))
        .isEqualTo("is told to end by /usr/bin/x");
  }
}

// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.journal;

import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.leasehold.cluster.config.ClusterSettings;
import dev.leasehold.cluster.state.Fields;
import dev.leasehold.cluster.state.RecordKind;
import dev.leasehold.console.HostPorts;
import dev.leasehold.linux.LinuxPorts;
import java.io.IOException;
import java.nio.file.Path;
import java.util.Optional;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class LostJournalTest {
  @Test
  void noJournalIsRebuiltWhileGuestsMayHaveLeasesInAnAdditionalStore(@TempDir Path state)
      throws IOException {
    Fields copy = new Fields().put("store", "__LEASEHOLD__" + "a".repeat(32) + " /mnt/far");
    HostPorts.system(state)
        .memory(ClusterSettings.MEMORY)
        .replace("stores", new RecordKind("stores", 1).encode(copy));
    LostJournal leases = new LostJournal(state + "/leases", state, new LinuxPorts((_, _) -> {}));

    assertThatThrownBy(
            () -> LostJournal.restore(state.resolve("journal"), Optional.of(leases), "boot", true))
        .hasMessageContaining("additional stores");
  }
}

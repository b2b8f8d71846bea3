// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.run;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.leasehold.cluster.state.Fields;
import dev.leasehold.cluster.state.RecordKind;
import dev.leasehold.console.disk.LeaseDirectory;
import dev.leasehold.engine.resource.Refusal;
import dev.leasehold.ondisk.ErrorCode;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Optional;
import java.util.OptionalInt;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class ProcessLeasesTest {
  @Test
  void aRefusalWithoutAHolderDoesNotSoundLikeAFault() {
    Refusal refusal =
        new Refusal(
            ErrorCode.EEXIST,
            OptionalInt.empty(),
            Optional.empty(),
            "this host's daemon refuses the lease: It exists already (-17)",
            Optional.empty());
    assertThat(ProcessLeases.busy("job", refusal).message())
        .isEqualTo("lease job was in use, and its holder could not be found out");
  }

  @Test
  void aDirectoryWithAnAdditionalStoreIsRefused(@TempDir Path leases) throws IOException {
    Files.createFile(leases.resolve(LeaseDirectory.LOCKSPACE));
    Fields entry = new Fields().put("path", "/mnt/far").put("stage", "IN_USE");
    new LeaseDirectory(leases.toString(), false)
        .store()
        .records()
        .replace("store-__LEASEHOLD__" + "a".repeat(32), new RecordKind("store", 1).encode(entry));

    assertThatThrownBy(() -> ProcessLeases.open(leases, "job", 1).close())
        .hasMessageContainingAll("additional stores: /mnt/far", "leasehold stores remove");
  }
}

// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.host;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.leasehold.ha.ports.FirmwareFiles.Copy;
import dev.leasehold.ha.ports.FirmwareFiles.Recorded;
import dev.leasehold.ha.record.FirmwareKind;
import dev.leasehold.ha.record.GuestArchive;
import dev.leasehold.ha.record.GuestStore.RecordWithArchive;
import dev.leasehold.ha.record.SampleRecords;
import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Whether the recorded firmware state suits a definition that was edited after the last run. */
class FirmwareStateTest {
  @TempDir private Path leases;

  private static byte[] definition(String loader, String tpm) {
    return """
    <domain><name>web</name><uuid>%s</uuid>
      <os><loader>%s</loader><nvram>/var/lib/libvirt/qemu/nvram/web_VARS.fd</nvram></os>
      <devices><tpm><backend type='emulator' version='%s'/></tpm></devices>
    </domain>
    """
        .formatted(SampleRecords.uuid("web"), loader, tpm)
        .getBytes(UTF_8);
  }

  /** Returns what the record has for the UEFI variables and for the TPM of an edited definition. */
  private List<Recorded> recordedAfterEdit(String loader, String tpm) throws IOException {
    byte[] edited = definition(loader, tpm);
    GuestArchive archive =
        GuestArchive.of(
            Map.of(
                GuestArchive.RUNNING,
                new ByteArrayInputStream(definition("/plain.fd", "1.2")),
                GuestArchive.DEFINED,
                new ByteArrayInputStream(edited),
                FirmwareKind.UEFI_VARIABLES.part(),
                new ByteArrayInputStream(new byte[] {1}),
                FirmwareKind.TPM_STATE.part(),
                new ByteArrayInputStream(new byte[] {2})));
    RecordWithArchive kept = new RecordWithArchive(SampleRecords.of("web"), archive);
    return new FirmwareState(
            GuestFiles.parse(edited).orElseThrow(), Optional.of(kept), leases, _ -> {})
        .copies().stream().map(Copy::recorded).toList();
  }

  @Test
  void theStateOfATpm12DoesNotSuitATpm2() throws IOException {
    assertThat(recordedAfterEdit("/plain.fd", "2.0"))
        .containsExactly(Recorded.PRESENT, Recorded.MISFIT);
  }

  @Test
  void aFileWhoseStorageHasNotAnsweredIsNotReplaced() throws IOException {
    FirmwareState state =
        new FirmwareState(
            GuestFiles.parse(definition("/plain.fd", "2.0")).orElseThrow(),
            Optional.empty(),
            leases,
            _ -> {});
    state.noteFault(FirmwareKind.TPM_STATE, new IOException("Input/output error"));
    assertThatThrownBy(() -> state.restore(GuestArchive.EMPTY, Set.of(FirmwareKind.TPM_STATE)))
        .hasMessageEndingWith("cannot be examined: Input/output error");
  }

  @Test
  void theVariablesOfOneFirmwareDoNotSuitAnother() throws IOException {
    assertThat(recordedAfterEdit("/secure.fd", "1.2"))
        .containsExactly(Recorded.MISFIT, Recorded.PRESENT);
  }
}

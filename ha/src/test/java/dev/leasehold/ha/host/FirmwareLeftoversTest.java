// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.host;

import static dev.leasehold.ha.record.SampleRecords.THEN;
import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.ha.ports.FirmwareFiles.Copy;
import dev.leasehold.ha.ports.FirmwareFiles.Recorded;
import dev.leasehold.ha.record.FirmwareKind;
import dev.leasehold.libvirt.domain.Domain;
import dev.leasehold.libvirt.leases.Guest;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.FileTime;
import java.nio.file.attribute.PosixFilePermissions;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.UUID;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/**
 * How a host tells the firmware files of earlier runs, and libvirt's new ones, from placed ones.
 */
class FirmwareLeftoversTest {
  private static final Guest WEB = new Guest(new UUID(1, 1), "web", 42);

  @TempDir private Path top;
  private final List<Runnable> background = new ArrayList<>();
  private Path variables;

  @BeforeEach
  void makeTheDirectories() throws IOException {
    variables = Files.createDirectories(top.resolve("qemu/nvram")).resolve("web_VARS.fd");
  }

  private FirmwareLeftovers newDaemon() {
    FirmwareLeftovers notes =
        new FirmwareLeftovers(
            top.resolve("state"),
            background::add,
            fault -> {
              throw new AssertionError(fault);
            });
    notes.open(List.of(top.resolve("qemu/nvram")), top.resolve("swtpm"));
    finishBackground();
    return notes;
  }

  private void finishBackground() {
    background.forEach(Runnable::run);
    background.clear();
  }

  private static void write(Path file, String content, Instant time) throws IOException {
    Files.setLastModifiedTime(Files.writeString(file, content), FileTime.from(time));
  }

  private Copy writeVariables(int second) throws IOException {
    Instant time = THEN.plusSeconds(second);
    write(variables, "state " + second, time);
    return new Copy(
        FirmwareKind.UEFI_VARIABLES,
        variables.toString(),
        Optional.of(time),
        true,
        false,
        Recorded.PRESENT);
  }

  @Test
  void onlyFilesFromBeforeTheFirstDaemonAreLeftoversWithoutARun() throws IOException {
    Copy old = writeVariables(5);
    assertThat(newDaemon().isLeftover(WEB.uuid(), old)).isTrue();

    Copy restored = writeVariables(1);
    assertThat(newDaemon().isLeftover(WEB.uuid(), restored)).isFalse();
  }

  @Test
  void whatAGuestHasWrittenBeforeAPowerCutIsALeftoverAlsoForItsNamesake() throws IOException {
    newDaemon().noteUse(WEB, List.of(writeVariables(1)));
    Copy last = writeVariables(2);

    FirmwareLeftovers afterBoot = newDaemon();
    assertThat(afterBoot.isLeftover(WEB.uuid(), last)).isTrue();
    afterBoot.noteEndOfUse(WEB.uuid());
    finishBackground();
    assertThat(newDaemon().isLeftover(new UUID(2, 2), last)).isTrue();
    assertThat(newDaemon().isLeftover(WEB.uuid(), writeVariables(3))).isFalse();
  }

  @Test
  void aLateEndOfOneUseDoesNotEndTheNext() throws IOException {
    FirmwareLeftovers notes = newDaemon();
    notes.noteUse(WEB, List.of(writeVariables(1)));
    notes.noteEndOfUse(WEB.uuid());
    notes.noteUse(WEB, List.of(writeVariables(2)));
    finishBackground();

    assertThat(newDaemon().isLeftover(WEB.uuid(), writeVariables(3))).isTrue();
  }

  private Domain definition(String os) {
    String xml = "<domain><name>web</name><uuid>%s</uuid><os>%s</os></domain>";
    return GuestFiles.parse(xml.formatted(WEB.uuid(), os).getBytes(UTF_8)).orElseThrow();
  }

  @Test
  void variablesAreEmptyIfTheyEqualAPublicTemplate() throws IOException {
    Path template = Files.writeString(top.resolve("VARS.fd"), "empty");
    Files.setPosixFilePermissions(template, PosixFilePermissions.fromString("rw-r--r--"));
    Domain named = definition("<nvram template='%s'/>".formatted(template));
    Domain unnamed = definition("<loader>%s</loader>".formatted(top.resolve("CODE.fd")));
    FirmwareFile file = FirmwareFile.variables(variables, named);
    EmptyFirmware empty = new EmptyFirmware(top);

    Files.writeString(variables, "other");
    assertThat(empty.isIn(file, named)).isFalse();
    Files.writeString(variables, "empty");
    assertThat(empty.isIn(file, named)).isTrue();
    assertThat(empty.isIn(file, unnamed)).isTrue();
    Files.setPosixFilePermissions(template, PosixFilePermissions.fromString("rw-------"));
    assertThat(empty.isIn(file, named)).isFalse();
  }

  @Test
  void aTpmIsEmptyIfItWasLastWrittenAsTheLogOfItsCreationEnded() throws IOException {
    Path state = Files.createDirectories(top.resolve("swtpm/1/tpm2")).resolve("tpm2-00.permall");
    FirmwareFile file = new FirmwareFile(FirmwareKind.TPM_STATE, state, OptionalInt.empty());
    EmptyFirmware empty = new EmptyFirmware(top);
    write(state, "keys", THEN);
    assertThat(empty.isIn(file, definition(""))).isFalse();

    write(top.resolve("web-swtpm.log"), "Ending vTPM manufacturing @ Mon\n", THEN.plusSeconds(1));
    assertThat(empty.isIn(file, definition(""))).isTrue();
    for (Instant placed : List.of(THEN.plusSeconds(2), THEN.minusSeconds(60))) {
      write(state, "restored keys", placed);
      assertThat(empty.isIn(file, definition(""))).isFalse();
    }
  }
}

// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.host;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.ha.record.FirmwareKind;
import dev.leasehold.ha.record.GuestArchive;
import dev.leasehold.testkit.Waiting;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.time.Duration;
import java.util.List;
import java.util.OptionalInt;
import java.util.Set;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** The last firmware state of a guest can still be read after libvirt has deleted its files. */
class OpenFirmwareFilesTest {
  private static final FirmwareKind TPM = FirmwareKind.TPM_STATE;
  private static final FirmwareKind VARIABLES = FirmwareKind.UEFI_VARIABLES;

  @TempDir private Path top;

  private Path tpm() {
    return top.resolve("swtpm/uuid/tpm2/tpm2-00.permall");
  }

  /** Replaces the file as swtpm does. */
  private void writeTpm(String state) throws IOException {
    Path next = Files.createDirectories(top.resolve("swtpm/uuid/tpm2")).resolve("TMP2-00.permall");
    Files.move(Files.writeString(next, state), tpm(), StandardCopyOption.ATOMIC_MOVE);
  }

  private static OpenFirmwareFiles open(FirmwareKind kind, Path file) {
    return new OpenFirmwareFiles(
        List.of(new FirmwareFile(kind, file, OptionalInt.empty())), _ -> {});
  }

  private static String saved(OpenFirmwareFiles files, FirmwareKind kind) throws IOException {
    ByteArrayOutputStream content = new ByteArrayOutputStream();
    boolean _ = files.save(GuestArchive.EMPTY, Set.of(kind)).unpack(kind.part(), content, 100);
    return content.toString(UTF_8);
  }

  private static void awaitTpm(OpenFirmwareFiles files, String state) {
    Waiting.until(
        "the TPM state " + state, Duration.ofMinutes(1), () -> saved(files, TPM).equals(state));
  }

  @Test
  void theLastStateOfATpmOutlivesItsDirectory() throws IOException {
    writeTpm("first");
    OpenFirmwareFiles files = open(TPM, tpm());
    for (String state : List.of("second", "last")) {
      writeTpm(state);
      awaitTpm(files, state);
    }

    Files.delete(tpm());
    Files.delete(top.resolve("swtpm/uuid/tpm2"));
    writeTpm("empty");
    OpenFirmwareFiles ofNextRun = open(TPM, tpm());
    writeTpm("of the next run");
    awaitTpm(ofNextRun, "of the next run");

    assertThat(saved(files, TPM)).isEqualTo("last");
    assertThat(saved(files, VARIABLES)).isEmpty();
    ofNextRun.close();
    files.close();
    assertThat(saved(files, TPM)).isEmpty();
  }

  @Test
  void closingEarlierFilesLeavesTheWatchOfTheSameDirectory() throws IOException {
    writeTpm("first");
    OpenFirmwareFiles earlier = open(TPM, tpm());
    OpenFirmwareFiles files = open(TPM, tpm());

    earlier.close();
    writeTpm("last");

    awaitTpm(files, "last");
    files.close();
  }

  @Test
  void aLinkInThePlaceOfTheTpmIsNotReadAndOutdatesTheOpenFile() throws IOException {
    writeTpm("first");
    OpenFirmwareFiles files = open(TPM, tpm());
    Path victim = Files.writeString(top.resolve("shadow"), "root's own");

    Path link = Files.createSymbolicLink(tpm().resolveSibling("link"), victim);
    Files.move(link, tpm(), StandardCopyOption.ATOMIC_MOVE);

    awaitTpm(files, "");
    files.close();
  }

  @Test
  void theVariablesOutliveTheirFile() throws IOException {
    Path file = Files.createDirectories(top.resolve("qemu/nvram")).resolve("web_VARS.fd");
    OpenFirmwareFiles files = open(VARIABLES, Files.writeString(file, "first"));

    Files.writeString(file, "last");
    Files.delete(file);
    assertThat(files.holdsCurrentVariables()).as("deleted").isFalse();
    Files.writeString(file, "empty");

    assertThat(files.holdsCurrentVariables()).as("replaced").isFalse();
    assertThat(saved(files, VARIABLES)).isEqualTo("last");
    files.close();
  }

  @Test
  void variablesThatCannotBeOpenedAgainStayCurrentUntilTheyAreClosed() throws IOException {
    Path file = Files.createDirectories(top.resolve("qemu/nvram")).resolve("web_VARS.fd");
    OpenFirmwareFiles files = open(VARIABLES, Files.writeString(file, "first"));

    Files.setPosixFilePermissions(Files.writeString(file, "last"), Set.of());

    assertThat(files.holdsCurrentVariables()).isTrue();
    assertThat(saved(files, VARIABLES)).isEqualTo("last");
    files.close();
    assertThat(files.holdsCurrentVariables()).isFalse();
  }

  @Test
  void aLinkInThePlaceOfTheVariablesIsNotHeld() throws IOException {
    Path file = Files.createDirectories(top.resolve("qemu/nvram")).resolve("web_VARS.fd");
    Path victim = Files.writeString(top.resolve("shadow"), "root's own");
    OpenFirmwareFiles files = open(VARIABLES, Files.createSymbolicLink(file, victim));

    assertThat(files.holdsCurrentVariables()).isFalse();
    files.close();
  }
}

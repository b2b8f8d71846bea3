// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.host;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.leasehold.cluster.key.ClusterKey;
import dev.leasehold.cluster.state.RecordDirectory;
import dev.leasehold.ha.record.FirmwareKind;
import dev.leasehold.ha.record.GuestArchive;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.GuestStore;
import dev.leasehold.ha.record.SampleRecords;
import dev.leasehold.linux.Account;
import dev.leasehold.testkit.JvmCommand;
import dev.leasehold.testkit.NeedsRoot;
import dev.leasehold.testkit.Slow;
import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.RandomAccessFile;
import java.nio.file.AccessDeniedException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.Random;
import java.util.UUID;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** What the user of QEMU can do to the file with a guest's UEFI variables. */
class FirmwareFileTest {
  private static final int QEMU = 54321;

  @TempDir private Path top;
  private Path file;

  @BeforeEach
  void makeTheDirectories() throws IOException {
    file = Files.createDirectories(top.resolve("qemu/nvram")).resolve("web_VARS.fd");
  }

  /** The variables of a guest that runs as a user of its own, unless that name is empty. */
  private static FirmwareFile variables(Path file, String user) {
    String label = "<seclabel type='static' model='dac'><label>%s:+1</label></seclabel>";
    String xml =
        "<domain><uuid>%s</uuid>%s</domain>"
            .formatted(new UUID(1, 1), user.isEmpty() ? "" : label.formatted(user));
    return FirmwareFile.variables(file, GuestFiles.parse(xml.getBytes(UTF_8)).orElseThrow());
  }

  private static GuestArchive pack(Path file) throws IOException {
    return pack(variables(file, ""));
  }

  private static GuestArchive pack(FirmwareFile variables) throws IOException {
    try (InputStream in = variables.open()) {
      return GuestArchive.of(Map.of(variables.kind().part(), in));
    }
  }

  private static void resize(Path file, long size) throws IOException {
    try (RandomAccessFile open = new RandomAccessFile(file.toFile(), "rw")) {
      open.setLength(size);
    }
  }

  @Test
  void aLinkInThePlaceOfTheFileIsNeitherReadNorWritten() throws IOException {
    GuestArchive archive = pack(Files.writeString(file, "the attacker's text"));
    Path victim = Files.writeString(top.resolve("shadow"), "root's own");
    Files.delete(file);
    Files.createSymbolicLink(file, victim);

    assertThatThrownBy(() -> pack(file)).hasMessageContaining("it is a link");
    Optional<Path> aside = variables(file, "").restoreFrom(archive, SampleRecords.THEN);

    assertThat(victim).hasContent("root's own");
    assertThat(aside.orElseThrow()).isSymbolicLink();
    assertThat(file).hasContent("the attacker's text");
    assertThat(variables(file, "").restoreFrom(archive, SampleRecords.THEN)).isEmpty();
  }

  @Test
  @NeedsRoot
  void aLinkInThePlaceOfTheDirectoryLeadsOnlyWhereItsMakerMayGo() throws IOException {
    GuestArchive archive = pack(Files.writeString(file, "the attacker's text"));
    Path system = Files.createDirectory(top.resolve("system"));
    Path victim = Files.writeString(system.resolve("web_VARS.fd"), "root's own");
    Files.setAttribute(victim, "unix:mode", 0600);
    Files.move(top.resolve("qemu/nvram"), top.resolve("qemu/moved"));
    Files.createSymbolicLink(top.resolve("qemu/nvram"), Path.of("../system"));
    Files.setAttribute(top, "unix:mode", 0755);
    Files.setAttribute(top.resolve("qemu"), "unix:uid", QEMU);
    Files.setAttribute(top.resolve("qemu"), "unix:gid", QEMU);

    assertThatThrownBy(() -> pack(file)).isInstanceOf(AccessDeniedException.class);
    assertThatThrownBy(() -> variables(file, "").restoreFrom(archive, SampleRecords.THEN))
        .hasMessageContaining("permission denied");
    assertThat(system.toFile().list()).containsExactly("web_VARS.fd");
    assertThat(victim).hasContent("root's own");
  }

  @Test
  @NeedsRoot
  void theVariablesOfAGuestWithItsOwnUserAreReadAndRestoredForThatUserAlone() throws IOException {
    int user = Account.ofUser("nobody").orElseThrow().uid();
    for (Path directory : List.of(top.resolve("qemu"), top.resolve("qemu/nvram"))) {
      Files.setAttribute(directory, "unix:uid", QEMU);
      Files.setAttribute(directory, "unix:mode", 0700);
    }
    Files.setAttribute(Files.writeString(file, "boot order"), "unix:mode", 0600);
    assertThatThrownBy(() -> pack(variables(file, "root")))
        .isInstanceOf(AccessDeniedException.class);
    Files.setAttribute(file, "unix:uid", user);
    assertThatThrownBy(() -> pack(variables(file, "+12345")))
        .isInstanceOf(AccessDeniedException.class);

    GuestArchive archive = pack(variables(file, "nobody"));
    assertThat(variables(file, "+" + user).restoreFrom(archive, SampleRecords.THEN)).isEmpty();
    Files.delete(file);
    assertThat(variables(file, "+" + user).restoreFrom(archive, SampleRecords.THEN)).isEmpty();

    assertThat(file).hasContent("boot order");
    assertThat(Files.getAttribute(file, "unix:uid")).isEqualTo(user);
  }

  private FirmwareFile tpm(String host) throws IOException {
    Path state = Files.createDirectories(top.resolve(host)).resolve("swtpm/1/tpm2/tpm2-00.permall");
    return new FirmwareFile(FirmwareKind.TPM_STATE, state, OptionalInt.empty());
  }

  @Test
  void aTpmStateReachesAHostThatNeverHadOneAndKeepsTheOneThatItReplaces() throws IOException {
    FirmwareFile there = tpm("kvm2");
    assertThat(there.describe()).isEmpty();
    assertThat(top.resolve("kvm2")).isEmptyDirectory();
    assertThat(there.restoreFrom(stateOf("first"), SampleRecords.THEN)).isEmpty();
    assertThat(there.restoreFrom(stateOf("second"), SampleRecords.THEN).orElseThrow())
        .hasContent("first");
    assertThat(there.file()).hasContent("second");
    assertThat(there.describe().orElseThrow().permissions()).isEqualTo(0600);
  }

  @Test
  @NeedsRoot
  void theUserOfSwtpmCannotHaveRootsFilesReadAsItsState() throws IOException {
    FirmwareFile state = tpm("kvm1");
    Files.setAttribute(Files.createDirectories(state.place()), "unix:uid", QEMU);
    Path victim = Files.writeString(top.resolve("shadow"), "root's own");
    Files.createLink(state.file(), Files.setAttribute(victim, "unix:mode", 0600));
    assertThatThrownBy(() -> FirmwareState.read(List.of(state), GuestArchive::of))
        .hasMessageContainingAll("TPM state that cannot be copied", "permission denied");
  }

  private static GuestArchive stateOf(String text) throws IOException {
    return GuestArchive.of(
        Map.of(FirmwareKind.TPM_STATE.part(), new ByteArrayInputStream(text.getBytes(UTF_8))));
  }

  @Test
  void aHugeFileAndOneThatCannotBeCompressedAreRefused() throws IOException {
    resize(file, 200 << 20);
    assertThatThrownBy(() -> pack(file)).hasMessage("it has more than 128 MiB");

    byte[] noise = new byte[3 << 20];
    new Random(1).nextBytes(noise);
    assertThatThrownBy(() -> pack(Files.write(file, noise)))
        .hasMessage("it has more than 2 MiB apart from padding");
  }

  /** The program has a heap of 64 MiB, so it cannot hold the variables in its memory. */
  @Test
  @Slow
  void theVariablesOfAnArmGuestReachAnotherHost() throws Exception {
    byte[] store = new byte[768 << 10];
    new Random(1).nextBytes(store);
    resize(Files.write(file, store), 64 << 20);
    Path there = Files.createDirectories(top.resolve("kvm2/nvram")).resolve("web_VARS.fd");
    resize(there, 64 << 20);

    List<String> command =
        JvmCommand.command(Failover.class.getName(), List.of("" + top, "" + file, "" + there));
    Process process = new ProcessBuilder(command).redirectErrorStream(true).start();
    String said = new String(process.getInputStream().readAllBytes(), UTF_8);

    assertThat(process.waitFor()).as(said).isZero();
    assertThat(Files.mismatch(file, there)).isEqualTo(-1);
  }

  /** Records a guest in a lease directory, and restores its variables from there. */
  static final class Failover {
    private Failover() {}

    static void main(String[] paths) throws IOException {
      Path top = Path.of(paths[0]);

      ClusterKey.generate().withNewKey().write(top.resolve("key"));
      GuestStore store =
          new GuestStore(
              RecordDirectory.onStorage(top.resolve("guests"), 4 << 20),
              top.resolve("key"),
              top,
              () -> Optional.of(new UUID(1, 1)));
      GuestRecord web = SampleRecords.of("web");
      store.keep(web, pack(Path.of(paths[1])));
      GuestArchive archive = store.kept(web.uuid()).orElseThrow().archive();
      System.out.println(variables(Path.of(paths[2]), "").restoreFrom(archive, SampleRecords.THEN));
    }
  }
}

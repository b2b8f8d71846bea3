// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.libvirt;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatIOException;

import dev.leasehold.cluster.key.ClusterKey;
import dev.leasehold.cluster.key.SshKeys;
import dev.leasehold.daemon.events.EventLog;
import dev.leasehold.linux.LinuxClock;
import dev.leasehold.linux.SystemProgram;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.FileTime;
import java.nio.file.attribute.PosixFilePermissions;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.stream.Stream;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** One host with the real leasehold-ssh. Scripts stand in for the programs of OpenSSH. */
class SshAccessTest {
  private static final String SCRIPT = "../packaging/src/main/files/bin/leasehold-ssh";
  private static final Instant NOW = Instant.parse("2027-01-01T00:00:00Z");
  private static final String ADMIN = "ssh-rsa ADMIN about leasehold-ssh";

  @TempDir private Path directory;
  private final ClusterKey key = ClusterKey.generate();
  private final SshKeys kvm2 = sealed(key, "KVM2", "LOGIN2", NOW);
  private final List<String> actions = new ArrayList<>();
  private final EventLog events = new EventLog(new LinuxClock(), (_, _) -> {});
  private Path authorized;
  private SshAccess access;

  @BeforeEach
  void createHost() throws IOException {
    program("ssh-keygen", "echo secret >$9; echo \"ssh-ed25519 OWN$7 $7\" >$9.pub");
    program("ssh", "echo \"$@\"");
    program("virt-ssh-helper", "echo libvirt \"$@\"");
    Files.writeString(directory.resolve("ssh_host_ed25519_key.pub"), "ssh-ed25519 HOST1 root\n");
    authorized = Files.writeString(directory.resolve("authorized_keys"), ADMIN);
    access =
        new SshAccess(
            "kvm1",
            directory,
            directory,
            directory,
            arguments -> {
              actions.add(arguments[0]);
              return run("", arguments);
            },
            events);
  }

  @Test
  void aMemberIsAdmittedUntilItsRecordIsGoneAndOtherKeysStay() throws IOException {
    Path target = Files.move(authorized, directory.resolve("managed"));
    Files.setPosixFilePermissions(target, PosixFilePermissions.fromString("rw-r-----"));
    Files.createSymbolicLink(authorized, target);
    update(key, NOW, kvm2);
    assertThat(authorized).content().startsWith(ADMIN + "\n").contains("LOGIN2");

    actions.clear();
    update(key, NOW.plusSeconds(2), kvm2);
    access.update(key, Optional.empty(), NOW.plusSeconds(4));
    assertThat(actions).as("nothing is written while nothing changes or is known").isEmpty();

    update(key, NOW);
    assertThat(authorized).content().doesNotContain("LOGIN2");
    access.end();
    assertThat(authorized).isSymbolicLink().hasContent(ADMIN);
    assertThat(Files.getPosixFilePermissions(target))
        .isEqualTo(PosixFilePermissions.fromString("rw-r-----"));
    assertThat(directory.resolve("leasehold")).doesNotExist();
    assertThat(events.last().reversed())
        .extracting(it -> it.message().replace("ssh logins as root to this host's libvirt ", ""))
        .containsExactly(
            "were added for kvm1, kvm2", "were removed for kvm2", "were removed for kvm1");
  }

  @Test
  void theWriterOfTheStoreCanNeitherForgeKeysNorReplayOldOnes() throws IOException {
    Instant later = NOW.plus(SshKeys.LIFETIME).plusSeconds(1);
    SshKeys fresh = sealed(key, "kvm3", "LOGIN3", later);
    update(key, NOW);
    update(
        key,
        later,
        kvm2,
        sealed(ClusterKey.generate(), "kvm4", "LOGIN4", later),
        new SshKeys(
            "kvm2", later.getEpochSecond(), kvm2.loginKey(), kvm2.hostKey(), "", kvm2.seal()),
        new SshKeys(
            "kvm3", fresh.sealedAt(), "ssh-ed25519 LOGIN5", fresh.hostKey(), "", fresh.seal()));
    assertThat(authorized).content().doesNotContain("LOGIN");
    assertThat(directory.resolve("leasehold/known_hosts")).hasContent("kvm1 ssh-ed25519 HOST1");
    assertThat(access.published().orElseThrow().voucher(key, later)).isPresent();
    assertThat(SshKeys.seal(key, "kvm2", NOW, "ssh-ed25519 A\nssh-rsa B", "a b", "")).isEmpty();
  }

  @Test
  void theNewestInstallationOfAHostCounts() throws IOException {
    update(key, NOW, sealed(key, "kvm2", "NEWER", NOW.plusSeconds(1)), kvm2);
    assertThat(authorized).content().contains("NEWER").doesNotContain("LOGIN2");
  }

  @Test
  void aLoginLeadsOnlyToLibvirtAndEndsWithItsClusterKey() throws IOException {
    update(key, NOW, kvm2);
    String libvirt = "sh -c 'virt-ssh-helper qemu:///system; id'";
    assertThat(logIn(libvirt)).contains(List.of("libvirt qemu:///system"));
    assertThat(logIn("leasehold key export")).isEmpty();

    ClusterKey both = key.withNewKey();
    update(both, NOW, kvm2);
    assertThat(logIn(libvirt)).as("during an ordinary change of the key").isPresent();

    both.withoutOldKey().write(directory.resolve("cluster.key"));
    assertThat(logIn(libvirt)).as("before the daemon has noticed").isEmpty();
  }

  @Test
  void aLoginEndsIfTheDaemonCannotKeepTheLoginsUpToDate() throws IOException {
    update(key, NOW, kvm2);
    Path checked = directory.resolve("ssh-logins-checked");
    Files.setLastModifiedTime(
        checked, FileTime.from(Files.getLastModifiedTime(checked).toInstant().minusSeconds(360)));
    assertThat(logIn("virt-ssh-helper")).as("while no daemon runs").isEmpty();

    access.update(key, Optional.empty(), NOW);
    assertThat(logIn("virt-ssh-helper")).as("while the store shows no record").isEmpty();

    program("mv", "exit 1");
    assertThatIOException().isThrownBy(() -> update(key, NOW));
    assertThat(logIn("virt-ssh-helper")).as("while its line cannot be removed").isEmpty();

    update(key, NOW, kvm2);
    assertThat(logIn("virt-ssh-helper")).isPresent();
    Files.delete(checked);
    assertThat(logIn("virt-ssh-helper")).as("after a boot").isEmpty();
  }

  @Test
  void aKeyThatAnotherProgramAddsMeanwhileIsNotLost() throws IOException {
    update(key, NOW);
    program("sync", "echo ssh-rsa ADDED >>" + authorized);
    assertThatIOException().isThrownBy(() -> update(key, NOW, kvm2));

    Files.delete(directory.resolve("sync"));
    update(key, NOW, kvm2);
    assertThat(authorized).content().contains(ADMIN, "ADDED", "LOGIN2");
  }

  @Test
  void aNewClusterKeyBringsANewLoginKey() throws IOException {
    update(key, NOW, kvm2);
    String before = access.published().orElseThrow().loginKey();
    update(ClusterKey.generate(), NOW, kvm2);
    assertThat(authorized).content().doesNotContain(before, "LOGIN2");
  }

  @Test
  void rootsOwnKeysStillWork() throws IOException {
    update(key, NOW, kvm2);
    Files.createFile(directory.resolve("id_rsa"));
    assertThat(run("", "-T", "--", "KVM2", "true").orElseThrow().getFirst())
        .containsSubsequence("leasehold/key", "HostKeyAlias=kvm2", "id_rsa", "-T -- KVM2 true");
    assertThat(run("", "-T", "--", "kvm9", "true").orElseThrow().getFirst())
        .doesNotContain("-i ", "KnownHosts");
  }

  private static SshKeys sealed(ClusterKey with, String host, String login, Instant at) {
    return SshKeys.seal(with, host, at, "ssh-ed25519 " + login, "ssh-ed25519 HOST", "")
        .orElseThrow();
  }

  private void update(ClusterKey with, Instant now, SshKeys... members) throws IOException {
    with.write(directory.resolve("cluster.key"));
    access.update(with, Optional.of(List.of(members)), now);
  }

  /** Runs the forced command of kvm2's line, as sshd does. */
  private Optional<List<String>> logIn(String command) throws IOException {
    String line =
        Files.readAllLines(authorized).stream()
            .filter(it -> it.contains("LOGIN2"))
            .findFirst()
            .orElseThrow();
    return run(command, line.replaceFirst(".*leasehold-ssh (.*)\".*", "$1").split(" ", -1));
  }

  private Optional<List<String>> run(String original, String... arguments) {
    Stream<String> script =
        Stream.of(
            "env",
            "PATH=" + directory + ":/usr/bin:/bin",
            "LEASEHOLD_RUNTIME_DIR=" + directory,
            "LEASEHOLD_SSH_DIR=" + directory,
            "LEASEHOLD_SSH_CLUSTER_KEY=" + directory.resolve("cluster.key"),
            "SSH_ORIGINAL_COMMAND=" + original,
            "sh",
            SCRIPT);
    return SystemProgram.within(60)
        .run(Stream.concat(script, Stream.of(arguments)).toArray(String[]::new));
  }

  private void program(String name, String script) throws IOException {
    Path file = Files.writeString(directory.resolve(name), "#!/bin/sh\n" + script + "\n");
    Files.setPosixFilePermissions(file, PosixFilePermissions.fromString("rwx------"));
  }
}

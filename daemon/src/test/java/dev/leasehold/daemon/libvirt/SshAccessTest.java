// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.libvirt;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.cluster.key.ClusterKey;
import dev.leasehold.cluster.key.SshFiles;
import dev.leasehold.cluster.key.SshKeys;
import dev.leasehold.daemon.events.EventLog;
import dev.leasehold.linux.LinuxClock;
import dev.leasehold.linux.SystemProgram;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.time.Duration;
import java.time.Instant;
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
  private static final List<String> OF_KVM2 = List.of("192.0.2.2", "2001:db8:0:0:0:0:0:2");

  @TempDir private Path directory;
  private final ClusterKey key = ClusterKey.generate();
  private final SshKeys kvm2 = sealed(key, "KVM2", "LOGIN2", NOW);
  private final EventLog events = new EventLog(new LinuxClock(), (_, _) -> {});
  private List<String> addresses = List.of("192.0.2.1");
  private SshFiles files;
  private Path authorized;
  private SshAccess access;

  @BeforeEach
  void createHost() throws IOException {
    program("ssh-keygen", "echo secret >$9; echo \"ssh-ed25519 OWN$7 $7\" >$9.pub");
    program("ssh", "echo \"$@\"");
    Files.writeString(directory.resolve("ssh_host_ed25519_key.pub"), "ssh-ed25519 HOST1 root\n");
    files = new SshFiles(directory);
    Files.createDirectories(files.client());
    authorized = files.authorizedKeys();
    access = new SshAccess("kvm1", files, directory, this::run, events);
  }

  @Test
  void aMemberIsAdmittedFromItsAddressesUntilItsRecordIsGone() throws IOException {
    update(key, NOW, kvm2);
    assertThat(Files.readAllLines(authorized))
        .contains(
            "restrict,port-forwarding,from=\"192.0.2.2,2001:db8:0:0:0:0:0:2\",expiry-time=\"20270101010000Z\",command=\"virt-ssh-helper"
                + " qemu:///system\" ssh-ed25519 LOGIN2 kvm2");

    Instant later = NOW.plus(Duration.ofMinutes(20));
    update(key, later, sealed(key, "kvm2", "LOGIN2", later));
    access.update(key, Optional.empty(), addresses, later);
    assertThat(authorized).content().contains("LOGIN2", "012000Z").doesNotContain("010000Z");

    addresses = List.of("192.0.2.9");
    update(key, later);
    assertThat(authorized).content().contains("192.0.2.9").doesNotContain("LOGIN2");
    assertThat(access.published().orElseThrow().addresses()).isEqualTo(addresses);
    access.end();
    assertThat(authorized).isEmptyFile();
    assertThat(files.client()).isEmptyDirectory();
    assertThat(events.last().reversed())
        .extracting(it -> it.message().replace("ssh logins to this host's libvirt were ", ""))
        .containsExactly(
            "added for kvm1, kvm2", "changed for kvm1, and removed for kvm2", "removed for kvm1");
  }

  @Test
  void anOldSshdGetsTheExpiryInLocalTime() throws IOException {
    program("ssh", "echo 'OpenSSH_8.7p1, OpenSSL 3.2.2' >&2");
    update(key, NOW, kvm2);

    assertThat(authorized).content().containsPattern("expiry-time=\"[0-9]{14}\"");
  }

  @Test
  void theWriterOfTheStoreCanNeitherForgeKeysNorReplayOldOnes() throws IOException {
    Instant later = NOW.plus(SshKeys.LIFETIME).plusSeconds(1);
    SshKeys fresh = sealed(key, "kvm3", "LOGIN3", later);
    long at = fresh.sealedAt();
    update(key, NOW);

    update(
        key,
        later,
        kvm2,
        sealed(ClusterKey.generate(), "kvm4", "LOGIN4", later),
        new SshKeys("KVM2", at, kvm2.loginKey(), kvm2.hostKey(), OF_KVM2, "", kvm2.seal()),
        new SshKeys("kvm3", at, "ssh-ed25519 LOGIN5", fresh.hostKey(), OF_KVM2, "", fresh.seal()),
        new SshKeys(
            "kvm3",
            at,
            fresh.loginKey(),
            fresh.hostKey(),
            List.of("192.0.2.66"),
            "",
            fresh.seal()));

    assertThat(authorized).content().doesNotContain("LOGIN");
    assertThat(files.knownHosts()).hasContent("kvm1 ssh-ed25519 HOST1");
    assertThat(access.published().orElseThrow().isValid(key, later)).isTrue();
    assertThat(SshKeys.seal(key, "kvm2", NOW, "ssh-ed25519 A\nssh-rsa B", "a b", OF_KVM2, ""))
        .isEmpty();
    assertThat(SshKeys.seal(key, "kvm2", NOW, "a b", "a b", List.of("*"), "")).isEmpty();
  }

  @Test
  void theNewestInstallationOfAHostCounts() throws IOException {
    update(key, NOW, sealed(key, "kvm2", "NEWER", NOW.plusSeconds(1)), kvm2);

    assertThat(authorized).content().contains("NEWER").doesNotContain("LOGIN2");
  }

  @Test
  void aNewClusterKeyBringsANewLoginKeyAndEndsTheOldLogins() throws IOException {
    update(key, NOW, kvm2);
    String before = access.published().orElseThrow().loginKey();

    files.endLogins();
    update(ClusterKey.generate(), NOW, kvm2);

    assertThat(authorized).content().doesNotContain(before, "LOGIN2");
    assertThat(files.knownHosts()).content().doesNotContain("kvm2");
    assertThat(events.last().getFirst().message()).endsWith("removed for kvm2");
  }

  @Test
  void onlyAHostWithoutSealedKeysIsReachedAsRootAndNoneWithoutItsHostKey() throws IOException {
    update(key, NOW, kvm2);

    assertThat(script("-oStrictHostKeyChecking=no", "--", "KVM2", "true"))
        .containsSubsequence(
            "Checking=yes", "-l leasehold-migration", "HostKeyAlias=kvm2", "Checking=no");
    assertThat(script("--", "kvm9", "true"))
        .contains("Checking=yes")
        .doesNotContain("-l ", "-i ", "KnownHosts");
  }

  @Test
  void sshEndsUnlessItCanListenAtTheSocketOfAMigration() {
    String socket = "/run/libvirt/leasehold/1.tunnelmigrate.dest.web1";

    assertThat(script("-i", socket, "--", "kvm2", "true"))
        .contains("ExitOnForwardFailure=yes", "-L " + socket + ":" + socket + " -- kvm2 true");
  }

  @Test
  void theUpgradeRemovesOnlyOurLinesFromRootsFile() throws IOException {
    String admin = "ssh-rsa ADMIN about leasehold-ssh\n";
    String ours = "restrict,command=\"/usr/bin/leasehold-ssh serve 1\" ssh-ed25519 A kvm2\n";
    Path target = Files.writeString(directory.resolve("managed"), ours + admin + ours);
    Files.setPosixFilePermissions(target, PosixFilePermissions.fromString("rw-r-----"));
    Path link = Files.createSymbolicLink(directory.resolve("authorized_keys"), target);

    assertThat(script("upgrade")).isEmpty();

    assertThat(link).isSymbolicLink().hasContent(admin);
    assertThat(Files.getPosixFilePermissions(target))
        .isEqualTo(PosixFilePermissions.fromString("rw-r-----"));
  }

  private static SshKeys sealed(ClusterKey with, String host, String login, Instant at) {
    return SshKeys.seal(with, host, at, "ssh-ed25519 " + login, "ssh-ed25519 HOST", OF_KVM2, "")
        .orElseThrow();
  }

  private void update(ClusterKey with, Instant now, SshKeys... members) throws IOException {
    access.update(with, Optional.of(List.of(members)), addresses, now);
  }

  private String script(String... arguments) {
    Stream<String> command = Stream.concat(Stream.of("sh", SCRIPT), Stream.of(arguments));
    return String.join("\n", run(command.toArray(String[]::new)).orElseThrow());
  }

  private Optional<List<String>> run(String... command) {
    Stream<String> environment =
        Stream.of(
            "env",
            "PATH=" + directory + ":/usr/bin:/bin",
            "LEASEHOLD_SSH_HOME=" + directory,
            "LEASEHOLD_SSH_ROOT=" + directory);
    return SystemProgram.within(60)
        .run(Stream.concat(environment, Stream.of(command)).toArray(String[]::new));
  }

  private void program(String name, String script) throws IOException {
    Path file = Files.writeString(directory.resolve(name), "#!/bin/sh\n" + script + "\n");
    Files.setPosixFilePermissions(file, PosixFilePermissions.fromString("rwx------"));
  }
}

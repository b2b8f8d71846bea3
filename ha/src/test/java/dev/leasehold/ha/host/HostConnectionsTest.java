// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.host;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.cluster.config.MaintenanceSettings;
import dev.leasehold.ha.host.HostConnections.Attempt;
import dev.leasehold.linux.SystemProgram;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.time.Duration;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** kvm1 tries kvm2, with a real shell. Scripts stand in for the programs that use the network. */
class HostConnectionsTest {
  private static final String SSH = MaintenanceSettings.DEFAULT.migrateUri();

  @TempDir Path bin;

  @BeforeEach
  void allWorks() throws IOException {
    program("ssh", "for last; do :; done; echo 'A banner' >&2; ON=kvm2 sh -c \"$last\"");
    program("virsh", "[ $ON = kvm1 ] && echo kvm2.lan || echo kvm1.lan");
    program("getent", "echo '192.0.2.1  STREAM name'");
    program("bash", "echo 'connect: Connection refused' >&2; exit 1");
  }

  @Test
  void hostsThatReachEachOtherHaveNoProblem() {
    assertThat(attempt(SSH).problems()).isEmpty();
  }

  @ParameterizedTest
  @CsvSource({
    "Host key verification failed., ssh-copy-id -p 2222 root@kvm1-m",
    "Permission denied (publickey)., ssh-keygen -t ed25519",
    "IDENTIFICATION HAS CHANGED! Host key verification failed., ssh-keygen -R '[kvm1-m]:2222'",
    "ssh: Could not resolve hostname kvm1-m, echo ADDRESS kvm1-m >>/etc/hosts",
    "Connection refused, virsh -c qemu+ssh://kvm1-m:2222/system hostname"
  })
  void theWayBackIsTriedOnTheOtherHost(String error, String command) throws IOException {
    program("virsh", "[ $ON = kvm1 ] || { echo 'error: " + error + "' >&2; exit 1; }");
    Attempt attempt = attempt("qemu+ssh://{host}-m:2222/system");
    assertThat(attempt.outward()).isEmpty();
    assertThat(attempt.back().orElseThrow().cause())
        .contains("host kvm1 cannot be reached from kvm2", error);
    assertThat(attempt.back().orElseThrow().remedy()).contains("on kvm2", command);
  }

  @Test
  void nothingIsSaidOfTheWayBackUnlessRootCanAskThere() throws IOException {
    program("virsh", "exit 1");
    assertThat(attempt(SSH).problems()).hasSize(2);
    assertThat(attempt("qemu+tls://{host}/system").problems()).hasSize(1);
    assertThat(attempt("qemu+ssh://admin@{host}/system").problems()).hasSize(1);
    program("ssh", "exit 255");
    assertThat(attempt(SSH).problems()).hasSize(1);
  }

  @ParameterizedTest
  @CsvSource({
    "getent, exit 2, echo ADDRESS kvm2.lan >>/etc/hosts",
    "getent, echo 127.0.1.1 STREAM, echo ADDRESS kvm2.lan >>/etc/hosts",
    "bash, exit 124, --add-port=49152-49215/tcp",
    "bash, echo No route to host; exit 1, --add-port=49152-49215/tcp"
  })
  void theDataConnectionIsTriedUnlessTheSiteHasItsOwn(String name, String script, String command)
      throws IOException {
    program(name, script);
    Attempt attempt = attempt(SSH);
    assertThat(attempt.outward().orElseThrow().remedy()).contains(command);
    assertThat(attempt.back()).isPresent();
    assertThat(attempt(SSH, "--p2p", "--tunnelled").problems()).isEmpty();
    program("ssh", "case $* in *qemu.conf) exit 0 ;; *) exit 255 ;; esac");
    assertThat(attempt(SSH).outward()).isEmpty();
  }

  private void program(String name, String script) throws IOException {
    Files.writeString(bin.resolve(name), "#!/bin/sh\n" + script + "\n");
    Files.setPosixFilePermissions(bin.resolve(name), PosixFilePermissions.fromString("rwx------"));
  }

  private Attempt attempt(String uri, String... options) {
    List<String> prefix = List.of("env", "ON=kvm1", "PATH=" + bin + ":/usr/bin:/bin");
    SystemProgram programs =
        argv ->
            SystemProgram.within(90)
                .run(Stream.concat(prefix.stream(), Stream.of(argv)).toArray(String[]::new));
    MaintenanceSettings settings = new MaintenanceSettings(Duration.ZERO, uri, List.of(options));
    return new HostConnections(settings, "kvm1", programs)
        .attempt(List.of("kvm2"), true)
        .getFirst();
  }
}

// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.host;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.cluster.config.MaintenanceSettings;
import dev.leasehold.cluster.fault.Problem;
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
    program("ssh", "for last; do :; done; echo 'A banner' >&2; sh -c \"$last\"");
    program("leasehold", "exit 0");
    program("virsh", "echo kvm2.lan");
    program("getent", "echo '192.0.2.1  STREAM name'");
    program("bash", "echo 'connect: Connection refused' >&2; exit 1");
  }

  @Test
  void hostsThatReachEachOtherHaveNoProblem() {
    assertThat(attempt(SSH).problems()).isEmpty();
  }

  @ParameterizedTest
  @CsvSource({
    "Host key verification failed., ssh -p 2222 root@kvm2-m true",
    "Permission denied (publickey)., ssh -p 2222 root@kvm2-m true",
    "IDENTIFICATION HAS CHANGED! Host key verification failed., ssh-keygen -R '[kvm2-m]:2222'",
    "ssh: Could not resolve hostname kvm2-m, echo ADDRESS kvm2-m >>/etc/hosts",
    "unix_listener: cannot bind to path /root/.ssh/cm, ControlPath below /run",
    "Connection refused, virsh -c qemu+ssh://kvm2-m:2222/system hostname"
  })
  void eachFaultHasItsRemedy(String error, String command) throws IOException {
    program("virsh", "echo 'error: " + error + "' >&2; exit 1");
    Problem problem = attempt("qemu+ssh://{host}-m:2222/system").outward().orElseThrow();
    assertThat(problem.cause()).contains("host kvm2 cannot be reached from kvm1", error);
    assertThat(problem.remedy()).contains("on kvm1", command);
  }

  @Test
  void theSetupMendsARefusedLogin() throws IOException {
    program("virsh", "echo 'Permission denied (publickey).' >&2; exit 1");
    for (String uri : List.of(SSH, MaintenanceSettings.URI_WITH_OUR_SSH)) {
      assertThat(attempt(uri).outward().orElseThrow().remedy())
          .contains("leasehold setup --cluster");
    }
  }

  @Test
  void theOtherHostTriesTheWayBackIfRootCanAskIt() throws IOException {
    program("virsh", "exit 1");
    Files.writeString(bin.resolve("answer"), connections(SSH, "kvm2").answerTo("kvm1"));
    program("leasehold", "[ \"$*\" = 'check --connection-to kvm1' ] && cat " + bin + "/answer");
    Problem expected =
        connections(SSH, "kvm2").attempt(List.of("kvm1"), false).getFirst().outward().orElseThrow();

    assertThat(attempt(SSH).back()).contains(expected);
    assertThat(attempt("qemu+tls://{host}/system").back()).isEmpty();
    assertThat(attempt("qemu+ssh://admin@{host}/system").back()).isEmpty();
    Files.move(bin.resolve("ssh"), bin.resolve("leasehold-ssh"));
    program("ssh", "exit 255");
    assertThat(attempt(SSH).back()).isEmpty();
    assertThat(attempt(MaintenanceSettings.URI_WITH_OUR_SSH).back()).contains(expected);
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
    assertThat(attempt(SSH, "--p2p", "--tunnelled").problems()).isEmpty();
    program("ssh", "case $* in *qemu.conf) exit 0 ;; *) exit 255 ;; esac");
    assertThat(attempt(SSH).outward()).isEmpty();
  }

  private void program(String name, String script) throws IOException {
    Files.writeString(bin.resolve(name), "#!/bin/sh\n" + script + "\n");
    Files.setPosixFilePermissions(bin.resolve(name), PosixFilePermissions.fromString("rwx------"));
  }

  private Attempt attempt(String uri, String... options) {
    return connections(uri, "kvm1", options).attempt(List.of("kvm2"), true).getFirst();
  }

  private HostConnections connections(String uri, String here, String... options) {
    List<String> prefix = List.of("env", "PATH=" + bin + ":/usr/bin:/bin");
    SystemProgram programs =
        argv ->
            SystemProgram.within(90)
                .run(Stream.concat(prefix.stream(), Stream.of(argv)).toArray(String[]::new));
    MaintenanceSettings settings = new MaintenanceSettings(Duration.ZERO, uri, List.of(options));
    return new HostConnections(settings, here, programs);
  }
}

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
import java.util.Optional;
import java.util.stream.Stream;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** kvm1 tries kvm2, with a real shell. Scripts stand in for the programs that use the network. */
class HostConnectionsTest {
  private static final String SSH = MaintenanceSettings.DEFAULT.migrateUri();

  private static final String OURS = MaintenanceSettings.URI_WITH_OUR_SSH;

  @TempDir Path bin;

  @BeforeEach
  void allWorks() throws IOException {
    program("virsh", "echo kvm2.lan");
    program("hostname", "echo '192.0.2.1 2001:db8::1 '");
    program("leasehold-ssh", "exit 255");
  }

  @Test
  void hostsThatReachEachOtherHaveNoProblem() {
    assertThat(connections(OURS).attempt(List.of("kvm2")))
        .containsExactly(new Attempt("kvm2", Optional.empty()));
    assertThat(connections(OURS).ownFault()).isEmpty();
  }

  @ParameterizedTest
  @CsvSource({
    "Host key verification failed., ssh -p 2222 root@kvm2-m true",
    "Permission denied (publickey)., ssh -p 2222 root@kvm2-m true",
    "IDENTIFICATION HAS CHANGED! Host key verification failed., ssh-keygen -R '[kvm2-m]:2222'",
    "ssh: Could not resolve hostname kvm2-m, echo ADDRESS kvm2-m >>/etc/hosts",
    "unix_listener: cannot bind to path /root/.ssh/cm, ControlPath below /run",
    "Connection timed out, virsh -c qemu+ssh://kvm2-m:2222/system hostname"
  })
  void eachFaultHasItsRemedy(String error, String command) throws IOException {
    program("virsh", "echo 'error: " + error + "' >&2; exit 1");
    Problem problem = connections("qemu+ssh://{host}-m:2222/system").fault("kvm2").orElseThrow();
    assertThat(problem.cause()).contains("host kvm2 cannot be reached from kvm1", error);
    assertThat(problem.remedy()).contains("on kvm1", command);
  }

  @Test
  void theSetupMendsARefusedLogin() throws IOException {
    program("virsh", "echo 'Permission denied (publickey).' >&2; exit 1");
    for (String uri : List.of(SSH, OURS)) {
      assertThat(connections(uri).fault("kvm2").orElseThrow().remedy())
          .contains("leasehold setup --cluster");
    }
  }

  @ParameterizedTest
  @CsvSource({
    "leasehold-migration@kvm2: Permission denied (publickey)., AllowUsers leasehold-migration",
    "IDENTIFICATION HAS CHANGED! Host key verification failed., another host key than kvm2",
    "port 22: Connection refused, qemu+ssh://{host}:2222/system?command=leasehold-ssh"
  })
  void eachFaultOfOurLoginHasItsRemedy(String error, String remedy) throws IOException {
    program("virsh", "echo 'error: " + error + "' >&2; exit 1");

    assertThat(connections(OURS).fault("kvm2").orElseThrow().remedy()).contains(remedy);
  }

  @Test
  void aHostThatAdmitsItselfAtOneOfItsAddressesHasNoFault() throws IOException {
    program("virsh", "echo 'Connection refused' >&2; exit 1");
    assertThat(connections(OURS).ownFault().orElseThrow().cause()).contains("host kvm1 cannot");
    assertThat(connections(SSH).ownFault()).as("with the site's own logins").isEmpty();

    program("leasehold-ssh", "case $* in *-oHostName=2001:db8::1*) ;; *) exit 255 ;; esac");
    assertThat(connections(OURS).ownFault()).isEmpty();
  }

  private void program(String name, String script) throws IOException {
    Files.writeString(bin.resolve(name), "#!/bin/sh\n" + script + "\n");
    Files.setPosixFilePermissions(bin.resolve(name), PosixFilePermissions.fromString("rwx------"));
  }

  private HostConnections connections(String uri) {
    List<String> prefix = List.of("env", "PATH=" + bin + ":/usr/bin:/bin");
    SystemProgram programs =
        argv ->
            SystemProgram.within(90)
                .run(Stream.concat(prefix.stream(), Stream.of(argv)).toArray(String[]::new));
    MaintenanceSettings settings = new MaintenanceSettings(Duration.ZERO, uri, List.of(), false);
    return new HostConnections(settings, "kvm1", programs);
  }
}

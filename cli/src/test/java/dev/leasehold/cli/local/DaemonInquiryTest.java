// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.local;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.console.disk.LeaseDirectory;
import dev.leasehold.report.hostdaemon.DaemonAnswer;
import dev.leasehold.testkit.Needs;
import dev.leasehold.testkit.NeedsRoot;
import java.net.StandardProtocolFamily;
import java.net.UnixDomainSocketAddress;
import java.nio.ByteBuffer;
import java.nio.channels.ServerSocketChannel;
import java.nio.channels.SocketChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.List;
import java.util.Map;
import java.util.concurrent.FutureTask;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class DaemonInquiryTest {
  private static final String LISTENER =
      "use Socket; $| = 1; socket(S, PF_UNIX, SOCK_STREAM, 0) or die;"
          + " bind(S, sockaddr_un(shift)) or die; listen(S, 9) or die; print \"up\\n\"; <STDIN>";

  @TempDir private Path directory;

  /** A daemon of another version answers nothing to a request that it does not know. */
  @Test
  void aDaemonThatSaysNothingNeedsARestart() throws Exception {
    LeaseDirectory leases = LeaseDirectory.ofDaemon(directory.toString());
    Map<String, String> environment = Map.of("SANLOCK_RUN_DIR", directory.toString());
    assertThat(DaemonInquiry.ask(leases, environment)).isInstanceOf(DaemonAnswer.Absent.class);
    try (ServerSocketChannel daemon = ServerSocketChannel.open(StandardProtocolFamily.UNIX)) {
      daemon.bind(UnixDomainSocketAddress.of(directory.resolve("status.sock")));
      FutureTask<DaemonAnswer> answer =
          new FutureTask<>(() -> DaemonInquiry.ask(leases, environment));
      Thread.ofPlatform().daemon().start(answer);
      try (SocketChannel client = daemon.accept()) {
        assertThat(client.read(ByteBuffer.allocate(4096))).isPositive();
      }
      assertThat(answer.get()).isInstanceOf(DaemonAnswer.OtherVersion.class);
    }
  }

  /** Whoever can make a socket while no daemon runs could tell root that a disk is free. */
  @Test
  @NeedsRoot
  void aProcessOfAnotherUserIsNotBelieved() throws Exception {
    Needs.programs("perl");
    Files.setPosixFilePermissions(directory, PosixFilePermissions.fromString("rwxrwxrwx"));
    Process pretender =
        new ProcessBuilder(
                List.of(
                    "/usr/bin/setpriv",
                    "--reuid=60001",
                    "--clear-groups",
                    "/usr/bin/perl",
                    "-e",
                    LISTENER,
                    directory.resolve("sanlock.sock").toString()))
            .redirectErrorStream(true)
            .start();
    try {
      assertThat(pretender.inputReader().readLine()).isEqualTo("up");
      DaemonAnswer answer =
          DaemonInquiry.ask(
              new LeaseDirectory(directory.toString(), false),
              Map.of("SANLOCK_RUN_DIR", directory.toString()));
      assertThat(answer)
          .isInstanceOfSatisfying(
              DaemonAnswer.NoAnswer.class,
              mute -> assertThat(mute.why()).contains("user 60001 listens"));
    } finally {
      pretender.destroyForcibly().waitFor();
    }
  }
}

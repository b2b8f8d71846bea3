// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.packaging;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.testkit.Needs;
import dev.leasehold.testkit.NeedsRoot;
import dev.leasehold.testkit.Slow;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/**
 * Who guards guests when the package is installed, by what processes are and not by their names.
 */
@NeedsRoot
@Slow
class TakeOverTest {
  private static final Path SCRIPT =
      Tool.SOURCES.resolve("packaging/src/main/files/bin/take-over").toAbsolutePath();

  /** What it writes to, and systemd, are hidden behind empty directories. */
  private static final String INSTALL =
      "for d in /run /etc/systemd/system /var/lib/libvirt;"
          + " do mkdir -p $d && mount -t tmpfs none $d || exit 1; done; mkdir /run/libvirt; %s sh "
          + SCRIPT
          + " install";

  /** Listens at a socket, is connected to it, and calls itself virtlockd. */
  private static final String PRETENDER =
      """
      use Socket;
      my ($server, $client, $accepted);
      my $at = sockaddr_un($ARGV[0]);
      socket($server, AF_UNIX, SOCK_STREAM, 0) && bind($server, $at) or die "$!";
      socket($client, AF_UNIX, SOCK_STREAM, 0) && listen($server, 1) or die "$!";
      connect($client, $at) && accept($accepted, $server) or die "$!";
      $0 = 'virtlockd';
      $| = 1;
      print "up\\n";
      <STDIN>;
      """;

  /** Keeps a connection to libvirt's own while a command runs. */
  private static final String GUEST =
      """
      use Socket;
      socket(my $guest, AF_UNIX, SOCK_STREAM, 0) or die "$!";
      select(undef, undef, undef, 0.05)
        until connect($guest, sockaddr_un("/run/libvirt/virtlockd-sock"));
      exit system(@ARGV);
      """;

  @BeforeEach
  void needRoot() {
    Needs.programs("unshare", "setpriv", "perl");
  }

  /** By this, any user could have the next upgrade leave all guests without leases. */
  @Test
  void aUsersProcessOfThatNameChangesNothing() throws Exception {
    Path directory = Files.createTempDirectory("take-over-");
    Path socket = directory.resolve("virtlockd-sock");
    Files.setAttribute(directory, "unix:uid", 65534);
    Process pretender =
        new ProcessBuilder(
                List.of(
                    "setpriv",
                    "--reuid=65534",
                    "--clear-groups",
                    "perl",
                    "-e",
                    PRETENDER,
                    socket.toString()))
            .redirectErrorStream(true)
            .start();
    try {
      assertThat(pretender.inputReader().readLine()).isEqualTo("up");
      assertThat(install("")).doesNotContain("VIRTLOCKD GUARDS");
    } finally {
      pretender.destroyForcibly().waitFor();
      Files.deleteIfExists(socket);
      Files.delete(directory);
    }
  }

  @Test
  void libvirtsOwnStaysInChargeWhileItIsConnected() throws Exception {
    Needs.programs("virtlockd");
    String guarded = "virtlockd & trap \"kill $!; wait\" EXIT; perl -e '" + GUEST + "'";
    assertThat(install(guarded)).contains("VIRTLOCKD GUARDS RUNNING GUESTS");
  }

  private static String install(String before) throws Exception {
    Tool.Result result = Tool.run("unshare", "--mount", "sh", "-c", INSTALL.formatted(before));
    assertThat(result.code()).as(result.out()).isZero();
    return result.out();
  }
}

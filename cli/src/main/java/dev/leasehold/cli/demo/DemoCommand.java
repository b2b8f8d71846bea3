// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.demo;

import dev.leasehold.cluster.key.ClusterKey;
import dev.leasehold.console.ExitCode;
import dev.leasehold.console.Failure;
import dev.leasehold.console.Terminal;
import dev.leasehold.console.args.Subcommand;
import dev.leasehold.storage.Reason;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import picocli.CommandLine.Command;

/** {@code leasehold demo}: shows on one machine how leases protect a disk. */
@Command(
    name = "demo",
    header = "show disk locking, a storage outage and a failover",
    description =
        """
        Plays two hosts that share a disk, in a temporary directory of this machine. A
        guest starts on one host and is refused on the other, survives a storage
        outage, and fails over after a power cut.

        The hosts are processes with the daemon's own code for leases, outages and
        failover. They talk over the loopback address. The demo needs neither root nor
        libvirt, and leaves nothing behind.
        """,
    footer =
        """
          leasehold demo
              Takes less than a minute.
        """)
public final class DemoCommand extends Subcommand {

  @Override
  public int run(Terminal terminal) throws Failure {
    Path directory = directory();
    DemoScript play = new DemoScript(directory, terminal);
    Runtime.getRuntime()
        .addShutdownHook(Thread.ofPlatform().unstarted(play::leaveNothing)); // Ctrl-C
    try {
      play.perform();
    } finally {
      play.leaveNothing();
    }
    terminal.print("\nThat was all; " + directory + " was removed.\n");
    return ExitCode.OK.number();
  }

  /** Creates the demo's directory, in /var/tmp if possible: /tmp may not support direct I/O. */
  private static Path directory() throws Failure {
    Path base = Path.of("/var/tmp");
    Path usual = Path.of(System.getProperty("java.io.tmpdir", "/tmp"));
    try {
      Path directory =
          Files.createTempDirectory(Files.isWritable(base) ? base : usual, "leasehold-demo-");
      Files.write(directory.resolve(DemoHost.DISK), new byte[1 << 20]);
      ClusterKey.generate().write(directory.resolve(DemoHost.KEY));
      return directory;
    } catch (IOException e) {
      throw new Failure(
          ExitCode.CANNOT_CREATE, "no temporary directory can be created: " + Reason.of(e), e);
    }
  }
}

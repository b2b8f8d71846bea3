// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.verify;

import dev.leasehold.cluster.store.VerifiedStorage;
import dev.leasehold.console.ExitCode;
import dev.leasehold.console.Failure;
import dev.leasehold.console.HostPorts;
import dev.leasehold.console.Printable;
import dev.leasehold.console.Terminal;
import dev.leasehold.console.args.Bounds;
import dev.leasehold.console.args.Subcommand;
import dev.leasehold.report.json.Json;
import dev.leasehold.storage.Reason;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** {@code leasehold verify-storage DIR}: tests whether a storage is safe for leases. */
@Command(
    name = "verify-storage",
    header = "test whether a storage is safe for leases",
    description =
        """
        Tests what the lease algorithms rely on, in a directory of its own below DIR,
        which it removes again: direct I/O, exclusive creation, links and renames, one
        host's write seen by the next read of another, whole sectors, clocks. Then it
        contends for a lease as hosts do, and proves from what is written on the
        storage that no two critical sections overlapped. It opens no other file in
        DIR.

        Start it on several hosts at the same time, each with --hosts and their
        number, because only that tests what one host sees of another host's writes. A
        single host simulates two. The exit code is 0 if no problem was found, and 80
        if leases are not safe on it.
        """,
    footer =
        """
          leasehold verify-storage /mnt/share
              Tests the storage from this host alone.
          leasehold verify-storage --hosts 2 --seconds 300 /mnt/share
              On two hosts at the same time, for five minutes.
        """)
public final class VerifyStorageCommand extends Subcommand {

  @Option(
      names = "--hosts",
      paramLabel = "N",
      description = "How many hosts take part, 1 to 63. Default: 1.")
  int hosts = 1;

  @Option(
      names = "--seconds",
      paramLabel = "N",
      description = "How long to contend, 1 to 86400. Default: 20.")
  Duration length = Duration.ofSeconds(20);

  @Option(
      names = "--io-timeout",
      paramLabel = "SECONDS",
      description =
          "The io timeout of the test, 1 to 255. Default: 2. The result recommends an io timeout"
              + " for production.")
  Duration ioTimeout = Duration.ofSeconds(2);

  @Option(names = "--json", description = JSON_HELP)
  boolean json;

  @Parameters(index = "0", paramLabel = "DIR")
  String named = "";

  @Override
  public int run(Terminal terminal) throws Failure {
    Bounds.check("--hosts", hosts, 1, RendezvousDirectory.SLOTS - 1, "hosts");
    Bounds.check("--seconds", length, 1, 86_400);
    Bounds.check("--io-timeout", ioTimeout, 1, 255);
    Path directory = Path.of(named).toAbsolutePath();
    int seconds = (int) length.toSeconds();
    Trial trial =
        new Trial(directory, hosts, seconds, (int) ioTimeout.toSeconds(), terminal, new Results());
    trial.run();
    terminal.endProgress();
    if (hosts > 1) {
      remember(directory, trial.isSafe(), terminal);
    }
    terminal.print(json ? Json.indented(trial.json()) : Printable.lines(trial.text()));
    return trial.isSafe() ? ExitCode.OK.number() : ExitCode.UNSAFE_STORAGE.number();
  }

  /** Keeps the result for {@code check}, which otherwise asks for this test on unknown storage. */
  private static void remember(Path directory, boolean isSafe, Terminal terminal) {
    VerifiedStorage verified = new VerifiedStorage(HostPorts.system());
    try {
      if (isSafe) {
        verified.remember(directory.toString());
      } else {
        verified.forget(directory.toString());
      }
    } catch (IOException e) {
      terminal.printError("the result is not kept for \"leasehold check\": " + Reason.of(e));
    }
  }
}

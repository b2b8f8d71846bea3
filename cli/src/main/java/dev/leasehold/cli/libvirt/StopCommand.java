// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.libvirt;

import dev.leasehold.cli.local.Audited;
import dev.leasehold.console.ExitCode;
import dev.leasehold.console.Failure;
import dev.leasehold.console.Printable;
import dev.leasehold.console.Terminal;
import dev.leasehold.console.args.Subcommand;
import dev.leasehold.console.args.UsageException;
import dev.leasehold.ha.record.Request;
import java.io.IOException;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** {@code leasehold stop GUEST [HOST]}: shuts a guest down, wherever it runs. */
@Command(
    name = "stop",
    header = "shut a guest down, wherever it runs",
    description =
        """
        Asks the guest to shut down, and waits up to five minutes for that. No host
        restarts it afterwards. For a guest that is lost and provably runs nowhere,
        this cancels the failover. Needs root.

        HOST is only for a guest with local disks whose name several hosts have.
        """,
    footer =
        """
          leasehold stop web1
              Shuts web1 down.
        """)
public final class StopCommand extends Subcommand implements Audited {
  @Option(names = "--force", description = "Destroy the guest, as a power cut would.")
  boolean force;

  @Option(
      names = "--cancel",
      description = "Withdraw the stop of a guest that has not shut down yet.")
  boolean cancels;

  @Parameters(index = "0", paramLabel = "GUEST")
  String guest = "";

  @Parameters(index = "1", arity = "0..1", paramLabel = "HOST")
  Optional<String> itsHost = Optional.empty();

  @Override
  public List<String> namedGuests() {
    return List.of(guest);
  }

  @Override
  public int run(Terminal terminal) throws Failure {
    Request.Kind kind = kind();
    return Requester.run("leasehold stop", terminal, host -> ask(host, kind));
  }

  private int ask(Requester host, Request.Kind kind) throws IOException, Failure {
    Set<Request.Flag> flags = force ? Set.of(Request.Flag.FORCE) : Set.of();
    Optional<LocalGuest> local = host.localGuest(guest, itsHost);
    if (local.isPresent()) {
      return host.ask(
          host.daemonOf(local.get().host()), kind, local.get().uuid(), Optional.empty(), flags);
    }
    if (itsHost.isPresent()) {
      String recorded = host.requireRecord(guest).run().host();
      if (!recorded.equalsIgnoreCase(itsHost.get())) {
        throw new Failure(
            ExitCode.NO_INPUT,
            "guest %s is on host %s, not on %s\nTo stop it there, leave the host out."
                .formatted(
                    Printable.line(guest),
                    Printable.line(recorded),
                    Printable.line(itsHost.get())));
      }
    }
    return host.askItsHost(guest, kind, flags);
  }

  /** Returns the request that the options ask for. */
  Request.Kind kind() throws UsageException {
    if (cancels && force) {
      throw new UsageException("--cancel and --force exclude each other");
    }
    return cancels ? Request.Kind.CANCEL : Request.Kind.STOP;
  }
}

// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.libvirt;

import dev.leasehold.cli.local.Audited;
import dev.leasehold.console.Failure;
import dev.leasehold.console.Terminal;
import dev.leasehold.console.args.Subcommand;
import dev.leasehold.ha.record.Request;
import dev.leasehold.ha.worker.Convergence;
import java.io.IOException;
import java.util.HashSet;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** {@code leasehold migrate GUEST [HOST]}: moves one guest, with its definition. */
@Command(
    name = "migrate",
    header = "move one guest to another host, or fetch it to this one",
    description =
        """
        Moves a running guest as "leasehold drain" does. Of a stopped guest it moves
        the definition, even from a dead host, and does not start it. The guest's
        former host then undefines it. Needs root.

        Without HOST, a guest of this host goes to the best other host, and any other
        guest comes here.

        The daemons do the work, and continue if this command is killed. Ctrl-C and
        --cancel abort the migration.
        """
            + Convergence.RULE,
    footer =
        """
          leasehold migrate web1 kvm2
              Moves web1 to kvm2.
        """)
public final class MigrateCommand extends Subcommand implements Audited {

  @Mixin MoveOptions options = new MoveOptions();

  @Option(
      names = "--cancel",
      description = "Cancel the move of this guest, and a drain that it is part of.")
  boolean cancels;

  @Option(
      names = "--accept-disks",
      description =
          "Confirm that you have replaced a stopped guest's images, as by compacting them.")
  boolean acceptsDisks;

  @Parameters(index = "0", paramLabel = "GUEST")
  String guest = "";

  @Parameters(index = "1", arity = "0..1", paramLabel = "HOST")
  Optional<String> target = Optional.empty();

  @Override
  public boolean asksForChange() {
    return !options.dryRun;
  }

  @Override
  public List<String> namedGuests() {
    return List.of(guest);
  }

  @Override
  public int run(Terminal terminal) throws Failure {
    Set<Request.Flag> flags = new HashSet<>(options.flags());
    if (acceptsDisks) {
      flags.add(Request.Flag.ACCEPT_DISKS);
    }
    return Requester.run(
        "leasehold migrate",
        terminal,
        host -> cancels ? cancel(host) : new Relocation(host, flags).move(guest, target));
  }

  private int cancel(Requester host) throws IOException, Failure {
    return host.askItsHost(guest, Request.Kind.CANCEL, Set.of());
  }
}

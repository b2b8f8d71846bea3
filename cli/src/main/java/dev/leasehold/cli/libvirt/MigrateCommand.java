// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.libvirt;

import dev.leasehold.console.Failure;
import dev.leasehold.console.Terminal;
import dev.leasehold.console.args.Subcommand;
import dev.leasehold.ha.maintenance.Convergence;
import java.util.Optional;
import picocli.CommandLine.Command;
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

        A running guest is sent by its own host, and a stopped guest is fetched by its
        new host. If that is not this host, the command runs there by ssh, as
        migrate_uri in leasehold.conf says. Ctrl-C aborts the migration.

        """
            + Convergence.RULE,
    footer =
        """
          leasehold migrate web1 kvm2
              Moves web1 to kvm2.
        """)
public final class MigrateCommand extends Subcommand {

  @Option(names = "--dry-run", description = "Show what would happen, and change nothing.")
  boolean dryRun;

  @Option(
      names = "--cold",
      description = "If the guest cannot migrate, shut it down and start it on the other host.")
  boolean cold;

  @Parameters(index = "0", paramLabel = "GUEST")
  String guest = "";

  @Parameters(index = "1", arity = "0..1", paramLabel = "HOST")
  Optional<String> target = Optional.empty();

  @Override
  public int run(Terminal terminal) throws Failure {
    return DrainSite.run(terminal, host -> new Relocation(host, cold, dryRun).move(guest, target));
  }
}

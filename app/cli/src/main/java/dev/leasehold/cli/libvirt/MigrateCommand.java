// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.libvirt;

import dev.leasehold.console.Command;
import dev.leasehold.console.Failure;
import dev.leasehold.console.Terminal;
import dev.leasehold.console.args.Arguments;
import dev.leasehold.console.args.CommandSpec;
import dev.leasehold.console.args.Option;
import java.util.List;

/** {@code leasehold migrate GUEST [HOST]}: moves one guest, with its definition. */
public final class MigrateCommand implements Command {

  @Override
  public CommandSpec spec() {
    return CommandSpec.of("migrate", "move one guest to another host, or fetch it to this one")
        .described(
            "Moves a running guest as \"leasehold drain\" does. Of a stopped guest it moves the"
                + " definition, even from a dead host, and does not start it. The guest's former"
                + " host then undefines it. Needs root.",
            "Without HOST, a guest of this host goes to the best other host, and any other guest"
                + " comes here.",
            "A running guest is sent by its own host, and a stopped guest is fetched by its new"
                + " host. If that is not this host, the command runs there by ssh, as migrate_uri"
                + " in leasehold.conf says.")
        .with(
            Option.flag("dry-run", "Show what would happen, and change nothing."),
            Option.flag(
                "cold",
                "If the guest cannot migrate, shut it down and start it on the other host."))
        .taking("GUEST", "[HOST]")
        .example("leasehold migrate web1 kvm2", "Moves web1 to kvm2.");
  }

  @Override
  public int run(Arguments arguments, Terminal terminal) throws Failure {
    List<String> operands = arguments.operands();
    return DrainSite.run(
        terminal,
        host ->
            new Relocation(host, arguments.flag("cold"), arguments.flag("dry-run"))
                .move(operands.getFirst(), operands.stream().skip(1).findFirst()));
  }
}

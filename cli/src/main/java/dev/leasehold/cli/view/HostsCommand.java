// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.view;

import dev.leasehold.console.Command;
import dev.leasehold.console.ExitCode;
import dev.leasehold.console.Failure;
import dev.leasehold.console.HostPorts;
import dev.leasehold.console.Terminal;
import dev.leasehold.console.args.Arguments;
import dev.leasehold.console.args.CommandSpec;
import dev.leasehold.console.disk.LeaseDirectories;
import dev.leasehold.console.disk.LeaseDirectory;
import dev.leasehold.console.hostdaemon.DaemonInquiry;
import dev.leasehold.console.json.Json;
import dev.leasehold.daemon.verdict.SeenHost;
import java.time.Instant;
import java.util.List;

/** {@code leasehold hosts}. */
public final class HostsCommand implements Command {

  @Override
  public CommandSpec spec() {
    return CommandSpec.of("hosts", "show which hosts are alive")
        .described(
            "Shows the hosts of a lease directory: every run has a host id of its own, every"
                + " sanlock daemon has one. A host is alive if it renews its lease, silent if it"
                + " did not although it has had the time. Only looks, takes part in nothing.")
        .with(LeaseDirectories.LOOK_OPTION, ViewOptions.ALL, ViewOptions.NO_WAIT, ViewOptions.JSON)
        .example(
            "leasehold hosts --lease-dir /mnt/share/leases",
            "Watches the hosts for some seconds and says which are alive.");
  }

  @Override
  public int run(Arguments arguments, Terminal terminal) throws Failure {
    LeaseDirectory directory = LeaseDirectories.withHosts(arguments, DaemonInquiry::uses);
    try (View view = View.open(LocalHost.ask(directory), terminal)) {
      if (!arguments.flag("no-wait")) {
        view.observeAll();
      }
      List<HostLine> hosts = shown(view.hosts(), arguments.flag("all"));
      if (arguments.flag("json")) {
        Json answer =
            new Json().put("lease_dir", directory.path()).put("hosts", hosts, ViewJson::host);
        terminal.print(answer);
      } else {
        terminal.tell(
            hosts.isEmpty() ? "no host uses " + directory.shown() + "\n" : table(hosts, view));
      }
    }
    return ExitCode.OK.number();
  }

  static List<HostLine> shown(List<HostLine> hosts, boolean all) {
    return hosts.stream().filter(host -> all || host.state() != SeenHost.State.LEFT).toList();
  }

  /** A row for each; those of this machine are marked. */
  static String table(List<HostLine> hosts, View view) {
    Instant now = HostPorts.clock().wallTime();
    Table table = new Table("ID", "STATE", "RENEWED", "GEN", "IO", "NAME");
    for (HostLine host : hosts) {
      table.row(
          Long.toString(host.hostId()),
          host.state().text(),
          host.renewed("> "),
          Long.toUnsignedString(host.seen().generation()),
          host.seen().ioTimeout() + " s",
          host.seen().name()
              + host.seen().fault().map(fault -> " (" + fault + ")").orElse("")
              + host.run()
                  .map(
                      run ->
                          " (here, pid %d: %s)"
                              .formatted(run.supervisor().pid(), run.commandLine()))
                  .orElse("")
              + (view.isDaemons(host) ? " (here)" : "")
              + host.seen().free(now));
    }
    return table.render();
  }
}

// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.cluster.key.ClusterKey;
import dev.leasehold.report.OutageText;
import dev.leasehold.report.Report;
import dev.leasehold.report.status.Detail;
import dev.leasehold.report.status.LeaseQuery;
import dev.leasehold.report.status.StatusDocument;
import dev.leasehold.report.status.StatusSocket;
import dev.leasehold.testkit.Needs;
import dev.leasehold.testkit.NeedsRoot;
import dev.leasehold.testkit.Waiting;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;

/** The commands that change the cluster, with real daemons: docs/internals/testing.md. */
@Execution(ExecutionMode.CONCURRENT)
class ClusterCommandsRuns {
  private static final String NOT_YET = "does not show it yet";

  @Test
  @NeedsRoot
  void aCommandReturnsWhenTheDaemonReportsItsEffect() throws Exception {
    try (Sandbox box = Sandbox.create(5)) {
      GuestHost host = GuestHost.of(box, "io_timeout = 5", "witness_listen = \"127.0.0.1:0\"");
      Path own = Files.createDirectory(box.directory().resolve("host"));
      Path conf = Files.copy(host.configuration(), own.resolve("leasehold.conf"));
      ClusterKey.generate().write(own.resolve("cluster.key"));
      box.startWith(conf, "daemon").awaitErr("event=lockspace_joined");

      Report.Outage converted =
          after(box, conf, "stores", "convert", "--to", "leasehold").outages().getFirst();
      assertThat(converted.hasLeaseholdFormat()).isTrue();
      assertThat(converted.obstacle().orElse("")).doesNotContain(OutageText.CONVERT);

      assertThat(after(box, conf, "maintenance", "storage", "20m").outages())
          .allMatch(outage -> outage.announcedUntil().isPresent());
      assertThat(after(box, conf, "maintenance", "storage", "0").outages())
          .singleElement()
          .matches(outage -> outage.announcedUntil().isEmpty());
    }
  }

  /** Runs a command, and asks the daemon for its report at once. */
  private static Report after(Sandbox machine, Path conf, String... command) throws Exception {
    assertThat(machine.startWith(conf, command).expect(0).err()).doesNotContain(NOT_YET);
    Path socket = Path.of(machine.environment().get("SANLOCK_RUN_DIR"), "sanlock.sock");
    StatusSocket.Question question =
        new StatusSocket.Question(machine.leases().toString(), Detail.GUESTS, LeaseQuery.NOTHING);
    return StatusSocket.ask(socket, question).flatMap(StatusDocument::report).orElseThrow();
  }

  /** A host that is a virtual machine takes a new host id after each power cut. */
  @Test
  void aHostWithSeveralHostIdsIsRetiredWhenEachIsConfirmed() throws Exception {
    Needs.programs("script");
    try (Sandbox box = Sandbox.create()) {
      String dir = box.leases().toString();
      GuestHost.of(box, "host_name = \"one\"").daemon().awaitErr("event=lockspace_joined");
      for (String boot : List.of("first", "second")) {
        Cli daemon = GuestHost.of(box.otherMachine(boot), "host_name = \"two\"").daemon();
        daemon.awaitErr("event=lockspace_joined").signal("KILL");
      }
      String[] unasked = {"retire", "two", "--yes", "--lease-dir", dir};
      Waiting.until(
          "both host ids are unresponsive",
          Cli.TIMEOUT,
          () -> box.start(unasked).expect(75).err().contains("two has the host ids 2, 3"));

      List<String> onTerminal = List.of("sh", "-c", "exec script -qec \"$*\" /dev/null", "sh");
      Cli retire = box.start(onTerminal, List.of("retire", "two", "--lease-dir", dir));
      for (int hostId : List.of(2, 3)) {
        String question = "(?s).*two \\(host id %d\\).*to confirm: ".formatted(hostId);
        retire.await("the question for host id " + hostId, () -> retire.out().matches(question));
        retire.send("two");
      }
      assertThat(retire.expect(0).out()).contains("Host two is retired");
      assertThat(StatusOutputs.hostRows(box.query("status", "--all", "--lease-dir", dir).out()))
          .hasSize(1);
    }
  }
}

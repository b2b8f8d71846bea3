// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.cluster.fault.Problem;
import dev.leasehold.cluster.fault.ProblemKind;
import dev.leasehold.lease.Member;
import dev.leasehold.report.Report;
import dev.leasehold.report.json.Json;
import dev.leasehold.testkit.Slow;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.Test;

/**
 * The output of {@code --json} has one schema, whether the daemon or the command has made the
 * report.
 */
@Slow
class JsonSchemaTest {
  private static String check(Sandbox box, String awaited, String line) throws Exception {
    String[] tokens = (line + " --json").split(" ", -1);
    String output = box.pollUntil(out -> out.contains(awaited), tokens);
    DocumentedJson.check(tokens[0], output);
    return output;
  }

  @Test
  void commandsKeepToTheSchemaWithAndWithoutADaemon() throws Exception {
    try (Sandbox box = Sandbox.create()) {
      GuestHost host = GuestHost.of(box, "watchdog = \"none\"", "io_timeout = 6");
      host.daemon().awaitErr("event=lockspace_joined");
      Path disk = box.disk("a.img");
      assertThat(host.start("web1", host.process(), disk)).isEmpty();
      String dir = " --lease-dir " + box.leases();
      // Only a report of the daemon says when the daemon has read the storage.
      assertThat(check(box, "\"read_at\": \"", "status --no-wait" + dir)).contains("web1");
      for (Sandbox machine : List.of(box, box.otherMachine("two"))) {
        check(machine, "web1", "status --no-wait" + dir);
        check(machine, "guest web1", "why --no-wait " + disk + dir);
        check(machine, "guest web1", "why --no-wait web1" + dir);
      }
      check(box, "findings", "check --config " + host.configuration());
      check(box, "disk_state", "cleanup --dry-run --config " + host.configuration());
      for (String event :
          box.pollUntil(out -> out.contains("lockspace_joined"), "events", "--json")
              .lines()
              .toList()) {
        DocumentedJson.check("events", event);
      }
    }
  }

  @Test
  void theRarePartsOfAReportKeepToTheSchema() throws Exception {
    Report.Builder report = new Report.Builder("kvm1");
    report.obstacle(Problem.joinFailed("no answer", true));
    report.addAbsence(
        new Report.Absence(
            "kvm3",
            new Member(3, 1),
            Report.Absence.Kind.DOWN,
            Instant.EPOCH,
            Optional.empty(),
            true,
            List.of()));
    report.addDeletedGuest("old");
    Duration time = Duration.ofMillis(1500);
    report.addOutage(
        new Report.Outage(
            "/l",
            true,
            Optional.empty(),
            time,
            time,
            List.of(new Report.Outage.WitnessStatus("kvm2", true)),
            Optional.of(Instant.EPOCH),
            Optional.of("a note"),
            Optional.of(time)));
    for (Problem.Field field : Problem.Field.values()) {
      report.addProblem(ProblemKind.OTHER.problem().with(field, "x"));
    }
    String text = Json.line(report.build());
    DocumentedJson.check("report", text);
    assertThat(DocumentedJson.violations("report", text.replace("storage_hangs", "hangs")))
        .as("one member is missing, and one is unknown")
        .hasSizeGreaterThan(1);
  }
}

// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.report.json;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.leasehold.cluster.config.StoreAddress;
import dev.leasehold.cluster.fault.Problem;
import dev.leasehold.cluster.fault.Problem.Field;
import dev.leasehold.cluster.fault.Problem.Severity;
import dev.leasehold.cluster.fault.ProblemKind;
import dev.leasehold.console.ClockTime;
import dev.leasehold.ha.rules.GuestState;
import dev.leasehold.report.ProblemText;
import dev.leasehold.report.Report;
import dev.leasehold.testkit.Fuzzer;
import dev.leasehold.testkit.JsonReader;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Instant;
import java.util.List;
import java.util.Locale;
import java.util.Optional;
import java.util.UUID;
import org.junit.jupiter.api.Test;

class ReportJsonTest {
  private static final Path DOCUMENT =
      Path.of(System.getProperty("leasehold.root"), "docs/reference/report.md");

  private static Report everything() {
    Report.Builder report = new Report.Builder("kvm1");
    report.obstacle(
        Problem.joinFailed("a \"quote\", a \\, a <tag>,\na tab\t and \u65e5\ud83d\ude00", true));
    report.joinedBy(Instant.parse("2026-11-22T13:35:22Z"));
    report.addHost(new Report.Host(2, Json.unsigned(-1), "kvm2", "0.2.0", true, 60, -512));
    report.addStore(new StoreAddress("/mnt/leases"));
    report.addActiveGuest("db1");
    report.addGuest(
        new Report.Guest(
            "web2",
            Optional.of(new UUID(3, 4)),
            GuestState.RUNNING,
            "kvm2",
            true,
            Report.Guest.Ha.ON,
            Optional.empty(),
            ""));
    for (ProblemKind kind : ProblemKind.values()) {
      report.addProblem(kind.problem().with(Field.GUEST, "web1").because("a cause"));
    }
    return report.build();
  }

  private static String text(Report report) {
    return Json.line(report);
  }

  @Test
  void aMutatedReportIsRefusedOrCanBeShown() throws IOException {
    Report.Builder sample = new Report.Builder("kvm1");
    sample.joinedBy(Instant.EPOCH);
    sample.addHost(new Report.Host(2, Json.unsigned(1), "kvm2", "0.2.0", true, 60, 512));
    sample.addProblem(ProblemKind.DAEMON_ENDING.problem().with(Field.SINCE, Instant.EPOCH));
    Fuzzer.bytes(
        "report",
        5000,
        text(sample.build()).getBytes(StandardCharsets.UTF_8),
        input -> {
          Report report = ReportJson.parse(new String(input, StandardCharsets.UTF_8));
          var _ = ProblemText.lines(report.problems());
          var _ = report.host().joinedBy().map(ClockTime::withDate);
        });
  }

  @Test
  void aReportIsParsedAsItWasEncoded() throws IOException {
    Report report = everything();
    assertThat(ReportJson.parse(text(report))).isEqualTo(report);
    assertThat(ReportJson.parse(Json.indented(report))).isEqualTo(report);
  }

  @Test
  void anIncompleteReportIsRefused() {
    String text = text(everything());
    for (int length = 0; length < text.length(); length += 7) {
      String part = text.substring(0, length);
      assertThatThrownBy(() -> ReportJson.parse(part)).isInstanceOf(IOException.class);
    }
  }

  @Test
  void anotherVersionAndMalformedTextsAreRefused() {
    assertThatThrownBy(() -> ReportJson.parse("{\"version\":2}")).hasMessageContaining("version 2");
    for (String text :
        List.of(
            "{\"version\":\"1\"}", "{\"a\":" + "[".repeat(100_000), "{\"\\uxxxx\":1}", "{}{}")) {
      assertThatThrownBy(() -> ReportJson.parse(text)).isInstanceOf(IOException.class);
    }
  }

  @Test
  void aProblemOfAnUnknownKindKeepsItsSeverityAndItsSentence() throws IOException {
    Report.Builder report = new Report.Builder("kvm1");
    report.addProblem(ProblemKind.LIBVIRT_SOCKET_LOST.problem().because("it is gone"));
    String newer =
        text(report.build()).replace("\"libvirt_socket_lost\"", "\"new_kind\",\"new_field\":[1.5]");
    List<Problem> problems = ReportJson.parse(newer).problemsOf(ProblemKind.OTHER);
    assertThat(problems).extracting(Problem::severity).containsExactly(Severity.CRITICAL);
    assertThat(ProblemText.lines(problems).getFirst().labelled())
        .isEqualTo("NOT PROTECTED: no guest can be started: it is gone");
  }

  @Test
  void everyKindIsDocumentedWithItsSeverity() throws IOException {
    String page = Files.readString(DOCUMENT);
    for (ProblemKind kind : ProblemKind.values()) {
      assertThat(page)
          .contains(
              "| `%s` | %s |".formatted(kind, kind.problem().severity()).toLowerCase(Locale.ROOT));
    }
  }

  @Test
  void theDocumentedExampleIsWhatTheDaemonWrites() throws IOException {
    String page = Files.readString(DOCUMENT);
    int start = page.indexOf("{\"version\"");
    String example = page.substring(start, page.indexOf("\n\n", start));
    assertThat(JsonReader.read(text(ReportJson.parse(example))))
        .isEqualTo(JsonReader.read(example));
  }

  @Test
  void anUnknownStateOfAGuestIsRead() throws IOException {
    Report report =
        ReportJson.parse(
"""
{"version":1,"host":{"name":"kvm1","obstacle":null,"joined_by":null,"watchdog_off":null},
 "hosts":[],"offline_hosts":[],"stores":[],"problems":[],"deleted_guests":[],
 "problems_of_others":[],"ended_incidents":[],"absences":[],
             "outages":[{"store":"/l","leasehold_format":true,"obstacle":null,"tolerance_seconds":900,
   "failover_seconds":80,"witnesses":[],"announced_until":null,"note":null}],
 "guests":[{"name":"web","uuid":null,"state":"new_state","host":"kvm1","protected":true,
   "ha":"on","failover_at":null,"cause":""}]}
""");
    assertThat(report.guests()).extracting(Report.Guest::state).containsExactly(GuestState.UNKNOWN);
    assertThat(text(report))
        .contains(
            "\"tolerance_seconds\":900,", "\"leases_free_seconds\":null", "\"deleted_guests\":[]");
  }
}

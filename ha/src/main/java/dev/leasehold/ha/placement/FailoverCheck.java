// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.placement;

import dev.leasehold.cluster.fault.CheckResult;
import dev.leasehold.cluster.fault.Problem.Field;
import dev.leasehold.cluster.fault.Problem.Severity;
import dev.leasehold.cluster.fault.ProblemKind;
import dev.leasehold.cluster.fault.Topic;
import dev.leasehold.ha.placement.Placement.Choice;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.stream.Collectors;

/** Turns a {@link FailoverForecast} into the findings of {@code leasehold check}. Does no I/O. */
public final class FailoverCheck {
  private final FailoverFacts facts;
  private final FailoverForecast forecast;

  /** Checks all guests of the cluster. */
  public FailoverCheck(FailoverFacts facts) {
    this.facts = facts;
    this.forecast = new FailoverForecast(facts);
  }

  /** Whether the result may change within seconds, because a host has yet to check a guest. */
  public boolean isPending() {
    return forecast.choices().stream().anyMatch(Choice::isPending);
  }

  /** Says whether the cluster can lose any one host, and names each guest that would stay down. */
  public List<CheckResult> findings() {
    List<CheckResult> findings = new ArrayList<>();
    Map<String, List<Choice>> byHost =
        forecast.choices().stream()
            .collect(
                Collectors.groupingBy(
                    choice -> choice.guest().run().host(), TreeMap::new, Collectors.toList()));
    byHost.forEach((host, choices) -> findings.addAll(ofHost(host, choices)));
    List<String> withoutHa =
        facts.running().stream()
            .filter(guest -> !guest.wantsFailover())
            .map(guest -> guest.guest().name())
            .sorted()
            .toList();
    findings.addFirst(summary(withoutHa.size()));
    if (!withoutHa.isEmpty() && !byHost.isEmpty()) {
      findings.add(
          ok(
              "guests that do not fail over, because their HA is off or they are suspended: "
                  + Placement.listed(withoutHa)));
    }
    for (NetworkMates mates : NetworkMates.in(facts)) {
      findings.add(
          Topic.FAILOVER.warning(mates.cause(), mates.remedy()).withSeverity(Severity.NOTICE));
    }
    return findings;
  }

  private CheckResult summary(int withoutHa) {
    int all = forecast.choices().size();
    long placed = forecast.choices().stream().filter(it -> it.obstacle().isEmpty()).count();
    if (all == 0) {
      return withoutHa == 0
          ? ok("no guest runs that would have to fail over")
          : warning(
              "no guest would fail over, because no running guest has HA on",
              "enable HA for each guest that needs it: leasehold ha GUEST on");
    }
    if (placed == all) {
      return ok(
          "the cluster can lose any one host: %d of %d HA guests would fail over"
              .formatted(placed, all));
    }
    long down =
        forecast.choices().stream().filter(it -> it.target().isEmpty() && !it.isPending()).count();
    String count = "%d of %d HA guests would fail over".formatted(placed, all);
    long doubted = forecast.choices().stream().filter(it -> it.doubt().isPresent()).count();
    if (doubted > 0) {
      count += ", %d might".formatted(doubted);
    }
    return Topic.FAILOVER.warning(
        ProblemKind.HOST_LOSS_NOT_COVERED,
        down > 0
            ? "the cluster is not ready to lose a host: %s, and %d would stay down"
                .formatted(count, down)
            : "it is not known yet whether the cluster can lose any one host: so far " + count,
        "");
  }

  private List<CheckResult> ofHost(String host, List<Choice> choices) {
    List<CheckResult> findings = new ArrayList<>();
    for (Choice choice : choices) {
      String guest = "guest %s on %s".formatted(choice.guest().guest().name(), host);
      String verdict = verdictOn(choice);
      choice
          .obstacle()
          .map(it ->
              Topic.FAILOVER.warning(
                  ProblemKind.HOST_LOSS_NOT_COVERED, guest + verdict + it.cause(), it.remedy()))
          .ifPresent(problem -> findings.add(problem.with(Field.HOST, host)));
      if (choice.target().isEmpty()) {
        continue;
      }
      Fit.Fits fit = choice.best().orElseThrow().fit();
      String failsOver = guest + " would fail over to " + choice.target().get().host();
      if (fit.ejects()) {
        findings.add(
            ok(
                failsOver
                    + " with an empty CD drive, because that host lacks the CD image; if the guest"
                    + " needs the CD, put its image on the shared storage"));
      }
      fit.breach()
          .ifPresent(it -> findings.add(ok(failsOver + ", although " + it.obstacle().cause())));
    }
    return findings;
  }

  private static String verdictOn(Choice choice) {
    if (choice.isPending()) {
      return " may not fail over: ";
    }
    return choice.doubt().isPresent()
        ? " would be tried, but libvirt may refuse it: "
        : " would not fail over: ";
  }

  private static CheckResult ok(String message) {
    return Topic.FAILOVER.ok(message);
  }

  private static CheckResult warning(String message, String remedy) {
    return Topic.FAILOVER.warning(message, remedy);
  }
}

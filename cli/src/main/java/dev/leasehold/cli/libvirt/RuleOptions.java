// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.libvirt;

import dev.leasehold.cluster.config.ListSyntax;
import dev.leasehold.cluster.fault.Problem;
import dev.leasehold.console.ExitCode;
import dev.leasehold.console.Failure;
import dev.leasehold.console.Printable;
import dev.leasehold.console.Terminal;
import dev.leasehold.console.args.UsageException;
import dev.leasehold.ha.placement.BrokenRules;
import dev.leasehold.ha.placement.Contradiction;
import dev.leasehold.ha.placement.FailoverFacts;
import dev.leasehold.ha.placement.FailoverForecast;
import dev.leasehold.ha.placement.Homes;
import dev.leasehold.ha.placement.Placement;
import dev.leasehold.ha.placement.Subject;
import dev.leasehold.ha.record.GuestStore;
import dev.leasehold.ha.record.PlacementRules;
import dev.leasehold.report.ProblemText;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.UUID;
import java.util.function.UnaryOperator;
import java.util.stream.Stream;
import picocli.CommandLine.Option;

/** The options with which {@code leasehold ha} sets the {@link PlacementRules}. */
final class RuleOptions {
  private static final String GROUP = "[A-Za-z0-9._-]{1,64}";
  private static final String NONE = "none";

  @Option(
      names = "--only",
      paramLabel = "HOSTS",
      description = "Run GUEST only on these hosts, separated by commas. \"none\" ends that.")
  Optional<String> only = Optional.empty();

  @Option(
      names = "--together",
      paramLabel = "GROUP",
      description =
          "Keep GUEST on one host with the other guests of this group. \"none\" ends that.")
  Optional<String> together = Optional.empty();

  @Option(
      names = "--apart",
      paramLabel = "GROUP",
      description =
          "Keep GUEST off the hosts of the other guests of this group. \"none\" ends that.")
  Optional<String> apart = Optional.empty();

  @Option(
      names = "--reserve",
      paramLabel = "HOST",
      description = "Let HOST take only the guests whose home it is, or whose --only names it.")
  Optional<String> reserve = Optional.empty();

  @Option(
      names = "--unreserve",
      paramLabel = "HOST",
      description = "Let HOST take any guest again.")
  Optional<String> unreserve = Optional.empty();

  private Stream<String> ofGuest() {
    return Stream.of(only, together, apart).flatMap(Optional::stream);
  }

  boolean areOfGuest() {
    return ofGuest().findAny().isPresent();
  }

  /** Whether the options give a guest a rule, and do not only end some. */
  boolean restrict() {
    return ofGuest().anyMatch(it -> !it.equals(NONE));
  }

  boolean areOfHost() {
    return reserve.isPresent() || unreserve.isPresent();
  }

  void validate(boolean hasGuest) throws UsageException {
    if (areOfHost() && (hasGuest || areOfGuest() || reserve.isPresent() == unreserve.isPresent())) {
      throw new UsageException("--reserve and --unreserve take no GUEST, and no other option");
    }
    if (areOfGuest() && !hasGuest) {
      throw new UsageException("--only, --together and --apart need a GUEST");
    }
    if (only.isPresent() && ListSyntax.HOSTS.parse(only.get()).isEmpty()) {
      throw new UsageException("--only needs the names of hosts, or \"none\" to end the rule");
    }
    if (Stream.of(together, apart).flatMap(Optional::stream).anyMatch(it -> !it.matches(GROUP))) {
      throw new UsageException("the name of a group has only letters, digits and ._-");
    }
  }

  void applyToGuest(
      UUID uuid, String name, GuestStore store, FailoverFacts facts, Terminal terminal)
      throws Failure, IOException {
    List<String> hosts = new ArrayList<>();
    if (only.isPresent() && !only.get().equals(NONE)) {
      for (String host : ListSyntax.HOSTS.parse(only.get())) {
        hosts.add(HomeCommand.known(host, new Homes(facts)));
      }
    }
    UnaryOperator<PlacementRules> change =
        old ->
            new PlacementRules(
                only.isPresent() ? hosts : old.only(),
                together.map(RuleOptions::groupOf).orElse(old.together()),
                apart.map(RuleOptions::groupOf).orElse(old.apart()),
                old.isReserved());
    Subject guest = new Subject(uuid, name, "", 0, Optional.empty());
    FailoverFacts after = apply(uuid.toString(), change, Optional.of(guest), store, facts);
    List<String> phrases = after.policyOf(uuid.toString()).rules().phrases();
    terminal.print(
        Printable.line(
                phrases.isEmpty()
                    ? "Guest %s has no rules.".formatted(name)
                    : "Rules of guest %s: %s.".formatted(name, String.join("; ", phrases)))
            + "\n");
    tellConsequences(facts, after, terminal);
  }

  private static String groupOf(String word) {
    return word.equals(NONE) ? "" : word;
  }

  void applyToHost(GuestStore store, FailoverFacts facts, Terminal terminal)
      throws Failure, IOException {
    String named = reserve.or(() -> unreserve).orElseThrow();
    // The reservation of a host that was retired can still be ended.
    boolean isEnded =
        reserve.isEmpty() && facts.policyOf(PlacementRules.subjectOf(named)).rules().isReserved();
    String host = isEnded ? named : HomeCommand.known(named, new Homes(facts));
    FailoverFacts after =
        apply(
            PlacementRules.subjectOf(host),
            it -> it.withReserved(reserve.isPresent()),
            Optional.empty(),
            store,
            facts);
    terminal.print(
        (reserve.isPresent()
                ? "Host %s takes only the guests whose home it is, or whose --only names it.\n"
                : "Host %s takes any guest.\n")
            .formatted(Printable.line(host)));
    tellConsequences(facts, after, terminal);
  }

  /** Writes a change unless it contradicts other rules, and returns the facts with it. */
  private static FailoverFacts apply(
      String subject,
      UnaryOperator<PlacementRules> change,
      Optional<Subject> guest,
      GuestStore store,
      FailoverFacts facts)
      throws Failure, IOException {
    FailoverFacts after = facts.with(subject, facts.policyOf(subject).withRules(change));
    Optional<Contradiction> contradiction = Contradiction.broughtBy(facts, after, guest);
    if (contradiction.isPresent()) {
      throw new Failure(
          ExitCode.NO,
          "%s, so nothing was changed\nChange the other rules first. \"leasehold ha\" lists them."
              .formatted(Printable.line(contradiction.get().message())));
    }
    store.change(subject, it -> it.withRules(change));
    return after;
  }

  /** Names the guests that break a rule from now on, or that can no longer fail over. */
  private static void tellConsequences(
      FailoverFacts before, FailoverFacts after, Terminal terminal) {
    List<Problem> known = BrokenRules.of(before);
    for (Problem problem : BrokenRules.of(after)) {
      if (!known.contains(problem)) {
        terminal.print("Note: " + Printable.line(ProblemText.sentence(problem)) + "\n");
      }
    }
    FailoverForecast earlier = new FailoverForecast(before);
    for (Placement.Choice choice : new FailoverForecast(after).choices()) {
      if (choice.target().isEmpty()
          && !choice.isPending()
          && earlier
              .choice(choice.subject().uuid())
              .flatMap(Placement.Choice::target)
              .isPresent()) {
        terminal.print(
            Printable.line(
                    "Note: guest %s would stay down if %s failed: %s"
                        .formatted(
                            choice.subject().name(),
                            choice.guest().run().host(),
                            choice.obstacle().orElseThrow().cause()))
                + "\n");
      }
    }
  }
}

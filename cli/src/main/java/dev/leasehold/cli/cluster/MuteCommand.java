// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.cluster;

import dev.leasehold.cli.local.Audited;
import dev.leasehold.cli.local.VisibleEffect;
import dev.leasehold.cluster.Cluster;
import dev.leasehold.cluster.config.ClusterSettings;
import dev.leasehold.cluster.config.LeaseholdConfig;
import dev.leasehold.cluster.fault.Mute;
import dev.leasehold.cluster.fault.Problem;
import dev.leasehold.cluster.fault.ProblemKind;
import dev.leasehold.cluster.key.ClusterKey;
import dev.leasehold.cluster.key.SealedSettings;
import dev.leasehold.cluster.store.LeaseStore;
import dev.leasehold.console.ExitCode;
import dev.leasehold.console.Failure;
import dev.leasehold.console.HostPorts;
import dev.leasehold.console.Printable;
import dev.leasehold.console.Terminal;
import dev.leasehold.console.args.Subcommand;
import dev.leasehold.console.args.UsageException;
import dev.leasehold.report.hostdaemon.DaemonSocket;
import dev.leasehold.report.status.StatusSocket;
import java.io.IOException;
import java.time.Duration;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.stream.Stream;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** {@code leasehold mute}: adds a {@link Mute} to the cluster's settings, or removes it. */
@Command(
    name = "mute",
    header = "silence a known problem on all hosts",
    description =
        """
        Mutes a problem that "leasehold status" shows on this host. SUBJECT is its
        guest, host or path, and is needed if several problems have that KIND.
        Run this as root, on any host of a cluster.

        A muted problem is still shown, but sends no notification, raises no alert,
        and does not count for the exit code of "leasehold status". The mute ends
        when the problem ends or gets worse.
        A problem that can mean a second writer on a disk cannot be muted.
        """,
    footer =
        """
          leasehold mute host_offline kvm3
              While kvm3 is away for a repair.
          leasehold mute --end host_offline kvm3
              Makes that problem count again.
        """)
public final class MuteCommand extends Subcommand implements Audited {
  private static final Duration ANSWER = Duration.ofSeconds(30);

  /** The mutes share one page of a lease device with the settings and their seal. */
  private static final int MAX_BYTES = 2500;

  @Mixin final Configuration configuration = new Configuration();

  @Option(names = "--end", description = "End the mute; without SUBJECT, all mutes of KIND.")
  boolean end;

  @Parameters(index = "0", paramLabel = "KIND")
  String givenKind = "";

  @Parameters(index = "1", arity = "0..1", paramLabel = "SUBJECT")
  Optional<String> givenSubject = Optional.empty();

  @Override
  public int run(Terminal terminal) throws Failure {
    requireMutableKind();
    LeaseholdConfig config = configuration.read().config();
    Configuration.requireCluster(config, "leasehold mute");
    terminal.print(SettingsCommand.inCluster(config, (store, _) -> change(store)));
    VisibleEffect.await(
        config.store().path(),
        report -> named(report.problems()).stream().allMatch(it -> it.isMuted() != end),
        Cluster.settingsDelay(config),
        terminal);
    return ExitCode.OK.number();
  }

  private void requireMutableKind() throws UsageException {
    List<String> kinds =
        Stream.of(ProblemKind.values())
            .filter(ProblemKind::canBeMuted)
            .map(ProblemKind::text)
            .sorted()
            .toList();
    if (!kinds.contains(givenKind)) {
      throw new UsageException(
          "\"%s\" cannot be muted. Only these kinds can, because they never mean a second writer on a disk: %s"
              .formatted(Printable.line(givenKind), String.join(", ", kinds)));
    }
  }

  /** Writes the new mutes, and returns the line that confirms the change. */
  private String change(LeaseStore store) throws Failure, IOException {
    SealedSettings sealed =
        new SealedSettings(store.records(), Optional.of(ClusterKey.read(ClusterKey.FILE)));
    // The daemon is asked first, so that little time passes between the read and the write.
    List<Problem> problems = end ? List.of() : problemsOfDaemon();
    SealedSettings.Accepted accepted = SettingsCommand.accepted(store);
    if (accepted.refusal().isPresent()) {
      throw new Failure(
          ExitCode.BAD_CONFIGURATION,
          "mutes are kept in the cluster's settings, which must be repaired first: "
              + Printable.line(accepted.refusal().get()));
    }
    ClusterSettings before = accepted.settings();
    Instant now = HostPorts.clock().wallTime();
    List<Mute> mutes = changed(before.mutes(), problems, now);
    String name = Printable.line((givenKind + " " + givenSubject.orElse("")).strip());
    if (end && mutes.equals(before.mutes())) {
      return name + " is not muted.\n";
    }
    ClusterSettings _ = sealed.change(before, before.withMutes(mutes), now);
    return name
        + (end
            ? " is no longer muted.\n"
            : " is muted on all hosts, until it ends or gets worse.\n");
  }

  /** Returns the mutes after this command, given the problems of this host. */
  List<Mute> changed(List<Mute> before, List<Problem> problems, Instant now) throws Failure {
    List<Mute> mutes = new ArrayList<>(before);
    if (end) {
      mutes.removeIf(it -> isNamed(it.kind(), it.subject()));
      return mutes;
    }
    Mute mute = Mute.of(chosen(problems), now.truncatedTo(ChronoUnit.SECONDS));
    mutes.removeIf(it -> it.kind() == mute.kind() && it.subject().equals(mute.subject()));
    // Another host may still use a mute that is unused here, so it is dropped only to make room.
    List<Mute> unused =
        new ArrayList<>(
            mutes.stream().filter(it -> problems.stream().noneMatch(it::isOf)).toList());
    mutes.add(mute);
    while (ClusterSettings.KIND.encode(ClusterSettings.NONE.withMutes(mutes).fields()).length
        > MAX_BYTES) {
      if (unused.isEmpty()) {
        throw new Failure(
            ExitCode.CANNOT_CREATE,
            "the cluster has no room for another mute. End one: leasehold mute --end KIND SUBJECT");
      }
      mutes.remove(unused.removeFirst());
    }
    return mutes;
  }

  private Problem chosen(List<Problem> problems) throws Failure {
    List<String> subjects = named(problems).stream().map(Problem::subject).distinct().toList();
    if (subjects.size() == 1) {
      return named(problems).stream().max(Comparator.comparing(Problem::severity)).orElseThrow();
    }
    List<String> choices =
        problems.stream()
            .filter(it -> it.kind().text().equals(givenKind))
            .map(it -> "\"" + Printable.line(it.subject()) + "\"")
            .distinct()
            .toList();
    if (choices.isEmpty()) {
      throw new Failure(
          ExitCode.NO_INPUT,
          "the daemon of this host reports no problem %s. Run this on a host that has the problem"
              .formatted(givenKind));
    }
    throw new UsageException(
        "name one of the subjects of " + givenKind + ": " + String.join(", ", choices));
  }

  private List<Problem> named(List<Problem> problems) {
    return problems.stream().filter(it -> isNamed(it.kind(), it.subject())).toList();
  }

  private boolean isNamed(ProblemKind kind, String subject) {
    return kind.text().equals(givenKind) && givenSubject.map(subject::equals).orElse(true);
  }

  private static List<Problem> problemsOfDaemon() throws Failure {
    try {
      return StatusSocket.report(DaemonSocket.of(System.getenv()), ANSWER).problems();
    } catch (IOException e) {
      throw new Failure(
          ExitCode.IO_ERROR, "no daemon answers on this host; \"leasehold status\" says why", e);
    }
  }
}

// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.setup;

import dev.leasehold.cli.cluster.Configuration;
import dev.leasehold.cli.libvirt.FailoverInquiry;
import dev.leasehold.cli.local.DaemonInquiry;
import dev.leasehold.cluster.HostRecord;
import dev.leasehold.cluster.config.ClusterSettings;
import dev.leasehold.cluster.config.LeaseholdConfig;
import dev.leasehold.cluster.fault.Problem;
import dev.leasehold.cluster.fault.ProblemKind;
import dev.leasehold.cluster.key.ClusterKey;
import dev.leasehold.cluster.key.SshKeys;
import dev.leasehold.cluster.store.LeaseStore;
import dev.leasehold.cluster.store.LockspaceSnapshot;
import dev.leasehold.console.ExitCode;
import dev.leasehold.console.Failure;
import dev.leasehold.console.HostPorts;
import dev.leasehold.console.Printable;
import dev.leasehold.console.Terminal;
import dev.leasehold.console.disk.LeaseDirectory;
import dev.leasehold.ondisk.HostNames;
import dev.leasehold.ondisk.LeaderRecord;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.report.Report;
import dev.leasehold.report.hostdaemon.DaemonAnswer;
import dev.leasehold.report.hostdaemon.DaemonReport;
import dev.leasehold.report.hostdaemon.DaemonSpace;
import java.io.IOException;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.Predicate;
import java.util.function.Supplier;

/** Waits until the changes of a setup have taken effect, so that its last line is true. */
record Settling(SetupHost machine, LeaseDirectory leases, Terminal terminal) {
  /** The longest time to wait for the daemon, whose join takes several io timeouts. */
  private static final Duration TIMEOUT = Duration.ofSeconds(90);

  private static final Duration POLL = Duration.ofMillis(500);

  /**
   * Waits until the daemon has joined, and returns false after a timeout or an obstacle. No guest
   * can get a lease before the join.
   */
  boolean awaitJoin() {
    terminal.progress("joining the other hosts, which takes some ten seconds");
    DaemonAnswer daemon = await(TIMEOUT, it -> hasObstacle(it) || isHealthy(it));
    return isHealthy(daemon) && !hasObstacle(daemon);
  }

  /**
   * Waits until the host that creates the cluster has joined and has sealed its records. Only then
   * can it be asked for the key.
   */
  SiteSurvey awaitFounder(SiteSurvey before) throws Failure {
    terminal.progress("waiting until the host that creates the cluster has joined");
    long end = System.nanoTime() + TIMEOUT.toNanos();
    while (true) {
      SiteSurvey site = SiteSurvey.read(machine, before.files(), before.store());
      boolean isSealed = !site.settings().switchesHaOn() || !site.keyIds().isEmpty();
      if ((!site.others().isEmpty() && isSealed) || System.nanoTime() > end) {
        terminal.endProgress();
        return site;
      }
      HostPorts.pause().sleep(POLL);
    }
  }

  /** Waits for the effects of a plan, prints the status line, and returns the exit code. */
  int finish(Plan plan) throws Failure {
    boolean joined = awaitJoin();
    // The configuration is read again, because it now has the cluster's settings.
    LeaseholdConfig config = Configuration.readUsual().config();
    if (joined && !LibvirtPart.usesPlugin()) {
      terminal.progress("waiting until the running guests have their leases");
      await(TIMEOUT, this::haveGuestsSettled);
    }
    if (joined && !plan.isEmpty()) {
      // The daemon starts before libvirt is restarted, and checks libvirt only periodically.
      terminal.progress("waiting until the daemon has seen that libvirt asks for leases");
      await(TIMEOUT, daemon -> daemon.problems(ProblemKind.LIBVIRT_UNPROTECTED).isEmpty());
    }
    boolean isMember = Configuration.isMember(config);
    if (isMember && joined && !plan.isEmpty() && plan.toDo().isEmpty()) {
      terminal.progress("waiting until HA is in effect, and the other hosts have answered");
      // A host is named as a witness once it was seen to renew, which takes two renewals.
      await(
          Duration.ofSeconds(6L * config.ioTimeout() + 10),
          daemon -> isHealthy(daemon) && hasSettled(daemon, config));
    }
    if (joined
        && plan.restartsDaemon()
        && config.maintenance().usesOurSsh()
        && ClusterKey.exists(machine.keyFile())) {
      terminal.progress("waiting until the hosts have exchanged their ssh keys");
      // Trying a login too early would count as an attack: sshd then refuses this host for a while.
      await(Duration.ofSeconds(4L * config.ioTimeout() + 20), this::areSshKeysExchanged);
    }
    List<Problem> connections = isMember ? connectionFaults(config) : List.of();
    // A site that has declined our ssh keys may not want to migrate at all.
    boolean canMigrate = connections.isEmpty() || !config.maintenance().usesOurSsh();
    terminal.print(plan.conclusion(joined && canMigrate));
    HostPrograms.Result status = statusOnceOthersAreProtected();
    List<String> guests = joined ? List.of() : LibvirtPart.withoutLeases();
    if (!guests.isEmpty()) {
      terminal.printError(
          "still without leases: "
              + String.join(", ", guests)
              + "; when \"leasehold status\" says that this host has joined, run this again");
    }
    // A first line that sounds well would contradict the conclusion of an unfinished setup.
    if (!status.isOk() || (joined && canMigrate && plan.toDo().isEmpty())) {
      terminal.print((status.out() + status.err()).lines().findFirst().orElse("") + "\n");
    }
    printToDo(plan.toDo().isEmpty() ? missingForHa(config) : plan.toDo(), terminal);
    printToDo(connections.stream().map(it -> it.cause() + "; " + it.remedy()).toList(), terminal);
    boolean isSetUp = joined && status.code() == ExitCode.NO.number() && areOnlyGuestsDown();
    int code = isSetUp ? ExitCode.OK.number() : status.code();
    return guests.isEmpty() && canMigrate ? plan.exitCode(code) : ExitCode.NO.number();
  }

  /**
   * Tries the connections for migrations. After a failure it tries them once more, because a
   * playbook may be restarting libvirt on the other hosts.
   */
  private List<Problem> connectionFaults(LeaseholdConfig config) {
    List<Problem> faults = FailoverInquiry.tryConnections(leases, config, terminal);
    if (faults.isEmpty() || !config.maintenance().usesOurSsh()) {
      return faults;
    }
    HostPorts.pause().sleep(Duration.ofSeconds(2L * config.ioTimeout() + 5));
    return FailoverInquiry.tryConnections(leases, config, terminal);
  }

  /**
   * Whether all alarms are about guests that are down. That is no failure of this host's setup:
   * after a recovery, for example, the guests need some minutes to start.
   */
  private boolean areOnlyGuestsDown() {
    List<Problem> alarms =
        ask().reportIfAnswered().stream()
            .flatMap(daemon -> daemon.problems().stream())
            .filter(Problem::isAlarming)
            .toList();
    return !alarms.isEmpty() && alarms.stream().allMatch(it -> it.kind().isDowntime());
  }

  /**
   * Runs {@code leasehold status}. A playbook sets several hosts up at once, and each of them makes
   * the whole cluster unprotected between its join and the restart of its libvirt. So this waits
   * for such hosts, and reports them only if they stay unprotected.
   */
  private HostPrograms.Result statusOnceOthersAreProtected() {
    Predicate<DaemonAnswer> areOthersProtected =
        daemon -> daemon.problems(ProblemKind.HOST_UNPROTECTED).isEmpty();
    long end = System.nanoTime() + TIMEOUT.toNanos();
    while (true) {
      if (!areOthersProtected.test(ask())) {
        terminal.progress("waiting until libvirt asks for leases on the other hosts, too");
        await(Duration.ofNanos(end - System.nanoTime()), areOthersProtected);
      }
      HostPrograms.Result status = machine.programs().run("leasehold", "status");
      if (status.code() == 0 || System.nanoTime() > end || areOthersProtected.test(ask())) {
        return status;
      }
    }
  }

  static void printToDo(List<String> lines, Terminal terminal) {
    lines.forEach(line -> terminal.print("Still to do: " + Printable.line(line) + "\n"));
  }

  private List<String> missingForHa(LeaseholdConfig config) {
    return FailoverInquiry.missingHere(leases, config).stream()
        .map(it -> it.remedy().isEmpty() ? it.cause() : it.cause() + "; " + it.remedy())
        .toList();
  }

  /** The daemon reports guests without leases only periodically, so the leases are checked, too. */
  private boolean haveGuestsSettled(DaemonAnswer daemon) {
    return !daemon.problems(ProblemKind.SPLIT_BRAIN).isEmpty()
        || (daemon.problems(ProblemKind.GUEST_WITHOUT_LEASES).isEmpty()
            && LibvirtPart.withoutLeases().isEmpty());
  }

  private boolean hasSettled(DaemonAnswer daemon, LeaseholdConfig config) {
    try {
      LeaseStore store = leases.store();
      long own = daemon.here().orElseThrow().hostId();
      boolean hasKey = ClusterKey.exists(machine.keyFile());
      boolean wantsHa = hasKey && ClusterSettings.read(store.records()).switchesHaOn();
      if (wantsHa
          && (HostRecord.read(store.records(), own).filter(HostRecord::hasFailover).isEmpty()
              || isUnfit(daemon))) {
        return false;
      }
      LockspaceSnapshot lockspace =
          store.lockspace().orElseThrow(() -> new IOException("no lockspace"));
      if (!lockspace.first().hasLeaseholdFormat() || config.outages().tolerance().isZero()) {
        return true;
      }
      List<LeaderRecord> others =
          lockspace.members().stream().filter(it -> it.ownerId() != own && isDaemon(it)).toList();
      boolean hasOthers = !others.isEmpty();
      return (hasOthers && !(hasKey && haveKeys(others)))
          || daemon.reportIfAnswered().flatMap(DaemonReport::report).stream()
              .flatMap(report -> report.outages().stream())
              .anyMatch(
                  outage -> outage.store().equals(store.path()) && isSurvived(outage, hasOthers));
    } catch (IOException | LeaseException e) {
      return true; // The status reports that the store cannot be read.
    }
  }

  /** While a site becomes a cluster, the hosts that still have only locks promise nothing. */
  private boolean haveKeys(List<LeaderRecord> members) throws IOException {
    for (LeaderRecord member : members) {
      Optional<HostRecord> record = HostRecord.readFor(leases.store().records(), member);
      if (record.filter(it -> it.facts().keys().isEmpty()).isPresent()) {
        return false;
      }
    }
    return true;
  }

  /** Whether this host and all other members that have ssh keys for migrations admit each other. */
  private boolean areSshKeysExchanged(DaemonAnswer daemon) {
    try {
      LeaseStore store = leases.store();
      Map<Long, String> admitted = new HashMap<>();
      for (LeaderRecord member :
          store.lockspace().map(LockspaceSnapshot::members).orElse(List.of())) {
        HostRecord.readFor(store.records(), member)
            .flatMap(it -> it.facts().ssh())
            .filter(it -> it.age(HostPorts.clock().wallTime()).compareTo(SshKeys.LIFETIME) < 0)
            .ifPresent(it -> admitted.put(member.ownerId(), it.admitted()));
      }
      String own = daemon.here().map(it -> admitted.getOrDefault(it.hostId(), "")).orElse("");
      return !own.isEmpty() && admitted.values().stream().allMatch(own::equals);
    } catch (IOException | LeaseException e) {
      return true; // The status reports that the store cannot be read.
    }
  }

  private boolean isUnfit(DaemonAnswer daemon) {
    return daemon.problems(ProblemKind.HOST_UNFIT).stream()
        .anyMatch(problem -> machine.name().equals(problem.get(Problem.Field.HOST)));
  }

  private static boolean isDaemon(LeaderRecord member) {
    return !member.hasFlag(LeaderRecord.DECLARED_DEAD)
        && !HostNames.isRun(member.resourceName().toString());
  }

  /**
   * Whether the guests would survive an outage. A daemon that has just joined says so too early: it
   * has not seen the other hosts renew yet, and therefore names no witnesses.
   */
  static boolean isSurvived(Report.Outage outage, boolean hasOthers) {
    return outage.obstacle().isEmpty()
        && (!hasOthers || !outage.witnesses().isEmpty() || outage.announcedUntil().isPresent());
  }

  /** Whether this host's daemon runs with this store, and knows of no obstacle to its join. */
  boolean isRunningWithoutObstacle() {
    return DaemonInquiry.uses(leases) && !hasObstacle(ask());
  }

  private static boolean hasObstacle(DaemonAnswer daemon) {
    return daemon.reportIfAnswered().flatMap(DaemonReport::obstacle).isPresent();
  }

  private static boolean isHealthy(DaemonAnswer daemon) {
    return daemon.here().filter(space -> space.health() == DaemonSpace.Health.WELL).isPresent();
  }

  private DaemonAnswer ask() {
    return DaemonInquiry.ask(leases);
  }

  private DaemonAnswer await(Duration timeout, Predicate<DaemonAnswer> condition) {
    return await(timeout, condition, this::ask);
  }

  /**
   * Returns the first answer that meets a condition, or the last one after the timeout. A busy
   * daemon that gives no answer reports no problems either, so it meets no condition.
   */
  static DaemonAnswer await(
      Duration timeout, Predicate<DaemonAnswer> condition, Supplier<DaemonAnswer> daemon) {
    long end = System.nanoTime() + timeout.toNanos();
    while (true) {
      DaemonAnswer answer = daemon.get();
      if ((answer.isComplete() && condition.test(answer)) || System.nanoTime() >= end) {
        return answer;
      }
      HostPorts.pause().sleep(POLL);
    }
  }
}

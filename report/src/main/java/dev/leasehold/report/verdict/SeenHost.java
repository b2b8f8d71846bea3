// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.report.verdict;

import dev.leasehold.cluster.Heartbeat;
import dev.leasehold.cluster.Liveness;
import dev.leasehold.cluster.fault.Problem;
import dev.leasehold.cluster.fault.Problem.Field;
import dev.leasehold.cluster.fault.Problem.Severity;
import dev.leasehold.cluster.fault.ProblemKind;
import dev.leasehold.console.HolderNames;
import dev.leasehold.console.Printable;
import dev.leasehold.console.area.LockspaceImage.Slot;
import dev.leasehold.engine.HostState;
import dev.leasehold.engine.HostView;
import dev.leasehold.engine.LeaseManager;
import dev.leasehold.engine.LockspaceView;
import dev.leasehold.engine.holder.HolderLabel;
import dev.leasehold.lease.Clock;
import dev.leasehold.lease.Member;
import dev.leasehold.libvirt.domain.Domain;
import dev.leasehold.ondisk.HostNames;
import dev.leasehold.ondisk.LeaderRecord;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.ondisk.ShellWord;
import dev.leasehold.report.ProblemText;
import dev.leasehold.report.hostdaemon.DaemonReport;
import dev.leasehold.report.hostdaemon.DaemonSpace;
import dev.leasehold.report.verdict.HostAge.Known;
import java.time.Duration;
import java.time.Instant;
import java.util.Comparator;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.Set;

/**
 * One host id of a lockspace, and the state that follows from its {@link Heartbeat}, as commands,
 * the status page and the metrics show it.
 *
 * @param signed the owner name in its record, unchanged
 * @param generation the generation of its delta lease
 * @param timestamp the time of its last renewal, by its own clock; 0 if it has left
 * @param ioTimeout the io timeout (N) of that host in seconds
 * @param liveness {@code UNKNOWN} if its record is damaged. A host that is only late is shown as
 *     {@code ALIVE}, or as {@code UNKNOWN} if it was never seen to renew, and a fenced one as
 *     {@code DEAD}
 * @param fault what is wrong with its record
 */
public record SeenHost(
    long hostId,
    String signed,
    long generation,
    long timestamp,
    int ioTimeout,
    Liveness liveness,
    HostAge age,
    Optional<String> fault) {

  /**
   * Describes a host from a direct read of its record, which has been unchanged for {@code age}.
   */
  static SeenHost of(Slot slot, HostAge age) {
    LeaderRecord record = slot.record();
    return new SeenHost(
        slot.hostId(),
        record.resourceName().toString(),
        record.ownerGeneration(),
        record.timestamp(),
        record.ioTimeout(),
        slot.fault().isPresent() ? Liveness.UNKNOWN : record.isFree() ? Liveness.LEFT : shown(age),
        age,
        slot.fault());
  }

  private static Liveness shown(HostAge age) {
    return switch (age.heartbeat().liveness()) {
      case ALIVE -> Liveness.ALIVE;
      case UNKNOWN -> Liveness.UNKNOWN;
      case LATE -> age.heartbeat().wasSeen() ? Liveness.ALIVE : Liveness.UNKNOWN;
      case UNRESPONSIVE -> Liveness.UNRESPONSIVE;
      case DEAD, FENCED -> Liveness.DEAD;
      case LEFT, REPLACED -> Liveness.LEFT;
    };
  }

  /**
   * Describes a host from the engine's view. Time since the engine's last read makes no host
   * unresponsive or dead.
   *
   * @param ownIoTimeout this host's io timeout in seconds, for hosts whose record has none
   * @param bootNanos the present time by the boot-time clock
   * @param wallTime the same moment by the wall clock
   */
  public static SeenHost of(HostView host, int ownIoTimeout, long bootNanos, Instant wallTime) {
    HostAge now = HostAge.of(Heartbeat.of(host, ownIoTimeout, bootNanos), wallTime);
    Liveness atLastRead =
        Heartbeat.isFoundUnresponsive(host, ownIoTimeout)
            ? Liveness.UNRESPONSIVE
            : shown(HostAge.of(Heartbeat.atLastRead(host, ownIoTimeout), wallTime));
    Liveness liveness =
        switch (host.state()) {
          case FREE -> Liveness.LEFT;
          case DEAD -> Liveness.DEAD;
          case UNKNOWN, LIVE -> atLastRead;
          // This host has not read the lockspace for so long that the other host may be dead.
          case FAIL -> atLastRead == Liveness.ALIVE && now.isLost() ? Liveness.UNKNOWN : atLastRead;
        };
    return new SeenHost(
        host.hostId(),
        host.ownerName().toString(),
        host.generation(),
        host.timestamp(),
        now.heartbeat().timing().ioTimeout(),
        liveness,
        host.state() == HostState.DEAD ? now : now.undecided(),
        Optional.empty());
  }

  /**
   * Returns all hosts of a lockspace that this host has joined; none before the first read.
   *
   * @param clock the engine's clock
   */
  public static List<SeenHost> all(LeaseManager manager, LockspaceView lockspace, Clock clock) {
    long boot = clock.bootNanos();
    Instant now = clock.wallTime();
    try {
      return manager.lockspaces().hosts(lockspace.spec().name(), OptionalLong.empty()).stream()
          .filter(host -> host.timestamp() != 0 || host.ownerName().length() != 0)
          .map(host -> of(host, lockspace.ioTimeout(), boot, now))
          .map(host ->
              lockspace.survivesOutage() && host.hostId != lockspace.spec().hostId()
                  ? host.inOutage()
                  : host)
          .toList();
    } catch (LeaseException e) {
      return List.of();
    }
  }

  /**
   * Describes the local host as its daemon knows it. That daemon must have joined the lockspace.
   * While the host survives a storage outage, it counts as alive, and its leases are shown to end
   * with {@code outage_tolerance}. The other hosts promise to wait only for seconds at a time, but
   * they keep renewing those promises.
   */
  public static SeenHost ofDaemon(DaemonReport facts, Clock clock) {
    DaemonSpace here = facts.here().orElseThrow();
    Optional<Duration> kept =
        facts
            .outage()
            .filter(_ -> here.health() == DaemonSpace.Health.OUTAGE)
            .flatMap(outage -> outage.time(Field.UNTIL))
            .map(until -> Duration.between(clock.wallTime(), until));
    Duration respite =
        kept.or(here::remaining)
            .map(left -> here.unrenewed().plus(left).minusSeconds(8L * here.ioTimeout()))
            .orElse(Duration.ZERO);
    HostAge age =
        HostAge.of(
            Heartbeat.Mark.HELD,
            here.unrenewed(),
            Known.EXACTLY,
            here.ioTimeout(),
            facts.watchdog().fireTimeout(),
            respite,
            clock.wallTime());
    return new SeenHost(
        here.hostId(),
        facts.hostName(),
        here.generation(),
        clock.monotonicSeconds() - here.unrenewed().toSeconds(),
        here.ioTimeout(),
        age.isUnresponsive() && here.health() != DaemonSpace.Health.OUTAGE
            ? Liveness.UNRESPONSIVE
            : Liveness.ALIVE,
        age,
        Optional.empty());
  }

  /**
   * Updates the engine's view of a host with a direct read of that host's record. The read counts
   * only for changes that the engine has not seen yet.
   *
   * @param isRecent whether the engine has read the record lately, so that a change proves a recent
   *     renewal
   */
  public SeenHost updatedBy(SeenHost read, boolean isRecent) {
    int order = Long.compareUnsigned(read.generation, generation);
    if (order < 0 && !read.isDamaged()) {
      return this;
    }
    if (read.isDamaged()
        || read.age.heartbeat().mark() == Heartbeat.Mark.FENCED
        || read.liveness == Liveness.LEFT) {
      return read;
    }
    boolean isHeld = liveness != Liveness.LEFT && age.heartbeat().mark() != Heartbeat.Mark.FENCED;
    boolean hasRenewed = isHeld && liveness != Liveness.ALIVE && read.timestamp > timestamp;
    if (order == 0 && !hasRenewed) {
      // An engine that no longer reads the lockspace would never find the host unresponsive.
      return !isRecent && liveness == Liveness.UNKNOWN && read.isUnresponsive()
          ? asUnresponsive()
          : this;
    }
    if (!isRecent) {
      return read;
    }
    return read.liveness == Liveness.UNKNOWN ? read.seenToRenew() : read.untilEngineReads();
  }

  /**
   * Shows an unresponsive host as unknown, because the engine has not read its record yet. The
   * engine counts from its own read, so until then nobody knows when the host's disks are free.
   */
  public SeenHost untilEngineReads() {
    return isUnresponsive() && age.heartbeat().mark() != Heartbeat.Mark.FENCED
        ? with(Liveness.UNKNOWN, age)
        : this;
  }

  /** Shows an unresponsive host as unknown, because the storage may refuse its renewals, too. */
  SeenHost inOutage() {
    return liveness == Liveness.UNRESPONSIVE ? with(Liveness.UNKNOWN, age) : this;
  }

  private SeenHost seenToRenew() {
    Heartbeat read = age.heartbeat();
    Heartbeat seen =
        new Heartbeat(read.mark(), read.age(), /* wasSeen= */ true, read.timing(), read.respite());
    return with(Liveness.ALIVE, new HostAge(seen, Known.SEEN, age.lastHeartbeat()));
  }

  private SeenHost with(Liveness state, HostAge time) {
    return new SeenHost(hostId, signed, generation, timestamp, ioTimeout, state, time, fault);
  }

  /**
   * Whether one generation of this host has left or was replaced, which frees its leases for
   * everybody. A damaged record proves nothing (docs/spec/algorithms.md 8, item 24).
   */
  public boolean hasEnded(long ofGeneration) {
    int order = Long.compareUnsigned(generation, ofGeneration);
    return !isDamaged() && (order > 0 || (order == 0 && liveness == Liveness.LEFT));
  }

  /** Returns the host id with its generation. */
  public Member member() {
    return new Member(hostId, generation);
  }

  /** Returns the host's name for people. */
  public String name() {
    return HostNames.displayName(signed);
  }

  /** Whether the host's record fails its checks, so that it proves nothing. */
  public boolean isDamaged() {
    return fault.isPresent();
  }

  /** Returns the one word for the host's state that tables, messages, JSON and the page use. */
  public String stateText() {
    return switch (liveness) {
      case ALIVE, LATE -> "alive";
      case UNKNOWN -> isDamaged() ? "damaged" : "unknown";
      case UNRESPONSIVE -> "unresponsive";
      case DEAD, FENCED -> "down";
      case LEFT, REPLACED -> "left";
    };
  }

  /** Whether the host is unresponsive or dead. */
  public boolean isUnresponsive() {
    return liveness == Liveness.UNRESPONSIVE || liveness == Liveness.DEAD;
  }

  /**
   * Says when the host last renewed. {@code moreThan} precedes an age that is only a lower bound.
   */
  public String renewed(String moreThan) {
    String ago = age.age() + " s ago";
    return switch (liveness) {
      case LEFT, REPLACED -> "-";
      case UNKNOWN -> isDamaged() ? "-" : "not known";
      case ALIVE, LATE, UNRESPONSIVE, DEAD, FENCED ->
          age.known() == Known.AT_LEAST ? moreThan + ago : ago;
    };
  }

  /**
   * Says since when the host has been unresponsive, and when its disks become free.
   *
   * @param free for example {@code its disks are free}
   * @param hosts all hosts of the lockspace
   */
  public String describeUnresponsive(String free, List<SeenHost> hosts, Instant now) {
    return age.describeUnresponsive(free, now)
        + expiryCondition()
        + successor(hosts)
            .map(one -> "; a host of that name has joined since, as host id " + one.hostId)
            .orElse("");
  }

  /** Returns a live host with the same name, which is usually this host after a new join. */
  public Optional<SeenHost> successor(List<SeenHost> hosts) {
    return hosts.stream()
        .filter(other -> other.liveness == Liveness.ALIVE && other.name().equals(name()))
        .filter(other -> HostNames.isRun(other.signed) || other.identifiesHost())
        .findFirst();
  }

  /**
   * Picks the records of a lockspace for a list with one row for each host. A host that is a
   * virtual machine takes another host id after a power cut, and leaves its former record behind.
   * Records that are renewed always have rows of their own, so a clone whose original still runs is
   * listed twice. So does each {@code leasehold run}, each damaged record, and each record whose
   * name does not {@linkplain HostNames#identifiesHost identify its host}.
   */
  public static Set<SeenHost> listed(List<SeenHost> hosts) {
    Map<String, SeenHost> newest = new HashMap<>();
    hosts.stream()
        .filter(SeenHost::identifiesHost)
        .forEach(host -> newest.merge(host.name(), host, SeenHost::usedLast));
    Set<SeenHost> rows = new HashSet<>();
    for (SeenHost host : hosts) {
      SeenHost last = newest.getOrDefault(host.name(), host);
      boolean isFormer =
          host.identifiesHost()
              && host.liveness != Liveness.ALIVE
              && (host.liveness != Liveness.UNKNOWN || last.liveness == Liveness.ALIVE);
      rows.add(isFormer ? last : host);
    }
    return rows;
  }

  /**
   * Of two records with the same host name, returns the record that the host has used last. Among
   * dead or released records, the highest host id is usually the newest.
   */
  private static SeenHost usedLast(SeenHost first, SeenHost second) {
    Comparator<SeenHost> newestFirst =
        Comparator.comparing((SeenHost host) -> host.liveness != Liveness.ALIVE)
            .thenComparing(host -> host.liveness.isGone())
            .thenComparingLong(host -> host.liveness.isGone() ? 0 : host.age.age())
            .thenComparingLong(host -> -host.hostId);
    return newestFirst.compare(first, second) <= 0 ? first : second;
  }

  private boolean identifiesHost() {
    return !isDamaged() && HostNames.identifiesHost(signed);
  }

  /**
   * Says, for a table, when others can take an unresponsive host's disks; empty for other hosts.
   */
  public String free(Instant now) {
    return isUnresponsive() && hasExpiryTime()
        ? " (" + age.free("its disks are free", now) + expiryCondition() + ")"
        : "";
  }

  private boolean hasExpiryTime() {
    return age.deadAfter() != 0 && age.deadAfter() != HostAge.NEVER;
  }

  /**
   * Qualifies the time at which the host's disks are free. A daemon's leases expire only if it has
   * a watchdog, which its delta lease does not say. Those of a run always expire.
   */
  private String expiryCondition() {
    return hasExpiryTime() && !HostNames.isRun(signed) ? " if the host has a watchdog" : "";
  }

  /**
   * Returns the advice to confirm this host as fenced, which frees its disks sooner.
   *
   * @param hosts all hosts of the lockspace
   */
  public String fenced(List<SeenHost> hosts) {
    return ProblemText.confirmFenced(operand(hosts)).text();
  }

  /**
   * Returns the argument for {@code leasehold fenced}: the host's name, or its host id if the name
   * is ambiguous or unusual.
   */
  private String operand(List<SeenHost> hosts) {
    return ShellWord.ofHost(
        name(),
        hostId,
        hosts.stream().filter(it -> it.liveness != Liveness.LEFT).map(SeenHost::name));
  }

  /**
   * Says what to do about the disks of a dead host.
   *
   * @param start the advice on how to start the guests; may be empty
   * @param hosts all hosts of the lockspace
   */
  public String afterDeath(String start, List<SeenHost> hosts) {
    if (age.isFenced()) {
      return start;
    }
    String off =
        "make sure that host "
            + Printable.line(name())
            + " is off"
            + (start.isEmpty() ? "" : ", then " + start);
    String fencing =
        HostNames.isRun(signed)
            ? ""
            : ". If it has no watchdog, its disks stay taken until: leasehold fenced "
                + operand(hosts);
    if (successor(hosts).isEmpty()) {
      return off + fencing;
    }
    return "if that is the same host, %s; else %s%s"
        .formatted(start.isEmpty() ? "nothing is to be done" : start, off, fencing);
  }

  /**
   * Whether a lease of this unresponsive host shows that its holder is down. Some leases of a dead
   * host stay although the guest runs elsewhere: shared leases, and those of a backup's scratch
   * files. An appliance of libguestfs does not count either, because nobody restarts it.
   *
   * @param hasMoved whether the holder is a guest that has been started on another host
   */
  public boolean isDownWith(boolean shared, Optional<HolderLabel> holder, boolean hasMoved) {
    boolean isAppliance =
        holder.filter(it -> it.guest() && Domain.isApplianceName(it.name())).isPresent();
    return !isAppliance && !((shared || hasMoved) && age.isDead());
  }

  /**
   * Returns the problem of an unresponsive host whose leases name holders that have no record. It
   * is critical once the host's leases are lost, because those holders are then down.
   */
  public Optional<Problem> gone(
      HolderNames holders, List<SeenHost> hosts, RecordedGuests recorded, Instant now) {
    HolderNames others =
        holders.withoutGuests(it -> recorded.isKnown(it) || recorded.isDeleted(it));
    if (others.isEmpty()) {
      return Optional.empty();
    }
    boolean isBack = successor(hosts).isPresent();
    String free = "the disks of " + others.describe() + " are free";
    String start = "start " + others.pronoun() + (isBack ? "" : " on another host");
    return Optional.of(
        ProblemKind.GUESTS_DOWN
            .ofHost(name())
            .because(describeUnresponsive(free, hosts, now))
            .withSeverity(age.isLost() ? Severity.CRITICAL : Severity.WARNING)
            .with(Field.HOST_ID, hostId)
            .with(
                Field.REMEDY,
                age.isDead() ? afterDeath(start, hosts) : isBack ? "" : fenced(hosts)));
  }

  /**
   * Marks the host as unresponsive, after a read that is newer than the engine's last read has
   * shown that.
   */
  public SeenHost asUnresponsive() {
    return isUnresponsive() || liveness == Liveness.LEFT ? this : with(Liveness.UNRESPONSIVE, age);
  }
}

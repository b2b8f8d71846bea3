// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster;

import static dev.leasehold.cluster.config.StoreAddress.LOCKSPACE;

import dev.leasehold.cluster.config.ClusterSettings;
import dev.leasehold.cluster.fault.LeaseFailure;
import dev.leasehold.cluster.host.BoundedCalls;
import dev.leasehold.cluster.host.HostSystem;
import dev.leasehold.cluster.store.LeaseStore;
import dev.leasehold.engine.EngineConfig.Setting;
import dev.leasehold.engine.HostState;
import dev.leasehold.engine.HostView;
import dev.leasehold.engine.LeaseManager;
import dev.leasehold.engine.LockspaceView;
import dev.leasehold.lease.Clock;
import dev.leasehold.lease.HostPublications;
import dev.leasehold.lease.Member;
import dev.leasehold.ondisk.LeaderRecord;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.ondisk.Name;
import dev.leasehold.ondisk.SafeText;
import dev.leasehold.storage.Reason;
import java.io.IOException;
import java.time.Duration;
import java.util.Comparator;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.concurrent.ConcurrentSkipListSet;
import java.util.function.Supplier;
import java.util.stream.Stream;

/**
 * The {@link HostRecord}s of one store. The registry publishes this host's record, reads the
 * records of the other hosts, and tells the engine their watchdog fire timeouts
 * (docs/decisions/0082-hosts-publish-their-times.md), which of them have no watchdog, and which
 * hosts they have found dead. A daemon drives it from its {@link StoreMembership}, and any other
 * member from a {@link RunPublisher}. Thread-safe.
 */
final class HostRegistry implements HostPublications {
  /** The least time between two publications in which only the free memory has changed. */
  private static final Duration MEMORY_UPDATE_INTERVAL = Duration.ofMinutes(1);

  private static final HostFacts NO_FACTS = new HostFacts("", false, 0);
  private static final Reading NOTHING =
      new Reading(Long.MIN_VALUE, Map.of(), Map.of(), Set.of(), 0);

  /** The longest name of a Linux host, in bytes. Each report has a copy of every name. */
  private static final int MAX_SHOWN = 64;

  private final LeaseManager manager;
  private final Clock clock;
  private final LeaseStore store;
  private final Supplier<HostFacts> facts;
  private final Supplier<ClusterSettings> settings;
  private final boolean isRun;
  private final Fencing withoutWatchdog;
  private final Supplier<OptionalInt> clusterFireTimeout;
  private final BoundedCalls reads;

  /** Allows one write at a time, so that an older record never follows a newer record. */
  private final BoundedCalls writes;

  /** The host ids that the engine has asked about, which may be missing from its list of hosts. */
  private final Set<Long> asked = new ConcurrentSkipListSet<>();

  private volatile Reading last = NOTHING;
  private volatile Optional<Published> own = Optional.empty();
  private volatile Optional<String> fault = Optional.empty();

  /**
   * One reading of the host records, by host id. A host id whose record could not be read is
   * missing.
   *
   * @param begun when the reads began, by the boot-time clock
   * @param members the owner of each host id that was in use; a record outlives its host
   * @param dead the present records of members that some host has found dead
   * @param longest the longest fire timeout in the records, in seconds
   */
  private record Reading(
      long begun,
      Map<Long, Optional<HostRecord>> records,
      Map<Long, Owner> members,
      Set<ExpiredRenewal> dead,
      int longest) {}

  /**
   * The generation and the owner name in a delta lease. Keeping a whole {@link HostView} for each
   * host would need too much memory.
   */
  private record Owner(long generation, Name name) {}

  /**
   * What the read of one host's record has found.
   *
   * @param dead the present records of members that the host with this id has found dead
   * @param fault why the record could not be read
   */
  private record Found(
      long hostId,
      Optional<HostRecord> record,
      List<ExpiredRenewal> dead,
      Optional<String> fault) {}

  private record Published(HostRecord record, long at) {}

  /**
   * Creates the registry of a daemon.
   *
   * @param clusterFireTimeout the fire timeout in the cluster's settings, as far as this host knows
   */
  HostRegistry(
      ClusterServices services,
      LeaseStore store,
      Supplier<HostFacts> facts,
      Supplier<OptionalInt> clusterFireTimeout) {
    this(
        services.manager(),
        services.host(),
        store,
        facts,
        services::settingsInEffect,
        clusterFireTimeout,
        false,
        services.config().fenceCommand().isPresent() ? Fencing.COMMAND : Fencing.MANUAL);
  }

  /** Creates the registry of a member that is no daemon, and publishes only its fire timeout. */
  HostRegistry(
      LeaseManager manager,
      HostSystem host,
      LeaseStore store,
      Supplier<OptionalInt> clusterFireTimeout) {
    this(
        manager,
        host,
        store,
        () -> NO_FACTS,
        () -> ClusterSettings.NONE,
        clusterFireTimeout,
        true,
        Fencing.MANUAL);
  }

  private HostRegistry(
      LeaseManager manager,
      HostSystem host,
      LeaseStore store,
      Supplier<HostFacts> facts,
      Supplier<ClusterSettings> settings,
      Supplier<OptionalInt> clusterFireTimeout,
      boolean isRun,
      Fencing withoutWatchdog) {
    this.manager = manager;
    this.clock = host.clock();
    this.store = store;
    this.facts = facts;
    this.settings = settings;
    this.clusterFireTimeout = clusterFireTimeout;
    this.isRun = isRun;
    this.withoutWatchdog = withoutWatchdog;
    this.reads = host.calls(ClusterServices.CALL, 1);
    this.writes = host.calls(ClusterServices.CALL, 1);
  }

  // ---- the other hosts ----

  @Override
  public int fireTimeoutOf(long hostId) {
    Reading reading = last;
    Optional<HostRecord> record = reading.records().getOrDefault(hostId, Optional.empty());
    // A member without a record may have its timeout from the same files as any other member.
    int unpublished =
        Math.max(manager.config().get(Setting.UNPUBLISHED_FIRE_TIMEOUT), reading.longest());
    // No member has the generation 0, so the record of a host id that was not seen does not count.
    Optional<Owner> member = Optional.ofNullable(reading.members().get(hostId));
    int ofMember =
        HostRecord.fireTimeoutOf(
            record,
            member.map(Owner::generation).orElse(0L),
            member.map(Owner::name).orElse(Name.EMPTY),
            unpublished);
    return Math.max(ofMember, clusterFireTimeout.get().orElse(0));
  }

  @Override
  public boolean isReadSince(long hostId, long bootNanos) {
    asked.add(hostId);
    Reading reading = last;
    return reading.records().containsKey(hostId) && reading.begun() >= bootNanos;
  }

  @Override
  public boolean isFoundDead(long hostId, LeaderRecord record) {
    return last.dead().contains(ExpiredRenewal.of(hostId, record));
  }

  /** A run does not publish whether it has a watchdog, so its leases expire. */
  @Override
  public Fencing fencingOf(long hostId, LeaderRecord record) {
    boolean lacksWatchdog =
        last.records()
            .getOrDefault(hostId, Optional.empty())
            .filter(it -> it.isOf(record.ownerGeneration(), record.resourceName()))
            .filter(it -> !it.isRun() && !it.facts().hasWatchdog())
            .isPresent();
    return lacksWatchdog ? withoutWatchdog : Fencing.WATCHDOG;
  }

  /**
   * The host records of the daemons that have not left, as they were read last, by rising host id.
   */
  List<HostRecord> hosts() {
    Reading reading = last;
    return reading.records().values().stream()
        .flatMap(Optional::stream)
        .filter(record -> !record.isRun() && isListed(record, reading))
        .toList();
  }

  /**
   * Whether the host id of a record is in use, unless the record is left from an earlier lockspace
   * and has the present generation. Callers tell former members only by their generations.
   */
  private static boolean isListed(HostRecord record, Reading reading) {
    Owner owner = reading.members().get(record.member().hostId());
    return owner != null
        && (owner.generation() != record.member().generation()
            || record.isOf(owner.generation(), owner.name()));
  }

  /** Whether each member that may be alive, be it a daemon or a run, has a record of its own. */
  boolean doAllMembersPublish() {
    Reading reading = last;
    return manager.lockspaces().hostsIfKnown(LOCKSPACE).stream()
        .filter(host -> host.state() != HostState.FREE && host.state() != HostState.DEAD)
        .allMatch(host ->
            reading
                .records()
                .getOrDefault(host.hostId(), Optional.empty())
                .filter(it -> it.isOf(host.generation(), host.ownerName()))
                .isPresent());
  }

  /** How many host ids were in use at the last read. */
  int memberCount() {
    return last.members().size();
  }

  /** Why the host records could not be read or written the last time; empty if they could. */
  Optional<String> fault() {
    return fault;
  }

  /**
   * Reads the records of the hosts, and publishes this host's if it has changed.
   *
   * @param member the lockspace, if this host has a valid delta lease in it
   */
  void refresh(Optional<LockspaceView> member) {
    try {
      Optional<String> unreadable = read();
      if (member.isPresent()) {
        publish(member.get());
      }
      fault = unreadable;
    } catch (LeaseFailure e) {
      // Storage that hangs is reported by the renewals.
      fault = Optional.of(e.message()).filter(_ -> e.kind() != LeaseFailure.Kind.HANGS);
    }
  }

  /**
   * Reads the records of all hosts, and returns the error if one of them is unreadable. Such a
   * record affects only its own host.
   *
   * @throws LeaseFailure if the storage hangs
   */
  private Optional<String> read() throws LeaseFailure {
    Map<Long, Owner> members = new TreeMap<>();
    Set<ExpiredRenewal> present = new HashSet<>();
    for (HostView host : seenHosts()) {
      if (host.state() != HostState.FREE) {
        members.put(host.hostId(), new Owner(host.generation(), host.ownerName()));
        present.add(ExpiredRenewal.of(host));
      }
    }
    Set<Long> hostIds = new TreeSet<>(asked);
    hostIds.addAll(members.keySet());
    long begun = clock.bootNanos();
    Map<Long, Optional<HostRecord>> records = new TreeMap<>();
    Set<ExpiredRenewal> dead = new HashSet<>();
    Optional<String> unreadable = Optional.empty();
    List<BoundedCalls.Query<Found>> queries =
        hostIds.stream().<BoundedCalls.Query<Found>>map(id -> () -> find(id, present)).toList();
    for (Found found : reads.getAll("the records in " + store.path(), queries)) {
      if (found.fault().isPresent()) {
        unreadable = found.fault();
      } else {
        records.put(found.hostId(), found.record());
        dead.addAll(found.dead());
      }
    }
    int longest =
        records.values().stream()
            .flatMap(Optional::stream)
            .mapToInt(HostRecord::fireTimeout)
            .max()
            .orElse(0);
    last = new Reading(begun, records, members, dead, longest);
    return unreadable;
  }

  /** The hosts that the engine has seen, also during a join that waits for a host id's owner. */
  List<HostView> seenHosts() {
    try {
      return manager.lockspaces().hostStatus(LOCKSPACE);
    } catch (LeaseException e) {
      return List.of(); // The join has not begun, or the lockspace was left.
    }
  }

  private Found find(long hostId, Set<ExpiredRenewal> present) {
    try {
      Optional<HostRecord> record = HostRecord.readForTakeover(store.records(), hostId);
      List<ExpiredRenewal> dead =
          record.map(HostRecord::dead).orElse(List.of()).stream()
              .filter(present::contains)
              .toList();
      return new Found(hostId, record.map(this::kept), dead, Optional.empty());
    } catch (IOException e) {
      return new Found(hostId, Optional.empty(), List.of(), Optional.of(unreadable(hostId, e)));
    }
  }

  /**
   * The part of a record that is kept in memory. Its texts are cut, because a store can have 2,000
   * records, which an attacker may have filled.
   */
  private HostRecord kept(HostRecord record) {
    // A name that is cut here is too long to be the name in any delta lease.
    Optional<String> owner = record.owner().map(name -> SafeText.start(name, MAX_SHOWN));
    HostFacts told = record.facts();
    return new HostRecord(
        record.member(),
        owner,
        shown(record.name()),
        new HostFacts(
            shown(told.version()),
            told.hasWatchdog(),
            told.room(),
            List.of(),
            told.isUnprotected(),
            told.leasesNetworkDisks(),
            Optional.empty(),
            List.of(),
            told.ssh()),
        record.fireTimeout(),
        record.settings(),
        List.of(),
        record.isRun());
  }

  private static String shown(String text) {
    return SafeText.start(SafeText.escaped(text), MAX_SHOWN);
  }

  /** Reads this host's record. A damaged one counts as missing, so that it is replaced. */
  private Optional<HostRecord> readOwn(long hostId) throws LeaseFailure {
    try {
      return HostRecord.readOfAnyMember(store.records(), hostId);
    } catch (IOException e) {
      throw LeaseFailure.unavailable(unreadable(hostId, e));
    }
  }

  private String unreadable(long hostId, IOException cause) {
    return ("the record of host id %s in %s cannot be read: %s. Until it can, the leases of that"
            + " host are not taken over. If its power is off, run: leasehold fenced %s")
        .formatted(hostId, store.path(), Reason.of(cause), hostId);
  }

  // ---- this host ----

  /**
   * Publishes this host's fire timeout if necessary, so that other hosts wait long enough for this
   * host. Call this before a lease is granted.
   *
   * @throws LeaseFailure if the storage hangs; or if the record cannot be written, and other hosts
   *     would assume a shorter fire timeout of this host
   */
  void requirePublished(LockspaceView member) throws LeaseFailure {
    try {
      if (!hasPublished(member, ownFireTimeout())) {
        publish(member);
      }
    } catch (LeaseFailure e) {
      // The record could not be written. That is harmless if other hosts wait long enough by the
      // stored record. To be safe, any stored record of this generation counts as one they obey.
      Optional<HostRecord> stored = own.map(Published::record);
      int assumed = stored.map(HostRecord::fireTimeout).orElse(0);
      if (stored.filter(it -> it.member().equals(memberOf(member))).isEmpty()) {
        assumed = Math.max(assumed, HostRecord.UNPUBLISHED_FIRE_TIMEOUT);
      }
      if (ownFireTimeout() > assumed || e.kind() == LeaseFailure.Kind.HANGS) {
        throw e;
      }
    }
  }

  /** Whether this member's published record has a fire timeout of at least this many seconds. */
  boolean hasPublished(LockspaceView member, int fireTimeout) {
    return own.map(Published::record)
        .filter(record -> record.member().hostId() == member.spec().hostId())
        .filter(record -> record.isOf(member.generation(), manager.config().hostName()))
        .filter(record -> record.fireTimeout() >= fireTimeout)
        .isPresent();
  }

  private int ownFireTimeout() {
    return manager.config().get(Setting.WATCHDOG_FIRE_TIMEOUT);
  }

  private static Member memberOf(LockspaceView member) {
    return new Member(member.spec().hostId(), member.generation());
  }

  /** Writes this host's record if it has changed, and waits until no older write is in flight. */
  void publish(LockspaceView member) throws LeaseFailure {
    writes.run("the record of this host in " + store.path(), () -> publishNow(member));
  }

  /**
   * The dead hosts to publish. They include the dead hosts that the host records already name,
   * because after a reboot this host's own earlier record may be the only record that names them.
   */
  private List<ExpiredRenewal> knownDead() {
    return Stream.concat(foundDead().stream(), last.dead().stream())
        .distinct()
        .sorted(Comparator.comparingLong(ExpiredRenewal::hostId))
        .toList();
  }

  /**
   * The hosts that this host has found dead. Empty in sanlock's format, where all hosts wait for
   * the same time, so that no host needs to be told.
   */
  private List<ExpiredRenewal> foundDead() {
    List<ExpiredRenewal> dead =
        manager.lockspaces().hostsIfKnown(LOCKSPACE).stream()
            .filter(host -> host.state() == HostState.DEAD && !host.declaredDead())
            .map(ExpiredRenewal::of)
            .toList();
    return dead.isEmpty() || manager.outages().hasLeaseholdFormat(LOCKSPACE) ? dead : List.of();
  }

  /**
   * Writes this host's record if it differs. It compares with the storage and not with memory,
   * because a late write may have replaced the record.
   */
  private void publishNow(LockspaceView member) throws LeaseFailure {
    HostRecord wanted =
        new HostRecord(
            memberOf(member),
            Optional.of(manager.config().hostName().toString()),
            manager.config().shownHostName(),
            facts.get(),
            Math.max(ownFireTimeout(), clusterFireTimeout.get().orElse(0)),
            settings.get(),
            knownDead(),
            isRun);
    long now = clock.bootNanos();
    long lastWrite = own.map(Published::at).orElse(now);
    Optional<HostRecord> stored = readOwn(wanted.member().hostId());
    own = stored.map(record -> new Published(record, lastWrite));
    boolean isCurrent =
        now - lastWrite < MEMORY_UPDATE_INTERVAL.toNanos()
            ? stored.map(HostRecord::withoutRoom).equals(Optional.of(wanted.withoutRoom()))
            : stored.equals(Optional.of(wanted));
    try {
      if (!isCurrent) {
        wanted.write(store.records());
        own = Optional.of(new Published(wanted, now));
      }
    } catch (IOException e) {
      throw LeaseFailure.unavailable(
          "the record of this host cannot be written in %s: %s; check that storage"
              .formatted(store.path(), Reason.of(e)));
    }
  }
}

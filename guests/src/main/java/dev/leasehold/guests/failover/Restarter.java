// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.guests.failover;

import dev.leasehold.cluster.config.LeaseholdConfig;
import dev.leasehold.cluster.config.MaintenanceSettings;
import dev.leasehold.guests.failover.GuestRecord.RecordedLease;
import dev.leasehold.lease.LeaseOwners;
import dev.leasehold.lease.Member;
import dev.leasehold.ondisk.LeaderRecord;
import dev.leasehold.ondisk.ShellWord;
import dev.leasehold.storage.Reason;
import java.io.IOException;
import java.time.Duration;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.ToIntFunction;
import java.util.stream.Stream;

/**
 * Decides which lost guests this host restarts, and when.
 *
 * <p><b>A guest is lost</b> if the generation of its host has ended, and its leases are still as
 * its record has them: the guest has not released them, and nobody has acquired them since. A guest
 * whose record says that it {@linkplain GuestRecord.End#isUnintended ended unintentionally} is lost
 * too, if nobody has acquired its leases since it released them. With several stores, only those
 * count in which the guest has leases ({@link LeaseEvidence}).
 *
 * <p>Hosts do not talk to each other. Each goes through the lost guests in the same order, and
 * takes the next guest for which it has room and gets the claim, a lease that lets only one host
 * restart that guest. It passes over a guest that does not fit its {@link FailoverPlan}.
 *
 * <p>This class does not prevent split brain. The leases of the disks do that, and libvirt asks for
 * them as at any start. One task calls {@link #poll}, and a separate task for each guest calls
 * {@link #attempt}.
 */
public final class Restarter {
  /**
   * The most guests that this host starts at the same time. Each start occupies one of libvirt's 20
   * worker threads, and waits more than it computes.
   */
  static final int AT_ONCE = 8;

  /** The most restarts of one guest within an hour. */
  public static final int MOST_RESTARTS = 3;

  /** For this long, a host that may be coming back has the first right to restart its guests. */
  static final Duration HOME_FIRST = Duration.ofSeconds(60);

  /**
   * How long other hosts get to start a guest that this host cannot start, before the guest is
   * reported as down.
   */
  private static final Duration UNTOLD = Duration.ofSeconds(15);

  /** After this long a guest is reported as down, even if no obstacle is known. */
  private static final Duration OVERDUE = Duration.ofMinutes(2);

  /**
   * How long a host that has another guest of the same group leaves a guest to the other hosts. The
   * hosts see the end of a lease up to two io timeouts apart.
   */
  static final Duration APART = Duration.ofSeconds(30);

  /**
   * How long after its join a host waits for libvirt to say why a guest has ended. Afterwards that
   * end counts as one on purpose, because the other hosts wait only for {@link #HOME_FIRST}.
   */
  private static final Duration CAUSE_OF_END = Duration.ofSeconds(30);

  private static final Duration AGAIN = Duration.ofSeconds(3);
  private static final Duration LONGEST_PAUSE = Duration.ofMinutes(5);
  private static final Duration READ_ALL = Duration.ofSeconds(2);

  /** What has become of one generation of a host. */
  public enum Life {
    /** The host renews its lease, or nothing is known about it. */
    LIVES,
    /** The host has missed a renewal, and may still write. */
    UNRESPONSIVE,
    /**
     * The host's lease has expired, so it has stopped its guests, or its watchdog, if any, has
     * reset it.
     */
    DEAD,
    /**
     * The host left the lockspace after its last guest had ended. A host that has lost its lease
     * does so too, and joins again at once.
     */
    LEFT,
    /** The host is confirmed as fenced. */
    OFF,
    /** The host id has a later generation, of the same host or of another one. */
    REPLACED;

    /** Whether this generation of the host has ended. */
    public boolean isOver() {
      return this != LIVES && this != UNRESPONSIVE;
    }
  }

  /**
   * What the leader record of a lease says.
   *
   * @param owner the host that holds the lease, or held it last
   */
  public record Leader(Member owner, long lver, boolean free) {
    /** Converts a leader record; empty if the lease was never taken or its owner id is invalid. */
    public static Optional<Leader> of(LeaderRecord record) {
      if (record.ownerId() < 1) {
        return Optional.empty();
      }
      Member owner = new Member(record.ownerId(), record.ownerGeneration());
      return Optional.of(new Leader(owner, record.lver(), record.isFree()));
    }
  }

  /**
   * What a whole lease says.
   *
   * @param ballot the outcome of a ballot for a later version than the leader record's. That ballot
   *     is unfinished, or a late write has set the leader record back
   */
  public record LeaseState(Leader leader, Optional<Leader> ballot) {
    /** Converts a lease that was read; empty if the lease was never taken. */
    static Optional<LeaseState> of(LeaseOwners lease) {
      Optional<Leader> ballot =
          lease
              .ballot()
              .map(
                  it ->
                      new Leader(
                          new Member(it.owner().hostId(), it.owner().generation()),
                          it.lver(),
                          it.givenUp()));
      return Leader.of(lease.leader()).map(leader -> new LeaseState(leader, ballot));
    }

    /** The newest version. The next start gets the version after it. */
    Leader newest() {
      return ballot.orElse(leader);
    }
  }

  /**
   * The port through which the restarter reaches the clock, the storage, libvirt and the events.
   */
  public interface Site {
    /** Returns the time of a clock that never jumps, in nanoseconds. */
    long nanos();

    /** The time of day. */
    Instant now();

    /** This host's {@code watchdog_fire_timeout}, in seconds. */
    int fireTimeout();

    /** For how long the guests of a host that was shut down wait for that host. */
    default Duration rebootWait() {
      return MaintenanceSettings.USUAL.rebootWait();
    }

    /** Names this host in messages, which are also read beside the names of other hosts. */
    default String hostInWords() {
      return "this host";
    }

    /** Formats a time for messages. */
    String shown(Instant at);

    /**
     * Returns the records of all guests. They may be some seconds old, so no start may be decided
     * by them.
     */
    List<GuestRecord> records() throws IOException;

    /** Reads the current record of one guest from the storage, and never from a cache. */
    Optional<GuestRecord> record(UUID guest) throws IOException;

    /** Replaces a record; returns false if the stored record is no longer {@code before}. */
    boolean replace(GuestRecord before, GuestRecord after) throws IOException;

    /**
     * Reads the leader record of a lease; empty if the lease was removed, or has left its store.
     */
    Optional<Leader> leader(RecordedLease lease) throws IOException;

    /**
     * Reads the leader record and the ballots of a lease, which takes longer than {@link #leader}.
     * The result is empty in the same cases.
     */
    Optional<LeaseState> wholeLease(RecordedLease lease) throws IOException;

    /** Reads the policy of a guest, by its UUID, or of a host, by its machine id. */
    Policy policy(String guestOrMachine) throws IOException;

    /** Reads all policies; see {@link GuestStore#policies}. */
    Map<String, Policy> policies() throws IOException;

    /** Reads the last offers of all hosts. */
    List<GuestStore.Offer> offers() throws IOException;

    /**
     * Whether the guest was deliberately ended or suspended on this host, or its disks were
     * changed, after its record was written.
     */
    boolean endedOnPurpose(GuestRecord guest) throws IOException;

    /** Whether {@link #endedOnPurpose} is true only because the cause is not known yet. */
    default boolean awaitsCauseOfEnd(GuestRecord guest) {
      return false;
    }

    /** Says why this host can start no guest at all, such as a libvirt that hangs. */
    default Optional<FailoverObstacle> obstacle() {
      return Optional.empty();
    }

    /** Returns the memory that this host has for further guests, in MiB. */
    long room();

    /** Reports that guests of an unresponsive host wait, so {@code fence_command} may fence it. */
    void wanted(String lockspace, Member unresponsive);

    /** Acquires the claim to start a guest; empty if another host has it. */
    Optional<Start> claim(GuestRecord guest) throws IOException;

    /** Reports that the guest was restarted on this host. */
    void restarted(GuestRecord guest);

    /** Reports that the guest is down, and why it was not restarted. */
    void notRestarted(GuestRecord guest, String why);

    /** Reports that a guest which was reported as down no longer waits for a restart. */
    void settled(GuestRecord guest);
  }

  /** The right to start one guest, until it is closed. */
  public interface Start extends AutoCloseable {
    /**
     * Has libvirt start the guest. The start must be refused unless it gets the next version of
     * each lease in the record ({@link #follows}). The record is replaced before the guest runs,
     * and is put back if the start fails after that.
     *
     * @return why the guest did not start; empty if it started
     */
    Optional<String> run(GuestRecord guest) throws IOException;

    @Override
    void close();
  }

  /**
   * The state of the hosts at one moment.
   *
   * @param me this host, in the primary store
   * @param all the state of the last generation of each host id, in the primary store
   * @param additional the state of the hosts in each additional store that this host can use, by
   *     its lockspace
   */
  public record Cluster(Member me, Map<Member, Life> all, Map<String, Cluster> additional) {
    /** The states by what they prove about the end of a guest, the weakest first. */
    private static final List<Life> BY_PROOF =
        List.of(Life.LIVES, Life.UNRESPONSIVE, Life.DEAD, Life.REPLACED, Life.LEFT, Life.OFF);

    /** The hosts of one store. */
    public Cluster(Member me, Map<Member, Life> all) {
      this(me, all, Map.of());
    }

    /** The hosts of the store with this lockspace; empty if this host cannot use that store. */
    Optional<Cluster> in(String lockspace) {
      return lockspace.equals(LeaseholdConfig.LOCKSPACE)
          ? Optional.of(this)
          : Optional.ofNullable(additional.get(lockspace));
    }

    /**
     * What has become of the host of a guest, in the stores in which that guest has leases. A guest
     * survives the loss of any other store, and is stopped by the loss of any of these stores. For
     * a store that this host cannot use, the primary store stands in.
     */
    public Life life(GuestRecord guest) {
      Life inPrimary = life(guest.run().member());
      if (additional.isEmpty() || inPrimary == Life.OFF) {
        return inPrimary;
      }
      return guest.leases().stream()
          .map(
              lease ->
                  in(lease.lockspace()).map(it -> it.life(guest.ownerOf(lease))).orElse(inPrimary))
          .max(Comparator.comparingInt(BY_PROOF::indexOf))
          .orElse(inPrimary);
    }

    /** Returns what has become of one generation of a host in the primary store. */
    public Life life(Member member) {
      Life ofLastGeneration = all.get(member);
      if (ofLastGeneration != null) {
        return ofLastGeneration;
      }
      boolean isReplaced =
          all.keySet().stream()
              .anyMatch(
                  it -> it.hostId() == member.hostId() && it.generation() > member.generation());
      return isReplaced ? Life.REPLACED : Life.LIVES;
    }
  }

  /** A guest that is lost. */
  private static final class Down {
    private final GuestRecord first;
    private final long since;
    private volatile long notBefore;
    private volatile boolean starting;
    private volatile boolean started;
    private volatile int failures;
    private volatile String why = "";
    private long whySince;

    /** Since when the guest should be running. A wait for the reboot of its host does not count. */
    private long dueSince;

    /** When this host first left the guest to others, because of another guest of its group. */
    private Optional<Long> leftAt = Optional.empty();

    private volatile boolean told;

    Down(GuestRecord first, long now) {
      this.first = first;
      this.since = now;
      this.notBefore = now;
      this.whySince = now;
      this.dueSince = now;
    }
  }

  private final Site site;
  private final String machine;
  private final ToIntFunction<String> rank;
  private final Map<UUID, Down> down = new ConcurrentHashMap<>();

  /** The records whose guests are not lost, and never will be, because lease versions only grow. */
  private final Set<GuestRecord> over = new HashSet<>();

  private volatile Optional<Cluster> cluster = Optional.empty();
  private List<GuestRecord> listed = List.of();
  private List<GuestRecord> records = List.of();

  /** The {@link #records} for which {@link #mayBeLost} holds. An idle poll examines only these. */
  private List<GuestRecord> suspects = List.of();

  private Optional<FailoverPlan> plan = Optional.empty();
  private volatile boolean isOutdated;

  /**
   * Whether, in this poll, a guest waits because the starts under way leave it unclear how much
   * memory will be free.
   */
  private boolean isRoomOpen;

  private long readAt;
  private long askedAt;

  /** When this host last joined each store, by its lockspace. */
  private final Map<String, Joined> joined = new HashMap<>();

  private record Joined(Member as, long at) {}

  /**
   * Creates the restarter of this host.
   *
   * @param machine the machine id of this host
   * @param rank ranks the guests by name; the lowest rank is started first
   */
  public Restarter(Site site, String machine, ToIntFunction<String> rank) {
    this.site = site;
    this.machine = machine;
    this.rank = rank;
  }

  /**
   * Polls for lost guests. Call this about once a second while this host is joined.
   *
   * @return the guests for which {@link #attempt} must be called now
   */
  public List<GuestRecord> poll(Cluster hosts) throws IOException {
    long now = site.nanos();
    if (isOutdated || !cluster.equals(Optional.of(hosts)) || now - readAt > READ_ALL.toNanos()) {
      if (takeRecords(site.records()) || !cluster.equals(Optional.of(hosts))) {
        suspects = records.stream().filter(record -> mayBeLost(record, hosts)).toList();
      }
      readAt = now;
      isOutdated =
          down.values().stream().anyMatch(guest -> guest.starting); // a start may still fail
      noteJoin(LeaseholdConfig.LOCKSPACE, hosts, now);
      hosts.additional().forEach((lockspace, there) -> noteJoin(lockspace, there, now));
      plan = plan.filter(_ -> cluster.equals(Optional.of(hosts)));
      cluster = Optional.of(hosts);
    }
    List<GuestRecord> next = new ArrayList<>();
    Set<UUID> lost = new HashSet<>();
    Set<Map.Entry<String, Member>> wanted = new HashSet<>();
    isRoomOpen = false;
    boolean asks = now - askedAt >= AGAIN.toNanos();
    askedAt = asks ? now : askedAt;
    for (GuestRecord record : suspects) {
      Life life = hosts.life(record);
      try {
        if (over.contains(record)) {
          continue;
        }
        if (record.run().end().isUnintended()) {
          if (isDown(record, hosts, next)) {
            lost.add(record.uuid());
          }
          continue;
        }
        if (life.isOver() && isDown(record, hosts, next)) {
          lost.add(record.uuid());
        }
        if (asks) {
          want(record, hosts, wanted);
        }
      } catch (IOException | RuntimeException e) {
        // A fault in the record or the leases of one guest must not hold up the other guests.
        if (life.isOver() || record.run().end().isUnintended()) {
          lost.add(record.uuid());
          Down guest = down.computeIfAbsent(record.uuid(), _ -> new Down(record, now));
          guest.why = Reason.of(e) + "; check the storage";
          guest.notBefore = now + AGAIN.toNanos();
        }
      }
    }
    plan = plan.filter(_ -> !lost.isEmpty());
    plan.ifPresent(it -> it.retain(lost));
    down.values().removeIf(guest -> tell(guest, lost.contains(guest.first.uuid()), now));
    return next;
  }

  private static boolean mayBeLost(GuestRecord record, Cluster hosts) {
    return record.wantsFailover()
        && (hosts.life(record) != Life.LIVES || record.run().end().isUnintended());
  }

  private void noteJoin(String lockspace, Cluster hosts, long now) {
    joined.merge(
        lockspace,
        new Joined(hosts.me(), now),
        (before, next) -> before.as().equals(next.as()) ? before : next);
  }

  /** Whether this host has only just joined the primary store, or a store of the guest. */
  private boolean hasJustJoined(GuestRecord record, long now) {
    return hasJoinedWithin(HOME_FIRST, record, now);
  }

  private boolean hasJoinedWithin(Duration time, GuestRecord record, long now) {
    return Stream.concat(
            Stream.of(LeaseholdConfig.LOCKSPACE),
            record.leases().stream().map(RecordedLease::lockspace))
        .flatMap(lockspace -> Stream.ofNullable(joined.get(lockspace)))
        .anyMatch(join -> now - join.at() < time.toNanos());
  }

  /**
   * Reports the guest's host in each store in which it is unresponsive.
   *
   * @param wanted the lockspaces and members that this poll has reported already
   */
  private void want(GuestRecord record, Cluster hosts, Set<Map.Entry<String, Member>> wanted)
      throws IOException {
    for (RecordedLease lease : record.leases()) {
      Map.Entry<String, Member> owner = Map.entry(lease.lockspace(), record.ownerOf(lease));
      if (hosts
              .in(owner.getKey())
              .filter(it -> it.life(owner.getValue()) == Life.UNRESPONSIVE)
              .isPresent()
          && !wanted.contains(owner)
          && isWaitedFor(record)) {
        wanted.add(owner);
        site.wanted(owner.getKey(), owner.getValue());
      }
    }
  }

  /** Stores the records in the order of a failover, and returns whether they have changed. */
  private boolean takeRecords(List<GuestRecord> read) {
    boolean hasChanged = !read.equals(listed);
    if (hasChanged) {
      listed = List.copyOf(read);
      records = read.stream().sorted(FailoverFacts.order(rank)).toList();
      if (!over.isEmpty()) {
        over.retainAll(new HashSet<>(records));
      }
    }
    return hasChanged;
  }

  /** Whether the guest would be restarted if its unresponsive host were fenced. */
  private boolean isWaitedFor(GuestRecord record) throws IOException {
    Veto.Loss ifFenced = new Veto.Loss(pausedUntil(record).isPresent(), false, true, true);
    if (Veto.of(record, ifFenced, site.now()).isEmpty()
        && record.guest().memory() <= Math.max(0, site.room())
        && !isHaOff(record)
        && site.obstacle().isEmpty()
        && !site.policy(machine).drained()) {
      for (RecordedLease lease : record.leases()) {
        if (site.leader(lease)
            .filter(it -> LeaseEvidence.isStillHeld(record, lease, it))
            .isPresent()) {
          return true;
        }
      }
    }
    return false;
  }

  /**
   * Returns whether a guest is lost, and chooses it for a start if its turn has come.
   *
   * @param known the guest's record from the last full read
   * @param next receives the record if the guest is to be started now
   */
  private boolean isDown(GuestRecord known, Cluster hosts, List<GuestRecord> next)
      throws IOException {
    long now = site.nanos();
    List<Down> starting = down.values().stream().filter(guest -> guest.starting).toList();
    Down before = down.get(known.uuid());
    if (before != null && before.started) {
      return false;
    }
    if (before != null
        && (before.starting || now - before.notBefore < 0 || starting.size() >= AT_ONCE)) {
      return true;
    }
    Optional<GuestRecord> present = site.record(known.uuid());
    if (present.filter(it -> it.run().equals(known.run()) && it.wantsFailover()).isEmpty()) {
      isOutdated = true;
      return false;
    }
    GuestRecord record = present.get();
    LeaseEvidence found = found(record, hosts);
    if (found.untouched().isEmpty()) {
      over.add(known);
      return false;
    }
    if (isOfThisMachine(record) && site.endedOnPurpose(record)) {
      // The cause may have become known just now, so the first question is asked once more.
      if ((site.awaitsCauseOfEnd(record) && hasJoinedWithin(CAUSE_OF_END, record, now))
          || !site.endedOnPurpose(record)) {
        return false;
      }
      // The guest's leases could not be released, so its record must tell the other hosts.
      return !site.replace(record, with(record, List.of(), record.restarts(), Optional.empty()));
    }
    if (isHaOff(record)) {
      // The guest's own host cannot record any more that HA is off, so this host records the guest
      // as stopped on purpose. Enabling HA later does not restart it.
      isOutdated = true;
      return !site.replace(record, record.ended(GuestRecord.End.ON_PURPOSE));
    }
    Down guest = down.computeIfAbsent(record.uuid(), _ -> new Down(record, now));
    guest.notBefore = now + (found.inUse() ? AGAIN.toNanos() : 0);
    if (waitsForMaintenance(record, guest, hosts, now)) {
      guest.dueSince = now;
      guest.notBefore = now + AGAIN.toNanos();
      return true;
    }
    if (found.inUse() || isLeftToItsHost(record, guest, hosts, now)) {
      return true;
    }
    long room = site.room() - starting.stream().mapToLong(it -> it.first.guest().memory()).sum();
    Optional<String> refusal = refusal(record, found, hosts);
    Optional<String> tooBig = noRoom(record, hosts, room);
    if (refusal.isPresent() || (tooBig.isPresent() && starting.isEmpty())) {
      guest.why = refusal.or(() -> tooBig).orElseThrow();
      guest.notBefore = now + AGAIN.toNanos();
    } else if (tooBig.isPresent()) {
      isRoomOpen = true; // later guests must not overtake this one
    } else if (starting.size() < AT_ONCE
        && !isRoomOpen
        && !isLeftToOthers(record, guest, hosts, room)) {
      guest.starting = true;
      next.add(record);
    }
    return true;
  }

  /**
   * Whether another host is better suited for a guest, so that this host skips the guest for now.
   */
  private boolean isLeftToOthers(GuestRecord record, Down guest, Cluster hosts, long room)
      throws IOException {
    if (record.isAtHome(machine, hosts.me())) {
      return false;
    }
    if (plan.filter(it -> it.covers(record)).isEmpty()) {
      plan = Optional.of(newPlan(record, hosts));
    }
    if (plan.orElseThrow().takesReservedRoom(record, room, this::waitsForItsTurn)) {
      return true;
    }
    Stream<GuestRecord> here =
        Stream.concat(
            records.stream()
                .filter(it -> it.run().member().equals(hosts.me()))
                .filter(it -> it.run().end() == GuestRecord.End.NONE),
            down.values().stream().filter(it -> it.starting || it.started).map(it -> it.first));
    if (!plan.orElseThrow().meetsMate(record, here, this::waitsForItsTurn)) {
      return false;
    }
    long now = site.nanos();
    guest.leftAt = guest.leftAt.or(() -> Optional.of(now));
    return now - guest.leftAt.orElseThrow() < APART.toNanos();
  }

  /** Whether this host has neither begun to start a lost guest, nor found that it cannot. */
  private boolean waitsForItsTurn(GuestRecord record) {
    Down guest = down.get(record.uuid());
    return guest == null || (!guest.starting && !guest.started && guest.why.isEmpty());
  }

  /**
   * Places a lost guest together with all others that seem to be lost. No room is kept for guests
   * that wait for the reboot of another host.
   */
  private FailoverPlan newPlan(GuestRecord lost, Cluster hosts) throws IOException {
    FailoverFacts facts =
        new FailoverFacts(
            records,
            site.offers(),
            site.policies(),
            host -> hosts.life(host) == Life.LIVES,
            rank,
            site.now());
    Stream<GuestRecord> others =
        records.stream()
            .filter(
                it -> it.wantsFailover() && !over.contains(it) && !it.uuid().equals(lost.uuid()))
            .filter(it -> hosts.life(it).isOver() || it.run().end().isUnintended())
            .filter(
                it ->
                    !it.run().end().isMaintenance()
                        || it.run().machine().equals(lost.run().machine()));
    return new FailoverPlan(facts, Stream.concat(Stream.of(lost), others).toList(), machine);
  }

  private LeaseEvidence found(GuestRecord record, Cluster hosts) throws IOException {
    return LeaseEvidence.read(record, hosts, site);
  }

  private Policy policyOf(GuestRecord record) throws IOException {
    return site.policy(record.uuid().toString());
  }

  /** Returns the end of any pause of failover for a guest, for its host, or for this host. */
  private Optional<Instant> pausedUntil(GuestRecord record) throws IOException {
    return Stream.of(policyOf(record), site.policy(record.run().machine()), site.policy(machine))
        .flatMap(policy -> policy.pauseAt(site.now()).stream())
        .max(Comparator.naturalOrder());
  }

  /**
   * Whether a guest that was stopped for the maintenance of its host is not to be started here yet.
   * The guest's own host waits until it has joined anew. The other hosts give it the time for a
   * reboot, unless it is confirmed as fenced, or has handed the guest over in a drain.
   */
  private boolean waitsForMaintenance(GuestRecord record, Down guest, Cluster hosts, long now) {
    GuestRecord.Run run = record.run();
    if (isOfThisMachine(record)) {
      return run.end().isMaintenance() && run.member().equals(hosts.me());
    }
    return run.end() == GuestRecord.End.HOST_SHUTDOWN
        && hosts.life(run.member()) != Life.OFF
        && now - guest.since < site.rebootWait().toNanos();
  }

  /** Whether HA was switched off for a guest. A guest that a drain hands over needs no HA. */
  private boolean isHaOff(GuestRecord record) throws IOException {
    return record.run().end() != GuestRecord.End.DRAINED && policyOf(record).isHaOff();
  }

  private boolean isOfThisMachine(GuestRecord record) {
    return record.run().machine().equals(machine);
  }

  /**
   * Whether to wait because the guest's own host may still have it or restart it. After a
   * cluster-wide outage the hosts come back one by one, and a host that is a virtual machine comes
   * back under another host id. Also, a host whose watchdog fires later than ours has not been
   * reset yet when we count it as dead.
   */
  private boolean isLeftToItsHost(GuestRecord record, Down guest, Cluster hosts, long now)
      throws IOException {
    Life life = hosts.life(record);
    if (record.isAtHome(machine, hosts.me())
        || record.tried()
        || life == Life.OFF
        || record.run().end().isMaintenance()) {
      return false;
    }
    Duration later = Duration.ofSeconds((long) record.run().fireTimeout() - site.fireTimeout());
    if (!record.run().end().isUnintended() && now - guest.since < later.toNanos()) {
      return true;
    }
    if (isOfThisMachine(record)) {
      return false;
    }
    if (record.run().end() == GuestRecord.End.STORE_LOST && life == Life.DEAD) {
      // The guest's host is alive, but has not rejoined the store that it lost.
      return hasJustJoined(record, now);
    }
    return hasJustJoined(record, now)
        || (now - guest.since < HOME_FIRST.toNanos()
            && (life == Life.REPLACED
                || life == Life.LEFT
                || life == Life.LIVES
                || site.offers().stream()
                    .filter(offer -> offer.machine().equals(record.run().machine()))
                    .anyMatch(back -> hosts.life(back.member()) == Life.LIVES)));
  }

  /** Why a lost guest may not be started here now, and what to do. */
  private Optional<String> refusal(GuestRecord record, LeaseEvidence found, Cluster hosts)
      throws IOException {
    String host = record.run().host();
    Life life = hosts.life(record);
    boolean isAtHome = record.isAtHome(machine, hosts.me());
    Optional<FailoverObstacle> unfit = site.obstacle();
    if (unfit.isPresent()) {
      return Optional.of(
          "it cannot be started on %s: %s".formatted(site.hostInWords(), unfit.get().words()));
    }
    if (record.isAfterRebootOf(machine, hosts.me())
        && found.untouched().size() == record.leases().size()) {
      return Optional.empty();
    }
    if (!isOfThisMachine(record) && site.policy(machine).drained()) {
      return Optional.of("this host is drained; to let it take guests: leasehold drain --end");
    }
    Optional<Instant> paused = pausedUntil(record);
    // A host rejoins only after its guests have ended. If the record was tried before, the host
    // that tried it has checked the end.
    boolean hasEnded =
        record.run().end().isUnintended()
            || life == Life.OFF
            || life == Life.LEFT
            || isAtHome
            || record.tried();
    boolean hasAllLeases = found.untouched().size() == record.leases().size();
    Instant now = site.now();
    List<Instant> recent = record.recentRestarts(now);
    return Veto.of(record, new Veto.Loss(paused.isPresent(), isAtHome, hasAllLeases, hasEnded), now)
        .map(
            veto ->
                switch (veto) {
                  case PAUSED -> "its failover is paused until " + site.shown(paused.orElseThrow());
                  case UNFIT ->
                      record.guest().unfit()
                          + "; make sure that its definition names the images with its newest data,"
                          + " and start it by hand";
                  case DISKS_CHANGING ->
                      ("it was lost while its disks were changing (a snapshot, a block job or a hot"
                           + " plug), or somebody has used one of them since; its images were %s."
                           + " Make sure that its definition names the images with its newest data,"
                           + " and start it by hand")
                          .formatted(
                              String.join(
                                  ", ",
                                  record.leases().stream().map(RecordedLease::disk).toList()));
                  case BOUND ->
                      "it has %s, which stays with host %s; bring that host back"
                          .formatted(record.guest().bound(), host);
                  case NOT_FENCED ->
                      record.run().end() == GuestRecord.End.STORE_LOST
                          ? "host %s has lost a store and has no watchdog, so writes of the guest may still arrive; give that host its storage back, or power it off and run: leasehold fenced %s"
                              .formatted(
                                  host, ShellWord.ofHost(host, record.run().member().hostId()))
                          : "host %s has no watchdog, so the guest may still run there; if that host is off, %s"
                              .formatted(
                                  host,
                                  life == Life.REPLACED
                                      ? "or has booted since, start the guest by hand"
                                      : "confirm that: leasehold fenced "
                                          + ShellWord.ofHost(host, record.run().member().hostId()));
                  case TOO_OFTEN ->
                      ("it was restarted %d times within an hour, and may be what crashes its"
                              + " hosts; check the guest before %s, when it is tried again")
                          .formatted(
                              recent.size(), site.shown(recent.getFirst().plusSeconds(3600)));
                });
  }

  /**
   * Says why this host lacks the memory for a guest. A guest that ran on this host always fits, as
   * it did before.
   */
  private Optional<String> noRoom(GuestRecord record, Cluster hosts, long room) {
    return record.isAtHome(machine, hosts.me()) || record.guest().memory() <= Math.max(0, room)
        ? Optional.empty()
        : Optional.of(
            "it needs %d MiB, and this host has %d to spare; make room on a host"
                .formatted(record.guest().memory(), Math.max(0, room)));
  }

  /** Reports changes in the state of a lost guest, and returns true if it is no longer down. */
  private boolean tell(Down guest, boolean isLost, long now) {
    if (!isLost && !guest.starting) {
      if (guest.told && !guest.started) {
        site.settled(guest.first);
      }
      return true;
    }
    if (guest.why.isEmpty() && now - guest.dueSince >= OVERDUE.toNanos()) {
      guest.why = "it has not started yet; see whether libvirt answers: virsh list";
    }
    if (guest.why.isEmpty()) {
      guest.whySince = now;
    } else if (!guest.told && !guest.started && now - guest.whySince >= UNTOLD.toNanos()) {
      guest.told = true;
      site.notRestarted(guest.first, guest.why);
    }
    return false;
  }

  /**
   * Starts a guest that {@link #poll} has chosen, unless another host does. Blocks until the
   * attempt has ended.
   */
  public void attempt(GuestRecord chosen) {
    Down guest = down.get(chosen.uuid());
    if (guest == null) {
      return;
    }
    Optional<String> failure;
    try {
      failure = start(chosen, guest);
    } catch (IOException | RuntimeException e) {
      failure = Optional.of(String.valueOf(e.getMessage()));
    }
    if (failure.isPresent()) {
      guest.why = "it cannot be started on %s: %s".formatted(site.hostInWords(), failure.get());
      guest.failures = Math.min(guest.failures + 1, Byte.SIZE);
    }
    guest.notBefore =
        site.nanos() + Math.min(AGAIN.toNanos() << guest.failures, LONGEST_PAUSE.toNanos());
    guest.starting = false;
  }

  private Optional<String> start(GuestRecord chosen, Down guest) throws IOException {
    Cluster hosts = cluster.orElseThrow();
    Optional<Start> claim = site.claim(chosen);
    if (claim.isEmpty()) {
      return Optional.empty();
    }
    try (Start start = claim.get()) {
      // Another host may have held the claim since the poll.
      LeaseEvidence found = found(chosen, hosts);
      if (found.inUse()
          || isHaOff(chosen)
          || (isOfThisMachine(chosen) && site.endedOnPurpose(chosen))
          || refusal(chosen, found, hosts).isPresent()) {
        return Optional.empty();
      }
      // Count the restart first: if the guest crashes this host, nothing can be written later.
      List<Instant> restarts =
          chosen.run().end().isMaintenance()
              ? chosen.restarts()
              : Stream.concat(chosen.recentRestarts(site.now()).stream(), Stream.of(site.now()))
                  .toList();
      GuestRecord begun = with(chosen, found.forStartBy(hosts), restarts, Optional.of(hosts.me()));
      if (!site.replace(chosen, begun)) {
        return Optional.empty();
      }
      Optional<String> failure = start.run(begun);
      if (failure.isEmpty()) {
        guest.started = true;
        isOutdated = true; // The guest's new record says that it runs here.
        site.restarted(chosen);
      } else {
        // Record the present lease versions, so that a later version is not attributed
        // to this attempt.
        List<RecordedLease> now = found(begun, hosts).untouched();
        boolean _ =
            now.size() == begun.leases().size()
                && site.replace(begun, with(begun, now, chosen.restarts(), Optional.empty()));
      }
      return failure;
    }
  }

  private static GuestRecord with(
      GuestRecord record,
      List<RecordedLease> leases,
      List<Instant> restarts,
      Optional<Member> starter) {
    return new GuestRecord(record.guest(), record.run(), leases, restarts, true, starter);
  }

  /**
   * Whether a failover may continue with the granted leases: each lease of the record must have the
   * next version, in the same store. Otherwise the guest has run since it was chosen, and may have
   * been stopped on purpose.
   */
  public static boolean follows(GuestRecord begun, List<RecordedLease> granted) {
    return granted.stream()
        .allMatch(
            lease ->
                begun.leases().stream()
                    .filter(before -> before.name().equals(lease.name()))
                    .allMatch(
                        before ->
                            lease.lockspace().equals(before.lockspace())
                                && lease.lver() == before.lver() + 1));
  }

  /** What to do at boot with a guest of this host that has autostart enabled. */
  public enum AtBoot {
    /** The guest may start. */
    STARTS,
    /**
     * Another host was the last to run the guest or to use one of its disks, or the guest's record
     * was removed with {@code --forget}.
     */
    MOVED,
    /** The guest is lost, and is restarted by the rules of failover. */
    LOST,
    /** The decision cannot be made yet. */
    LATER
  }

  /** Decides what to do at boot with the guest of a record. */
  public AtBoot atBoot(GuestRecord record, Cluster hosts) throws IOException {
    if (!isOfThisMachine(record)) {
      return AtBoot.MOVED;
    }
    Member member = record.run().member();
    if (member.equals(hosts.me())
        && record.run().end() != GuestRecord.End.CRASHED
        && !hosts.life(record).isOver()) {
      return AtBoot.STARTS;
    }
    if (!record.wantsFailover() || isHaOff(record) || found(record, hosts).untouched().isEmpty()) {
      // The guest may have run elsewhere under another UUID, or on a host that keeps no records.
      for (RecordedLease lease : record.leases()) {
        Optional<Long> ownId = hosts.in(lease.lockspace()).map(it -> it.me().hostId());
        if (site.leader(lease)
            .map(leader -> leader.owner().hostId())
            .filter(id -> id != record.ownerOf(lease).hostId() && !ownId.equals(Optional.of(id)))
            .isPresent()) {
          return AtBoot.MOVED;
        }
      }
      return AtBoot.STARTS;
    }
    boolean hasEnded = hosts.life(record).isOver() || record.run().end().isUnintended();
    return hasEnded && !site.endedOnPurpose(record) ? AtBoot.LOST : AtBoot.LATER;
  }

  /**
   * A guest that was lost with its host, and that is not restarted.
   *
   * @param host the name of the host with which the guest was lost
   * @param cause why the guest is not restarted, and what to do, in words for people
   */
  public record DownGuest(String name, String host, GuestRecord.End end, String cause) {
    /** Describes the guest of a record. */
    public static DownGuest of(GuestRecord record, String cause) {
      return new DownGuest(record.guest().name(), record.run().host(), record.run().end(), cause);
    }
  }

  /**
   * The state of the restart of a lost guest.
   *
   * @param obstacle why the guest is not restarted, once it was reported as down
   * @param waitsUntil the end of the time that the guest's host has for its reboot; empty if there
   *     is no such time, or it is over
   */
  public record Lost(Optional<String> obstacle, Optional<Instant> waitsUntil) {}

  /**
   * Returns the state of a guest's restart; empty if the guest is not lost. A guest that is lost
   * according to its record counts as lost until a poll has found that its leases say otherwise.
   * Only the task that calls {@link #poll} may call this.
   */
  public Optional<Lost> lost(GuestRecord record, Cluster hosts) {
    boolean seemsLost =
        record.wantsFailover()
            && (record.run().end().isUnintended() || hosts.life(record).isOver())
            && !over.contains(record);
    Optional<Lost> unexamined =
        Optional.of(new Lost(Optional.empty(), Optional.empty())).filter(_ -> seemsLost);
    return Optional.ofNullable(down.get(record.uuid()))
        .map(
            guest ->
                new Lost(
                    Optional.of(guest.why).filter(_ -> guest.told && !guest.started),
                    Optional.of(site.rebootWait().minusNanos(site.nanos() - guest.since))
                        .filter(_ -> guest.first.run().end() == GuestRecord.End.HOST_SHUTDOWN)
                        .filter(Duration::isPositive)
                        .map(left -> site.now().plus(left).truncatedTo(ChronoUnit.SECONDS))))
        .or(() -> unexamined);
  }

  /** The guests that were announced as down and have not been started since, sorted by name. */
  public List<DownGuest> downGuests() {
    return down.values().stream()
        .filter(guest -> guest.told && !guest.started)
        .map(guest -> DownGuest.of(guest.first, guest.why))
        .sorted(Comparator.comparing(DownGuest::name))
        .toList();
  }
}

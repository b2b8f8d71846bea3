// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.lease;

import dev.leasehold.lease.DeltaLease.Written;
import dev.leasehold.ondisk.ErrorCode;
import dev.leasehold.ondisk.HostNames;
import dev.leasehold.ondisk.LeaderRecord;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.ondisk.OutageTerms;
import java.time.Duration;
import java.util.Optional;
import java.util.function.Consumer;

/**
 * One acquisition of a delta lease (docs/spec/algorithms.md 2.2): read; wait until an owner is
 * provably gone; write; wait; read back.
 */
final class DeltaAcquire {
  // How often the record is polled while its owner may be alive
  // (docs/spec/algorithms.md 8, item 20).
  private static final Duration POLL = Duration.ofSeconds(3);

  private final OwnRecord own;
  private final Timing timing;
  private final Clock clock;
  private final ReacquirePolicy policy;
  private final Optional<Predecessor> predecessor;
  private final Pause pause;
  private final AreaObserver observer;
  private final Consumer<DeltaHold> left;
  private long lastObserved;
  private boolean observed;
  private boolean followsOwnClaim;

  DeltaAcquire(
      OwnRecord own,
      ReacquirePolicy policy,
      Optional<Predecessor> predecessor,
      Pause pause,
      AreaObserver observer,
      Consumer<DeltaHold> left) {
    this.left = left;
    this.own = own;
    this.timing = own.timing();
    this.clock = own.clock();
    this.policy = policy;
    this.predecessor = predecessor;
    this.pause = pause;
    this.observer = observer;
  }

  /**
   * Our record as read.
   *
   * @param startedNanos bootNanos before the read
   */
  private record Found(LeaderRecord record, long startedNanos) {}

  Written run() throws LeaseException {
    observe();
    Found first = read();
    Found found = isOurs(first.record()) ? first : awaitGone(first);
    if (found.record().hasFlag(LeaderRecord.COMPARE_AND_WRITE)) {
      return swap(found);
    }
    Written written = take(found);
    while (aRivalMayHaveJoined(found)) {
      // We may have overwritten the record of a rival whose leases have the same generation as
      // ours. The rival detects that and stops its holders, or else its watchdog resets it. Wait
      // for that, then take a new generation.
      found = awaitGone(readOwn(written));
      written = take(found);
    }
    // Only now is it certain that no other host has joined under this id, so only now may the
    // caller remember the record as ours.
    left.accept(written.hold());
    Duration delay = timing.deltaShortDelay(found.record().ioTimeout());
    Found confirmed = readBack(written, delay);
    if (delay.compareTo(timing.renewalFail()) >= 0) {
      // The read-back delay, which follows the io timeout of the previous record, was so long that
      // our own lease has expired meanwhile. Renew it.
      LeaderRecord fresh =
          confirmed.record().toBuilder().timestamp(clock.monotonicSeconds()).build();
      written = write(confirmed, fresh);
    }
    // This process may have been paused for so long that the new lease has run out.
    own.validity(written).ensureValid();
    return written;
  }

  /** See {@link DeltaLease#followsOwnClaim}. */
  boolean followsOwnClaim() {
    return followsOwnClaim;
  }

  private boolean isOurs(LeaderRecord record) {
    return record.isFree()
        || predecessor.filter(member -> member.wroteLast(record)).isPresent()
        || (record.resourceName().sameName(own.name()) && policy == ReacquirePolicy.VOUCHED);
  }

  // --- waiting for the owner -------------------------------------------------------------------

  private Found awaitGone(Found first) throws LeaseException {
    int recorded = first.record().ioTimeout();
    long seen = clock.bootNanos();
    boolean rebooted = wroteBeforeReboot(first.record());
    // Only a running daemon prolongs a host lease, so a record of this machine's former daemon has
    // not been prolonged. Its holders may still live for its short time, if that is more than 8N.
    boolean wasHere = predecessor.filter(member -> member.signed(first.record())).isPresent();
    int shortTime = first.record().outageTerms().map(OutageTerms::shortTime).orElse(0);
    Duration extra =
        Duration.ofSeconds(rebooted ? 0 : Math.max(0, shortTime - 8L * timing.orOwn(recorded)));
    long generation = first.record().ownerGeneration();
    while (true) {
      sleep(POLL);
      observe();
      long before = clock.bootNanos();
      long since =
          rebooted || wasHere
              ? seen + extra.toNanos()
              : timing.unresponsiveSince(own.hostId(), generation, first.record(), seen);
      Timing ofOwner = timing.provenOf(own.hostId(), since, recorded);
      boolean waited =
          rebooted
              ? before - since > timing.renewedWithin(recorded).toNanos()
              : ofOwner.isDead(since, before, recorded);
      Found now = poll(first, waited);
      if (!now.record().equals(first.record())) {
        if (now.record().isFree()) {
          return now;
        }
        throw busy(now.record());
      }
      if (waited) {
        refuseIfNeverExpires(now.record(), rebooted);
        return now;
      }
    }
  }

  /**
   * Refuses to take the id of an unresponsive host where leases never expire. No watchdog has reset
   * that host, so it may still write, and taking its id would give away its leases.
   */
  private void refuseIfNeverExpires(LeaderRecord record, boolean rebooted) throws LeaseException {
    if (record.hasFlag(LeaderRecord.NO_TIMEOUT)
        && !record.hasFlag(LeaderRecord.DECLARED_DEAD)
        && !rebooted) {
      throw ErrorCode.HOSTID_BUSY.fault(
          busy(record).detail()
              + ", which is unresponsive, but leases in this lockspace never expire; make sure that"
              + " none of its guests runs any more, then confirm that: leasehold"
              + " fenced "
              + own.hostId()
              + " (sanlock client set_host if it is no lockspace of libvirt's disks)");
    }
  }

  /**
   * Whether this machine wrote the record before its last boot. Only a proven predecessor shows
   * that, and never the record's name (docs/decisions/0032-which-host-id-is-taken.md). The record
   * is still watched for a while, because a clone of the machine has the same name and journal.
   */
  private boolean wroteBeforeReboot(LeaderRecord record) {
    return predecessor.filter(member -> member.holds(record)).isPresent();
  }

  /**
   * Reads the record. A failed read counts as no change, except that the deciding read must
   * succeed.
   */
  private Found poll(Found previous, boolean decides) throws LeaseException {
    try {
      return read();
    } catch (LeaseException e) {
      if (decides || !IoFaults.isIo(e)) {
        throw e;
      }
      return previous;
    }
  }

  private LeaseException busy(LeaderRecord record) {
    return ErrorCode.HOSTID_BUSY.fault(
        "host id %s of lockspace %s is in use by host %s"
            .formatted(
                own.hostId(), own.lockspace(), HostNames.displayName(record.resourceName())));
  }

  // --- taking the host id ----------------------------------------------------------------------

  private Written take(Found found) throws LeaseException {
    followsOwnClaim =
        found.record().isClaim()
            && predecessor.filter(member -> member.holds(found.record())).isPresent();
    long now = clock.monotonicSeconds();
    LeaderRecord before = withoutLostGenerations(found.record());
    return write(found, before.deltaAcquired(own.hostId(), own.name(), now, timing.ioTimeout()));
  }

  /**
   * Raises the generation of a record to that of our predecessor. A late write may have put an
   * older record back, and a generation must not be used twice: the leases that the predecessor has
   * left behind would seem to be held by a live host (docs/spec/algorithms.md 8, item 33).
   */
  private LeaderRecord withoutLostGenerations(LeaderRecord record) {
    long found = record.ownerGeneration();
    // Generation 0 means that the lockspace was formatted anew.
    return predecessor
        .map(Predecessor::generation)
        .filter(used -> found != 0 && Long.compareUnsigned(used, found) > 0)
        .map(used -> record.toBuilder().ownerGeneration(used).build())
        .orElse(record);
  }

  /**
   * Takes the host id by compare-and-write. No rival can have written as well, so there is no
   * read-back delay. The owner must still be gone first, although sanlock 5 takes the host id even
   * from a live owner (docs/spec/sanlock-5.md 4).
   */
  private Written swap(Found found) throws LeaseException {
    try {
      return take(found);
    } catch (LeaseException e) {
      throw e.code() == ErrorCode.CAW_MISCOMPARE ? busy(read().record()) : e;
    }
  }

  /**
   * Whether our write came so long after the read it relies on that a rival may have joined
   * meanwhile. A rival that found the same record, and has a shorter read-back delay, may already
   * have read its own write back.
   */
  private boolean aRivalMayHaveJoined(Found found) {
    long took = clock.bootNanos() - found.startedNanos();
    return took >= timing.minReadBack(found.record().ioTimeout()).toNanos();
  }

  /**
   * Writes our record. Its times are taken before the write, so that no other host can see the
   * record earlier than the time from which we count its validity (docs/spec/algorithms.md 1.3).
   */
  private Written write(Found found, LeaderRecord mine) throws LeaseException {
    long bootNanos = clock.bootNanos();
    // A rival that found the record free as well sees our write when it reads back, but only if
    // our write follows our read closely.
    ValidityDeadline fresh =
        new ValidityDeadline(clock, found.startedNanos() + timing.io().toNanos());
    own.replace(found.record(), mine, fresh);
    return new Written(mine, bootNanos);
  }

  private Found readBack(Written written, Duration delay) throws LeaseException {
    long until = clock.bootNanos() + delay.toNanos();
    observe();
    for (long left = until - clock.bootNanos(); left > 0; left = until - clock.bootNanos()) {
      sleep(Duration.ofNanos(Math.min(left, POLL.toNanos())));
      observe();
    }
    return readOwn(written);
  }

  private Found readOwn(Written written) throws LeaseException {
    Found found = read();
    if (!found.record().equals(written.record())) {
      throw busy(found.record());
    }
    return found;
  }

  // --- reading and waiting ---------------------------------------------------------------------

  private Found read() throws LeaseException {
    long started = clock.bootNanos();
    return new Found(own.read(), started);
  }

  /**
   * Reads the area for the observer, at most every two io timeouts. This only serves to watch the
   * other hosts' renewals.
   */
  private void observe() {
    long now = clock.bootNanos();
    boolean due = !observed || now - lastObserved >= timing.renewal().toNanos();
    if (observer.equals(AreaObserver.NONE) || !due) {
      return;
    }
    observed = true;
    lastObserved = now;
    try (LockspaceReader.AreaRead read = own.reader().read(Long.MAX_VALUE)) {
      read.show(observer);
    } catch (LeaseException e) {
      // The join does not need this read; the reads that decide report their own faults.
      own.reader().abandon();
    }
  }

  private void sleep(Duration duration) throws LeaseException {
    if (pause.isCancelled() || (duration.isPositive() && !pause.sleep(duration))) {
      throw ErrorCode.ERROR.fault("the join of lockspace " + own.lockspace() + " was cancelled");
    }
  }
}

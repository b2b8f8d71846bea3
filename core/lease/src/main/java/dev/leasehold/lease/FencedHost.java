// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.lease;

import dev.leasehold.ondisk.ErrorCode;
import dev.leasehold.ondisk.HostNames;
import dev.leasehold.ondisk.LeaderRecord;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.ondisk.Name;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.function.Consumer;

/**
 * Frees the leases of a host that is confirmed as fenced, so that other hosts need not wait until
 * it counts as dead (docs/spec/handover.md 6).
 *
 * <p>This takes two steps, because a renewal that is in flight would restore the old record, and
 * the host would then keep running while other hosts have its leases. First the record is marked
 * with another name, which frees nothing: a live host overwrites the mark, or finds it and stops
 * its guests. The record is freed only if the mark is still there after a whole renewal interval.
 *
 * <p>This proves only that no host renews the record. Whoever confirms the fencing must make sure
 * that the host can no longer write to a disk. An object is used once, by one task.
 *
 * @param area the lockspace
 * @param by the member that frees the leases, if this host has joined the lockspace
 * @param host the name of the host on which the fencing is confirmed; it is written into the
 *     records
 * @param timeout the deadline of each transfer
 */
public record FencedHost(
    LeaseArea area,
    Name lockspace,
    Optional<Member> by,
    String host,
    Duration timeout,
    Clock clock,
    Pause pause) {

  private static final Duration POLL_INTERVAL = Duration.ofSeconds(1);
  private static final int MAX_REVIVALS = 5;

  /** The progress of {@link #run}. */
  public enum Step {
    /**
     * The host's records are marked, and are watched to see whether the host overwrites the mark.
     */
    MARKED,
    /** The host's records are freed, so any host may take its leases. */
    FREE,
    /** A late write restored a freed record, and the record was freed again. */
    REVIVED
  }

  /**
   * How long a record must stay unchanged to prove that no host renews it: the time from one
   * renewal's write to the next, with slow transfers.
   *
   * @param ioTimeout that host's io timeout in seconds; 0 if it is not recorded
   */
  public static Duration interval(int ioTimeout) {
    return Timing.DEFAULT.renewedWithin(ioTimeout);
  }

  /**
   * Marks the host's records, frees them, and watches for late writes. Blocks for up to three times
   * {@link #interval}; the leases are already free during the last interval. Each late write
   * restarts that last interval.
   *
   * @param shown the host's records as they were shown to whoever confirmed the fencing; the host
   *     may have several host ids, and none of the records is free
   * @param watched for how long the records are already known to be unchanged
   * @param progress receives each step
   * @throws LeaseException HOSTID_BUSY if the host is alive (nothing is freed before {@link
   *     Step#FREE}); EPERM if a record is the claim of an unfinished join; ERROR if the pause was
   *     cancelled; a failed check of a record; an I/O error
   */
  public void run(List<LeaderRecord> shown, Duration watched, Consumer<Step> progress)
      throws LeaseException {
    run(shown, watched, Optional.empty(), progress);
  }

  /**
   * Like {@link #run}, for a host whose power is known to be off. Before it frees the records, it
   * waits only for writes that the host has already sent, not for a renewal. It still watches for
   * late writes afterwards.
   *
   * @param inFlight the time within which such writes have landed or are lost
   */
  public void runForPoweredOffHost(
      List<LeaderRecord> shown, Duration inFlight, Consumer<Step> progress) throws LeaseException {
    run(shown, Duration.ofDays(1), Optional.of(inFlight), progress);
  }

  private void run(
      List<LeaderRecord> shown, Duration watched, Optional<Duration> off, Consumer<Step> progress)
      throws LeaseException {
    for (LeaderRecord record : shown) {
      requireNoClaim(record);
    }
    Duration interval =
        shown.stream()
            .map(record -> interval(record.ioTimeout()))
            .max(Duration::compareTo)
            .orElse(Duration.ZERO);
    awaitUnchanged(shown, interval.minus(watched));
    List<LeaderRecord> marked = new ArrayList<>();
    try {
      for (LeaderRecord record : shown) {
        marked.add(replace(record, record.toBuilder().resourceName(mark()).build()));
      }
    } finally {
      if (!marked.isEmpty()) {
        progress.accept(Step.MARKED);
      }
    }
    awaitUnchanged(marked, off.orElse(interval));
    List<Freed> free = new ArrayList<>();
    try {
      for (int i = 0; i < marked.size(); i++) {
        free.add(new Freed(shown.get(i), replace(marked.get(i), freed(marked.get(i)))));
      }
    } finally {
      if (!free.isEmpty()) {
        progress.accept(Step.FREE);
        watch(free, interval, progress);
      }
    }
  }

  /**
   * Refuses the record of a join that has not ended. It may have landed late on the delta lease of
   * another host, whose leases would be freed while its guests run.
   */
  private void requireNoClaim(LeaderRecord record) throws LeaseException {
    if (record.isClaim()) {
      throw ErrorCode.EPERM.fault(
          "%s: host id %s cannot be freed, because host %s has not finished its join"
              .formatted(
                  area.store().path(),
                  record.ownerId(),
                  HostNames.displayName(record.resourceName())));
    }
  }

  private Name mark() {
    return HostNames.fencedBy(host);
  }

  private void watch(List<Freed> free, Duration interval, Consumer<Step> progress)
      throws LeaseException {
    for (int i = 0; !stayFree(free, interval); i++) {
      progress.accept(Step.REVIVED);
      if (i == MAX_REVIVALS) {
        throw ErrorCode.HOSTID_BUSY.fault(
            area.store().path() + ": the host is alive: it keeps writing to its record");
      }
    }
  }

  /** A host's record before and after it was freed. */
  private record Freed(LeaderRecord before, LeaderRecord after) {}

  private LeaderRecord freed(LeaderRecord record) {
    return record.mayBeDeclaredDead()
        ? record.deltaDeclaredDead(
            record.ownerGeneration(),
            by.map(Member::hostId).orElse(0L),
            by.map(Member::generation).orElse(0L))
        : record.deltaReleased();
  }

  private LeaderRecord read(LeaderRecord of) throws LeaseException {
    return DeltaRecords.read(area, lockspace, of.ownerId(), timeout);
  }

  /**
   * Polls the records for {@code time}, and throws if one changes. The last poll begins after all
   * of that time has passed.
   */
  private void awaitUnchanged(List<LeaderRecord> records, Duration time) throws LeaseException {
    long end = clock.bootNanos() + time.toNanos();
    boolean last;
    do {
      last = clock.bootNanos() >= end;
      for (LeaderRecord record : records) {
        requireUnchanged(record, read(record));
      }
    } while (!last && sleep());
  }

  private boolean sleep() throws LeaseException {
    if (!pause.sleep(POLL_INTERVAL)) {
      throw ErrorCode.ERROR.fault("cancelled");
    }
    return true;
  }

  private void requireUnchanged(LeaderRecord expected, LeaderRecord found) throws LeaseException {
    if (!found.sameCopy(expected) || found.timestamp() != expected.timestamp()) {
      throw ErrorCode.HOSTID_BUSY.fault(
          "%s: host %s (host id %s) is alive: it has written to its record just now"
              .formatted(
                  area.store().path(),
                  HostNames.displayName(found.resourceName()),
                  expected.ownerId()));
    }
  }

  /**
   * Replaces a record. Reads it again just before the write, because the host may have rejoined.
   */
  private LeaderRecord replace(LeaderRecord expected, LeaderRecord record) throws LeaseException {
    ValidityDeadline fresh = fresh(expected);
    LeaderRecord found = read(expected);
    requireUnchanged(expected, found);
    area.replaceDelta(record.ownerId(), found, record, timeout, fresh);
    return record;
  }

  /**
   * The deadline for a write that follows a read: at most one io timeout of that host, because a
   * joining host reads its record back after two io timeouts.
   */
  private ValidityDeadline fresh(LeaderRecord of) {
    Duration min = Duration.ofSeconds(Math.max(1, of.ioTimeout()));
    Duration time = min.compareTo(timeout) < 0 ? min : timeout;
    return new ValidityDeadline(clock, clock.bootNanos() + time.toNanos());
  }

  /**
   * Watches the freed records for {@code time}, and returns false if a late write of the host has
   * restored one. Such a record is freed again at once. A record that another host has taken since
   * is no longer watched: its new owner detects a late write itself.
   */
  private boolean stayFree(List<Freed> free, Duration time) throws LeaseException {
    long end = clock.bootNanos() + time.toNanos();
    while (clock.bootNanos() < end) {
      boolean revived = false;
      for (Freed record : List.copyOf(free)) {
        ValidityDeadline fresh = fresh(record.before());
        LeaderRecord found = read(record.after());
        if (isOf(record.before(), found)) {
          area.replaceDelta(record.after().ownerId(), found, record.after(), timeout, fresh);
          revived = true;
        } else if (!found.sameCopy(record.after())) {
          free.remove(record);
        }
      }
      if (revived) {
        return false;
      }
      boolean _ = sleep();
    }
    return true;
  }

  /**
   * Whether {@code found} is a live record of the fenced host, with its own name or with the mark.
   */
  private boolean isOf(LeaderRecord before, LeaderRecord found) {
    return !found.isFree()
        && !found.hasFlag(LeaderRecord.DECLARED_DEAD)
        && found.ownerGeneration() == before.ownerGeneration()
        && (found.resourceName().equals(before.resourceName())
            || found.resourceName().equals(mark()));
  }
}

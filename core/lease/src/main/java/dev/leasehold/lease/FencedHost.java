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
 * Sets the leases of a host free that somebody knows to be switched off, so that nobody has to wait
 * for 8N + W (docs/spec/handover.md 6).
 *
 * <p>Not in one step: a renewal that is on its way when the record is written puts the old record
 * back, and then the host would go on while others have its leases. So first the record gets
 * another name, which gives nothing away: a host that lives wipes it out, or finds it and ends its
 * guests. Only if it is still there after a whole renewal's time, the record is set free.
 *
 * <p>It proves that nobody renews. That the host cannot write to a disk any more is for whoever
 * says that it is off. Used once, by one task.
 *
 * @param area the lockspace
 * @param by who does it, if he has joined the lockspace
 * @param host where it is said, which the records tell from then on
 * @param timeout of each transfer
 */
public record FencedHost(
    LeaseArea area,
    Name lockspace,
    Optional<Member> by,
    String host,
    Duration timeout,
    Clock clock,
    Pause pause) {

  private static final Duration LOOK = Duration.ofSeconds(1);
  private static final int MOST_REVIVALS = 5;

  /** Within which what a host had sent before its power went has reached the storage or is lost. */
  private static final Duration UNDER_WAY = Duration.ofSeconds(5);

  /** How far it is. */
  public enum Step {
    /** Its records bear the mark; it is seen whether it wipes that out. */
    MARKED,
    /** Everybody may have its leases. */
    FREE,
    /** A late write had restored a record after that; it was set free again. */
    REVIVED
  }

  /**
   * How long a record must stay as it is for nobody to be renewing it: from one renewal's write to
   * the next, with slow transfers.
   *
   * @param ioTimeout of that host; 0 if it is not recorded
   */
  public static Duration interval(int ioTimeout) {
    return Timing.DEFAULT.renewedWithin(ioTimeout);
  }

  /**
   * Does all of it; blocks for three intervals, the last after the leases are free.
   *
   * @param shown the records of the host, as whoever says that it is off was shown them: it may
   *     have several host ids, with none free
   * @param watched for how long they have not changed
   * @param told of each step
   * @throws LeaseException HOSTID_BUSY the host lives: nothing was given away before {@link
   *     Step#FREE}; ERROR it was called off; faults of the records; I/O
   */
  public void run(List<LeaderRecord> shown, Duration watched, Consumer<Step> told)
      throws LeaseException {
    run(shown, watched, Optional.empty(), told);
  }

  /**
   * The same of a host whose power is known to be off: no renewal of it is waited for, only what it
   * had sent before.
   */
  public void runOff(List<LeaderRecord> shown, Consumer<Step> told) throws LeaseException {
    run(shown, Duration.ofDays(1), Optional.of(UNDER_WAY), told);
  }

  private void run(
      List<LeaderRecord> shown, Duration watched, Optional<Duration> off, Consumer<Step> told)
      throws LeaseException {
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
        told.accept(Step.MARKED);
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
        told.accept(Step.FREE);
        watch(free, interval, told);
      }
    }
  }

  private Name mark() {
    return HostNames.fencedBy(host);
  }

  private void watch(List<Freed> free, Duration interval, Consumer<Step> told)
      throws LeaseException {
    for (int i = 0; !stayFree(free, interval); i++) {
      told.accept(Step.REVIVED);
      if (i == MOST_REVIVALS) {
        throw ErrorCode.HOSTID_BUSY.fault(
            area.store().path() + ": the host writes to its record again and again: it lives");
      }
    }
  }

  /** A record as it was when the host had it, and as it is free. */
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

  /** Also the last look is at a moment when all the time has passed. */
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
    if (!pause.sleep(LOOK)) {
      throw ErrorCode.ERROR.fault("called off");
    }
    return true;
  }

  private void requireUnchanged(LeaderRecord expected, LeaderRecord found) throws LeaseException {
    if (!found.sameCopy(expected) || found.timestamp() != expected.timestamp()) {
      throw ErrorCode.HOSTID_BUSY.fault(
          "%s: host %s (host id %s) lives: it has written to its record just now"
              .formatted(
                  area.store().path(), HostNames.shown(found.resourceName()), expected.ownerId()));
    }
  }

  /** Reads, compares and writes without a pause: it may have joined again since. */
  private LeaderRecord replace(LeaderRecord expected, LeaderRecord record) throws LeaseException {
    ValidityDeadline fresh = fresh(expected);
    LeaderRecord found = read(expected);
    requireUnchanged(expected, found);
    area.replaceDelta(record.ownerId(), found, record, timeout, fresh);
    return record;
  }

  /** What was read counts for one io timeout of that host: a joiner reads back after two. */
  private ValidityDeadline fresh(LeaderRecord of) {
    Duration least = Duration.ofSeconds(Math.max(1, of.ioTimeout()));
    Duration time = least.compareTo(timeout) < 0 ? least : timeout;
    return new ValidityDeadline(clock, clock.bootNanos() + time.toNanos());
  }

  /**
   * Whether no late write of the host has restored a record within that time. One that has is
   * overwritten at once. A record that somebody has taken since is his: what arrives there he finds
   * out himself.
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

  /** Whether the host wrote it that had the record before, or it is its marked one. */
  private boolean isOf(LeaderRecord before, LeaderRecord found) {
    return !found.isFree()
        && !found.hasFlag(LeaderRecord.DECLARED_DEAD)
        && found.ownerGeneration() == before.ownerGeneration()
        && (found.resourceName().equals(before.resourceName())
            || found.resourceName().equals(mark()));
  }
}

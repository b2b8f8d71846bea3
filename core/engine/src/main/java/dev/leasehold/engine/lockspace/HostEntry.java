// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.engine.lockspace;

import dev.leasehold.engine.HostState;
import dev.leasehold.engine.HostView;
import dev.leasehold.engine.ReceivedEvent;
import dev.leasehold.engine.Resumption;
import dev.leasehold.engine.outage.Respite;
import dev.leasehold.lease.HostSighting;
import dev.leasehold.lease.Timing;
import dev.leasehold.ondisk.DeltaSector;
import dev.leasehold.ondisk.HostEvent;
import dev.leasehold.ondisk.LeaderRecord;
import dev.leasehold.ondisk.Name;
import java.util.Optional;
import java.util.OptionalLong;

/**
 * One host of a {@link HostStatusTable}, which guards it.
 *
 * <p>What the record says of the host is taken over only from a record that passes the checks; that
 * it changed counts as a sign of life all the same (docs/spec/algorithms.md 8, item 22), because a
 * sector torn by the storage was being written by somebody.
 */
final class HostEntry {
  private static final LeaderRecord NEVER_USED = LeaderRecord.ofHost(0, 0, Name.EMPTY);

  private final long hostId;

  /** As last read, good or bad: only for telling whether it changed. */
  private LeaderRecord last = NEVER_USED;

  /** As last read when it passed the checks. */
  private LeaderRecord good = NEVER_USED;

  /** The highest generation of all good records; a late write may bring an older one back. */
  private long newestGeneration;

  private boolean everGood;
  private boolean lastWasGood;
  private OptionalLong lastLive = OptionalLong.empty();
  private OptionalLong lastRequest = OptionalLong.empty();
  private HostState told = HostState.FREE;
  private final PauseDetector pauses = new PauseDetector();

  HostEntry(long hostId) {
    this.hostId = hostId;
  }

  /** A host whose record is as the lockspace was formatted. */
  static HostEntry neverUsed(long hostId) {
    HostEntry entry = new HostEntry(hostId);
    entry.everGood = true;
    entry.lastWasGood = true;
    return entry;
  }

  /** Takes a look at its record; true if owner, generation or timestamp changed. */
  boolean seen(LeaderRecord record, Name lockspace, long now) {
    boolean changed =
        record.ownerId() != last.ownerId()
            || record.ownerGeneration() != last.ownerGeneration()
            || record.timestamp() != last.timestamp();
    last = record;
    lastWasGood = record.isDelta(lockspace);
    everGood |= lastWasGood;
    good = lastWasGood ? record : good;
    if (Long.compareUnsigned(good.ownerGeneration(), newestGeneration) > 0) {
      newestGeneration = good.ownerGeneration();
    }
    lastLive = changed ? OptionalLong.of(now) : lastLive;
    return changed;
  }

  /** When its record, if it is used, was first seen as it is. */
  Optional<Resumption.Seen> seen() {
    if (free() || lastLive.isEmpty()) {
      return Optional.empty();
    }
    long at = lastLive.getAsLong();
    return Optional.of(
        new Resumption.Seen(hostId, last.ownerId(), last.ownerGeneration(), last.timestamp(), at));
  }

  /** After the first look: the program before this one has seen the same record, or another one. */
  void goOn(Resumption.Seen before) {
    if (before.isLike(last.ownerId(), last.ownerGeneration(), last.timestamp())) {
      lastLive = OptionalLong.of(before.bootNanos());
    }
  }

  /** What its record, just seen and good, proves: see {@link PauseDetector#look}. */
  long missedTime(LeaderRecord record, OptionalLong previousLook, long now) {
    return lastWasGood ? pauses.look(record, previousLook, now) : 0;
  }

  /** Whether the sector, just seen changed, has something for host {@code own}. */
  boolean addresses(DeltaSector sector, long own) {
    return lastWasGood && hostId != own && sector.bitmap().contains(own);
  }

  /** The event in the sector, if there is one. */
  Optional<ReceivedEvent> event(DeltaSector sector, long own) {
    HostEvent event = sector.leader().event();
    if (event.isNone()) {
      return Optional.empty();
    }
    long from = good.ownerGeneration();
    return Optional.of(
        new ReceivedEvent(own, event.generation(), event.event(), event.data(), hostId, from));
  }

  /** Whether a request of this host is to be looked at: not too soon after the last one. */
  boolean acceptRequest(long now, long intervalNanos) {
    if (lastRequest.isPresent() && now - lastRequest.getAsLong() < intervalNanos) {
      return false;
    }
    lastRequest = OptionalLong.of(now);
    return true;
  }

  /** Whether {@code state} is another one than was told last. */
  boolean tell(HostState state) {
    boolean changed = told != state;
    told = state;
    return changed;
  }

  /** Whether its record was ever other than never used. */
  boolean everUsed() {
    return lastLive.isPresent();
  }

  /**
   * Whether its record passed the checks at the last look. If not, as when it carries a flag of a
   * newer sanlock whose hosts may live without renewing, its silence proves nothing.
   */
  boolean trusted() {
    return lastWasGood;
  }

  /** Whether its last good record is free or was never used. */
  boolean free() {
    return everGood && good.isFree();
  }

  /** Its last good record. */
  LeaderRecord record() {
    return good;
  }

  long newestGeneration() {
    return newestGeneration;
  }

  OptionalLong lastLive() {
    return lastLive;
  }

  /**
   * For the lease algorithms. Unlike in sanlock the first look is no sign of life, only the moment
   * from which silence counts: else the leases of a host that was gone before we joined would be
   * refused as held by a live one until the second look. So that look must not seem to be the last
   * one at which the record had changed.
   */
  HostSighting sighting(long firstCheck, long lastCheck) {
    boolean onlySeenOnce = lastLive.isPresent() && lastLive.getAsLong() == firstCheck;
    return new HostSighting(
        good, firstCheck, onlySeenOnce ? Math.max(lastCheck, firstCheck + 1) : lastCheck, lastLive);
  }

  HostView view(
      long firstCheckSeconds,
      long lastCheckSeconds,
      HostState state,
      int fireTimeout,
      Respite respite) {
    return new HostView(
        hostId,
        good.ownerId(),
        good.ownerGeneration(),
        good.resourceName(),
        good.timestamp(),
        Timing.recorded(good.ioTimeout()),
        firstCheckSeconds,
        lastCheckSeconds,
        HostStatusTable.seconds(lastLive.orElse(0)),
        HostStatusTable.seconds(lastRequest.orElse(0)),
        state,
        good.hasFlag(LeaderRecord.DECLARED_DEAD),
        good.hasFlag(LeaderRecord.NO_TIMEOUT),
        fireTimeout,
        respite);
  }

  long hostId() {
    return hostId;
  }
}

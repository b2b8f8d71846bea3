// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.disklease;

import dev.leasehold.lease.Clock;
import dev.leasehold.lease.Timing;
import dev.leasehold.libvirt.conf.Place;
import dev.leasehold.linux.ConfiguredMounts;
import dev.leasehold.ondisk.ErrorCode;
import dev.leasehold.ondisk.HostNames;
import dev.leasehold.ondisk.LeaderRecord;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.storage.BlockStore;
import dev.leasehold.storage.Storage;
import dev.leasehold.storage.StorageException;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.function.Predicate;

/**
 * A change of this host to another lease directory. Hosts with leases in different ones start each
 * other's guests, also where one directory is a copy of the other: so nobody changes over as long
 * as another host lives in the old one.
 *
 * @param sleep waits; false: nobody wants to know it any more
 */
public record DirectoryChange(
    Storage storage, Timing timing, Clock clock, Predicate<Duration> sleep) {
  private static final Duration TIMEOUT = Duration.ofSeconds(10);
  private static final Duration LOOK = Duration.ofSeconds(1);

  /**
   * Checks that no other host is left in the directory that this one has joined last. That takes as
   * long as it takes to see a host renew, or to be sure that it is dead.
   *
   * @param next the directory that this host is to use
   */
  public void require(KnownDirectory next) throws LeaseFailure {
    next.requireShared();
    Optional<KnownDirectory> former = next.former();
    if (former.isPresent()) {
      try (BlockStore there = storage.openReadOnly(former.get().lockspacePath(), TIMEOUT)) {
        if (!storage.leadsTo(next.lockspacePath(), there, TIMEOUT)) {
          requireDeserted(former.get(), there, next);
        }
      } catch (StorageException e) {
        requireNoCopy(former.get(), next, e.toLeaseException().code());
      } catch (LeaseException e) {
        requireNoCopy(former.get(), next, e.code());
      }
    }
  }

  private void requireDeserted(KnownDirectory former, BlockStore there, KnownDirectory next)
      throws LeaseFailure, LeaseException {
    Optional<LeaderRecord> living = living(former, there, timing.hostDead(0));
    if (living.isPresent() && !isSeenIn(next, living.get())) {
      throw LeaseFailure.unavailable(
          ("host %s has its leases in %s, as this host had until now: with leases in %s each could"
               + " start the other's guests. Set disk_lease_dir in leasehold.conf to the same"
               + " directory on all hosts; this one changes over when the others have left the old"
               + " one. If it shares no disk with them any more: %s")
              .formatted(
                  HostNames.shown(living.get().resourceName()),
                  former.path(),
                  next.path(),
                  next.forget()));
    }
  }

  /** The old directory cannot be looked at: but whoever lived there is in a copy of it, too. */
  private void requireNoCopy(KnownDirectory former, KnownDirectory next, ErrorCode why)
      throws LeaseFailure {
    if (why == ErrorCode.AIO_TIMEOUT || why == ErrorCode.EAGAIN) {
      throw LeaseFailure.unavailable(
          ("the storage of %s does not answer, where this host had its leases until now: other"
                  + " hosts may have theirs there, and with leases in %s each could start the"
                  + " other's guests. Look at that storage; if it is gone for good: %s")
              .formatted(former.path(), next.path(), next.forget()));
    }
    if (Place.isBelowDev(former.path())) {
      throw LeaseFailure.unavailable(
          ("the device %s cannot be read, where this host had its leases until now: other hosts may"
                  + " have theirs there, and with leases in %s each could start the other's guests."
                  + " Activate it, or look at it; if it is gone for good: %s")
              .formatted(former.path(), next.path(), next.forget()));
    }
    Optional<ConfiguredMounts.Missing> missing = former.unmounted();
    if (missing.isPresent()) {
      throw LeaseFailure.unavailable(
          ("%s, and this host had its leases in %s until now: other hosts may have theirs there,"
                  + " and with leases in %s each could start the other's guests. Mount it: mount"
                  + " %s; if that storage is gone for good: %s")
              .formatted(
                  missing.get().words(),
                  former.path(),
                  next.path(),
                  missing.get().point(),
                  next.forget()));
    }
    try (BlockStore here = storage.openReadOnly(next.lockspacePath(), TIMEOUT)) {
      List<LeaderRecord> others = others(former, here);
      if (former.isOf(Look.at(next.path(), here, TIMEOUT).identity())
          && !others.isEmpty()
          && living(former, here, Timing.longestPause(timing.ioTimeout())).isEmpty()) {
        throw LeaseFailure.unavailable(
            "the lockspace in %s is a copy of the one in %s, made while "
                    .formatted(next.path(), former.path())
                + String.join(
                    ", ", HostNames.ofHosts(others.stream().map(LeaderRecord::resourceName)))
                + " used that, and may still do so: each host could start the other's guests. End"
                + " all guests that have leases there, on all hosts, then on each: "
                + next.forget());
      }
    } catch (StorageException | LeaseException e) {
      // There is none yet, or the join says what is wrong with it.
    }
  }

  /** Another mount of the same storage has the record, too. */
  private boolean isSeenIn(KnownDirectory next, LeaderRecord living) {
    try (BlockStore here = storage.openReadOnly(next.lockspacePath(), TIMEOUT)) {
      return others(next, here).stream()
          .filter(record -> record.ownerId() == living.ownerId())
          .filter(record -> record.ownerGeneration() == living.ownerGeneration())
          .anyMatch(record -> record.timestamp() >= living.timestamp());
    } catch (StorageException | LeaseException e) {
      return false;
    }
  }

  /** A host that renews its record, or whose leases do not expire by time. */
  private Optional<LeaderRecord> living(KnownDirectory former, BlockStore store, Duration limit)
      throws LeaseFailure, LeaseException {
    long end = clock.bootNanos() + limit.toNanos();
    List<LeaderRecord> before = others(former, store);
    Optional<LeaderRecord> living = Optional.empty();
    while (living.isEmpty() && !before.isEmpty() && clock.bootNanos() < end) {
      if (!sleep.test(LOOK)) {
        throw LeaseFailure.unavailable(
            "it is not known whether another host has its leases in "
                + former.path()
                + ": the look was broken off");
      }
      List<LeaderRecord> last = before;
      before = others(former, store);
      living =
          before.stream()
              .filter(record -> record.hasFlag(LeaderRecord.NO_TIMEOUT) || !last.contains(record))
              .findFirst();
    }
    return living;
  }

  /** The other hosts that have not left a lockspace. */
  private static List<LeaderRecord> others(KnownDirectory known, BlockStore store)
      throws LeaseException {
    return Look.at(known.path(), store, TIMEOUT).members().stream()
        .filter(record -> !known.isOwn(record))
        .toList();
  }
}

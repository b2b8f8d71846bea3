// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.worker;

import dev.leasehold.cluster.fault.LeaseFailure;
import dev.leasehold.cluster.key.ClusterKeyException;
import dev.leasehold.ha.ports.GuestProcess;
import dev.leasehold.ha.ports.Ports;
import dev.leasehold.ha.record.DiskOwnership;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.recorder.ClusterReader;
import dev.leasehold.storage.Reason;
import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.function.Predicate;

/**
 * Keeps a guest from writing to an image of another guest that is shut off, by the rule of {@link
 * DiskOwnership}. No lease protects such an image.
 *
 * <p>Thread-safe; blocks on storage.
 */
final class DiskOwners {
  /** How long a guest waits for another host to record that the owner has just been deleted. */
  private static final Duration DELETION_WAIT = Duration.ofSeconds(5);

  /** On slow storage, the guest waits for so many further reads and writes of that host. */
  private static final int DELETION_TRANSFERS = 10;

  /** How long a guest waits for the first listing of the records after a start of the daemon. */
  private static final Duration LISTING_WAIT = Duration.ofSeconds(20);

  /** On slow storage, the guest waits for so many further reads of that listing. */
  private static final int LISTING_TRANSFERS = 50;

  private static final Duration POLL = Duration.ofMillis(500);

  private final Ports ports;
  private final ClusterReader cluster;

  DiskOwners(Ports ports, ClusterReader cluster) {
    this.ports = ports;
    this.cluster = cluster;
  }

  /**
   * Checks the disks of a process that has no leases yet. This must precede the leases, because a
   * lost guest does not fail over once somebody else has had its lease. An owner that runs is left
   * to its lease, whose refusal names the process.
   *
   * @param own the record of the process's guest
   */
  void checkStart(GuestProcess process, Optional<GuestRecord> own) throws LeaseFailure {
    for (String disk : process.disks()) {
      check(process, disk, own, this::runs);
    }
  }

  /** Checks a disk whose lease a process has just got, for example to attach it. */
  void checkAcquired(GuestProcess process, String disk, Optional<GuestRecord> own)
      throws LeaseFailure {
    check(process, disk, own, _ -> false);
  }

  private boolean runs(GuestRecord owner) {
    return owner.run().end() == GuestRecord.End.NONE
        && ports.cluster().liveMembers().contains(owner.run().member());
  }

  private void check(
      GuestProcess process,
      String disk,
      Optional<GuestRecord> own,
      Predicate<GuestRecord> isLeftToLease)
      throws LeaseFailure {
    DiskOwnership rule = new DiskOwnership(process.guest().uuid(), process.guest().name(), own);
    if (rule.hasRunWith(disk) || process.isAppliance()) {
      return;
    }
    try {
      Predicate<GuestRecord> isOwner = it -> rule.isRival(it) && !isKnownHere(it);
      for (GuestRecord listed : process.usersOf(disk, records())) {
        Optional<GuestRecord> owner =
            isOwner.test(listed)
                ? confirm(listed, process, disk, isOwner.and(isLeftToLease.negate()))
                : Optional.empty();
        if (owner.isPresent()) {
          throw LeaseFailure.unavailable(rule.refusal(owner.get(), disk));
        }
      }
    } catch (ClusterKeyException e) {
      // Disk leases need no key. This host reads no records, and its status says so.
    } catch (IOException e) {
      throw LeaseFailure.unavailable(
          "the records in %s, which say whose disk %s is, cannot be read: %s; check the storage"
              .formatted(ports.settings().store(), disk, Reason.of(e)));
    }
  }

  /**
   * Returns the records as they were last listed. The first listing follows the host's join, so a
   * start before that join is checked only when it has got its leases.
   */
  private List<GuestRecord> records() throws IOException {
    long begun = ports.nanos();
    while (cluster.last().isEmpty() && ports.cluster().member().isPresent()) {
      if (ports.nanos() - begun
          >= ports.cluster().extended(LISTING_WAIT, LISTING_TRANSFERS).toNanos()) {
        throw new IOException("this host has not listed them since its daemon was started");
      }
      ports.tasks().sleep(POLL);
    }
    return cluster.last().map(it -> it.facts().records()).orElse(List.of());
  }

  private boolean isKnownHere(GuestRecord other) {
    return DiskOwnership.isKnownHere(
        other, ports.definitionOf(other).isPresent(), ports.ranHere(other));
  }

  /**
   * Returns the stored record of a guest if it stays the owner of a disk for some seconds.
   * Terraform deletes a guest and makes it again faster than the guest's host records the deletion.
   */
  private Optional<GuestRecord> confirm(
      GuestRecord listed, GuestProcess process, String disk, Predicate<GuestRecord> isOwner)
      throws IOException {
    long begun = ports.nanos();
    while (true) {
      List<GuestRecord> stored = ports.store().record(listed.uuid()).stream().toList();
      Optional<GuestRecord> owner =
          process.usersOf(disk, stored).stream().filter(isOwner).findFirst();
      Duration limit = ports.cluster().extended(DELETION_WAIT, DELETION_TRANSFERS);
      if (owner.isEmpty() || ports.nanos() - begun >= limit.toNanos()) {
        return owner;
      }
      ports.tasks().sleep(POLL);
    }
  }
}

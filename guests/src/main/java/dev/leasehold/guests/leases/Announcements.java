// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.guests.leases;

import dev.leasehold.guests.domain.DomainStatus;
import dev.leasehold.guests.domain.DomainStatus.Operation;
import java.util.Collection;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;

/**
 * What libvirt has asked for and has not written into the guest's status file yet: a disk that is
 * being plugged in, the overlay of a snapshot, the target of a block job. QEMU opens such an image
 * before the file lists it (docs/spec/libvirt-lockd.md 7.4). An announcement ends when the status
 * file takes over, or when libvirt releases the image or lease element. Where there is no status
 * file, the announcements are all that is known of a guest.
 *
 * <p>Not thread-safe.
 */
final class Announcements {
  private final Map<Wanted.Key, Announcement> byKey = new LinkedHashMap<>();

  /**
   * @param before the status file as it was when libvirt asked
   * @param withdrawn whether libvirt has released the image or lease element since
   */
  private record Announcement(Wanted wanted, Optional<DomainStatus> before, boolean withdrawn) {}

  /** Adds an announcement. A later shared announcement does not weaken an exclusive one. */
  void add(Wanted wanted, Optional<DomainStatus> status) {
    Wanted strongest =
        get(wanted.key()).filter(known -> wanted.shared() && !known.shared()).orElse(wanted);
    byKey.put(wanted.key(), new Announcement(strongest, status, false));
  }

  Optional<Wanted> get(Wanted.Key key) {
    return Optional.ofNullable(byKey.get(key)).map(Announcement::wanted);
  }

  /** Forgets an announcement at once, because its leases were refused. */
  void remove(Wanted.Key key) {
    byKey.remove(key);
  }

  /**
   * Records that libvirt has released an image or a lease element; {@link #expire} says when that
   * takes effect.
   */
  void withdraw(Wanted.Key key) {
    byKey.computeIfPresent(key, (_, it) -> new Announcement(it.wanted(), it.before(), true));
  }

  /**
   * Ends the announcements that are not needed any more.
   *
   * @param listed what the status file lists
   */
  void expire(Optional<DomainStatus> status, Map<Wanted.Key, Wanted> listed) {
    // In a snapshot of a paused guest libvirt gives up the new overlay, and lists it only later.
    boolean makesOverlays =
        status.filter(it -> it.is(Operation.SNAPSHOT) || it.is(Operation.START)).isPresent();
    byKey
        .values()
        .removeIf(it -> (it.withdrawn() && !makesOverlays) || isListed(it, status, listed));
  }

  private static boolean isListed(
      Announcement announced, Optional<DomainStatus> status, Map<Wanted.Key, Wanted> listed) {
    Wanted now = listed.get(announced.wanted().key());
    if (now == null) {
      return false;
    }
    // The base of a commit is listed as a backing file before its job is.
    return !now.shared()
        || announced.wanted().shared()
        || (now instanceof Wanted.Backing && !status.equals(announced.before()));
  }

  Collection<Wanted> all() {
    return List.copyOf(byKey.values().stream().map(Announcement::wanted).toList());
  }
}

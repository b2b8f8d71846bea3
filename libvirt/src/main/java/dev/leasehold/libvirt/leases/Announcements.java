// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.leases;

import dev.leasehold.libvirt.domain.DomainDisk;
import dev.leasehold.libvirt.domain.DomainStatus;
import dev.leasehold.libvirt.domain.DomainStatus.Operation;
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
 * <p>Only an announcement that is granted outlasts the daemon. If the daemon dies before it has
 * answered, libvirt takes that for a refusal: QEMU never opens the image, and libvirt never
 * releases it.
 *
 * <p>Not thread-safe.
 */
final class Announcements {
  private final Map<Wanted.Key, Announcement> byKey = new LinkedHashMap<>();

  /** How far libvirt has got with an image or a lease element. */
  enum Stage {
    /** libvirt waits for the answer to its request. */
    ASKED,
    /** libvirt may have got the answer, so QEMU may open the image at any time. */
    GRANTED,
    /** libvirt has released the image or lease element. */
    RELEASED
  }

  /**
   * @param before the status file as it was when libvirt asked
   */
  record Announcement(Wanted wanted, Optional<DomainStatus> before, Stage stage) {
    private Announcement at(Stage next) {
      return new Announcement(wanted, before, next);
    }
  }

  /**
   * Adds libvirt's request. A later shared request does not weaken an exclusive one, and a repeated
   * request does not take back a grant.
   */
  void add(Wanted wanted, Optional<DomainStatus> status) {
    Optional<Announcement> known = get(wanted.key());
    Wanted strongest =
        known
            .map(Announcement::wanted)
            .filter(it -> wanted.shared() && !it.shared())
            .orElse(wanted);
    boolean wasGranted = known.filter(it -> it.stage() != Stage.ASKED).isPresent();
    put(new Announcement(strongest, status, wasGranted ? Stage.GRANTED : Stage.ASKED));
  }

  /** Puts back an announcement of the previous daemon, or one from before a refused request. */
  void put(Announcement announcement) {
    byKey.put(announcement.wanted().key(), announcement);
  }

  Optional<Announcement> get(Wanted.Key key) {
    return Optional.ofNullable(byKey.get(key));
  }

  /** Records that libvirt is about to get its answer, and returns whether that changes anything. */
  boolean grant(Wanted.Key key) {
    Optional<Announcement> asked = get(key).filter(it -> it.stage() == Stage.ASKED);
    asked.ifPresent(it -> put(it.at(Stage.GRANTED)));
    return asked.isPresent();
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
    byKey.computeIfPresent(key, (_, it) -> it.at(Stage.RELEASED));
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
        .removeIf(
            it -> (it.stage() == Stage.RELEASED && !makesOverlays) || isListed(it, status, listed));
  }

  private static boolean isListed(
      Announcement announced, Optional<DomainStatus> status, Map<Wanted.Key, Wanted> listed) {
    Wanted now = listed.get(announced.wanted().key());
    if (now == null) {
      // In a revert, libvirt announces an overlay for each read-only disk and CD too. Those need no
      // lease, and libvirt never releases them.
      Wanted.Key key = announced.wanted().key();
      return status.filter(it -> isReadOnlyDisk(key, it)).isPresent()
          && announced.before().filter(it -> !isReadOnlyDisk(key, it)).isPresent();
    }
    // The base of a commit is listed as a backing file before its job is.
    return !now.shared()
        || announced.wanted().shared()
        || (now instanceof Wanted.Backing && !status.equals(announced.before()));
  }

  private static boolean isReadOnlyDisk(Wanted.Key key, DomainStatus status) {
    return status.domain().disks().stream()
        .filter(it -> it.access() == DomainDisk.Access.READ_ONLY)
        .anyMatch(it -> key.equals(new Wanted.DiskKey(it.path())));
  }

  /** The announcements that the next daemon must know. */
  List<Announcement> persistent() {
    return byKey.values().stream().filter(it -> it.stage() != Stage.ASKED).toList();
  }

  Collection<Wanted> all() {
    return byKey.values().stream().map(Announcement::wanted).toList();
  }
}

// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.record;

import dev.leasehold.libvirt.domain.Hardware;
import dev.leasehold.ondisk.ShellWord;
import java.util.Optional;
import java.util.UUID;

/**
 * The rule that an image belongs to its guest while that guest exists, as it applies to another
 * guest which wants to write to that image. virt-install and Cockpit warn of a disk that another
 * guest uses, but they know only the guests of their own host. So the image is refused on each host
 * that does not define its owner (docs/decisions/0130-one-check-for-each-start.md). Does no I/O.
 *
 * @param uuid the UUID of the guest that wants the image
 * @param name its name
 * @param own its record, if it has one
 */
public record DiskOwnership(UUID uuid, String name, Optional<GuestRecord> own) {

  /**
   * Whether the guest has had a disk in its last run, and so keeps it wherever it goes. A record
   * also names a disk that was only added to the definition, and a lease that was only just
   * acquired.
   */
  public boolean hasRunWith(String disk) {
    return own.isPresent()
        && own.get().guest().disks().contains(disk)
        && own.get().leases().stream().anyMatch(it -> it.disk().equals(disk));
  }

  /** Whether a record is that of another guest which still exists, and so owns its images. */
  public boolean isRival(GuestRecord other) {
    if (other.uuid().equals(uuid) || !other.isListed()) {
      return false;
    }
    // A playbook may define one name on several hosts. The name goes to the first that runs.
    if (!other.hasRun() && other.guest().name().equals(name)) {
      return false;
    }
    // A guest that has never had a definition lives on only through its failover.
    return !other.guest().definition().hardware().equals(Hardware.UNKNOWN) || other.wantsFailover();
  }

  /**
   * Whether the tools of this host know whether another guest exists, and so can warn of its disks.
   * The host of that guest's last run knows best, unless another host has its definition: there the
   * guest is either defined, or transient, or just deleted.
   *
   * @param isDefinedHere whether this host defines the other guest
   * @param ranHere whether the other guest's last run was on this host
   */
  public static boolean isKnownHere(GuestRecord other, boolean isDefinedHere, boolean ranHere) {
    String definedOn = other.guest().definition().definedOn();
    return isDefinedHere
        || (ranHere && (definedOn.isEmpty() || definedOn.equals(other.run().machine())));
  }

  /** Tells an administrator whose disk it is, and how to continue. */
  public String refusal(GuestRecord owner, String disk) {
    String other = owner.guest().name();
    String host = owner.run().host();
    if (owner.guest().backingImages().contains(disk)) {
      return ("disk %s is a backing file of guest %s of host %s, and a write to it would destroy"
              + " that guest's disk. Give guest %s a copy of the file, or first make guest %2$s"
              + " independent of it with \"virsh blockpull\"")
          .formatted(disk, other, host, name);
    }
    boolean isNamesake = other.equals(name);
    String operand = isNamesake ? owner.uuid().toString() : ShellWord.of(other);
    String wayOn =
        isNamesake
            ? "This definition has another UUID; to run that guest: leasehold start " + operand
            : ("Give guest %s a disk of its own, and do not delete this one. To use it on purpose,"
                    + " as for a rescue, do that on host %s")
                .formatted(name, host);
    return ("disk %s belongs to guest %s of host %s. %s. To give guest %s up, undefine it on host"
            + " %s, or run: leasehold guests %s --forget")
        .formatted(disk, other, host, wayOn, other, host, operand);
  }
}

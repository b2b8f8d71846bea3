// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.host;

import dev.leasehold.cluster.LeaseVersion;
import dev.leasehold.cluster.naming.LeaseName;
import dev.leasehold.ha.record.Definition;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.GuestRecord.RecordedLease;
import dev.leasehold.libvirt.domain.DomainDisk;
import dev.leasehold.ondisk.LastWriter;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import java.util.function.Predicate;
import java.util.stream.Stream;

/**
 * Decides what one host does with one guest after the lease store was restored. Does no I/O.
 *
 * <p>A restore can mix two times in two ways, and no clock is needed to notice either:
 *
 * <ul>
 *   <li>A backup that is copied over existing files replaces the images and the leases that it has,
 *       and leaves later records and later overlays beside them. The restored leases then lack
 *       something that the record or the lease of the overlay knows.
 *   <li>If the records go back and some images do not, this host has seen a later record, and the
 *       disks of that record still exist.
 * </ul>
 *
 * @param record the guest's record in the restored store
 * @param isCurrent whether this host has never seen a newer record
 * @param isLocal whether the guest has only local disks by now
 * @param defined this host's definition of the guest
 */
public record RestoredGuest(
    UUID uuid,
    String name,
    Optional<GuestRecord> record,
    boolean isCurrent,
    boolean isLocal,
    Optional<Definition.Local> defined,
    Evidence evidence) {

  /**
   * What the record of the guest is compared with.
   *
   * @param leases all leases of the restored store
   * @param chains the guest's disks with their backing files, as its record's archive and this
   *     host's definition list them
   * @param lastSeen the disks of each guest of the cluster, by the newest record that this host has
   *     ever seen of that guest
   * @param missing the images of the record, of this host's definition and of {@code lastSeen} that
   *     are known not to exist
   * @param apart the disks of the record that are no files on the storage of the lease store, so
   *     that no snapshot has both them and the record
   */
  public record Evidence(
      List<RestoredLease> leases,
      List<DomainDisk> chains,
      Map<UUID, List<String>> lastSeen,
      Set<String> missing,
      Set<String> apart) {}

  /** What a host does with a guest. */
  public enum Treatment {
    /** All that this host has of the guest stays. */
    KEEP,
    /** This host gets the recorded definition and firmware state. */
    RESTORE,
    /** The guest has come to this host after the backup, so its definition here is put aside. */
    GIVE_BACK,
    /** The guest has moved to local disks after the backup, so only its record is forgotten. */
    LOCAL,
    /** Only a person starts the guest. */
    HOLD
  }

  /** Returns the treatment on the host with this machine id. */
  public Treatment treatment(String machine) {
    if (doubt().isPresent()) {
      return isLocal ? Treatment.LOCAL : Treatment.HOLD;
    }
    GuestRecord known = record.orElseThrow();
    if (isCurrent) {
      return Treatment.KEEP;
    }
    if (known.run().machine().equals(machine)) {
      return Treatment.RESTORE;
    }
    return known.isDefinedElsewhere(machine)
            && defined.filter(it -> it.written().isAfter(known.run().disksSince())).isPresent()
        ? Treatment.GIVE_BACK
        : Treatment.KEEP;
  }

  /** Says why the record may not match the guest's disks. */
  public Optional<String> doubt() {
    Optional<String> overlay = overlayOnEarlierImage();
    if (overlay.isPresent()) {
      return overlay;
    }
    if (isLocal || record.filter(GuestRecord::isListed).isEmpty()) {
      return Optional.of("no record says which definition matches its disks");
    }
    GuestRecord known = record.get();
    Optional<String> doubt = doubtOfAnyRecord(known);
    return doubt.isPresent() || isCurrent ? doubt : doubtOfEarlierRecord(known);
  }

  /**
   * Finds an overlay that the guest has written to, although the lease of an image below it has
   * never heard of that overlay. A running guest notes its overlay in the leases of all images that
   * it has left ({@link LastWriter#overlay}), so that lease and its image are from an earlier time.
   */
  private Optional<String> overlayOnEarlierImage() {
    List<String> known = evidence.chains().stream().flatMap(RestoredGuest::fromTheTop).toList();
    for (DomainDisk chain : evidence.chains()) {
      List<String> used = fromTheTop(chain).filter(it -> ownUseOf(it).isPresent()).toList();
      for (String below : used.stream().skip(1).toList()) {
        if (!known.contains(ownUseOf(below).orElseThrow().overlay())) {
          return Optional.of(
              "its overlay %s is from after the backup, and does not fit the restored %s"
                  .formatted(used.getFirst(), below));
        }
      }
    }
    return Optional.empty();
  }

  private static Stream<String> fromTheTop(DomainDisk chain) {
    return Stream.concat(Stream.of(chain.path()), chain.backing().stream());
  }

  /**
   * Returns the last writer of an image, if the image is this guest's own and no template. A rescue
   * guest or guestfish may have been the last writer of a disk that this guest has left since.
   */
  private Optional<LastWriter> ownUseOf(String image) {
    boolean wasOwnDisk = record.filter(it -> it.guest().formerDisks().contains(image)).isPresent();
    return evidence.leases().stream()
        .filter(it -> it.disk().equals(image))
        // Not every host writes to the leases of the image's identity, so those come last.
        .sorted(Comparator.comparing(it -> !it.name().equals(LeaseName.ofPath(image))))
        .flatMap(it -> it.writer().stream())
        .filter(it -> wasOwnDisk || it.guest().equals(uuid))
        .findFirst();
  }

  private Optional<String> doubtOfAnyRecord(GuestRecord known) {
    if (known.guest().unfitReason().isPresent()
        || (known.wantsFailover() && !known.isConsistent())) {
      return Optional.of("its disks were changing during the backup");
    }
    for (RecordedLease lease : known.leases()) {
      if (restoredVersionOf(lease).filter(it -> isBefore(it, lease, known.run())).isPresent()) {
        return Optional.of(
            "its record is from after the backup of its disk %s".formatted(lease.disk()));
      }
    }
    return first(known.guest().images(), evidence.missing()::contains, "its image %s is missing");
  }

  private Optional<LeaseVersion> restoredVersionOf(RecordedLease lease) {
    return evidence.leases().stream()
        .filter(it -> it.name().equals(lease.name()))
        .findFirst()
        .flatMap(RestoredLease::version);
  }

  /** Whether a lease lacks the start of the recorded run, or the release after its stop. */
  private static boolean isBefore(
      LeaseVersion restored, RecordedLease recorded, GuestRecord.Run run) {
    return restored.lver() < recorded.lver()
        || (restored.lver() == recorded.lver()
            && run.end() == GuestRecord.End.ON_PURPOSE
            && !restored.free());
  }

  /** Says why the guest's disks may not have gone back in time together with its record. */
  private Optional<String> doubtOfEarlierRecord(GuestRecord known) {
    if (!known.guest().hostBinding().isEmpty()) {
      return Optional.of("it also uses a disk or a device of its host, which was not restored");
    }
    List<String> disks = known.guest().disks();
    List<String> images = known.guest().images();
    List<String> here = defined.map(Definition.Local::disks).orElse(List.of());
    List<String> last = evidence.lastSeen().getOrDefault(uuid, List.of());
    List<String> added = last.stream().filter(it -> !disks.contains(it)).toList();
    Predicate<String> exists = it -> !evidence.missing().contains(it);
    Predicate<String> isUnknown =
        it -> !images.contains(it) && !known.guest().formerDisks().contains(it);
    return first(
            disks,
            evidence.apart()::contains,
            "its disk %s is on another storage than its record, and may be of another time")
        .or(() ->
            first(added, images::contains, "it has committed its overlay to %s after the backup"))
        .or(() -> first(added, exists, "it has used %s after the backup, which still exists"))
        .or(() -> first(here, exists.and(isUnknown), "its record does not know its image %s"))
        .or(() -> first(disks, this::wasGivenAway, "another guest has had its disk %s since"));
  }

  /** Whether the newest record of another guest had a disk that this guest's newest one lacked. */
  private boolean wasGivenAway(String disk) {
    return !evidence.lastSeen().getOrDefault(uuid, List.of()).contains(disk)
        && evidence.lastSeen().values().stream().anyMatch(it -> it.contains(disk));
  }

  private static Optional<String> first(
      List<String> images, Predicate<String> isSuspect, String message) {
    return images.stream().filter(isSuspect).findFirst().map(message::formatted);
  }
}

// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.host;

import dev.leasehold.ha.record.Definition;
import dev.leasehold.ha.record.GuestRecord;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.UUID;
import java.util.function.Predicate;
import java.util.stream.Stream;

/**
 * Decides what one host does with one guest after the lease store was restored. Does no I/O.
 *
 * @param record the guest's record in the restored store
 * @param isCurrent whether this host has never seen a newer record
 * @param isLocal whether the guest has only local disks by now
 * @param defined this host's definition of the guest
 * @param modified when each image of the record and of that definition was last written. An image
 *     that is missing is left out, and one that is no file has {@link Instant#MAX}
 * @param restoredTo the time of the restored store
 */
public record RestoredGuest(
    UUID uuid,
    String name,
    Optional<GuestRecord> record,
    boolean isCurrent,
    boolean isLocal,
    Optional<Definition.Local> defined,
    Map<String, Instant> modified,
    Instant restoredTo) {
  /** Hosts write their offers once a minute, and the file server has a clock of its own. */
  private static final Duration TOLERANCE = Duration.ofMinutes(3);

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
    if (isLocal || record.filter(GuestRecord::isListed).isEmpty()) {
      return Optional.of("no record says which definition matches its disks");
    }
    GuestRecord known = record.get();
    List<String> disks = known.guest().disks();
    List<String> images =
        Stream.concat(disks.stream(), known.guest().backingImages().stream()).toList();
    if (known.guest().unfitReason().isPresent()
        || (known.wantsFailover() && !known.isConsistent())) {
      return Optional.of("its disks were changing during the backup");
    }
    // A restore that keeps other files leaves the later records in place, and they then count.
    if (restoredTo.isAfter(Instant.EPOCH)
        && Stream.of(known.run().disksSince(), known.firmwareVersion().until())
            .anyMatch(restoredTo.plus(TOLERANCE)::isBefore)) {
      return Optional.of("its record is newer than the rest of the restored lease store");
    }
    if (!isCurrent && !known.guest().hostBinding().isEmpty()) {
      return Optional.of("it also uses a disk or a device of its host, which was not restored");
    }
    Optional<String> missing =
        first(images, it -> !modified.containsKey(it), "its image %s is missing");
    if (missing.isPresent()) {
      return missing;
    }
    if (!disks.isEmpty()
        && disks.stream()
            .allMatch(it -> modifiedAt(it).isBefore(known.run().disksSince().minus(TOLERANCE)))) {
      return Optional.of("its disks are older than its record");
    }
    List<String> here = defined.map(Definition.Local::disks).orElse(List.of());
    List<String> all = Stream.concat(images.stream(), here.stream()).toList();
    List<String> former = known.guest().formerDisks();
    Predicate<String> isNewer = it -> modifiedAt(it).isAfter(restoredTo.plus(TOLERANCE));
    Predicate<String> isUnknown =
        it -> modified.containsKey(it) && !images.contains(it) && !former.contains(it);
    return first(all, isNewer, "its image %s may be newer than its record")
        .or(() -> first(here, isUnknown, "its record does not know its image %s"))
        .filter(_ -> !isCurrent);
  }

  private Instant modifiedAt(String image) {
    return modified.getOrDefault(image, Instant.MIN);
  }

  private static Optional<String> first(
      List<String> images, Predicate<String> isSuspect, String message) {
    return images.stream().filter(isSuspect).findFirst().map(message::formatted);
  }
}

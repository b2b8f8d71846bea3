// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.maintenance;

import dev.leasehold.ha.record.FirmwareKind;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.GuestStore;
import dev.leasehold.ha.record.GuestStore.RecordWithArchive;
import java.io.IOException;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.function.Predicate;
import java.util.stream.Stream;

/**
 * Removes the records of {@linkplain GuestRecord#isDeleted deleted} guests, for {@code leasehold
 * cleanup}. A record may have the only copy of a guest's TPM state, without which an encrypted disk
 * cannot be opened, so such a record stays for as long as one of the guest's disks may exist.
 *
 * <p>The guest's policy stays, because {@code leasehold ha GUEST off} must still hold if the guest
 * is defined again. The versions that the hosts have seen stay, too, so that no older record can be
 * put in the place of the removed one.
 *
 * @param isDiskGone whether the disk at a path provably does not exist any more
 * @param isDefinedHere whether libvirt on this host has a definition of a guest
 */
public record DeletedGuests(
    GuestStore store, Predicate<String> isDiskGone, Predicate<GuestRecord> isDefinedHere) {
  /** For how long after the deletion of a guest its record is kept in any case. */
  public static final Duration RETENTION = Duration.ofDays(30);

  /**
   * What has become of the record of a deleted guest.
   *
   * @param keepReason empty if the record was removed, or would be removed in a dry run
   */
  public record Result(GuestRecord record, Optional<String> keepReason) {}

  /**
   * Removes the records that are due. Blocks on storage.
   *
   * @param dryRun whether to change nothing
   * @return one result for each deleted guest, sorted by name
   */
  public List<Result> clean(Instant now, boolean dryRun) throws IOException {
    List<Result> results = new ArrayList<>();
    for (GuestRecord record : store.records()) {
      if (record.isDeleted()) {
        Optional<String> keepReason = keepReason(record, now);
        if (keepReason.isEmpty() && !dryRun && !store.removeUnchanged(record)) {
          keepReason = Optional.of("its record has just changed");
        }
        results.add(new Result(record, keepReason));
      }
    }
    results.sort(Comparator.comparing(it -> it.record().guest().name()));
    return results;
  }

  private Optional<String> keepReason(GuestRecord record, Instant now) throws IOException {
    Instant deleted = record.guest().definition().deleted().orElseThrow();
    if (now.isBefore(deleted.plus(RETENTION))) {
      return Optional.of("it was deleted less than %d days ago".formatted(RETENTION.toDays()));
    }
    if (isDefinedHere.test(record)) {
      return Optional.of("this host has a definition of it");
    }
    // A host that has published no offer since then has had no chance to remove its leftover.
    for (GuestStore.Offer offer : store.offers()) {
      if (record.leftovers().byMachine().containsKey(offer.machine())
          && offer.at().isBefore(deleted)) {
        return Optional.of(
            "host %s is away, and may still have its definition".formatted(offer.host()));
      }
    }
    Optional<String> disk = remainingDisk(record.guest());
    Optional<RecordWithArchive> kept =
        store.kept(record.uuid()).filter(it -> it.record().equals(record));
    if (kept.isEmpty()) {
      return Optional.of("its record has just changed, or is damaged");
    }
    for (FirmwareKind kind : FirmwareKind.values()) {
      if (disk.isPresent() && kept.get().archive().has(kind)) {
        return Optional.of(
            "its record has its %s, and %s may still exist"
                .formatted(kind.displayName(), disk.get()));
      }
    }
    return Optional.empty();
  }

  /** Names a disk of a guest that may still exist. */
  private Optional<String> remainingDisk(GuestRecord.Traits guest) {
    if (!guest.hostBinding().isEmpty()) {
      return Optional.of("a disk that only its last host can see");
    }
    return Stream.concat(
            guest.unleasedDisks().stream(),
            Stream.concat(guest.disks().stream(), guest.formerDisks().stream())
                .filter(isDiskGone.negate()))
        .findFirst()
        .map(disk -> "its disk " + disk);
  }
}

// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.host;

import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.GuestRecord.End;
import dev.leasehold.ha.record.GuestRecord.RecordedLease;
import dev.leasehold.ha.record.UnfitReason;
import dev.leasehold.libvirt.GuestDisks;
import dev.leasehold.libvirt.domain.Domain;
import dev.leasehold.libvirt.domain.DomainDisk;
import dev.leasehold.ondisk.ShellWord;
import java.time.Instant;
import java.util.List;
import java.util.Optional;
import java.util.stream.Stream;

/**
 * Compares the disks of a definition with those of a guest's record, to find a definition that
 * names older data than the guest has. The methods block for as long as the storage of the disks
 * does.
 */
public record DiskSuccession(GuestRecord record) {

  /**
   * Returns the record without its block job, if the job had pivoted just before the guest ended.
   * The persistent definition shows that, because libvirt writes the job's target into it at the
   * pivot.
   *
   * <p>Also drops the leases of backing files if no commit has pivoted to them. For a moment after
   * a snapshot, the guest still has the exclusive lease of its former image, and its record then
   * looks like that of a commit that is about to begin.
   *
   * @param defined the definition on the guest's host, which nobody has edited since the end
   */
  GuestRecord afterPivotTo(Domain defined) {
    List<String> coming = pendingDisks();
    if (record.guest().unfitReason().isEmpty()
        && record.guest().backingImages().containsAll(coming)
        && GuestDisks.exclusive(defined).containsAll(record.guest().disks())) {
      return record.withoutLeasesOf(coming);
    }
    boolean hasPivoted =
        record
                .guest()
                .unfitReason()
                .filter(it -> it.kind() == UnfitReason.Kind.BLOCK_JOB)
                .isPresent()
            && !coming.isEmpty()
            && GuestDisks.exclusive(defined).containsAll(coming);
    return hasPivoted ? record.with(record.guest().withUnfit(Optional.empty())) : record;
  }

  /** The images for which the guest has got a lease, but which are not its disks yet. */
  private List<String> pendingDisks() {
    List<String> disks = record.guest().disks();
    List<String> leased = record.leases().stream().map(RecordedLease::disk).toList();
    return leased.stream()
        .filter(disk -> leased.containsAll(disks) && !disks.contains(disk))
        .filter(DomainDisk::mayExist)
        .toList();
  }

  /**
   * Says why this host's definition of the guest must not be started, if it names older data than
   * the recorded run had.
   *
   * @param name the guest's name on this host
   * @param domain the definition on this host
   */
  public Optional<String> refusal(String name, Domain domain) {
    return refusal(
        name,
        domain,
        GuestFiles.changed(GuestFiles.defined(name)).filter(_ -> record.matchesName(name)));
  }

  /** Like {@link #refusal(String, Domain)}, for a definition that was written at the given time. */
  Optional<String> refusal(String name, Domain domain, Optional<Instant> written) {
    return refusal(name, "on this host", domain, written);
  }

  /**
   * Like {@link #refusal(String, Domain)}, for the persistent definition in the guest's archive.
   * Check that before it is defined anywhere, because it then looks like a fresh edit.
   */
  public Optional<String> refusalOfArchived(Domain domain) {
    return refusal(
        record.guest().name(),
        "from its last host",
        domain,
        Optional.of(record.guest().definition().written()));
  }

  private Optional<String> refusal(
      String name, String where, Domain domain, Optional<Instant> written) {
    List<String> disks = GuestDisks.exclusive(domain);
    List<String> coming = pendingDisks();
    // A definition that names a snapshot's new overlay is current, unless a block job
    // may be unfinished.
    if (!coming.isEmpty()
        && (!record.guest().unfitReason().isEmpty()
            || disks.stream().noneMatch(coming::contains))) {
      return Optional.of(changeOfDisks(name, coming));
    }
    List<String> newer =
        newerThan(
                namesInRecord(domain).filter(disk -> !coming.contains(disk)).toList(),
                GuestDisks.belowExclusive(domain),
                written)
            .stream()
            .filter(
                disk -> record.guest().unleasedDisks().contains(disk) || DomainDisk.mayExist(disk))
            .toList();
    return newer.isEmpty()
        ? Optional.empty()
        : Optional.of(
            ("the definition of guest %s %s is OLDER than its data: on host %s the guest"
                    + " last used %s, which this definition lacks; %s")
                .formatted(
                    name,
                    where,
                    record.run().host(),
                    String.join(", ", newer),
                    record.outdatedAdvice("all data that only those images have")));
  }

  /** The disks that a definition alone writes to, under the names that the record has for them. */
  private Stream<String> namesInRecord(Domain domain) {
    List<String> unleased =
        record.guest().unleasedDisks().isEmpty() ? List.of() : domain.unidentifiedDisks();
    return Stream.concat(
        GuestDisks.exclusive(domain).stream().map(this::asEarlierImage), unleased.stream());
  }

  /** Returns the recorded path of an image that the guest has left, if a disk is that very file. */
  private String asEarlierImage(String disk) {
    return record.guest().disks().contains(disk)
        ? disk
        : Stream.concat(
                record.guest().backingImages().stream(), record.guest().formerDisks().stream())
            .filter(image -> DiskAliases.isSameFile(image, disk))
            .findFirst()
            .orElse(disk);
  }

  private String changeOfDisks(String name, List<String> coming) {
    String ifItRuns =
        record.run().end() == End.NONE
            ? "If the guest still runs there, leave it alone. Otherwise"
            : "To start it,";
    return ("the last thing known of guest %s is an unfinished snapshot, block job or attach on"
            + " host %s: it had %s, and was given %s. The new image has the guest's data only"
            + " if that operation was completed. %s find the images with its newest data, as"
            + " guest_down in troubleshooting.md explains, and put them into its definition. To"
            + " give up the data that only the other images have, then run: leasehold guests %s"
            + " --forget")
        .formatted(
            name,
            record.run().host(),
            String.join(", ", record.guest().disks()),
            String.join(", ", coming),
            ifItRuns,
            ShellWord.of(record.guest().name()));
  }

  /**
   * The disks of the recorded run that a definition lacks because it is older. A definition that
   * merely has more or fewer disks is not older.
   *
   * @param edited when the definition was last changed, if that is known. A disk that the guest
   *     never had counts as intended if it was added after the run began
   */
  List<String> newerThan(List<String> disks, List<String> below, Optional<Instant> edited) {
    List<String> had =
        Stream.concat(record.guest().disks().stream(), record.guest().unleasedDisks().stream())
            .toList();
    List<String> unplugged = record.guest().definition().unplugged();
    List<String> others =
        disks.stream()
            .filter(disk -> !had.contains(disk))
            .filter(
                disk -> !unplugged.contains(disk) || record.guest().backingImages().contains(disk))
            .toList();
    boolean hasAll =
        Stream.concat(disks.stream(), below.stream()).toList().containsAll(record.guest().disks());
    // An older definition stays older even if a snapshot was made of it.
    boolean isOnOlder =
        below.stream()
            .filter(record.guest().formerDisks()::contains)
            .anyMatch(image -> !hasAll || !record.guest().backingImages().contains(image));
    boolean isOlder =
        !others.isEmpty()
            && (isOnOlder
                || others.stream()
                    .anyMatch(disk ->
                        record.guest().backingImages().contains(disk)
                            || record.guest().formerDisks().contains(disk))
                || edited.filter(this::predatesHistory).isPresent());
    return had.stream().filter(disk -> isOlder && !disks.contains(disk)).toList();
  }

  /**
   * Whether a definition may be older than what the record remembers of the guest's disks. A
   * definition that has the last change of the hardware is not older, as after {@code attach-disk
   * --config}.
   */
  private boolean predatesHistory(Instant written) {
    Instant lastEdit = record.guest().definition().edited();
    return written.isBefore(record.run().disksSince())
        && (lastEdit.equals(Instant.EPOCH) || written.isBefore(lastEdit));
  }
}

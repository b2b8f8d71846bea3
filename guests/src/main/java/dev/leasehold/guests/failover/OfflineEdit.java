// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.guests.failover;

import dev.leasehold.guests.domain.Domain;
import dev.leasehold.guests.failover.GuestRecord.End;
import dev.leasehold.guests.failover.GuestStore.Kept;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.Optional;

/**
 * The definition of a guest that is shut off, on the host on which it ran last. A change of it,
 * such as a snapshot or more memory, goes into the guest's record, so that no other host starts the
 * guest without that change. The copies on other hosts do not count, because they may be old.
 *
 * @param local the persistent definition on this host
 * @param hasAutostart whether the guest has autostart enabled on this host
 */
public record OfflineEdit(Definition.Local local, boolean hasAutostart) {
  /** Whether the edits on a machine count for the guest of a record. */
  public static boolean counts(GuestRecord record, String machine) {
    return record.run().end() == End.ON_PURPOSE
        && record.run().machine().equals(machine)
        && record.guest().unfit().isEmpty();
  }

  /** Reads the definition of the named guest; empty if the guest has none on this host. */
  public static Optional<OfflineEdit> read(String name) {
    return Definition.Local.of(name).map(it -> new OfflineEdit(it, GuestFiles.isMarked(name)));
  }

  /**
   * Returns what is to be kept of the guest from now on. The result is empty if nothing has changed
   * that another host must know, and if this definition would itself be refused as older.
   */
  public Optional<Kept> applyTo(Kept kept) throws IOException {
    GuestRecord record = kept.record();
    byte[] bytes = local.xml().getBytes(StandardCharsets.UTF_8);
    Definition before = record.guest().definition();
    Optional<Domain> domain =
        GuestFiles.parse(bytes)
            .filter(it -> it.uuid().equals(record.uuid()))
            .filter(
                it ->
                    record
                        .refusal(record.guest().name(), it, Optional.of(local.written()))
                        .isEmpty());
    if (domain.isEmpty() || before.isOlder(local)) {
      return Optional.empty();
    }
    Optional<List<List<String>>> keptDisks =
        kept.archive()
            .xml(GuestArchive.DEFINED)
            .flatMap(GuestFiles::parse)
            .map(OfflineEdit::disksOf);
    GuestRecord edited =
        record.edited(
            before.next(Optional.of(local), hasAutostart, true, record.run().since()),
            domain.filter(it -> !keptDisks.equals(Optional.of(disksOf(it)))));
    return edited.equals(record)
        ? Optional.empty()
        : Optional.of(new Kept(edited, kept.archive().withDefinition(bytes)));
  }

  private static List<List<String>> disksOf(Domain domain) {
    return List.of(GuestFiles.disksIn(domain), domain.networkDisks());
  }
}

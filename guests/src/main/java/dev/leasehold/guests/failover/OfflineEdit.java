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
 * guest without that change. The definitions on other hosts are ignored, because they may be stale.
 *
 * @param local the persistent definition on this host
 * @param hasAutostart whether the guest has autostart enabled on this host
 */
public record OfflineEdit(Definition.Local local, boolean hasAutostart) {
  /**
   * Whether changes to the definition on a machine go into the guest's record. They do if the guest
   * ran there last, was stopped on purpose, and is not marked as unfit for failover.
   */
  public static boolean counts(GuestRecord record, String machine) {
    return record.run().end() == End.ON_PURPOSE
        && record.run().machine().equals(machine)
        && record.guest().unfit().isEmpty();
  }

  /** Reads the definition of the named guest; empty if the guest has none on this host. */
  public static Optional<OfflineEdit> read(String name) {
    return Definition.Local.of(name).map(it -> new OfflineEdit(it, GuestFiles.hasAutostart(name)));
  }

  /**
   * Returns the guest's record and archive with this definition in them. The result is empty if
   * nothing has changed that another host must know, or if a start with this definition would be
   * refused because it is older than the record.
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

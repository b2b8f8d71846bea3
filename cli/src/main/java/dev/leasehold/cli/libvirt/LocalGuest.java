// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.libvirt;

import dev.leasehold.console.ExitCode;
import dev.leasehold.console.Failure;
import dev.leasehold.console.Printable;
import dev.leasehold.console.args.UsageException;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.GuestStore.Offer;
import dev.leasehold.ha.record.PublishedGuests.Listed;
import dev.leasehold.ha.record.PublishedGuests.Protection;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.UUID;
import java.util.stream.Collectors;

/**
 * A guest that needs no leases, and so has no record. It can run only on the host that defines it.
 */
record LocalGuest(String host, UUID uuid) {
  /**
   * Returns the unrecorded guests by host name. Of several offers under one name the newest counts,
   * because a reinstalled host has left an older one.
   *
   * @param own the guests of this host's libvirt, which are more recent than its offer
   */
  static Map<String, List<Listed>> byHost(List<Offer> offers, String thisHost, List<Listed> own) {
    Map<String, List<Listed>> guests = new TreeMap<>(String.CASE_INSENSITIVE_ORDER);
    for (Offer offer : offers.stream().sorted(Comparator.comparing(Offer::at)).toList()) {
      guests.put(offer.host(), offer.bulletin().guests().guests());
    }
    guests.put(thisHost, own);
    return guests;
  }

  /**
   * Finds the local guest that the user means. A recorded guest of the same name goes first, unless
   * the user has named the host of the local guest.
   *
   * @param guest a name or a UUID
   * @param host the host that the user has named
   * @throws Failure if the guest is not on the named host, or if several hosts have that name and
   *     the user has named none
   */
  static Optional<LocalGuest> find(
      String guest,
      Optional<String> host,
      Map<String, List<Listed>> byHost,
      List<GuestRecord> records)
      throws Failure {
    List<GuestRecord> listed = records.stream().filter(GuestRecord::isListed).toList();
    List<LocalGuest> found = allCalled(guest, byHost, listed);
    for (LocalGuest candidate : found) {
      if (host.filter(candidate.host::equalsIgnoreCase).isPresent()) {
        return Optional.of(candidate);
      }
    }
    if (found.isEmpty() || listed.stream().anyMatch(it -> it.matchesName(guest))) {
      return Optional.empty();
    }
    String hosts = found.stream().map(LocalGuest::host).collect(Collectors.joining(", "));
    if (host.isPresent()) {
      throw new Failure(
          ExitCode.NO,
          Printable.line(
              "guest %s is a local guest of %s, and cannot run on %s"
                  .formatted(guest, hosts, host.get())));
    }
    if (found.size() > 1) {
      throw new UsageException(
          Printable.line(
              "several hosts have a local guest %s; add one of them to the command: %s"
                  .formatted(guest, hosts)));
    }
    return Optional.of(found.getFirst());
  }

  private static List<LocalGuest> allCalled(
      String guest, Map<String, List<Listed>> byHost, List<GuestRecord> records) {
    Set<UUID> recorded = records.stream().map(GuestRecord::uuid).collect(Collectors.toSet());
    List<LocalGuest> found = new ArrayList<>();
    byHost.forEach((host, guests) ->
        guests.stream()
            .filter(it -> it.name().equals(guest) || it.uuid().toString().equals(guest))
            .filter(it -> it.protection() == Protection.NOT_NEEDED || it.localDisk().isPresent())
            .filter(it -> !recorded.contains(it.uuid()))
            .forEach(it -> found.add(new LocalGuest(host, it.uuid()))));
    return found;
  }
}

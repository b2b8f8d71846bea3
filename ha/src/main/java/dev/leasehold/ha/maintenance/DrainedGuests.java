// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.maintenance;

import dev.leasehold.cluster.state.Fields;
import dev.leasehold.cluster.state.RecordDirectory;
import dev.leasehold.cluster.state.RecordKind;
import dev.leasehold.cluster.state.Records;
import dev.leasehold.ha.maintenance.Drain.HostedGuest;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.GuestStore;
import dev.leasehold.storage.Reason;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.UUID;
import java.util.function.Consumer;

/** The list of the guests that the last drain has moved off this host. It outlasts a reboot. */
public final class DrainedGuests {

  private static final RecordKind KIND = new RecordKind("drained-guest", 1);

  private final Records records;

  /** A guest, and the host to which the drain has moved it. */
  public record Moved(UUID uuid, String name, String host) {}

  /** Opens the list in this host's state directory. */
  public DrainedGuests(Path state) {
    this.records = RecordDirectory.readableByAll(state.resolve("failover/drained"));
  }

  /** Adds a guest. A full disk must not end the drain, so a failure is only a warning. */
  public void add(HostedGuest guest, String host, Consumer<String> warn) {
    String uuid = guest.uuid().toString();
    try {
      records.replace(
          uuid,
          KIND.encode(new Fields().put("uuid", uuid).put("name", guest.name()).put("host", host)));
    } catch (IOException e) {
      warn.accept(
          "%s cannot be written: %s\nBring guest %s back with \"leasehold migrate\"."
              .formatted(records.describe(uuid), Reason.of(e), guest.name()));
    }
  }

  /** Empties the list, for a new drain. A host with a failed disk must still be drained. */
  public void clear(Consumer<String> warn) {
    try {
      for (String name : records.names("")) {
        records.remove(name);
      }
    } catch (IOException e) {
      warn.accept(
          "the list of the last drain cannot be emptied: %s\n\"leasehold drain --end\" will offer to bring its guests back, too."
              .formatted(Reason.of(e)));
    }
  }

  /**
   * Returns the guests that a drain has moved and that still live elsewhere, sorted by name.
   *
   * @param running the guests that run on this host
   * @param machine the id of this host
   * @param store empty in a cluster without HA
   */
  public List<Moved> stillAway(
      List<HostedGuest> running, String machine, Optional<GuestStore> store) throws IOException {
    List<UUID> here = running.stream().map(HostedGuest::uuid).toList();
    List<Moved> away = new ArrayList<>();
    for (String name : records.names("")) {
      Fields fields = records.read(name, KIND).orElseGet(Fields::new);
      Moved guest =
          new Moved(fields.get("uuid", UUID::fromString), fields.text("name"), fields.text("host"));
      Optional<GuestRecord> record =
          store.isPresent() ? store.get().record(guest.uuid()) : Optional.empty();
      if (here.contains(guest.uuid())
          || record
              .filter(it -> !it.isListed() || it.run().machine().equals(machine))
              .isPresent()) {
        records.remove(name);
      } else {
        away.add(guest);
      }
    }
    away.sort(Comparator.comparing(Moved::name));
    return away;
  }
}

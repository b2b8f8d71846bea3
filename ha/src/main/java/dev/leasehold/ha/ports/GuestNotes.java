// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.ports;

import dev.leasehold.cluster.state.DamagedRecordException;
import dev.leasehold.cluster.state.Fields;
import dev.leasehold.cluster.state.RecordKind;
import dev.leasehold.cluster.state.Records;
import dev.leasehold.cluster.state.StoredTime;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.GuestStore;
import dev.leasehold.ha.record.RunId;
import dev.leasehold.storage.Reason;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.UUID;
import java.util.function.Consumer;

/**
 * Keeps each {@link GuestNote} on this host (docs/reference/state.md). Thread-safe, as long as one
 * thread at a time writes the note of a guest.
 *
 * @param lasting records that outlast a boot
 * @param untilBoot records that are gone after a boot
 */
public record GuestNotes(Records lasting, Records untilBoot) {
  private static final RecordKind KIND = new RecordKind("guest-note", 1);

  /** An empty record of this name says that a daemon has listed the autostarts of this boot. */
  private static final String AUTOSTARTS_LISTED = "autostarts-listed";

  /**
   * Reads all notes. The first daemon after a boot also notes the guests that have autostart
   * enabled.
   *
   * @param warn is told of each note that is damaged or cannot be written
   */
  public Map<UUID, GuestNote> readAll(LocalDefinitions definitions, Consumer<String> warn)
      throws IOException {
    Map<UUID, GuestNote> notes = readAll(warn);
    if (untilBoot.read(AUTOSTARTS_LISTED).isPresent()) {
      return notes;
    }
    Map<UUID, GuestNote> stored = Map.copyOf(notes);
    definitions
        .autostarts()
        .forEach((guest, due) ->
            notes.put(
                guest, stored.getOrDefault(guest, GuestNote.NONE).withAutostart(Optional.of(due))));
    try {
      for (Map.Entry<UUID, GuestNote> note : notes.entrySet()) {
        write(note.getKey(), stored.getOrDefault(note.getKey(), GuestNote.NONE), note.getValue());
      }
      untilBoot.replace(AUTOSTARTS_LISTED, new byte[0]);
    } catch (IOException e) {
      // Only the next daemon needs these notes, and a full /run must not end the failover.
      warn.accept("the autostarts of this boot cannot be noted: " + Reason.of(e));
    }
    return notes;
  }

  /**
   * Reads all notes.
   *
   * @param warn is told of each note that is damaged, and so counts as missing
   */
  public Map<UUID, GuestNote> readAll(Consumer<String> warn) throws IOException {
    Set<String> names = new TreeSet<>(lasting.names(""));
    names.addAll(untilBoot.names(""));
    names.remove(AUTOSTARTS_LISTED);
    Map<UUID, GuestNote> notes = new TreeMap<>();
    for (String name : names) {
      GuestNote note = GuestNote.NONE;
      for (Records records : List.of(lasting, untilBoot)) {
        try {
          note = withFields(note, records.read(name, KIND).orElseGet(Fields::new));
          notes.put(UUID.fromString(name), note);
        } catch (DamagedRecordException | IllegalArgumentException e) {
          warn.accept("%s is ignored: %s".formatted(records.describe(name), Reason.of(e)));
        }
      }
    }
    return notes;
  }

  /** Writes those parts of a guest's note that differ from the stored note. */
  public void write(UUID guest, GuestNote stored, GuestNote next) throws IOException {
    write(untilBoot, guest, untilBoot(stored), untilBoot(next));
    write(lasting, guest, lasting(stored), lasting(next));
  }

  private static void write(Records records, UUID guest, Fields stored, Fields next)
      throws IOException {
    byte[] bytes = KIND.encode(next);
    if (Arrays.equals(KIND.encode(stored), bytes)) {
      return;
    }
    if (next.keys().isEmpty()) {
      records.remove(guest.toString());
    } else {
      records.replace(guest.toString(), bytes);
    }
  }

  private static Fields lasting(GuestNote note) {
    Fields fields = new Fields();
    if (note.ending().isPresent()) {
      GuestNote.Ending ending = note.ending().get();
      ending.run().putInto(fields.put("name", ending.name()));
      fields.put("cause", ending.cause()).putAll("ended", ending.at().stream().toList());
      ending.disks().ifPresent(disks -> fields.put("disks", disks.size()).putAll("disk", disks));
    }
    note.outage().ifPresent(it -> fields.put("outage", text(it.run())).put("images", it.images()));
    return fields;
  }

  private static Fields untilBoot(GuestNote note) {
    Fields fields = new Fields();
    note.restart().ifPresent(it -> fields.put("restart", text(it)));
    if (note.autostart().isPresent()) {
      GuestNote.Autostart due = note.autostart().get();
      fields
          .put("autostart", due.name())
          .put("once", due.isOnce())
          .put("leases", due.needsLeases());
    }
    note.rescue()
        .ifPresent(it -> fields.put("rescue", it.pid()).put("rescue_start", it.startTicks()));
    note.copy().ifPresent(it -> fields.put("copy", it));
    return fields;
  }

  private static GuestNote withFields(GuestNote before, Fields fields)
      throws DamagedRecordException {
    GuestNote note = before;
    if (fields.find("cause").isPresent()) {
      GuestNote.Ending ending =
          new GuestNote.Ending(
              fields.text("name"),
              RunId.in(fields),
              fields.get("cause", GuestNote.Cause::valueOf),
              fields.find("disks").map(_ -> fields.all("disk")),
              fields.find("ended", StoredTime::parse));
      note = note.withEnding(Optional.of(ending));
    }
    if (fields.find("outage").isPresent()) {
      GuestRecord run = record(fields.text("outage"));
      note = note.withOutage(Optional.of(new GuestNote.Outage(run, fields.text("images"))));
    }
    if (fields.find("restart").isPresent()) {
      note = note.withRestart(Optional.of(record(fields.text("restart"))));
    }
    if (fields.find("autostart").isPresent()) {
      String name = fields.text("autostart");
      boolean isOnce = fields.get("once", Boolean::parseBoolean);
      boolean needsLeases = fields.get("leases", Boolean::parseBoolean);
      note = note.withAutostart(Optional.of(new GuestNote.Autostart(name, isOnce, needsLeases)));
    }
    if (fields.find("rescue").isPresent()) {
      int pid = fields.get("rescue", Integer::parseInt);
      long startTicks = fields.get("rescue_start", Long::parseLong);
      note = note.withRescue(Optional.of(new RunId(pid, startTicks)));
    }
    return note.withCopy(fields.find("copy", Integer::parseInt));
  }

  private static String text(GuestRecord record) {
    return new String(GuestStore.encode(record), StandardCharsets.UTF_8);
  }

  private static GuestRecord record(String text) throws DamagedRecordException {
    return GuestStore.decode(text.getBytes(StandardCharsets.UTF_8));
  }
}

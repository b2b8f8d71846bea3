// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.ports;

import dev.leasehold.ha.record.GuestRecord;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.TreeMap;
import java.util.UUID;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * Something that has happened to a guest (docs/guide/troubleshooting.md).
 *
 * @param facts the event's fields for scripts, with the guest's name and UUID
 * @param message the event as a sentence for people
 */
public record GuestEvent(Kind kind, Map<String, Object> facts, String message) {

  /** The kinds of event. */
  public enum Kind {
    /** The guest's QEMU has crashed on this host. */
    CRASHED,
    /** The guest was lost, and was restarted on this host. */
    RESTARTED,
    /** The guest has come to this host by a migration or a cold move. */
    MOVED,
    /** The guest has autostart enabled, and was not started at boot. */
    AUTOSTART_SKIPPED
  }

  /** Returns an event about a guest. */
  public static GuestEvent of(Kind kind, UUID guest, String name, String message) {
    return new GuestEvent(
        kind, new TreeMap<>(Map.of("guest", name, "uuid", guest.toString())), message);
  }

  /**
   * Returns the event of a restart.
   *
   * @param end how the former run has ended
   * @param lacks what the guest had in that run, and has not got now
   */
  public static GuestEvent ofRestart(
      GuestRecord lost, GuestRecord.End end, String message, List<String> lacks) {
    String text =
        Stream.concat(Stream.of(message), lacks.stream()).collect(Collectors.joining("; "));
    GuestEvent event =
        of(Kind.RESTARTED, lost.uuid(), lost.guest().name(), text)
            .with("lost_with", lost.run().host())
            .with("host_id", lost.run().member().hostId())
            .with("generation", lost.run().member().generation())
            .with("end", end.name().toLowerCase(Locale.ROOT));
    return lacks.isEmpty() ? event : event.with("note", String.join("; ", lacks));
  }

  /** Returns this event with a further fact. */
  public GuestEvent with(String fact, Object value) {
    Map<String, Object> more = new TreeMap<>(facts);
    more.put(fact, value);
    return new GuestEvent(kind, more, message);
  }
}

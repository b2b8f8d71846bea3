// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.files;

import java.time.Instant;
import java.util.Collections;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * One event of the daemon.
 *
 * @param lockspace the name of the lockspace; {@code -} if the event is not about one
 * @param facts the event's fields, texts and numbers, in the order in which they are written
 * @param message a sentence for people, which needs nothing else to be understood
 */
public record DaemonEvent(
    Instant at, EventName name, String lockspace, Map<String, Object> facts, String message) {
  /** The subject key of events about the watchdog; see {@link #about}. */
  public static final String WATCHDOG = "watchdog";

  /** The subject key of events about libvirt's lock manager. */
  public static final String LIBVIRT = "libvirt";

  private static final String EVENT = "event";
  private static final String LOCKSPACE = "lockspace";
  private static final String MESSAGE = "msg";

  /** Matches one field: a key, an equals sign, and either a quoted text or a bare word. */
  private static final Pattern FACT =
      Pattern.compile("(?s)([^=]*)=(?:\"((?:[^\"\\\\]|\\\\.)*+)\"|([^\" ]+)) ?");

  /** Copies the facts, and keeps their order. */
  public DaemonEvent {
    facts = Collections.unmodifiableMap(new LinkedHashMap<>(facts));
  }

  /**
   * Returns the event's subject as a key. Of two events with the same key, the later one gives the
   * present state.
   */
  public String about() {
    return switch (name) {
      case HOST_SILENT, HOST_OFFLINE, HOST_DEAD, HOST_FENCED, HOST_BACK, FENCE_FAILED ->
          host(lockspace, String.valueOf(facts.get("host_id")));
      case HOLDER_KILLED, HOLDER_STUCK -> process(lockspace, String.valueOf(facts.get("pid")));
      // This event has a key of its own, so that repeated kills of the process do not replace it.
      case WRITES_MAY_LAND -> process(lockspace, facts.get("pid") + " writes");
      case LEASE_TAKEN_OVER, UNKNOWN_LEASE_FORMAT ->
          facts.containsKey("lease") ? lockspace + " lease " + facts.get("lease") : lockspace;
      case GUEST_CRASHED,
          GUEST_RESTARTED,
          GUEST_MOVED,
          GUEST_HALTED,
          GUEST_RESUMED,
          GUEST_DOWN,
          GUEST_SETTLED ->
          "guest " + facts.get("uuid");
      case GUEST_UNPROTECTED, SPLIT_BRAIN, GUEST_PROTECTED -> "leases of " + facts.get("guest");
      case SETTING_CHANGED -> "setting " + facts.get("setting");
      case SETTINGS_REFUSED -> "settings";
      case DISK_SHARED -> "disks of " + facts.get("guest");
      case LEASE_RESTORED -> "lease file " + facts.get("file");
      case IMAGE_DENIED, IMAGE_REMOVED, IMAGE_ACCESSIBLE -> "image " + facts.get("file");
      case AUTOSTART_SKIPPED -> "autostart " + facts.get("uuid");
      case DUPLICATE_UUID -> "copy of " + facts.get("uuid");
      case HOST_DRAINED, DRAIN_ENDED -> "drain";
      case NO_WATCHDOG, WATCHDOG_FOUND -> WATCHDOG;
      case CONFIGURATION_IGNORED, CONFIGURATION_USED -> "configuration " + facts.get("part");
      case HOST_UNFIT, HOST_FIT -> "fitness";
      case LIBVIRT_UNPROTECTED, LIBVIRT_PROTECTED -> LIBVIRT;
      case RESET_COMING -> "reset";
      case STORAGE_NEARLY_FULL, STORAGE_FULL, STORAGE_HAS_SPACE -> space(lockspace);
      case STORAGE_SPLIT, STORAGE_SPLIT_ENDED -> split(lockspace);
      case STORAGE_PROTECTION_LOST, STORAGE_PROTECTION_BACK -> protection(lockspace);
      // These events have a key of their own, because neither of them ends a loss of leases. Only a
      // new join does.
      case LOCKSPACE_RESUMED, LOCKSPACE_LEFT -> lockspace + " daemon";
      case LOCKSPACE_JOINED,
          LOCKSPACE_JOINED_AGAIN,
          JOIN_FAILED,
          RENEWAL_FAILED,
          LEASE_AT_RISK,
          STORAGE_OUTAGE,
          LEASE_SAFE_AGAIN,
          LEASE_LOST,
          HOST_ID_CONFLICT ->
          lockspace;
    };
  }

  /** Returns this event with one more field. */
  public DaemonEvent with(String key, Object value) {
    Map<String, Object> all = new LinkedHashMap<>(facts);
    all.put(key, value);
    return new DaemonEvent(at, name, lockspace, all, message);
  }

  /** The subject key of events about a split of the storage. */
  public static String split(String lockspace) {
    return lockspace + " split";
  }

  /** The subject key of events about the protection against an outage or a split of the storage. */
  public static String protection(String lockspace) {
    return lockspace + " protection";
  }

  /** The subject key of events about the free space of the storage. */
  public static String space(String lockspace) {
    return lockspace + " space";
  }

  /** The subject key of events about a host. */
  public static String host(String lockspace, String hostId) {
    return lockspace + " host " + hostId;
  }

  /** The subject key of events about a process. */
  public static String process(String lockspace, String pid) {
    return lockspace + " process " + pid;
  }

  /** One structured line: {@code event=NAME lockspace="…" KEY=VALUE… msg="…"}. */
  public String line() {
    StringBuilder line =
        new StringBuilder(EVENT + "=" + name.text() + written(LOCKSPACE, lockspace));
    facts.forEach((key, value) -> line.append(written(key, value)));
    return line + written(MESSAGE, message);
  }

  private static String written(String key, Object value) {
    String text = value.toString().replace("\\", "\\\\").replace("\"", "\\\"").replace("\n", " ");
    return " " + key + "=" + (value instanceof Number ? text : '"' + text + '"');
  }

  /**
   * Parses what {@link #line} has written.
   *
   * @return empty if the line is malformed, or has an event that this version does not know
   */
  public static Optional<DaemonEvent> parse(Instant at, String line) {
    try {
      Map<String, Object> facts = new LinkedHashMap<>();
      Matcher fact = FACT.matcher(line);
      int end = 0;
      while (fact.region(end, line.length()).lookingAt()) {
        String key = fact.group(1);
        if (fact.group(2) != null) {
          facts.put(key, fact.group(2).replaceAll("(?s)\\\\(.)", "$1"));
        } else {
          facts.put(key, key.equals(EVENT) ? fact.group(3) : Long.valueOf(fact.group(3)));
        }
        end = fact.end();
      }
      if (end < line.length() || !facts.keySet().containsAll(List.of(EVENT, LOCKSPACE, MESSAGE))) {
        return Optional.empty();
      }
      String name = String.valueOf(facts.remove(EVENT)).toUpperCase(Locale.ROOT);
      String lockspace = String.valueOf(facts.remove(LOCKSPACE));
      String message = String.valueOf(facts.remove(MESSAGE));
      return Optional.of(new DaemonEvent(at, EventName.valueOf(name), lockspace, facts, message));
    } catch (IllegalArgumentException e) {
      return Optional.empty();
    }
  }

  /** An event as the status page and {@code leasehold events --json} have it. */
  public record AsJson(
      Instant time,
      EventName event,
      System.Logger.Level level,
      String lockspace,
      Map<String, Object> facts,
      String words) {}

  /** Returns the documented form of this event, in which each fact is a number or a text. */
  public AsJson json() {
    Map<String, Object> plain = new LinkedHashMap<>(facts);
    plain.replaceAll((_, value) -> value instanceof Number ? value : value.toString());
    return new AsJson(at, name, name.level(), lockspace, plain, message);
  }
}

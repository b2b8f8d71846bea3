// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.events;

import dev.leasehold.console.json.Json;
import java.time.Instant;
import java.util.Collections;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;

/**
 * Something that happened.
 *
 * @param lockspace its name; {@code -} where it is not about one
 * @param facts who and what, texts and numbers, in the order in which they are written
 * @param words for people, a sentence that needs nothing else to be understood
 */
public record DaemonEvent(
    Instant at, EventName name, String lockspace, Map<String, Object> facts, String words) {
  /** What an event about the watchdog is about. */
  static final String WATCHDOG = "watchdog";

  private static final String EVENT = "event";
  private static final String LOCKSPACE = "lockspace";
  private static final String WORDS = "msg";

  /** Keeps the facts, and their order. */
  public DaemonEvent {
    facts = Collections.unmodifiableMap(new LinkedHashMap<>(facts));
  }

  /**
   * What it is about, as a key: of two events with the same key the later one says how that stands.
   */
  public String about() {
    return switch (name) {
      case HOST_SILENT, HOST_DEAD, HOST_FENCED, HOST_BACK, FENCE_FAILED ->
          host(lockspace, String.valueOf(facts.get("host_id")));
      case HOLDER_KILLED, HOLDER_STUCK -> process(lockspace, String.valueOf(facts.get("pid")));
      // Its process may be killed again and again meanwhile, which is no news.
      case WRITES_MAY_LAND -> process(lockspace, facts.get("pid") + " writes");
      case LEASE_TAKEN_OVER, UNKNOWN_LEASE_FORMAT ->
          facts.containsKey("lease") ? lockspace + " lease " + facts.get("lease") : lockspace;
      case GUEST_RESTARTED, GUEST_DOWN, GUEST_SETTLED -> "guest " + facts.get("uuid");
      case AUTOSTART_SKIPPED -> "autostart " + facts.get("uuid");
      case NO_WATCHDOG, WATCHDOG_FOUND -> WATCHDOG;
      case CONFIGURATION_IGNORED, CONFIGURATION_USED -> "configuration " + facts.get("part");
      case RESET_COMING -> "reset";
      // Neither ends a loss: somebody waits for the host to join again.
      case LOCKSPACE_RESUMED, LOCKSPACE_LEFT -> lockspace + " daemon";
      case LOCKSPACE_JOINED,
          LOCKSPACE_JOINED_AGAIN,
          JOIN_FAILED,
          RENEWAL_FAILED,
          LEASE_AT_RISK,
          LEASE_SAFE_AGAIN,
          LEASE_LOST,
          HOST_ID_CONFLICT ->
          lockspace;
    };
  }

  /** What an event about a host is about. */
  static String host(String lockspace, String hostId) {
    return lockspace + " host " + hostId;
  }

  /** What an event about a process is about. */
  static String process(String lockspace, String pid) {
    return lockspace + " process " + pid;
  }

  /** One structured line: {@code event=NAME lockspace="…" KEY=VALUE… msg="…"}. */
  public String line() {
    StringBuilder line = new StringBuilder(EVENT).append('=').append(name.text());
    append(line, LOCKSPACE, lockspace);
    facts.forEach((key, value) -> append(line, key, value));
    append(line, WORDS, words);
    return line.toString();
  }

  private static void append(StringBuilder line, String key, Object value) {
    line.append(' ').append(key).append('=');
    if (value instanceof Number) {
      line.append(value);
    } else {
      line.append('"')
          .append(value.toString().replace("\\", "\\\\").replace("\"", "\\\"").replace("\n", " "))
          .append('"');
    }
  }

  /**
   * What {@link #line} has written.
   *
   * @return empty if it makes no sense, or the event is one of another version
   */
  public static Optional<DaemonEvent> parse(Instant at, String line) {
    try {
      Map<String, Object> facts = new LinkedHashMap<>();
      int next = 0;
      while (next < line.length()) {
        int equals = line.indexOf('=', next);
        String key = line.substring(next, equals);
        StringBuilder value = new StringBuilder();
        next = value(line, equals + 1, value) + 1;
        boolean isNumber = line.charAt(equals + 1) != '"' && !key.equals(EVENT);
        facts.put(key, isNumber ? Long.valueOf(value.toString()) : value.toString());
      }
      if (!facts.keySet().containsAll(List.of(EVENT, LOCKSPACE, WORDS))) {
        return Optional.empty();
      }
      String name = String.valueOf(facts.remove(EVENT)).toUpperCase(Locale.ROOT);
      String lockspace = String.valueOf(facts.remove(LOCKSPACE));
      String words = String.valueOf(facts.remove(WORDS));
      return Optional.of(new DaemonEvent(at, EventName.valueOf(name), lockspace, facts, words));
    } catch (IllegalArgumentException | IndexOutOfBoundsException e) {
      return Optional.empty();
    }
  }

  /** Reads a value, in quotes or bare, and returns where it ends. */
  private static int value(String line, int start, StringBuilder value) {
    if (line.charAt(start) != '"') {
      int space = line.indexOf(' ', start);
      int end = space < 0 ? line.length() : space;
      value.append(line, start, end);
      return end;
    }
    int at = start + 1;
    while (line.charAt(at) != '"') {
      at += line.charAt(at) == '\\' ? 1 : 0;
      value.append(line.charAt(at));
      at++;
    }
    return at + 1;
  }

  /** As the status page and {@code leasehold events} have it; its shape is in docs/cli.md. */
  public Json json() {
    Json all = new Json();
    facts.forEach((key, value) -> all.put(key, value instanceof Number ? value : value.toString()));
    return new Json()
        .put("time", at.toString())
        .put("event", name.text())
        .put("level", name.level().getName().toLowerCase(Locale.ROOT))
        .put("lockspace", lockspace)
        .put("facts", all)
        .put("words", words);
  }
}

// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.report.hostdaemon;

import dev.leasehold.console.HolderNames;
import dev.leasehold.ondisk.ErrorCode;
import dev.leasehold.ondisk.Geometry;
import dev.leasehold.ondisk.Name;
import dev.leasehold.report.hostdaemon.DaemonSpace.Health;
import dev.leasehold.sanlock.wire.WireLockspace;
import dev.leasehold.sanlock.wire.WireState;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;

/** Interprets the key-value pairs of one STATUS reply (docs/spec/wire.md 4.21). */
public final class StatusReplyParser {
  private static final String PROTECTS = "watchdog_protects";

  private final List<WireState> status;
  private final Map<String, String> daemon;
  private final long monotonic;

  /**
   * @param status all records, or those up to the lockspaces
   */
  StatusReplyParser(List<WireState> status) {
    this.status = status;
    this.daemon =
        records(WireState.DAEMON).stream().findFirst().map(WireState::properties).orElse(Map.of());
    this.monotonic = number(daemon, "monotime", 0);
  }

  private List<WireState> records(int type) {
    return status.stream().filter(record -> record.type() == type).toList();
  }

  /** The owner name that the daemon writes into its delta leases. */
  String hostName() {
    List<WireState> own = records(WireState.DAEMON);
    return own.isEmpty() ? "" : own.getFirst().name().toString();
  }

  /** The records of all lockspaces, including those that are being joined or left. */
  List<WireState> lockspaces() {
    return records(WireState.LOCKSPACE);
  }

  /** Whether the daemon is Leasehold's, and not sanlock's. */
  private boolean isLeasehold() {
    return daemon.containsKey(PROTECTS);
  }

  DaemonWatchdog watchdog() {
    boolean configured = flag(daemon, "use_watchdog");
    long resetAt = number(daemon, "watchdog_resets_at", 0);
    return new DaemonWatchdog(
        configured ? Optional.empty() : Optional.of("use_watchdog = 0"),
        // sanlock's daemon joins no lockspace unless wdmd takes part.
        isLeasehold() ? flag(daemon, PROTECTS) : configured,
        isLeasehold() ? Optional.of(number(daemon, "watchdog_armed", 0)) : Optional.empty(),
        lockspaces().stream().map(this::space).filter(DaemonSpace::needsWatchdog).count(),
        (int) number(daemon, "watchdog_fire_timeout", DaemonWatchdog.DEFAULT_FIRE_TIMEOUT),
        resetAt == 0 ? Optional.empty() : Optional.of(between(monotonic, resetAt)));
  }

  DaemonSpace space(WireState space) {
    Map<String, String> properties = space.properties();
    int ioTimeout = (int) number(properties, "io_timeout", 1);
    Duration unrenewed = between(number(properties, "renewal_last_success", monotonic), monotonic);
    boolean dead = flag(properties, "space_dead") || number(properties, "corrupt_result", 0) != 0;
    Optional<Duration> remaining =
        Optional.of(between(monotonic, number(properties, "good_until", 0)))
            .filter(_ -> properties.containsKey("good_until"));
    Health health =
        switch (space.property("list")) {
          case "add" -> Health.JOINING;
          case "rem" -> Health.LEAVING;
          default ->
              DaemonSpace.health(
                  unrenewed,
                  DaemonSpace.lostIn(unrenewed, ioTimeout, remaining),
                  ioTimeout,
                  flag(properties, "survives_outage"),
                  flag(properties, "file_missing"),
                  flag(properties, "renew_fail"),
                  dead);
        };
    WireLockspace lockspace = space.lockspace().orElseThrow();
    return new DaemonSpace(
        lockspace.name().toString(),
        lockspace.disk().path().toString(),
        lockspace.hostId(),
        number(properties, "host_generation", 0),
        ioTimeout,
        health,
        hangs(space),
        unrenewed,
        remaining);
  }

  /** Whether the storage gave no answer to the last renewal. */
  private static boolean hangs(WireState space) {
    return ErrorCode.AIO_TIMEOUT.number() == number(space.properties(), "renewal_last_result", 0);
  }

  static Optional<Geometry> geometry(WireState space) {
    return Geometry.of(
        (int) number(space.properties(), "sector_size", 0),
        (int) number(space.properties(), "align_size", 0));
  }

  List<DaemonHeld> held(Name lockspace) {
    return records(WireState.RESOURCE).stream()
        .filter(one -> one.resource().orElseThrow().lockspace().sameName(lockspace))
        .filter(one -> List.of("held", "orphan").contains(one.property("list")))
        .map(this::held)
        .toList();
  }

  private DaemonHeld held(WireState resource) {
    boolean shared = (hex(resource.property("flags")) & 1) != 0;
    int pid = Math.max(0, resource.data32());
    String name = resource.resource().orElseThrow().name().toString();
    return new DaemonHeld(name, shared, pid, process(pid));
  }

  /** The name under which a process registered, else the name of its program. */
  private String process(int pid) {
    return records(WireState.CLIENT).stream()
        .filter(client -> client.data32() == pid)
        .map(WireState::name)
        .map(Name::toString)
        .filter(name -> !name.isEmpty())
        .findFirst()
        .map(name -> name.substring(name.lastIndexOf('/') + 1))
        .orElseGet(() -> HolderNames.program(pid));
  }

  private static Duration between(long from, long to) {
    return Duration.ofSeconds(Math.max(0, to - from));
  }

  private static boolean flag(Map<String, String> properties, String name) {
    return number(properties, name, 0) != 0;
  }

  private static long hex(String text) {
    try {
      return Long.decode(text);
    } catch (NumberFormatException e) {
      return 0;
    }
  }

  /** Returns the numeric value of a key, or {@code otherwise} if it is missing or not a number. */
  public static long number(Map<String, String> properties, String name, long otherwise) {
    try {
      String text = properties.getOrDefault(name, "");
      return text.startsWith("-") ? Long.parseLong(text) : Long.parseUnsignedLong(text);
    } catch (NumberFormatException e) {
      return otherwise;
    }
  }
}

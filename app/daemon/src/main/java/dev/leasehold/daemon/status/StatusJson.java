// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.status;

import dev.leasehold.cluster.Heartbeat;
import dev.leasehold.cluster.Liveness;
import dev.leasehold.cluster.config.ClusterSettings;
import dev.leasehold.cluster.config.Key;
import dev.leasehold.cluster.config.StoreAddress;
import dev.leasehold.cluster.state.StoredTime;
import dev.leasehold.console.ExitCode;
import dev.leasehold.console.area.HolderLine;
import dev.leasehold.console.area.LeaseLine;
import dev.leasehold.console.hostdaemon.DaemonReport;
import dev.leasehold.console.hostdaemon.DaemonSpace;
import dev.leasehold.console.hostdaemon.DaemonWatchdog;
import dev.leasehold.console.json.Json;
import dev.leasehold.console.json.JsonParser;
import dev.leasehold.console.report.ReportJson;
import dev.leasehold.daemon.verdict.HostAge;
import dev.leasehold.daemon.verdict.SeenHost;
import dev.leasehold.daemon.verdict.StatusVerdict;
import dev.leasehold.engine.RenewalRecord;
import dev.leasehold.lease.Timing;
import dev.leasehold.ondisk.HolderNote;
import java.io.IOException;
import java.time.DateTimeException;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.UUID;
import java.util.stream.Collectors;

/**
 * Converts a {@link FullReport} to and from JSON. Only the daemon and the commands use this form. A
 * command that cannot parse it, as during an upgrade, reads the storage itself.
 */
public final class StatusJson {
  /** Rises with every change that an older command could misread. */
  private static final int VERSION = 1;

  private StatusJson() {}

  /** Encodes a report. */
  public static Json encode(FullReport status) {
    DaemonReport facts = status.facts();
    return new Json()
        .put("version", VERSION)
        .put("report", ReportJson.encode(status.report()))
        .put("owner_name", facts.hostName())
        .put("watchdog", encodeWatchdog(facts.watchdog()))
        .put("lockspaces", facts.lockspaces(), StatusJson::encodeSpace)
        .put("resumed", facts.resumed())
        .put("primary", facts.askedPath())
        .put("own", encodeVerdict(status.own()))
        .put("verdict", encodeVerdict(status.verdict()))
        .put("stores", status.stores(), StatusJson::encodeStore)
        .put("guests_read_at", status.guestsReadAt().map(Instant::toEpochMilli))
        .put("histories", status.histories(), StatusJson::encodeHistory)
        .put("guests_left_out", status.guestsLeftOut())
        .put("records", status.records().map(StatusJson::encodeRecords));
  }

  /**
   * Parses a report.
   *
   * @throws IOException if the text is no complete report of this version
   */
  public static FullReport parse(String text) throws IOException {
    try {
      Json json = JsonParser.parse(text);
      if (number(json, "version") != VERSION) {
        throw new IOException("the daemon's report has another version than " + VERSION);
      }
      return new FullReport(
          DaemonReport.of(
              json.get("owner_name", String.class),
              parseWatchdog(json.get("watchdog", Json.class)),
              json.list("lockspaces", StatusJson::parseSpace),
              json.get("resumed", String.class),
              json.get("primary", String.class),
              ReportJson.parse(json.get("report", Json.class))),
          parseVerdict(json.get("own", Json.class)),
          parseVerdict(json.get("verdict", Json.class)),
          json.list("stores", StatusJson::parseStore),
          optionalNumber(json, "guests_read_at").map(Instant::ofEpochMilli),
          json.list("histories", StatusJson::parseHistory),
          (int) number(json, "guests_left_out"),
          json.find("records", Json.class).map(StatusJson::parseRecords));
    } catch (IllegalArgumentException | DateTimeException e) {
      throw new IOException(e.getMessage(), e);
    }
  }

  private static long number(Json json, String name) {
    return json.get(name, Number.class).longValue();
  }

  private static Optional<Long> optionalNumber(Json json, String name) {
    return json.find(name, Number.class).map(Number::longValue);
  }

  private static <E extends Enum<E>> E constant(Json json, String name, Class<E> type) {
    return json.constant(name, type)
        .orElseThrow(
            () -> new IllegalArgumentException("the member \"" + name + "\" has an unknown value"));
  }

  private static Json encodeWatchdog(DaemonWatchdog watchdog) {
    return new Json()
        .put("off", watchdog.off())
        .put("protects", watchdog.protects())
        .put("armed", watchdog.armed())
        .put("needed", watchdog.needed())
        .put("fire_timeout", watchdog.fireTimeout())
        .put("reset_in", watchdog.resetIn().map(Duration::toSeconds));
  }

  private static DaemonWatchdog parseWatchdog(Json json) {
    return new DaemonWatchdog(
        json.find("off", String.class),
        json.get("protects", Boolean.class),
        optionalNumber(json, "armed"),
        number(json, "needed"),
        (int) number(json, "fire_timeout"),
        optionalNumber(json, "reset_in").map(Duration::ofSeconds));
  }

  private static Json encodeSpace(DaemonSpace space) {
    return new Json()
        .put("name", space.name())
        .put("path", space.path())
        .put("host_id", space.hostId())
        .put("generation", space.generation())
        .put("io_timeout", space.ioTimeout())
        .put("health", space.health())
        .put("hangs", space.hangs())
        .put("unrenewed", space.unrenewed().toSeconds())
        .put("remaining", space.remaining().map(Duration::toSeconds));
  }

  private static DaemonSpace parseSpace(Json json) {
    return new DaemonSpace(
        json.get("name", String.class),
        json.get("path", String.class),
        number(json, "host_id"),
        number(json, "generation"),
        (int) number(json, "io_timeout"),
        constant(json, "health", DaemonSpace.Health.class),
        json.get("hangs", Boolean.class),
        Duration.ofSeconds(number(json, "unrenewed")),
        optionalNumber(json, "remaining").map(Duration::ofSeconds));
  }

  private static Json encodeVerdict(StatusVerdict verdict) {
    return new Json()
        .put("level", verdict.level())
        .put("words", verdict.words())
        .put("remedy", verdict.remedy())
        .put("also", verdict.also(), StatusJson::encodeVerdict)
        .put("claim", verdict.claim());
  }

  private static StatusVerdict parseVerdict(Json json) {
    return new StatusVerdict(
        constant(json, "level", StatusVerdict.Level.class),
        json.get("words", String.class),
        json.get("remedy", String.class),
        json.list("also", StatusJson::parseVerdict),
        constant(json, "claim", StatusVerdict.Claim.class));
  }

  private static Json encodeStore(StoreReport store) {
    return new Json()
        .put("path", store.address().path())
        .put("name", store.address().lockspace())
        .put("lockspace", store.lockspace())
        .put("hosts", store.hosts(), StatusJson::encodeHost)
        .put("retired", List.copyOf(store.retired()))
        .put("read_at", store.readAt().map(Instant::toEpochMilli))
        .put("read_time", store.readTime().map(Duration::toNanos))
        .put("lease_count", store.leaseCount())
        .put("names", store.names())
        .put("leases", store.leases(), StatusJson::encodeLease)
        .put("renewals", store.renewals(), StatusJson::encodeRenewal)
        .put(
            "fault",
            store
                .fault()
                .map(
                    it ->
                        new Json()
                            .put("code", it.code())
                            .put("words", it.words())
                            .put("hangs", it.hangs())));
  }

  private static StoreReport parseStore(Json json) {
    return new StoreReport(
        new StoreAddress(json.get("path", String.class), json.get("name", String.class)),
        json.find("lockspace", String.class),
        json.list("hosts", StatusJson::parseHost),
        json.values("retired", Number.class).stream()
            .map(Number::longValue)
            .collect(Collectors.toSet()),
        optionalNumber(json, "read_at").map(Instant::ofEpochMilli),
        optionalNumber(json, "read_time").map(Duration::ofNanos),
        json.get("lease_count", Number.class).intValue(),
        json.values("names", String.class),
        json.list("leases", StatusJson::parseLease),
        json.list("renewals", StatusJson::parseRenewal),
        json.find("fault", Json.class)
            .map(
                it ->
                    new StoreReport.Fault(
                        constant(it, "code", ExitCode.class),
                        it.get("words", String.class),
                        it.get("hangs", Boolean.class))));
  }

  private static Json encodeHost(SeenHost host) {
    Heartbeat heartbeat = host.age().heartbeat();
    return new Json()
        .put("host_id", host.hostId())
        .put("owner_name", host.signed())
        .put("generation", host.generation())
        .put("timestamp", host.timestamp())
        .put("io_timeout", host.ioTimeout())
        .put("liveness", host.liveness())
        .put("mark", heartbeat.mark())
        .put("age", heartbeat.age().toMillis())
        .put("was_seen", heartbeat.wasSeen())
        .put("assumed_io_timeout", heartbeat.timing().ioTimeout())
        .put("fire_timeout", heartbeat.timing().watchdogFire())
        .put("respite", heartbeat.respite().toMillis())
        .put("known", host.age().known())
        .put("last_heartbeat", host.age().lastHeartbeat().toEpochMilli())
        .put("fault", host.fault());
  }

  private static SeenHost parseHost(Json json) {
    Heartbeat heartbeat =
        new Heartbeat(
            constant(json, "mark", Heartbeat.Mark.class),
            Duration.ofMillis(number(json, "age")),
            json.get("was_seen", Boolean.class),
            new Timing(
                (int) number(json, "assumed_io_timeout"), (int) number(json, "fire_timeout")),
            Duration.ofMillis(number(json, "respite")));
    return new SeenHost(
        number(json, "host_id"),
        json.get("owner_name", String.class),
        number(json, "generation"),
        number(json, "timestamp"),
        (int) number(json, "io_timeout"),
        constant(json, "liveness", Liveness.class),
        new HostAge(
            heartbeat,
            constant(json, "known", HostAge.Known.class),
            Instant.ofEpochMilli(number(json, "last_heartbeat"))),
        json.find("fault", String.class));
  }

  private static Json encodeLease(LeaseLine lease) {
    List<HolderNote> former = new ArrayList<>(lease.guests());
    for (HolderLine holder : lease.holders()) {
      holder.note().ifPresent(former::remove);
    }
    return new Json()
        .put("name", lease.name())
        .put("disk", lease.disk())
        .put("holders", lease.holders(), StatusJson::encodeHolder)
        .put("former", former, StatusJson::encodeFormer)
        .put("cleared", lease.cleared())
        .put("fault", lease.fault())
        .put("forwarded", lease.forwarded());
  }

  private static LeaseLine parseLease(Json json) {
    List<HolderLine> holders = json.list("holders", StatusJson::parseHolder);
    List<HolderNote> guests = new ArrayList<>(json.list("former", StatusJson::parseFormer));
    holders.stream()
        .flatMap(it -> it.note().stream())
        .filter(HolderNote::guest)
        .forEach(guests::add);
    return new LeaseLine(
        json.get("name", String.class),
        json.find("disk", String.class),
        List.copyOf(guests),
        holders,
        json.get("cleared", Boolean.class),
        json.find("fault", String.class),
        json.get("forwarded", Boolean.class));
  }

  private static Json encodeHolder(HolderLine holder) {
    return new Json()
        .put("host_id", holder.hostId())
        .put("generation", holder.generation())
        .put("shared", holder.shared())
        .put("acquired", holder.acquired())
        .put("note", holder.note().map(StatusJson::encodeNote));
  }

  private static HolderLine parseHolder(Json json) {
    long hostId = number(json, "host_id");
    long generation = number(json, "generation");
    boolean shared = json.get("shared", Boolean.class);
    return new HolderLine(
        hostId,
        generation,
        shared,
        number(json, "acquired"),
        json.find("note", Json.class).map(note -> parseNote(note, shared, hostId, generation)));
  }

  /** Encodes the note of a guest that no longer holds the lease. */
  private static Json encodeFormer(HolderNote note) {
    return encodeNote(note)
        .put("shared", note.shared())
        .put("host_id", note.hostId())
        .put("generation", note.generation());
  }

  private static HolderNote parseFormer(Json json) {
    return parseNote(
        json,
        json.get("shared", Boolean.class),
        number(json, "host_id"),
        number(json, "generation"));
  }

  private static Json encodeNote(HolderNote note) {
    return new Json()
        .put("guest", note.guest())
        .put("lver", note.lver())
        .put("since", note.acquiredAt())
        .put("pid", note.pid())
        .put("pid_start", note.pidStart())
        .put("holder", note.holderName())
        .put("uuid", note.guestUuid())
        .put("host", note.hostName())
        .put("disk", note.diskPath());
  }

  private static HolderNote parseNote(Json json, boolean shared, long hostId, long generation) {
    return new HolderNote(
        shared,
        json.get("guest", Boolean.class),
        hostId,
        generation,
        number(json, "lver"),
        number(json, "since"),
        number(json, "pid"),
        number(json, "pid_start"),
        json.get("holder", String.class),
        json.find("uuid", String.class).map(UUID::fromString),
        json.get("host", String.class),
        json.get("disk", String.class));
  }

  private static Json encodeRenewal(RenewalRecord renewal) {
    return new Json()
        .put("timestamp", renewal.timestamp())
        .put("read", renewal.readTime().toNanos())
        .put("write", renewal.writeTime().toNanos())
        .put("timeouts", renewal.nextTimeouts())
        .put("errors", renewal.nextErrors());
  }

  private static RenewalRecord parseRenewal(Json json) {
    return new RenewalRecord(
        number(json, "timestamp"),
        Duration.ofNanos(number(json, "read")),
        Duration.ofNanos(number(json, "write")),
        (int) number(json, "timeouts"),
        (int) number(json, "errors"));
  }

  private static Json encodeRecords(ClusterRecords records) {
    return new Json()
        .put("settings", encodeSettings(records.settings()))
        .put(
            "hosts",
            List.copyOf(records.hosts().entrySet()),
            host -> encodeSettings(host.getValue()).put("host", host.getKey()))
        .put("stores", records.stores());
  }

  private static ClusterRecords parseRecords(Json json) {
    Map<String, Map<Key, String>> hosts = new TreeMap<>();
    for (Json host : json.values("hosts", Json.class)) {
      hosts.put(host.get("host", String.class), parseSettings(host));
    }
    return new ClusterRecords(
        parseSettings(json.get("settings", Json.class)),
        hosts,
        json.values("stores", String.class));
  }

  private static Json encodeSettings(Map<Key, String> values) {
    Json json = new Json();
    values.forEach((key, value) -> json.put(key.text(), value));
    return json;
  }

  private static Map<Key, String> parseSettings(Json json) {
    Map<Key, String> values = new TreeMap<>();
    for (Key key : ClusterSettings.KEYS) {
      json.find(key.text(), String.class).ifPresent(value -> values.put(key, value));
    }
    return values;
  }

  private static Json encodeHistory(GuestHistory history) {
    return new Json()
        .put("uuid", history.uuid())
        .put("since", history.since())
        .put("crashed", history.hasCrashed())
        .put("restarts", history.restarts())
        .put("paused_until", history.pausedUntil())
        .put("unfit", history.unfit());
  }

  private static GuestHistory parseHistory(Json json) {
    return new GuestHistory(
        UUID.fromString(json.get("uuid", String.class)),
        StoredTime.parse(json.get("since", String.class)),
        json.get("crashed", Boolean.class),
        json.values("restarts", String.class).stream().map(StoredTime::parse).toList(),
        json.find("paused_until", String.class).map(StoredTime::parse),
        json.find("unfit", String.class));
  }
}

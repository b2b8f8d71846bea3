// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.console.report;

import dev.leasehold.cluster.config.StoreAddress;
import dev.leasehold.cluster.fault.Obstacle;
import dev.leasehold.cluster.state.StoredTime;
import dev.leasehold.console.json.Json;
import dev.leasehold.console.json.JsonParser;
import dev.leasehold.console.report.Problem.Field;
import dev.leasehold.console.report.Problem.Severity;
import java.io.IOException;
import java.time.Duration;
import java.time.format.DateTimeParseException;
import java.util.List;
import java.util.Locale;
import java.util.Optional;
import java.util.UUID;

/**
 * Converts a {@link Report} to and from the JSON of docs/reference/report.md. A command may be
 * older or newer than the daemon, so unknown members are ignored, and a problem of an unknown kind
 * keeps its severity and its sentence.
 */
public final class ReportJson {
  /** The version of the format. It rises only when a member is removed or changes its meaning. */
  private static final int VERSION = 1;

  private ReportJson() {}

  /** Encodes a report. */
  public static Json encode(Report report) {
    return new Json()
        .put("version", VERSION)
        .put("host", encodeThisHost(report.host()))
        .put("hosts", report.hosts(), ReportJson::encodeHost)
        .put(
            "offline_hosts",
            report.offline(),
            host -> new Json().put("name", host.name()).put("since", host.since()))
        .put("stores", report.stores(), store -> encodeStore(store, report))
        .put("outages", report.outages(), ReportJson::encodeOutage)
        .put("guests", report.guests(), ReportJson::encodeGuest)
        .put("deleted_guests", report.deletedGuests())
        .put("problems", report.problems(), ReportJson::encodeProblem);
  }

  /**
   * Parses a report.
   *
   * @throws IOException if the text is no complete report of this version
   */
  public static Report parse(String text) throws IOException {
    try {
      return parse(JsonParser.parse(text));
    } catch (IllegalArgumentException e) {
      throw new IOException(e.getMessage(), e);
    }
  }

  /** Like {@link #parse(String)}, for a report that is a member of another object. */
  public static Report parse(Json json) throws IOException {
    try {
      int version = json.get("version", Number.class).intValue();
      if (version != VERSION) {
        throw new IOException(
            "the report has version " + version + ", but this command reads version " + VERSION);
      }
      return new Report(
          parseThisHost(json.get("host", Json.class)),
          json.list("hosts", ReportJson::parseHost),
          json.find("offline_hosts", List.class).isEmpty()
              ? List.of()
              : json.list("offline_hosts", ReportJson::parseOfflineHost),
          json.list("stores", ReportJson::parseStore),
          json.find("outages", List.class).isEmpty()
              ? List.of()
              : json.list("outages", ReportJson::parseOutage),
          json.list("guests", ReportJson::parseGuest).stream().flatMap(Optional::stream).toList(),
          json.find("deleted_guests", List.class).isEmpty()
              ? List.of()
              : json.values("deleted_guests", String.class),
          json.list("problems", ReportJson::parseProblem));
    } catch (IllegalArgumentException | DateTimeParseException e) {
      throw new IOException(e.getMessage(), e);
    }
  }

  private static Json encodeThisHost(Report.ThisHost host) {
    return new Json()
        .put("name", host.name())
        .put(
            "obstacle",
            host.obstacle()
                .map(it -> new Json().put("cause", it.words()).put("storage_hangs", it.hangs())))
        .put("joined_by", host.joinedBy())
        .put("watchdog_off", host.watchdogOff());
  }

  private static Report.ThisHost parseThisHost(Json json) {
    return new Report.ThisHost(
        json.get("name", String.class),
        json.find("obstacle", Json.class)
            .map(
                it ->
                    new Obstacle(
                        it.get("cause", String.class), it.get("storage_hangs", Boolean.class))),
        json.find("joined_by", String.class).map(StoredTime::parse),
        json.find("watchdog_off", String.class));
  }

  private static Json encodeHost(Report.Host host) {
    return new Json()
        .put("host_id", host.hostId())
        .putUnsigned("generation", host.generation())
        .put("name", host.name())
        .put("version", host.version())
        .put("watchdog", host.hasWatchdog())
        .put("fire_timeout", host.fireTimeout())
        .put("room_mib", host.room());
  }

  private static Report.Host parseHost(Json json) {
    return new Report.Host(
        json.get("host_id", Number.class).longValue(),
        json.get("generation", Number.class).longValue(),
        json.get("name", String.class),
        json.get("version", String.class),
        json.get("watchdog", Boolean.class),
        json.get("fire_timeout", Number.class).intValue(),
        json.get("room_mib", Number.class).longValue());
  }

  private static Report.OfflineHost parseOfflineHost(Json json) {
    return new Report.OfflineHost(
        json.get("name", String.class), StoredTime.parse(json.get("since", String.class)));
  }

  private static Json encodeStore(StoreAddress store, Report report) {
    return new Json()
        .put("path", store.path())
        .put("lockspace", store.lockspace())
        .put("primary", report.isPrimary(store.lockspacePath()));
  }

  private static StoreAddress parseStore(Json json) {
    return new StoreAddress(json.get("path", String.class), json.get("lockspace", String.class));
  }

  private static Json encodeOutage(Report.Outage outage) {
    return new Json()
        .put("store", outage.store())
        .put("leasehold_format", outage.hasLeaseholdFormat())
        .put("obstacle", outage.obstacle())
        .put("tolerance_seconds", outage.tolerance().toSeconds())
        .put("failover_seconds", outage.failoverTime().toSeconds())
        .put(
            "witnesses",
            outage.witnesses(),
            it -> new Json().put("host", it.host()).put("promises", it.promises()))
        .put("announced_until", outage.announcedUntil())
        .put("note", outage.note())
        .put("leases_free_seconds", outage.leasesFreeAfter().map(Duration::toSeconds));
  }

  private static Report.Outage parseOutage(Json json) {
    return new Report.Outage(
        json.get("store", String.class),
        json.get("leasehold_format", Boolean.class),
        json.find("obstacle", String.class),
        Duration.ofSeconds(json.get("tolerance_seconds", Number.class).longValue()),
        Duration.ofSeconds(json.get("failover_seconds", Number.class).longValue()),
        json.list(
            "witnesses",
            it ->
                new Report.Outage.Witness(
                    it.get("host", String.class), it.get("promises", Boolean.class))),
        json.find("announced_until", String.class).map(StoredTime::parse),
        json.find("note", String.class),
        json.find("leases_free_seconds", Number.class)
            .map(it -> Duration.ofSeconds(it.longValue())));
  }

  /** Encodes one guest. */
  public static Json encodeGuest(Report.Guest guest) {
    return new Json()
        .put("name", guest.name())
        .put("uuid", guest.uuid().map(UUID::toString))
        .put("state", guest.state())
        .put("host", guest.host())
        .put("protected", guest.isProtected())
        .put("ha", guest.ha())
        .put("failover_at", guest.failoverAt())
        .put("cause", guest.cause());
  }

  /** Parses a guest. Returns empty if the guest has a state that this version does not know. */
  private static Optional<Report.Guest> parseGuest(Json json) {
    return json.constant("state", Report.Guest.State.class)
        .map(
            state ->
                new Report.Guest(
                    json.get("name", String.class),
                    json.find("uuid", String.class).map(UUID::fromString),
                    state,
                    json.get("host", String.class),
                    json.find("protected", Boolean.class).orElse(true),
                    json.find("ha", String.class)
                        .flatMap(_ -> json.constant("ha", Report.Guest.Ha.class))
                        .orElse(Report.Guest.Ha.OFF),
                    json.find("failover_at", String.class).map(StoredTime::parse),
                    json.find("cause", String.class).orElse("")));
  }

  private static Json encodeProblem(Problem problem) {
    Json json = new Json().put("kind", problem.kind()).put("severity", problem.severity());
    for (Field field : Field.values()) {
      if (problem.fields().containsKey(field)) {
        json.put(nameOf(field), problem.get(field));
      }
    }
    return json.put("words", ProblemText.sentence(problem));
  }

  private static Problem parseProblem(Json json) {
    Optional<ProblemKind> kind = json.constant("kind", ProblemKind.class);
    Severity severity = json.constant("severity", Severity.class).orElse(Severity.UNKNOWN);
    Problem problem = kind.orElse(ProblemKind.OTHER).problem().withSeverity(severity);
    for (Field field : Field.values()) {
      Optional<String> value = json.find(nameOf(field), String.class);
      if (value.isPresent()) {
        problem = problem.with(field, value.get());
      }
    }
    return kind.isPresent() ? problem : problem.because(json.get("words", String.class));
  }

  private static String nameOf(Field field) {
    return field.name().toLowerCase(Locale.ROOT);
  }
}

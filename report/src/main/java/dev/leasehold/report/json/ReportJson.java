// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.report.json;

import com.fasterxml.jackson.annotation.JsonEnumDefaultValue;
import com.fasterxml.jackson.annotation.JsonProperty;
import com.fasterxml.jackson.annotation.JsonPropertyOrder;
import dev.leasehold.cluster.config.LeaseholdConfig;
import dev.leasehold.cluster.config.StoreAddress;
import dev.leasehold.cluster.fault.Problem;
import dev.leasehold.cluster.fault.Problem.Field;
import dev.leasehold.cluster.fault.Problem.Severity;
import dev.leasehold.cluster.fault.ProblemKind;
import dev.leasehold.ha.record.PlacementRules;
import dev.leasehold.ha.rules.GuestState;
import dev.leasehold.lease.Timing;
import dev.leasehold.report.ProblemText;
import dev.leasehold.report.Report;
import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.ObjectNode;

/**
 * Says where the JSON of docs/reference/report.md differs from the records of a {@link Report}. A
 * command may be older or newer than the daemon, so a problem of an unknown kind keeps its severity
 * and its sentence.
 */
public final class ReportJson {
  private ReportJson() {}

  /**
   * Parses a report.
   *
   * @throws IOException if the text is no complete report of this version
   */
  public static Report parse(String text) throws IOException {
    int version = Json.parse(text, Versioned.class).version();
    if (version != Report.VERSION) {
      throw new IOException(
          "the report has version "
              + version
              + ", but this command reads version "
              + Report.VERSION);
    }
    return Json.parse(text, Report.class);
  }

  static void addTo(JsonForms forms) {
    forms.mapAs(
        StoreAddress.class,
        StoreForm.class,
        it -> new StoreForm(it.path(), LeaseholdConfig.LOCKSPACE, true),
        it -> new StoreAddress(it.path()));

    forms.mapAs(Problem.class, JsonNode.class, ReportJson::flatten, ReportJson::problem);
    forms.mapAs(
        Timing.class,
        TimingForm.class,
        it -> new TimingForm(it.ioTimeout(), it.watchdogFire()),
        it -> new Timing(it.ioTimeout(), it.fireTimeout()));
    forms.mapAs(
        PlacementRules.class,
        GuestRulesForm.class,
        it -> new GuestRulesForm(it.only(), it.together(), it.apart()),
        it ->
            PlacementRules.NONE
                .withOnly(it.only())
                .withTogether(it.together())
                .withApart(it.apart()));

    forms.setMixInAnnotation(Report.class, ReportMembers.class);
    forms.setMixInAnnotation(Report.Outage.class, OutageNames.class);
    forms.setMixInAnnotation(Report.Guest.class, GuestNames.class);
    forms.setMixInAnnotation(GuestState.class, StateDefault.class);
    forms.setMixInAnnotation(Report.Guest.Ha.class, HaDefault.class);
  }

  record Versioned(int version) {}

  @JsonPropertyOrder("version")
  interface ReportMembers {
    @JsonProperty
    int version();

    @JsonProperty(value = "offline_hosts", access = JsonProperty.Access.READ_ONLY)
    List<Report.OfflineHost> offline();
  }

  /**
   * @param primary is always true; the published schema requires it
   */
  record StoreForm(String path, String lockspace, boolean primary) {}

  record TimingForm(int ioTimeout, int fireTimeout) {}

  record GuestRulesForm(List<String> only, String together, String apart) {}

  interface OutageNames {
    @JsonProperty("leasehold_format")
    boolean hasLeaseholdFormat();

    @JsonProperty("tolerance_seconds")
    Duration tolerance();

    @JsonProperty("failover_seconds")
    Duration failoverTime();

    @JsonProperty("leases_free_seconds")
    Optional<Duration> leasesFreeAfter();
  }

  interface GuestNames {
    @JsonProperty("protected")
    boolean isProtected();
  }

  enum StateDefault {
    @JsonEnumDefaultValue
    UNKNOWN
  }

  enum HaDefault {
    @JsonEnumDefaultValue
    OFF
  }

  /** Returns a problem as one flat object, with its fields and its sentence. */
  private static JsonNode flatten(Problem problem) {
    ObjectNode json =
        Json.object()
            .put("kind", nameOf(problem.kind()))
            .put("severity", nameOf(problem.severity()));
    new TreeMap<>(problem.fields()).forEach((field, value) -> json.put(nameOf(field), value));
    if (problem.kind().canBeMuted() && (problem.needsAttention() || problem.isMuted())) {
      json.put("mute_subject", problem.subject());
    }
    return json.put("words", ProblemText.sentence(problem));
  }

  private static Problem problem(JsonNode json) {
    Map<Field, String> fields =
        Stream.of(Field.values())
            .filter(field -> json.hasNonNull(nameOf(field)))
            .collect(
                Collectors.toMap(field -> field, field -> json.path(nameOf(field)).asString()));
    Severity severity =
        named(json.required("severity"), Severity.values()).orElse(Severity.UNKNOWN);
    Optional<ProblemKind> kind = named(json.required("kind"), ProblemKind.values());
    Problem problem = new Problem(kind.orElse(ProblemKind.OTHER), severity, fields);
    return kind.isPresent() ? problem : problem.because(json.required("words").asString());
  }

  private static <E extends Enum<E>> Optional<E> named(JsonNode name, E[] constants) {
    return Stream.of(constants)
        .filter(it -> it.name().equalsIgnoreCase(name.asString()))
        .findFirst();
  }

  private static String nameOf(Enum<?> constant) {
    return constant.name().toLowerCase(Locale.ROOT);
  }
}

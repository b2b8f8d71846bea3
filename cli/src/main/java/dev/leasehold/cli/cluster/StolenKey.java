// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.cluster;

import dev.leasehold.cluster.key.ClusterKeyException;
import dev.leasehold.console.ClockTime;
import dev.leasehold.console.ExitCode;
import dev.leasehold.console.Failure;
import dev.leasehold.console.Printable;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.GuestRecords;
import dev.leasehold.ha.record.GuestStore;
import dev.leasehold.ha.record.PlacementRules;
import dev.leasehold.ha.record.Policy;
import dev.leasehold.storage.Reason;
import java.io.IOException;
import java.time.Instant;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;

/**
 * The policies that {@code leasehold key new --stolen} keeps. The thief may have forged any policy,
 * so only the {@linkplain Policy#restrictionsAt restrictions} are kept. Dropping those too would
 * give HA to a guest that must not have it, or would end a pause in the middle of maintenance.
 *
 * @param kept the policies to seal with the new key, by the machine id or the UUID of the guest
 * @param consequences tells the administrator what is discarded, and what is kept
 */
record StolenKey(Map<String, Policy> kept, String consequences) {
  private static final String FORCE = "leasehold key new --stolen --force";

  private static final String RECORDS =
      "The records of all guests are removed, and with them the recorded UEFI variables and TPM"
          + " state. Running guests are recorded again. A stopped guest that has such state now"
          + " starts only on the host where it ran last.\n";

  /** Finds out which hosts are alive. */
  @FunctionalInterface
  interface Hosts {
    List<HostKeys> of(List<GuestStore.Offer> offers) throws Failure, IOException;
  }

  /**
   * Fails if a record may be the only copy of something. A running guest is recorded again, and a
   * live host keeps the definitions of its stopped guests, but not always their firmware state.
   */
  static void requireNoOnlyCopies(GuestStore store, Hosts hosts) throws Failure, IOException {
    if (!store.hasRecords()) {
      return;
    }
    GuestStore.Survey survey;
    try {
      survey = store.survey();
    } catch (ClusterKeyException e) {
      throw unreadable();
    }
    if (survey.records().isEmpty() && !survey.foreignKeys().isEmpty()) {
      throw unreadable();
    }
    List<String> live =
        hosts.of(survey.offers()).stream().filter(HostKeys::isLive).map(HostKeys::host).toList();
    List<String> lines =
        survey.records().stream().flatMap(it -> onlyCopy(it, live).stream()).toList();
    if (!lines.isEmpty()) {
      throw new Failure(
          ExitCode.NO,
          list("nothing was changed, because the records may have the only copy of:", lines)
              + "To keep a guest, check its definition for forgeries (leasehold guests GUEST"
              + " --xml), start it, and run this again while it runs. To discard these copies for"
              + " good: "
              + FORCE);
    }
  }

  private static Optional<String> onlyCopy(GuestRecord record, List<String> liveHosts) {
    boolean isHostGone = record.isListed() && !liveHosts.contains(record.run().host());
    boolean hasFirmware = record.firmware().filter(it -> !it.written().isEmpty()).isPresent();
    String guest = "guest " + record.guest().name();
    if (isHostGone) {
      return Optional.of(
          "the definition%s of %s, whose host %s is not alive"
              .formatted(hasFirmware ? " and the firmware state" : "", guest, record.run().host()));
    }
    return Optional.of("the UEFI variables or the TPM state of the stopped " + guest)
        .filter(_ -> hasFirmware && record.run().end() != GuestRecord.End.NONE);
  }

  private static Failure unreadable() {
    return new Failure(
        ExitCode.NO,
        ("nothing was changed, because this host cannot read the records, which may have the only"
             + " copy of definitions, UEFI variables and TPM states\n"
             + "If another host has the key, run this there. To discard all records for good: %s")
            .formatted(FORCE));
  }

  /** Reads the policies, while this host still has the old key. */
  static StolenKey read(GuestRecords store, Instant now) throws IOException {
    Map<String, Policy> policies;
    Map<String, String> names = new HashMap<>();
    try {
      policies = new TreeMap<>(store.policies());
      store.records().forEach(it -> names.put(it.uuid().toString(), "guest " + it.guest().name()));
      store.offers().forEach(it -> names.put(it.machine(), "host " + it.host()));
    } catch (ClusterKeyException e) {
      return new StolenKey(
          Map.of(),
          RECORDS
              + "All pauses, drains and choices of \"leasehold ha GUEST\" have ended, because they could not be read (%s). Repeat those that you need.\n"
                  .formatted(Printable.line(Reason.of(e))));
    }
    Map<String, Policy> kept = new TreeMap<>();
    List<String> keptLines = new ArrayList<>();
    List<String> endedLines = new ArrayList<>();
    policies.forEach((id, policy) -> {
      String name =
          PlacementRules.hostOf(id).map("host "::concat).orElse(names.getOrDefault(id, id));
      Optional<Policy> restrictions = policy.restrictionsAt(now);
      if (restrictions.isPresent()) {
        kept.put(id, restrictions.get());
        keptLines.add(name + ": " + describe(restrictions.get(), now));
      }
      if (policy.ha().orElse(false)) {
        endedLines.add(name);
      }
    });
    return new StolenKey(
        kept,
        RECORDS
            + list("These settings are kept. Check them, because they may be forged:", keptLines)
            + list(
                "The cluster's default for HA now applies to these guests. If they need it, repeat"
                    + " \"leasehold ha GUEST on\":",
                endedLines));
  }

  private static String describe(Policy policy, Instant now) {
    List<String> parts = new ArrayList<>();
    if (policy.isHaOff()) {
      parts.add("HA off");
    }
    policy
        .pauseAt(now)
        .ifPresent(it -> parts.add("failover paused until " + ClockTime.of(it, now)));
    if (policy.drained()) {
      parts.add("drained");
    }
    parts.addAll(policy.rules().phrases());

    return String.join(", ", parts);
  }

  private static String list(String heading, List<String> lines) {
    StringBuilder text = new StringBuilder(lines.isEmpty() ? "" : heading + "\n");
    lines.stream()
        .sorted()
        .forEach(it -> text.append("  ").append(Printable.line(it)).append('\n'));
    return text.toString();
  }
}

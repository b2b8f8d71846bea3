// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.report.status;

import com.fasterxml.jackson.annotation.JsonProperty;
import dev.leasehold.cluster.Liveness;
import dev.leasehold.ondisk.HostNames;
import dev.leasehold.report.json.Json;
import dev.leasehold.report.verdict.HostAge;
import dev.leasehold.report.verdict.HostAge.Known;
import dev.leasehold.report.verdict.SeenHost;
import java.math.BigInteger;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.Set;

/**
 * A host id of the lease store, as the {@link StatusDocument} has it.
 *
 * @param own whether this host has written the record in this boot
 * @param run whether the record is that of a {@code leasehold run}
 * @param listed whether the record has a row in a list of hosts ({@link SeenHost#listed})
 * @param note what that row says beside the state; may be empty
 * @param seen the host from which this row was made. A command needs it to judge the leases of that
 *     host
 */
public record HostRow(
    long hostId,
    String name,
    String rawName,
    String state,
    Optional<Long> renewedSecondsAgo,
    Optional<Long> seenSecondsAgo,
    long silentSeconds,
    Optional<Instant> freeAt,
    BigInteger generation,
    BigInteger timestamp,
    int ioTimeout,
    boolean own,
    boolean run,
    boolean retired,
    boolean listed,
    String note,
    Optional<String> fault,
    @JsonProperty("heartbeat") SeenHost seen) {

  /** Returns a row for each host id of a store. */
  static List<HostRow> of(StoreReport store, Instant now) {
    Set<SeenHost> listed = SeenHost.listed(store.notRetired());
    List<HostRow> rows = new ArrayList<>();
    for (SeenHost host : store.hosts()) {
      HostAge age = host.age();
      Liveness liveness = host.liveness();
      Optional<Long> seconds =
          Optional.of(age.age()).filter(_ -> liveness != Liveness.LEFT && !host.isDamaged());
      rows.add(
          new HostRow(
              host.hostId(),
              host.name(),
              host.signed(),
              host.stateText(),
              seconds.filter(_ -> age.known() == Known.EXACTLY),
              seconds.filter(_ -> age.known() == Known.SEEN),
              age.known() == Known.EXACTLY || liveness == Liveness.ALIVE ? 0 : age.age(),
              host.isUnresponsive() && age.deadAfter() != HostAge.NEVER
                  ? Optional.of(age.deadAt().truncatedTo(ChronoUnit.SECONDS))
                  : Optional.empty(),
              Json.unsigned(host.generation()),
              Json.unsigned(host.timestamp()),
              host.ioTimeout(),
              store.own().contains(host.hostId()),
              HostNames.isRun(host.signed()),
              store.retired().contains(host.hostId()),
              liveness != Liveness.LEFT && (listed.contains(host) || store.isHere(host)),
              note(host, now),
              host.fault(),
              host));
    }
    return rows;
  }

  private static String note(SeenHost host, Instant now) {
    List<String> notes = new ArrayList<>();
    host.fault().ifPresent(notes::add);
    if (HostNames.isRun(host.signed())) {
      notes.add("a \"leasehold run\"");
    }
    if (host.isUnresponsive()) {
      notes.add("last heartbeat " + host.renewed("more than ") + host.free(now));
    }
    return String.join("; ", notes);
  }
}

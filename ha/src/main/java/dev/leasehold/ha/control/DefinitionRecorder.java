// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.control;

import dev.leasehold.ha.record.Definition;
import dev.leasehold.ha.record.GuestArchive;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.GuestStore.RecordWithArchive;
import dev.leasehold.ha.record.Leftovers;
import dev.leasehold.ha.record.UnfitReason;
import dev.leasehold.lease.Member;
import java.io.IOException;
import java.time.Duration;
import java.time.Instant;
import java.util.Optional;

/**
 * Records the definition of a guest that {@linkplain GuestRecord#hasRun has not run}, so that
 * another host can fetch the guest if this one dies. Of several hosts that define such a guest, one
 * keeps the record, and the others only compare its disks with theirs.
 *
 * <p>{@link #record} blocks on storage, and only one task at a time may call it.
 */
final class DefinitionRecorder {
  /** Most new guests are started at once, and their first run then records them. */
  private static final Duration NEW_DEFINITION = Duration.ofSeconds(8);

  /** The pause after the store has declined a first record, which it usually does for good. */
  private static final Duration AFTER_REFUSAL = Duration.ofMinutes(10);

  private final Ports ports;
  private final GuestLedger ledger;
  private final ClusterReader cluster;

  private volatile Optional<String> definedAs = Optional.empty();
  private Optional<Long> notBefore = Optional.empty();
  private Optional<Inputs> recorded = Optional.empty();

  private record Inputs(
      Optional<GuestRecord> record, Optional<StopRecorder.DefinitionVersion> definition) {}

  DefinitionRecorder(Ports ports, GuestLedger ledger, ClusterReader cluster) {
    this.ports = ports;
    this.ledger = ledger;
    this.cluster = cluster;
  }

  /** Takes the name under which this host defines the guest, and says whether that is news. */
  boolean takeDefinedName(Optional<String> name) {
    boolean isNews = !definedAs.equals(name);
    definedAs = name;
    return isNews;
  }

  boolean isDefined() {
    return definedAs.isPresent();
  }

  /** Whether a guest has not run, and this host defines it or keeps its record. */
  boolean isConcernedWith(Optional<GuestRecord> record) {
    return record.filter(GuestRecord::hasRun).isEmpty()
        && (isDefined() || record.filter(it -> it.isListed() && isOwn(it)).isPresent());
  }

  private boolean isOwn(GuestRecord record) {
    return record.run().machine().equals(ports.settings().machine());
  }

  /** Brings the record up to date. What cannot be done now is left to the next call. */
  void record() throws IOException {
    Optional<GuestRecord> known = ledger.record();
    Optional<ClusterSnapshot> snapshot = cluster.snapshot().filter(it -> !it.keys().isEmpty());
    Optional<String> name = definedAs.or(() -> known.map(it -> it.guest().name()));
    if (!isConcernedWith(known)
        || snapshot.isEmpty()
        || name.isEmpty()
        || known.filter(GuestRecord::isForgotten).isPresent()
        || ports.processes().hasProcess(ledger.uuid(), name.get())
        || (known.isEmpty() && !isFirstRecordDue())) {
      return;
    }
    Leftovers leftovers = known.map(GuestRecord::leftovers).orElse(Leftovers.NONE);
    Optional<Definition.Local> defined =
        ports
            .definitions()
            .find(ledger.uuid(), name.get())
            .filter(it -> !leftovers.has(ports.settings().machine(), it))
            .filter(it -> !isNameTaken(it.name(), snapshot.get()));
    Optional<GuestRecord> listed = known.filter(GuestRecord::isListed);
    if (listed.isPresent() && !isOwn(listed.get())) {
      objectTo(listed.get(), defined);
      return;
    }
    if (defined.isPresent() && listed.filter(it -> it.guest().unfit().isPresent()).isPresent()) {
      return; // Only a run or a deletion ends another host's objection.
    }
    Optional<StopRecorder.DefinitionVersion> version =
        defined.map(it -> StopRecorder.DefinitionVersion.of(it, ports));
    if (recorded.equals(Optional.of(new Inputs(known, version)))) {
      return;
    }
    Optional<RecordWithArchive> next =
        defined.isPresent()
            ? describe(known, defined.get(), snapshot.get().hosts().me())
            : Optional.empty();
    if (next.isPresent()) {
      if (ledger.exclusively(() -> write(known, next.get()))) {
        recorded = Optional.of(new Inputs(next.map(RecordWithArchive::record), version));
      }
    } else if (listed.filter(it -> !isUnchanged(it, defined)).isPresent()) {
      boolean _ = ledger.replace(listed.get(), deleted(listed.get()));
    }
  }

  /**
   * Keeps all hosts from starting a guest by another host's definition, if this host defines it
   * with a disk that the other lacks. One of the two may name a backing file of the other's disk.
   */
  private void objectTo(GuestRecord other, Optional<Definition.Local> defined) throws IOException {
    GuestRecord.Traits guest = other.guest();
    if (guest.unfit().isEmpty()
        && defined.filter(it -> !guest.disks().containsAll(it.disks())).isPresent()) {
      UnfitReason why =
          UnfitReason.ofDisk(
              "host %s defines it with other disks than host %s"
                  .formatted(ports.settings().name(), other.run().host()));
      boolean _ = ledger.replace(other, other.with(guest.withUnfit(Optional.of(why))));
    }
  }

  private boolean isFirstRecordDue() {
    notBefore = notBefore.or(() -> Optional.of(ports.nanos() + NEW_DEFINITION.toNanos()));
    return ports.nanos() - notBefore.orElseThrow() >= 0;
  }

  /**
   * Whether the name stands for another guest of the cluster. A playbook may define one name on
   * several hosts, each time with another UUID. The name then goes to the guest that has run, or
   * else to the lowest UUID.
   */
  private boolean isNameTaken(String name, ClusterSnapshot snapshot) {
    return snapshot.facts().records().stream()
        .filter(it -> it.isListed() && it.guest().name().equals(name))
        .filter(it -> !it.uuid().equals(ledger.uuid()))
        .anyMatch(it -> it.hasRun() || it.uuid().compareTo(ledger.uuid()) < 0);
  }

  /** Whether a record has this very definition, so that at most its storage is away. */
  private static boolean isUnchanged(GuestRecord record, Optional<Definition.Local> defined) {
    return record.leftovers().present().equals(defined.map(Definition.Local::written));
  }

  private GuestRecord deleted(GuestRecord record) {
    Instant now = ports.clock().wallTime();
    GuestRecord.Traits guest = record.guest();
    return record.with(guest.defined(guest.name(), guest.definition().deletedSince(now)));
  }

  /** Returns the next record; empty if the definition can have none. */
  private Optional<RecordWithArchive> describe(
      Optional<GuestRecord> known, Definition.Local defined, Member me) throws IOException {
    Ports.Settings host = ports.settings();
    Optional<GuestRecord> own = known.filter(GuestRecord::isListed);
    GuestRecord base =
        own.orElseGet(() -> GuestRecord.unrun(ledger.uuid(), host.machine(), host.name(), me));
    // The record remembers no earlier hardware, because nothing says that the guest ever had it.
    Definition definition =
        Definition.UNKNOWN
            .with(known.map(GuestRecord::leftovers).orElse(Leftovers.NONE))
            .next(Optional.of(defined), host.machine(), false, Instant.EPOCH);
    GuestArchive archive = own.isPresent() ? ledger.archive() : GuestArchive.EMPTY;
    GuestRecord named = base.with(base.guest().defined(defined.name(), definition));
    return ports.definitions().withDefinition(new RecordWithArchive(named, archive), defined);
  }

  private boolean write(Optional<GuestRecord> known, RecordWithArchive next) throws IOException {
    if (known.isPresent()) {
      boolean isStored =
          known.get().equals(next.record()) && ledger.archive().digest() == next.archive().digest();
      return isStored || ledger.amend(known.get(), next.record(), next.archive());
    }
    boolean isWritten = ledger.recordDefinition(next.record(), next.archive());
    if (!isWritten) {
      notBefore = Optional.of(ports.nanos() + AFTER_REFUSAL.toNanos());
    }
    return isWritten;
  }
}

// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.recorder;

import dev.leasehold.ha.ports.Ports;
import dev.leasehold.ha.record.Definition;
import dev.leasehold.ha.record.GuestArchive;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.GuestStore.RecordWithArchive;
import dev.leasehold.ha.record.Leftovers;
import dev.leasehold.ha.record.UnfitReason;
import dev.leasehold.ha.rules.ClusterSnapshot;
import dev.leasehold.lease.Member;
import java.io.IOException;
import java.time.Duration;
import java.time.Instant;
import java.util.Optional;

/**
 * Records the definition of a guest that {@linkplain GuestRecord#hasRun has not run}, so that
 * another host can fetch the guest if this one dies. Of several hosts that define such a guest, one
 * keeps the record, and the others only object to it if they may have more of the guest.
 *
 * <p>{@link #record} blocks on storage, and only one task at a time may call it.
 */
public final class DefinitionRecorder {
  /** Most new guests are started at once, and their first run then records them. */
  private static final Duration NEW_DEFINITION = Duration.ofSeconds(8);

  /** The pause after the store has declined a first record, which it usually does for good. */
  private static final Duration AFTER_REFUSAL = Duration.ofMinutes(10);

  private final Ports ports;
  private final GuestLedger ledger;
  private final ClusterReader cluster;

  private volatile Optional<String> definedAs = Optional.empty();
  private Optional<Long> notBefore = Optional.empty();

  /** The inputs of the last call that has left nothing to do, so that no disk is touched again. */
  private Optional<Inputs> compared = Optional.empty();

  private record Inputs(
      Optional<GuestRecord> record, Optional<StopRecorder.DefinitionVersion> definition) {}

  /** Creates the recorder of a ledger's guest. */
  public DefinitionRecorder(Ports ports, GuestLedger ledger, ClusterReader cluster) {
    this.ports = ports;
    this.ledger = ledger;
    this.cluster = cluster;
  }

  /** Takes the name under which this host defines the guest, and says whether that is news. */
  public boolean takeDefinedName(Optional<String> name) {
    boolean isNews = !definedAs.equals(name);
    definedAs = name;
    return isNews;
  }

  /** Returns the name under which this host defines the guest; empty if it does not. */
  public Optional<String> definedName() {
    return definedAs;
  }

  /** Whether this host has a persistent definition of the guest. */
  public boolean isDefined() {
    return definedAs.isPresent();
  }

  /** Whether a guest has not run, and this host defines it or keeps its record. */
  public boolean isConcernedWith(Optional<GuestRecord> record) {
    return record.filter(GuestRecord::hasRun).isEmpty()
        && (isDefined() || record.filter(it -> it.isListed() && ports.ranHere(it)).isPresent());
  }

  /** Brings the record up to date. What cannot be done now is left to the next call. */
  public void record() throws IOException {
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
            .filter(it -> !leftovers.has(ports.machine(), it))
            .filter(it -> !isNameTaken(it, snapshot.get()));
    Optional<GuestRecord> listed = known.filter(GuestRecord::isListed);
    if (defined.isPresent()
        && listed.filter(it -> it.guest().unfitReason().isPresent()).isPresent()) {
      return; // Only a run or a deletion ends an objection.
    }
    Optional<StopRecorder.DefinitionVersion> version =
        defined.map(it -> StopRecorder.DefinitionVersion.of(it, ports));
    if (compared.equals(Optional.of(new Inputs(known, version)))) {
      return;
    }
    Member me = snapshot.get().hosts().me();
    if (listed.isPresent() && !ports.ranHere(listed.get())) {
      if (defined.isPresent() && agreesWith(listed.get(), defined.get(), me)) {
        compared = Optional.of(new Inputs(known, version));
      }
      return;
    }
    Optional<RecordWithArchive> next =
        defined.isPresent() ? describe(known, defined.get(), me) : Optional.empty();
    if (next.isPresent()) {
      if (ledger.exclusively(() -> write(known, next.get()))) {
        compared = Optional.of(new Inputs(next.map(RecordWithArchive::record), version));
      }
    } else if (listed.filter(it -> !isUnchanged(it, defined)).isPresent()) {
      boolean _ = ledger.replace(listed.get(), deleted(listed.get()));
    }
  }

  /**
   * Compares this host's definition with another host's record, and objects to that record if this
   * host may have more of the guest. A disk that only this host names may be an overlay of a
   * recorded disk, and firmware state on this host may be the only key to an encrypted disk.
   *
   * @return false after an objection, and while this host lacks the guest's storage
   */
  private boolean agreesWith(GuestRecord other, Definition.Local defined, Member me)
      throws IOException {
    String here = ports.hostName();
    if (!other.guest().disks().containsAll(defined.disks())) {
      objectTo(
          other,
          "host %s defines it with other disks than host %s".formatted(here, other.run().host()));
      return false;
    }
    Optional<String> bound =
        describe(Optional.empty(), defined, me).map(it -> it.record().guest().hostBinding());
    if (bound.filter(it -> !it.isEmpty()).isPresent()) {
      objectTo(other, "host %s defines it too, with %s".formatted(here, bound.get()));
      return false;
    }
    return bound.isPresent();
  }

  /** Keeps all hosts from starting or fetching a guest by its record. */
  private void objectTo(GuestRecord other, String cause) throws IOException {
    GuestRecord.Traits unfit = other.guest().withUnfit(Optional.of(UnfitReason.ofDisk(cause)));
    boolean _ = ledger.replace(other, other.with(unfit));
  }

  private boolean isFirstRecordDue() {
    notBefore = notBefore.or(() -> Optional.of(ports.nanos() + NEW_DEFINITION.toNanos()));
    return ports.nanos() - notBefore.orElseThrow() >= 0;
  }

  /**
   * Whether the name stands for another guest of the cluster. A playbook may define one name on
   * several hosts, each time with another UUID. The name then goes to the guest that has run, or
   * else to the lowest UUID. If the disks differ too, both guests are recorded, so that a command
   * asks for the UUID and does not boot the wrong image.
   */
  private boolean isNameTaken(Definition.Local defined, ClusterSnapshot snapshot) {
    return snapshot.facts().records().stream()
        .filter(it -> it.isListed() && it.guest().name().equals(defined.name()))
        .filter(it -> !it.uuid().equals(ledger.uuid()))
        .anyMatch(it ->
            it.hasRun()
                || (it.uuid().compareTo(ledger.uuid()) < 0
                    && it.guest().disks().equals(defined.disks())));
  }

  /** Whether a record has this very definition, so that at most its storage is away. */
  private static boolean isUnchanged(GuestRecord record, Optional<Definition.Local> defined) {
    return record.leftovers().present().equals(defined.map(Definition.Local::written));
  }

  private GuestRecord deleted(GuestRecord record) {
    Instant now = ports.now();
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

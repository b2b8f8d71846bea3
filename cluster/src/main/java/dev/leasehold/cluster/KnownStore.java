// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster;

import dev.leasehold.cluster.config.ClusterSettings;
import dev.leasehold.cluster.config.StoreAddress;
import dev.leasehold.cluster.fault.LeaseFailure;
import dev.leasehold.cluster.host.HostSystem;
import dev.leasehold.cluster.naming.LeaseName;
import dev.leasehold.cluster.state.DamagedRecordException;
import dev.leasehold.cluster.state.Fields;
import dev.leasehold.cluster.state.RecordKind;
import dev.leasehold.cluster.state.Records;
import dev.leasehold.cluster.store.LeaseStore;
import dev.leasehold.lease.Member;
import dev.leasehold.lease.Predecessor;
import dev.leasehold.linux.ConfiguredMounts;
import dev.leasehold.ondisk.HostNames;
import dev.leasehold.ondisk.LeaderRecord;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.ondisk.LockspaceIdentity;
import dev.leasehold.ondisk.Name;
import dev.leasehold.ondisk.SafeText;
import dev.leasehold.storage.Reason;
import java.io.IOException;
import java.time.Instant;
import java.util.Collections;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.UUID;
import java.util.stream.Stream;

/**
 * What this host remembers of a store that it has joined. It recognizes the store by the identity
 * of its lockspace: if a share was not mounted at boot, the directory below the mount point still
 * exists, and no other host would see leases in it. It also recognizes its own delta lease after a
 * power cut, by its host id and its signature (the owner name in the delta lease).
 *
 * <p>This memory is a record on the host's local disk. If the record is lost, the store counts as
 * new. Thread-safe; the checks block while the store's storage hangs.
 */
public final class KnownStore {
  /** The command that calls {@link #forgetAll}. */
  public static final String FORGET = "leasehold stores forget";

  private static final RecordKind KIND = new RecordKind("known-store", 1);

  /**
   * The topic of the records for this host's present and former lease stores. Each record is named
   * after a digest of the store's path.
   */
  private static final String TOPIC = "lease-directories";

  /**
   * The most former host ids that are remembered. A virtual machine takes another host id after
   * each reset.
   */
  private static final int MAX_FORMER_IDS = 4;

  private final HostSystem host;
  private final LeaseStore store;
  private final Records memory;
  private final String name;

  /**
   * What identifies the store.
   *
   * @param cluster its hosts and its age, as text for messages
   * @param storageType empty if it is not known
   * @param fingerprint empty if it is not known
   */
  private record Identified(
      LockspaceIdentity identity, String cluster, String storageType, String fingerprint) {}

  /**
   * The identity with which this host last joined the store.
   *
   * @param signature the name in its delta lease
   * @param bootId the id of the boot in which it joined; empty if it was only about to join
   */
  public record Self(Member member, Name signature, String bootId, List<String> networkCards) {}

  /**
   * The whole record.
   *
   * @param order higher for a store that was joined later, whatever the wall clock said
   * @param earlier this host's former memberships under other host ids, the latest first
   */
  private record Memory(
      String path,
      long order,
      Optional<Identified> store,
      Optional<Self> self,
      List<Self> earlier) {}

  /** Creates the memory of one store, without reading it yet. */
  public KnownStore(HostSystem host, LeaseStore store) {
    this.host = host;
    this.store = store;
    this.memory = host.memory(TOPIC);
    this.name = LeaseName.ofPath(store.path());
  }

  /** Like the constructor, for the store at an address. */
  public static KnownStore at(HostSystem host, StoreAddress address) {
    return new KnownStore(host, LeaseStore.at(host, address));
  }

  /** Returns the store that this memory is about. */
  public LeaseStore store() {
    return store;
  }

  // ---- whether the store is the one that this host knows ----

  /**
   * Checks that an existing lockspace is the lockspace that this host knows at this path.
   *
   * @param found its identity, if it has one
   * @throws LeaseFailure if this host knows another lockspace here, or the storage is not mounted
   */
  public void requireSame(Optional<LockspaceIdentity> found) throws LeaseFailure {
    Optional<Identified> known = identified();
    if (known.isEmpty()) {
      requireMounted();
    } else if (!found.map(LockspaceIdentity::id).equals(Optional.of(known.get().identity().id()))) {
      throw foreignClusterFailure(
          "a different lockspace is there now"
              + found.map(other -> ", a " + describe(other, List.of())).orElse(""));
    } else if (isCopy(store)) {
      // Hosts that still use the original would not see the leases in the copy.
      throw foreignClusterFailure("there is a copy of it now");
    } else if (!has(found)) {
      throw foreignClusterFailure("it was recovered or rolled back since");
    }
  }

  /**
   * Checks that it is plausible for the store to have no lockspace yet.
   *
   * @throws LeaseFailure if this host has joined a lockspace here before, or the storage is not
   *     mounted
   */
  public void requireNew() throws LeaseFailure {
    if (read(name).isPresent()) {
      throw foreignClusterFailure("there is none now");
    }
    requireMounted();
  }

  /** Checks that the lease store was not rolled back, and is not being recovered. */
  void requireCurrent() throws LeaseFailure {
    try {
      Recovery.requireFinished(store);
      if (isRolledBack()) {
        throw LeaseFailure.unavailable(
            ("the storage of %s was ROLLED BACK to an earlier state, so the disks of guests may be"
                    + " older than their definitions. No guest with a shared disk is started here"
                    + " until you have run on each host: %s")
                .formatted(store.path(), Recovery.command(store.path())));
      }
    } catch (IOException | LeaseException e) {
      throw LeaseFailure.unavailable(
          "%s cannot be read: %s; check that storage".formatted(store.path(), Reason.of(e)));
    }
  }

  /** Whether the store lacks renewals that this host has seen there. */
  public boolean isRolledBack() throws LeaseException {
    Optional<LastSeen> seen =
        LastSeen.read(host, store.path()).filter(_ -> identified().isPresent());
    return seen.isPresent() && store.lockspace().filter(seen.get()::isAheadOf).isPresent();
  }

  private LeaseFailure foreignClusterFailure(String now) throws LeaseFailure {
    requireMounted();
    String before =
        identified().map(Identified::cluster).orElse("no details are known")
            + storageType().map(type -> ", on " + type).orElse("");
    String where =
        store
            .storageType()
            .map(type -> ", on " + type)
            .orElse(", since the directory is not there");
    String remedy =
        "If it was replaced or restored, run on each host: %s. If this host is to leave its cluster: %s"
            .formatted(Recovery.command(store.path()), FORGET);
    return LeaseFailure.unavailable(
        ("the lockspace in %s is not the one that this host has used (%s): %s%s. No guest is"
                + " started here; mount the right storage. %s")
            .formatted(store.path(), before, now, where, remedy));
  }

  private void requireMounted() throws LeaseFailure {
    Optional<ConfiguredMounts.Missing> missing = host.missingMount(store.path());
    if (missing.isPresent()) {
      throw LeaseFailure.unavailable(
          ("the lease directory %s is not where it should be: %s, and what is in the directory"
                  + " below is seen by no other host; mount it: %s")
              .formatted(store.path(), missing.get().message(), missing.get().command()));
    }
  }

  /** Whether a lockspace with this identity is the one that this host knows, or a copy of it. */
  boolean has(Optional<LockspaceIdentity> found) {
    return found.isPresent() && found.equals(identity());
  }

  /**
   * Whether a store is a copy: its fingerprint is known to differ from the one that this host used.
   */
  public boolean isCopy(LeaseStore other) {
    Optional<String> known = identified().map(Identified::fingerprint).filter(it -> !it.isEmpty());
    return known.isPresent()
        && other.fingerprint().filter(now -> !now.equals(known.get())).isPresent();
  }

  /** The identity that the store had when this host was a member. */
  public Optional<LockspaceIdentity> identity() {
    return identified().map(Identified::identity);
  }

  /** The id of the cluster whose lease store this is; empty if this host has never joined it. */
  public Optional<UUID> clusterId() {
    return identity().map(LockspaceIdentity::id);
  }

  /** The type of storage that the store was on when this host was a member. */
  Optional<String> storageType() {
    return identified().map(Identified::storageType).filter(type -> !type.isEmpty());
  }

  /** The lease store that this host joined last, if that is not this store. */
  public Optional<KnownStore> former() {
    return newest()
        .filter(last -> !last.path().equals(store.path()))
        .map(last -> at(host, new StoreAddress(last.path())));
  }

  private Optional<Memory> newest() {
    try {
      return memory.names("").stream()
          .flatMap(other -> read(other).stream())
          .filter(it -> it.order() > 0)
          .max(Comparator.comparingLong(Memory::order));
    } catch (IOException e) {
      return Optional.empty(); // The next write reports the error.
    }
  }

  /** Makes a host forget all stores that it has used, and their settings. */
  public static void forgetAll(HostSystem host) throws IOException {
    for (String topic : List.of(TOPIC, LastSeen.TOPIC, ClusterSettings.MEMORY)) {
      for (String name : host.memory(topic).names("")) {
        host.memory(topic).remove(name);
      }
    }
  }

  /** Returns the hosts that this host has last seen in the store. */
  public List<String> hosts() {
    return LastSeen.read(host, store.path()).map(LastSeen::hosts).orElse(List.of());
  }

  /** Returns the name under which the other hosts know this host in the store. */
  public Optional<String> ownName() {
    return self().map(it -> SafeText.clean(HostNames.displayName(it.signature())));
  }

  /** Whether the store had Leasehold's format; empty if that is not known. */
  public Optional<Boolean> hadLeaseholdFormat() {
    return LastSeen.read(host, store.path()).map(LastSeen::hasLeaseholdFormat);
  }

  // ---- the identity of this host in the store ----

  /** The host id that this host had last, if it is known. */
  public OptionalLong hostId() {
    return self().stream().mapToLong(self -> self.member().hostId()).findFirst();
  }

  /**
   * Returns the identity with which this host has joined since its last boot; empty if it has not
   * joined since.
   *
   * @param bootId the id of the present boot
   */
  public Optional<Self> self(String bootId) {
    return self().filter(self -> self.bootId().equals(bootId));
  }

  /**
   * The member that this machine was before its last boot. Empty if it was not booted since, or if
   * the memory was copied from another machine.
   *
   * @param bootId the id of the present boot
   */
  Optional<Predecessor> predecessor(String bootId) {
    return self()
        .filter(self -> !self.bootId().equals(bootId) && isThisMachine(self))
        .map(self -> new Predecessor(self.signature(), self.member().generation()));
  }

  /**
   * The member that an earlier daemon of this boot was. That daemon has ended, but its guests may
   * still run.
   *
   * @param bootId the id of the present boot
   */
  Optional<Predecessor> unprovenPredecessor(String bootId) {
    return self(bootId)
        .filter(this::mayBeThisMachine)
        .map(self -> Predecessor.unproven(self.signature(), self.member().generation()));
  }

  /**
   * Whether this machine was that member before its last boot. It may have joined under another
   * host id since.
   *
   * @param bootId the id of the present boot
   */
  public boolean wasBefore(String bootId, Member member) {
    return selves()
        .filter(self -> self.member().equals(member) && !self.bootId().equals(bootId))
        .anyMatch(this::mayBeThisMachine);
  }

  /**
   * Returns the last few host ids of this machine, without those of a machine that it was cloned
   * from.
   */
  public List<Member> ownMembers() {
    return selves().filter(this::mayBeThisMachine).map(Self::member).toList();
  }

  /** All members that this host remembers to have been, the latest first. */
  private Stream<Self> selves() {
    return read(name).stream()
        .flatMap(known -> Stream.concat(known.self().stream(), known.earlier().stream()));
  }

  /** Whether this host wrote a delta lease, and not a host that it was cloned from. */
  boolean isOwn(LeaderRecord record) {
    return self()
        .filter(this::mayBeThisMachine)
        .map(Self::member)
        .filter(own -> own.hostId() == record.ownerId())
        .filter(own -> Long.compareUnsigned(record.ownerGeneration(), own.generation()) <= 0)
        .isPresent();
  }

  /** Whether nothing shows that a memory was copied from another machine. */
  private boolean mayBeThisMachine(Self self) {
    return self.networkCards().isEmpty() || isThisMachine(self);
  }

  private boolean isThisMachine(Self self) {
    return !Collections.disjoint(self.networkCards(), host.networkCards());
  }

  // ---- the record on this host's own disk ----

  /**
   * Remembers the identity with which this host has joined.
   *
   * @param signature the name in its delta lease
   * @param bootId the id of the present boot; empty if the host is only about to join
   * @return why the record could not be written; empty on success
   */
  public Optional<String> rememberMember(
      long hostId, long generation, Name signature, String bootId) {
    List<String> cards = List.copyOf(host.networkCards());
    Self self = new Self(new Member(hostId, generation), signature, bootId, cards);
    synchronized (this) {
      return write(identified(), Optional.of(self));
    }
  }

  /**
   * Remembers which lockspace the store has, as a member has read it.
   *
   * @param hosts the names of the hosts that have been in it
   * @return why the record could not be written, if it could not
   */
  public Optional<String> rememberIdentity(LockspaceIdentity identity, List<String> hosts) {
    Optional<Identified> before = identified();
    Identified now =
        new Identified(
            identity,
            describe(identity, hosts),
            store.storageType().or(() -> before.map(Identified::storageType)).orElse(""),
            store.fingerprint().or(() -> before.map(Identified::fingerprint)).orElse(""));
    synchronized (this) {
      return write(Optional.of(now), self());
    }
  }

  /** Describes a lockspace, always with the year, because the text may be read much later. */
  private String describe(LockspaceIdentity identity, List<String> hosts) {
    return identity.describe(hosts, Instant.EPOCH, host.zone());
  }

  private Optional<Identified> identified() {
    return read(name).flatMap(Memory::store);
  }

  private Optional<Self> self() {
    return read(name).flatMap(Memory::self);
  }

  /**
   * Reads the memory of a store. A damaged record gives an empty memory, as it still proves that
   * the store is not new.
   */
  private Optional<Memory> read(String record) {
    try {
      return memory.read(record, KIND, KnownStore::decode);
    } catch (IOException e) {
      return Optional.of(new Memory("", 0, Optional.empty(), Optional.empty(), List.of()));
    }
  }

  private static Memory decode(Fields fields) throws DamagedRecordException {
    Optional<Identified> store = Optional.empty();
    if (fields.find("identity").isPresent()) {
      LockspaceIdentity identity = identityIn(fields);
      store =
          Optional.of(
              new Identified(
                  identity,
                  fields.text("cluster"),
                  fields.text("storage"),
                  fields.text("fingerprint")));
    }
    Optional<Self> self =
        fields.find("host_id").isPresent() ? Optional.of(selfIn(fields)) : Optional.empty();
    List<Self> earlier = fields.items("earlier", KnownStore::selfIn);
    return new Memory(
        fields.text("path"), fields.get("order", Long::parseLong), store, self, earlier);
  }

  static LockspaceIdentity identityIn(Fields fields) throws DamagedRecordException {
    return new LockspaceIdentity(
        fields.get("identity", UUID::fromString), fields.get("made", Long::parseLong));
  }

  private static Self selfIn(Fields fields) throws DamagedRecordException {
    return new Self(
        StoreOutagePort.memberIn(fields),
        fields.get("signature", Name::ofOwner),
        fields.text("boot_id"),
        fields.all("network_card"));
  }

  private static Fields withSelf(Fields fields, Self self) {
    return fields
        .put("host_id", self.member().hostId())
        .put("generation", Long.toUnsignedString(self.member().generation()))
        .put("signature", self.signature())
        .put("boot_id", self.bootId())
        .putAll("network_card", self.networkCards());
  }

  private Optional<String> write(Optional<Identified> identified, Optional<Self> self) {
    Optional<Memory> newest = newest();
    long order = newest.map(Memory::order).orElse(0L);
    Optional<Long> hostId = self.map(it -> it.member().hostId());
    List<Self> earlier =
        selves()
            .filter(
                it -> !it.bootId().isEmpty() && !hostId.equals(Optional.of(it.member().hostId())))
            .limit(MAX_FORMER_IDS)
            .toList();
    if (newest.equals(Optional.of(new Memory(store.path(), order, identified, self, earlier)))) {
      return Optional.empty();
    }
    Fields fields = new Fields().put("path", store.path()).put("order", order + 1);
    identified.ifPresent(it ->
        fields
            .put("identity", it.identity().id())
            .put("made", it.identity().createdAt())
            .put("cluster", it.cluster())
            .put("storage", it.storageType())
            .put("fingerprint", it.fingerprint()));
    self.ifPresent(it -> withSelf(fields, it));
    fields.putItems("earlier", earlier.stream().map(it -> withSelf(new Fields(), it)).toList());
    try {
      memory.save(name, KIND, fields);
      return Optional.empty();
    } catch (IOException e) {
      return Optional.of(String.valueOf(e.getMessage()));
    }
  }

  /** Whether this host has accepted the store in a recovery, and has not joined it since. */
  public boolean isUnusedSinceRecovery() {
    return identity().isPresent() && LastSeen.read(host, store.path()).isEmpty();
  }
}

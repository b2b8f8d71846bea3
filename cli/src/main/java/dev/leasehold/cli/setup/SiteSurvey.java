// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.setup;

import dev.leasehold.cli.cluster.GuestStores;
import dev.leasehold.cluster.HostRecord;
import dev.leasehold.cluster.KnownStore;
import dev.leasehold.cluster.config.ClusterSettings;
import dev.leasehold.cluster.config.ConfException;
import dev.leasehold.cluster.config.ConfigFiles;
import dev.leasehold.cluster.config.Key;
import dev.leasehold.cluster.config.LeaseholdConfig;
import dev.leasehold.cluster.fault.LeaseFailure;
import dev.leasehold.cluster.host.Mode;
import dev.leasehold.cluster.key.SealedSettings;
import dev.leasehold.cluster.state.Fields;
import dev.leasehold.cluster.state.RecordKind;
import dev.leasehold.cluster.store.LeaseStore;
import dev.leasehold.cluster.store.LockspaceSnapshot;
import dev.leasehold.console.ExitCode;
import dev.leasehold.console.Failure;
import dev.leasehold.console.HostPorts;
import dev.leasehold.ha.record.GuestStore;
import dev.leasehold.ondisk.LeaderRecord;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.ondisk.LockspaceIdentity;
import dev.leasehold.storage.Reason;
import java.io.IOException;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.UUID;

/**
 * The site that this host is to belong to, as the setup finds it. Whoever can write to the store
 * can forge all that is read there. So nothing in the store makes the setup switch HA on, create a
 * key or convert the store: that takes {@code --cluster}, or {@code isFounder}, which rests on this
 * host's own disk or on a missing lockspace.
 *
 * @param files this host's configuration
 * @param lockspace empty if the store has none yet
 * @param isFounder whether this host creates the store, or has begun to create a cluster there and
 *     was interrupted
 * @param settings the cluster's settings
 * @param others the records of the other hosts, those of present members first
 * @param keyIds the ids of the keys with which the store's records claim to be sealed
 */
record SiteSurvey(
    SetupHost machine,
    ConfigFiles files,
    LeaseStore store,
    Optional<LockspaceSnapshot> lockspace,
    boolean isFounder,
    ClusterSettings settings,
    List<HostRecord> others,
    List<String> keyIds) {
  /** The note of a host that has not finished creating a cluster, with that cluster's identity. */
  private static final String FOUNDING = "founding";

  private static final RecordKind FOUNDING_KIND = new RecordKind(FOUNDING, 1);

  /**
   * Reads the store.
   *
   * @throws Failure also if this host knows another lockspace at that path
   */
  static SiteSurvey read(SetupHost machine, ConfigFiles files, LeaseStore store) throws Failure {
    try {
      Optional<LockspaceSnapshot> lockspace =
          store.hasLockspace() ? store.lockspace() : Optional.empty();
      KnownStore known = new KnownStore(machine.system(), store);
      if (lockspace.isEmpty()) {
        known.requireNew();
        return new SiteSurvey(
            machine, files, store, lockspace, true, ClusterSettings.NONE, List.of(), List.of());
      }
      known.requireSame(lockspace.get().identity());
      Optional<Fields> founding = machine.notes().read(FOUNDING, FOUNDING_KIND);
      boolean isFounder =
          founding.isPresent()
              && lockspace.get().has(founding.get().get("identity", UUID::fromString));
      return new SiteSurvey(
          machine,
          files,
          store,
          lockspace,
          isFounder,
          ClusterSettings.read(store.records()),
          others(machine, store, lockspace.get()),
          isFounder ? List.of() : claimedKeyIds(machine, files.config(), store));
    } catch (LeaseFailure e) {
      throw new Failure(ExitCode.BAD_CONFIGURATION, e.message(), e);
    } catch (IOException | LeaseException e) {
      throw new Failure(
          ExitCode.BAD_CONFIGURATION,
          "the cluster's records in %s cannot be read: %s\n\"leasehold check\" and \"leasehold settings\" say more."
              .formatted(store.path(), Reason.of(e)),
          e);
    }
  }

  /**
   * Whether this host belongs to a cluster. The copy of the settings counts too, because it takes
   * effect as soon as the configuration names this store.
   */
  boolean isMember() {
    return Mode.of(config(), machine.keyFile()) == Mode.CLUSTER || settingsCopy().switchesHaOn();
  }

  /** Whether this host's configuration names another store so far. */
  boolean isMoving() {
    return files.place(Key.DISK_LEASE_DIR).isPresent() && !isConfigured();
  }

  boolean hasLeaseholdFormat() {
    return lockspace.filter(it -> it.first().hasLeaseholdFormat()).isPresent();
  }

  /**
   * Whether the store appears to belong to a cluster. Records of guests do not count as a sign,
   * because they stay in the store after the last member has left.
   */
  boolean isCluster() {
    return hasLeaseholdFormat() || hasOtherMember();
  }

  private boolean hasOtherMember() {
    return others.stream().anyMatch(host -> !host.facts().keys().isEmpty());
  }

  /**
   * Whether another host appears to have the cluster key, or is about to create it. Only a setup
   * creates a lockspace in Leasehold's format, and it creates the key before its host joins.
   */
  boolean hasKeyElsewhere() {
    boolean isUnused =
        lockspace.filter(it -> it.first().ownerId() == 0 && it.members().isEmpty()).isPresent();
    return (isUnused && hasLeaseholdFormat()) || !keyIds.isEmpty() || hasOtherMember();
  }

  private static List<HostRecord> others(
      SetupHost machine, LeaseStore store, LockspaceSnapshot lockspace) throws IOException {
    List<Long> members = lockspace.members().stream().map(LeaderRecord::ownerId).toList();
    return HostRecord.readAll(store.records()).stream()
        .filter(host -> !host.name().equals(machine.name()))
        .sorted(
            Comparator.comparing((HostRecord host) -> !members.contains(host.member().hostId()))
                .thenComparingLong(host -> host.member().hostId()))
        .toList();
  }

  LeaseholdConfig config() {
    return files.config();
  }

  /** Whether this host's configuration names the store already. */
  boolean isConfigured() {
    return config().diskLeaseDir().equals(store.path());
  }

  private static List<String> claimedKeyIds(
      SetupHost machine, LeaseholdConfig config, LeaseStore store) throws IOException {
    List<String> ids = SealedSettings.claimedKeyIds(store.records());
    return ids.isEmpty() ? guests(machine, config, store).claimedKeyIds() : ids;
  }

  /**
   * Opens the guest records with the identity in the lockspace, because this host may not have
   * joined yet.
   */
  private static GuestStore guests(SetupHost machine, LeaseholdConfig config, LeaseStore store) {
    return new GuestStore(
        store.guestRecords(() -> GuestStores.claim(config)),
        machine.keyFile(),
        machine.state(),
        () -> identityOf(store));
  }

  private static Optional<UUID> identityOf(LeaseStore store) {
    try {
      return store.lockspace().flatMap(LockspaceSnapshot::identity).map(LockspaceIdentity::id);
    } catch (LeaseException e) {
      return Optional.empty(); // The caller reports that this host has not joined.
    }
  }

  /** Notes on this host's disk that it is about to create the cluster with this identity. */
  void beginFounding(UUID identity) throws IOException {
    Fields note = new Fields().put("identity", identity);
    machine.notes().replace(FOUNDING, FOUNDING_KIND.encode(note));
  }

  void endFounding() throws IOException {
    machine.notes().remove(FOUNDING);
  }

  /** This host's copy of the cluster's settings, from which its daemon starts. */
  ClusterSettings settingsCopy() {
    return ClusterSettings.remembered(machine.settingsCopy(), store.path());
  }

  /**
   * Sets a key for the cluster before this host's daemon starts. Values that no seal vouches for
   * are dropped.
   */
  void set(Key key, String value) throws IOException, Failure {
    SealedSettings sealed = SealedSettings.of(store.records(), machine.keyFile());
    ClusterSettings before =
        sealed.key().isPresent() ? sealed.acceptedOver(settingsCopy()).settings() : settingsCopy();
    try {
      sealed
          .change(before, before.with(key, Optional.of(value)), HostPorts.clock().wallTime())
          .remember(machine.settingsCopy(), store.path());
    } catch (ConfException e) {
      throw new Failure(ExitCode.BAD_CONFIGURATION, e.message(), e);
    }
  }

  /** Whether this host has the key, and can change the cluster's settings without dropping any. */
  boolean canSealSettings() throws IOException {
    SealedSettings sealed = SealedSettings.of(store.records(), machine.keyFile());
    return sealed.key().isPresent() && sealed.acceptedOver(settingsCopy()).refusal().isEmpty();
  }

  /**
   * Copies the cluster's settings, so that a new host has them at the first start of its daemon.
   * That daemon reports what is refused.
   */
  void takeSettings() throws IOException {
    SealedSettings.of(store.records(), machine.keyFile())
        .acceptedOver(settingsCopy())
        .settings()
        .remember(machine.settingsCopy(), store.path());
  }
}

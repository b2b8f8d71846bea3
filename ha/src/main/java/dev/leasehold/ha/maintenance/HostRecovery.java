// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.maintenance;

import dev.leasehold.cluster.KnownStore;
import dev.leasehold.cluster.Recovery;
import dev.leasehold.cluster.config.ClusterSettings;
import dev.leasehold.cluster.config.LeaseholdConfig;
import dev.leasehold.cluster.fault.LeaseFailure;
import dev.leasehold.cluster.host.HostSystem;
import dev.leasehold.cluster.key.ClusterKey;
import dev.leasehold.cluster.key.SealedSettings;
import dev.leasehold.cluster.state.Records;
import dev.leasehold.cluster.store.Claim;
import dev.leasehold.cluster.store.LeaseStore;
import dev.leasehold.cluster.store.LockspaceSnapshot;
import dev.leasehold.ha.host.GuestRecovery;
import dev.leasehold.ha.host.RestoredGuest;
import dev.leasehold.ha.host.RestoredLease;
import dev.leasehold.ha.host.ThisMachine;
import dev.leasehold.ha.record.GuestStore;
import dev.leasehold.ondisk.HostNames;
import dev.leasehold.ondisk.LeaderRecord;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.ondisk.LockspaceIdentity;
import dev.leasehold.storage.Reason;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import java.util.UUID;
import java.util.function.Consumer;
import java.util.stream.Stream;

/**
 * Brings this host back into its cluster after the lease store was lost, restored or rolled back
 * (docs/guide/recovery.md). Call {@link #diagnose}, {@link #plan} and {@link #carryOut} in this
 * order. Only the last one changes anything. All block on storage.
 */
public final class HostRecovery {
  /**
   * The host that is recovered.
   *
   * @param name the name under which other hosts see this host
   * @param state its state directory
   * @param settingsCopy its copy of the cluster's settings
   */
  public record Host(
      HostSystem system, String name, Path state, Path keyFile, Records settingsCopy) {}

  /**
   * What has happened to the store.
   *
   * @param cause a clause whose subject is the store
   * @param lockspace empty if the store has lost its lockspace
   * @param begun the recovery that this host or another host has begun already
   */
  public record Damage(
      String cause, Optional<LockspaceSnapshot> lockspace, Optional<Recovery> begun) {
    /** Whether the other hosts have finished the recovery without this host. */
    boolean isFinished() {
      return begun.filter(it -> it.awaited().isEmpty()).isPresent();
    }
  }

  /**
   * What the recovery is going to do.
   *
   * @param records the records of guests; empty without a cluster key
   * @param hosts the hosts that the recovery awaits so far
   * @param done the names of this host, and the hosts that are confirmed as off
   */
  public record Steps(
      Damage damage,
      UUID cluster,
      Optional<GuestStore> records,
      GuestRecovery guests,
      List<RestoredGuest> examined,
      List<String> hosts,
      List<String> done) {
    /** Returns the hosts that the recovery awaits after these steps. */
    public List<String> awaited() {
      return hosts.stream().filter(it -> !done.contains(it)).toList();
    }
  }

  private final Host machine;
  private final LeaseholdConfig config;
  private final LeaseStore store;
  private final boolean isAskedFor;
  private final KnownStore known;

  /**
   * Prepares the recovery into a store.
   *
   * @param isAskedFor whether the administrator has said that the store is to be recovered
   */
  public HostRecovery(Host machine, LeaseholdConfig config, LeaseStore store, boolean isAskedFor) {
    this.machine = machine;
    this.config = config;
    this.store = store;
    this.isAskedFor = isAskedFor;
    KnownStore here = new KnownStore(machine.system(), store);
    this.known = here.former().filter(_ -> here.identity().isEmpty() && isAskedFor).orElse(here);
  }

  /** Returns what this host remembers of its store, which may have had another path. */
  public KnownStore known() {
    return known;
  }

  /** Returns the store, and the former store if that had another path. */
  public List<LeaseStore> stores() {
    return known.store().path().equals(store.path())
        ? List.of(store)
        : List.of(store, known.store());
  }

  // ---- the diagnosis ----

  /**
   * Finds out what has happened to the store; empty if there is nothing to recover.
   *
   * @param isDaemonHealthy whether this host's daemon runs, and nothing keeps it from the store
   * @throws LeaseFailure if the store belongs to another cluster
   */
  public Optional<Damage> diagnose(boolean isDaemonHealthy)
      throws IOException, LeaseException, LeaseFailure {
    Optional<LockspaceSnapshot> found = store.hasLockspace() ? store.lockspace() : Optional.empty();
    Optional<Recovery> begun =
        found.isEmpty()
            ? Optional.empty()
            : Recovery.of(store, found.get().identity()).filter(this::concernsThisHost);
    Optional<String> cause =
        begun.isPresent()
            ? Optional.of("was replaced or restored, and its recovery has begun")
            : cause(found, isDaemonHealthy);
    if (cause.isEmpty()) {
      return Optional.empty();
    }
    if (found.isPresent() && known.clusterId().filter(id -> !found.get().has(id)).isPresent()) {
      throw LeaseFailure.unavailable(
          "%s has the lockspace of another cluster than this host's\nMount the right storage. If this host is to join that cluster, first run: %s"
              .formatted(store.path(), KnownStore.FORGET));
    }
    return Optional.of(new Damage(cause.get(), found, begun));
  }

  /**
   * Whether this host has yet to take part in a recovery, or that recovery still awaits a host. A
   * recovery that is older than the lockspace which this host remembers does not count, because a
   * rollback has brought its record back.
   */
  private boolean concernsThisHost(Recovery recovery) {
    int age =
        known
            .identity()
            .map(it -> Long.compare(recovery.identity().createdAt(), it.createdAt()))
            .orElse(0);
    return age > 0 || (age == 0 && !recovery.awaited().isEmpty());
  }

  /** Says what has happened to the store; empty if there is nothing to recover. */
  private Optional<String> cause(Optional<LockspaceSnapshot> found, boolean isDaemonHealthy)
      throws LeaseException {
    if (known.identity().isPresent()) {
      if (found.isEmpty()) {
        return Optional.of(
            "has lost its lockspace: its storage is new, or was restored without the leases");
      }
      if (known.isCopy(store)) {
        return Optional.of(
            "is a copy of the one that this host has used, as after a restore from a backup");
      }
      if (!known.identity().equals(found.get().identity()) || known.isRolledBack()) {
        return Optional.of("was rolled back to an earlier state");
      }
    }
    return Optional.of("is to be recovered, as --recover asks")
        .filter(_ -> isAskedFor && !isDaemonHealthy);
  }

  // ---- the plan ----

  /**
   * Examines the guests, and finds the hosts that must take part.
   *
   * @param off the hosts whose power the administrator has confirmed as off
   * @param scratch an empty directory, which must exist until the steps are carried out
   * @throws LeaseFailure if this host lacks the cluster key
   */
  public Steps plan(Damage damage, List<String> off, Path scratch)
      throws IOException, LeaseFailure {
    Optional<LockspaceSnapshot> found = damage.lockspace();
    Optional<LockspaceIdentity> identity = found.flatMap(LockspaceSnapshot::identity);
    UUID cluster =
        identity.map(LockspaceIdentity::id).or(known::clusterId).orElseGet(UUID::randomUUID);
    Optional<GuestStore> records = records(machine.state(), cluster);
    if (records.isEmpty()
        && found.isPresent()
        && GuestStore.hasGuests(store.guestRecords(Claim.Source.NONE))) {
      throw LeaseFailure.unavailable(
          "this host lacks the cluster key, which opens the restored records\nRestore %s from your backup, or run: %s"
              .formatted(machine.keyFile(), ClusterKey.FETCH));
    }
    String id =
        ThisMachine.hasId(machine.state())
            ? ThisMachine.of(machine.state(), config, machine.system().networkCards()).id()
            : "new";
    GuestRecovery guests =
        new GuestRecovery(
            config,
            machine.state(),
            id,
            Path.of(store.path()),
            records.filter(_ -> found.isPresent()),
            records(scratch, cluster)
                .map(GuestStore::ignoringOtherHosts)
                .filter(_ -> found.isPresent()));
    boolean hasOtherBackup = known.isUnusedSinceRecovery() && !known.identity().equals(identity);
    List<RestoredLease> leases = found.isPresent() ? RestoredLease.allIn(store) : List.of();
    return new Steps(
        damage,
        cluster,
        records,
        guests,
        guests.examine(leases, damage.isFinished(), hasOtherBackup),
        damage.begun().map(Recovery::awaited).orElseGet(() -> formerHosts(found)),
        Stream.concat(ownNames().stream(), off.stream()).toList());
  }

  private Optional<GuestStore> records(Path state, UUID cluster) {
    return Optional.of(machine.keyFile())
        .filter(ClusterKey::exists)
        .map(key ->
            new GuestStore(
                store.guestRecords(Claim.Source.NONE), key, state, () -> Optional.of(cluster)));
  }

  private List<String> ownNames() {
    return Stream.concat(known.ownName().stream(), Stream.of(machine.name())).distinct().toList();
  }

  private List<String> formerHosts(Optional<LockspaceSnapshot> found) {
    List<String> restored =
        HostNames.ofCluster(
            found.stream().flatMap(it -> it.members().stream()).map(LeaderRecord::resourceName));
    return Stream.of(ownNames(), known.hosts(), restored)
        .flatMap(List::stream)
        .distinct()
        .sorted()
        .toList();
  }

  // ---- the changes ----

  /**
   * Recovers this host, and returns the hosts that have yet to rejoin. This host's daemon and its
   * guests must be stopped, and the store must have a lockspace. Unless the recovery has begun
   * already, no host may renew in the {@link #stores}.
   *
   * @param warning takes lines for the administrator
   */
  public List<String> carryOut(Steps steps, Consumer<String> warning)
      throws IOException, LeaseException, LeaseFailure {
    Optional<Recovery> begun = steps.damage().begun();
    boolean isFinished = steps.damage().isFinished();
    ClusterSettings settings =
        Stream.of(known.store().path(), config.diskLeaseDir(), store.path())
            .map(path -> ClusterSettings.remembered(machine.settingsCopy(), path))
            .filter(it -> !it.equals(ClusterSettings.NONE))
            .findFirst()
            .orElse(ClusterSettings.NONE);
    Recovery recovery = begun.isPresent() ? begun.get() : begin(steps.hosts());
    if (!isFinished) {
      restoreSettings(settings, steps.records(), begun.isEmpty(), warning);
    }
    for (RestoredGuest guest : steps.examined()) {
      steps.guests().treat(guest, isFinished, machine.system().clock().wallTime(), warning);
    }
    if (steps.records().isPresent()) {
      steps.records().get().acceptRestored();
    }
    if (steps.awaited().isEmpty() && !isFinished) {
      steps.guests().acceptFiles(steps.examined());
    }
    recovery.rejoin(machine.system(), store);
    return recovery.without(steps.done(), store).awaited();
  }

  private Recovery begin(List<String> hosts) throws IOException, LeaseException, LeaseFailure {
    if (Recovery.of(store, store.lockspace().flatMap(LockspaceSnapshot::identity))
        .filter(this::concernsThisHost)
        .isPresent()) {
      throw new IOException("another host has begun the recovery meanwhile");
    }
    return Recovery.begin(machine.system(), store, hosts);
  }

  /**
   * Keeps this host's settings for the recovered store. The first host also writes its settings and
   * policies there, because they are at least as new as the restored ones.
   */
  private void restoreSettings(
      ClusterSettings settings,
      Optional<GuestStore> records,
      boolean isFirst,
      Consumer<String> warning)
      throws IOException {
    if (!settings.equals(ClusterSettings.NONE)) {
      settings.remember(machine.settingsCopy(), store.path());
      if (isFirst) {
        SealedSettings.of(store.records(), machine.keyFile()).restore(settings);
      }
    }
    try {
      if (records.isPresent() && isFirst) {
        for (String subject : records.get().policies().keySet()) {
          records.get().change(subject, it -> it);
        }
      }
    } catch (IOException e) {
      // A lease device takes new records only from a daemon that has joined.
      warning.accept(
          "the hosts keep their HA settings, but a new host lacks them until you repeat your"
              + " \"leasehold ha\" commands: "
              + Reason.of(e));
    }
  }
}

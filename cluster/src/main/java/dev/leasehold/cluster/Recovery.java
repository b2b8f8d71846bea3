// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster;

import dev.leasehold.cluster.config.LeaseholdConfig;
import dev.leasehold.cluster.fault.LeaseFailure;
import dev.leasehold.cluster.host.HostSystem;
import dev.leasehold.cluster.naming.LeaseName;
import dev.leasehold.cluster.state.DamagedRecordException;
import dev.leasehold.cluster.state.Fields;
import dev.leasehold.cluster.state.RecordKind;
import dev.leasehold.cluster.store.LeaseStore;
import dev.leasehold.cluster.store.LockspaceSnapshot;
import dev.leasehold.cluster.store.StoreEntry;
import dev.leasehold.lease.FencedHost;
import dev.leasehold.lease.Pause;
import dev.leasehold.lease.Timing;
import dev.leasehold.ondisk.HostNames;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.ondisk.LockspaceIdentity;
import dev.leasehold.ondisk.SafeText;
import dev.leasehold.ondisk.ShellWord;
import dev.leasehold.storage.BlockStore;
import dev.leasehold.storage.StorageException;
import java.io.IOException;
import java.time.Duration;
import java.util.Collection;
import java.util.List;
import java.util.Optional;

/**
 * The recovery of a lease store that was lost, restored from a backup or rolled back
 * (docs/decisions/0102-a-cluster-is-recovered-by-setup.md). The cluster keeps its id, and its
 * lockspace gets a new creation time, so each host refuses the store until it has {@linkplain
 * #rejoin rejoined}. No host joins while one is awaited, because that host may still run guests.
 *
 * <p>This is a record in the store. The methods block on storage.
 *
 * @param identity the identity of the recovered lockspace
 * @param fingerprint that of the recovered store; a copy of that store needs a recovery of its own
 * @param awaited the former hosts that have neither rejoined nor been confirmed as off
 */
public record Recovery(LockspaceIdentity identity, String fingerprint, List<String> awaited) {
  private static final String RECORD = "recovery";
  private static final RecordKind KIND = new RecordKind(RECORD, 1);

  /** Returns the command that recovers a store, for messages. */
  public static String command(String store) {
    return "leasehold setup --recover " + ShellWord.of(store);
  }

  private static Optional<Recovery> read(LeaseStore store) throws IOException {
    return store.records().read(RECORD, KIND, Recovery::decode);
  }

  private static Recovery decode(Fields fields) throws DamagedRecordException {
    return new Recovery(
        KnownStore.identityIn(fields), fields.text("fingerprint"), fields.all("awaited"));
  }

  /** Returns the recovery that has made a store what it is now, whether it is finished or not. */
  public static Optional<Recovery> of(LeaseStore store, Optional<LockspaceIdentity> found)
      throws IOException {
    try {
      return read(store)
          .filter(it ->
              found.equals(Optional.of(it.identity))
                  && it.fingerprint.equals(store.fingerprint().orElse("")));
    } catch (DamagedRecordException e) {
      return Optional.empty();
    }
  }

  /** Fails while a recovery of the store awaits a host. */
  public static void requireFinished(LeaseStore store) throws LeaseFailure, IOException {
    List<String> hosts;
    try {
      hosts = read(store).map(Recovery::awaited).orElse(List.of());
    } catch (DamagedRecordException e) {
      throw LeaseFailure.unavailable(
          "%s is damaged; end all guests, and run on each host: %s"
              .formatted(store.records().describe(RECORD), command(store.path())));
    }
    if (!hosts.isEmpty()) {
      throw LeaseFailure.unavailable(
          "the recovery of the cluster waits for %s. Run there: %s. For a host whose power is off, run that here with: --off %s"
              .formatted(
                  SafeText.clean(String.join(", ", hosts)),
                  command(store.path()),
                  ShellWord.of(SafeText.clean(hosts.getFirst()))));
    }
  }

  /** Names a host that renews its lease in a store. Blocks for as long as a renewal may take. */
  public static Optional<String> liveHost(
      HostSystem host, LeaseStore store, Timing timing, Pause pause) throws LeaseException {
    HeartbeatMonitor monitor = new HeartbeatMonitor(store, host, timing);
    while (true) {
      List<HeartbeatMonitor.Sighting> hosts = monitor.poll();
      Optional<String> live =
          hosts.stream()
              .filter(it -> it.heartbeat().wasSeen())
              .map(it -> HostNames.displayName(it.record().resourceName()))
              .findFirst();
      long now = host.clock().bootNanos();
      if (live.isPresent()
          || hosts.stream()
              .allMatch(it ->
                  now - it.renewed() > FencedHost.interval(it.record().ioTimeout()).toNanos())) {
        return live;
      }
      boolean _ = pause.sleep(Duration.ofSeconds(1));
    }
  }

  /**
   * Creates the lockspace of a store that has none. Leases that were restored without their
   * lockspace are removed.
   */
  public static void createLockspace(
      LeaseStore store, LeaseStore.FirstLockspace first, LeaseholdConfig config)
      throws LeaseFailure, LeaseException, StorageException, IOException {
    if (store.supports(LeaseStore.Use.WITHOUT_DAEMON) && store.absence().isEmpty()) {
      for (String lease : store.leases()) {
        removeLease(store, lease);
      }
    }
    store.initialize(first, config, _ -> {});
  }

  /**
   * Begins the recovery of a store in which no host renews. A call that is interrupted can be
   * repeated.
   *
   * @param hosts all former hosts, including this one
   */
  public static Recovery begin(HostSystem host, LeaseStore store, List<String> hosts)
      throws IOException, LeaseException, LeaseFailure {
    LockspaceSnapshot found =
        store
            .lockspace()
            .orElseThrow(() -> new IOException("there is no lockspace in " + store.path()));
    long now =
        Math.max(
            host.clock().wallTime().getEpochSecond(),
            found.identity().map(it -> it.createdAt() + 1).orElse(0L));
    LockspaceIdentity identity =
        new LockspaceIdentity(
            found.identity().map(LockspaceIdentity::id).orElseGet(host::randomId), now);
    Recovery begun = new Recovery(identity, store.fingerprint().orElse(""), hosts);
    begun.write(store);
    store.records().remove(StoreSwitch.SUCCESSOR);
    store.reset(found, identity);
    return begun;
  }

  private static void removeLease(LeaseStore store, String lease)
      throws LeaseException, StorageException, IOException {
    if (store.inspect(lease).filter(it -> it.content() != StoreEntry.Content.OTHER).isPresent()) {
      try (BlockStore file = store.open(lease, Duration.ofSeconds(10))) {
        store.unlink(lease, file);
      }
    }
  }

  /**
   * Makes this host accept the recovered store. It keeps its host id, and forgets what it has seen
   * there.
   */
  public void rejoin(HostSystem host, LeaseStore store) throws IOException {
    for (String topic : List.of(LastSeen.TOPIC, StoreOutagePort.TOPIC)) {
      for (String name : host.memory(topic).names(LeaseName.ofPath(store.path()))) {
        host.memory(topic).remove(name);
      }
    }
    Optional<String> fault = new KnownStore(host, store).rememberIdentity(identity, List.of());
    if (fault.isPresent()) {
      throw new IOException(fault.get());
    }
  }

  /**
   * Stops awaiting these hosts, and returns the recovery after that. If two hosts call this at
   * once, one of them may stay awaited.
   */
  public Recovery without(Collection<String> hosts, LeaseStore store) throws IOException {
    Recovery now =
        of(store, Optional.of(identity))
            .orElseThrow(
                () -> new IOException("another host has begun the recovery at the same time"));
    Recovery next =
        new Recovery(
            identity, fingerprint, now.awaited.stream().filter(it -> !hosts.contains(it)).toList());
    if (!next.equals(now)) {
      next.write(store);
    }
    return next;
  }

  private void write(LeaseStore store) throws IOException {
    Fields fields = new Fields().put("identity", identity.id()).put("made", identity.createdAt());
    fields.put("fingerprint", fingerprint).putAll("awaited", awaited);
    store.records().replace(RECORD, KIND.encode(fields));
  }
}

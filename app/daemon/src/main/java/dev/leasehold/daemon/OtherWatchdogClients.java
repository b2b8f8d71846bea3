// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon;

import dev.leasehold.cluster.OutageStanding;
import dev.leasehold.cluster.naming.DiskFacts;
import dev.leasehold.engine.LockspaceSpec;
import dev.leasehold.engine.LockspaceView;
import dev.leasehold.linux.Mounts;
import dev.leasehold.linux.watchdog.Wdmd;
import dev.leasehold.ondisk.HostNames;
import java.io.IOException;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.function.Function;

/**
 * The users of this host's watchdog whose leases no promise prolongs. In a storage outage each of
 * them can have the host reset, and the other hosts then lose its promise and stop their guests,
 * too (docs/guide/outages.md). Immutable.
 *
 * @param ofWdmd the clients of wdmd other than this daemon; wdmd does not know their storage
 * @param lockspaces the lockspaces of this daemon that have sanlock's format
 * @param storages identifies the storage of each lockspace by its path, as far as that is known
 */
record OtherWatchdogClients(
    List<Wdmd.ArmedClient> ofWdmd, List<LockspaceSpec> lockspaces, Map<String, String> storages) {

  static final OtherWatchdogClients NONE = new OtherWatchdogClients(List.of(), List.of(), Map.of());

  /** How many clients are named. */
  private static final int MOST_NAMED = 3;

  /** Finds the clients. May wait for wdmd, but for no storage. */
  static OtherWatchdogClients find(DaemonContext context, List<OutageStanding> stores) {
    Map<String, String> storePaths = new HashMap<>();
    List<String> prolonged = new ArrayList<>();
    for (OutageStanding standing : stores) {
      storePaths.put(standing.store().lockspacePath(), standing.store().path());
      if (standing.view().hasLeaseholdFormat()) {
        prolonged.add(standing.store().lockspacePath());
      }
    }
    if (prolonged.isEmpty()) {
      return NONE;
    }
    // The lockspaces are listed before and after wdmd is asked, so that a lockspace which is being
    // joined or left is not taken for another client.
    Set<LockspaceSpec> own = new LinkedHashSet<>(lockspacesOf(context));
    List<Wdmd.ArmedClient> armed = armedClients(context);
    own.addAll(lockspacesOf(context));
    return of(
        armed,
        context.watchdog().protects() ? List.copyOf(own) : List.of(),
        prolonged,
        path -> storageOf(storePaths.getOrDefault(path, path), Mounts.own()));
  }

  /**
   * Picks the other clients.
   *
   * @param armed all armed clients of wdmd
   * @param own the lockspaces for which this daemon uses the watchdog
   * @param prolonged the paths of those lockspaces that have Leasehold's format
   * @param storageOf identifies the storage of a lockspace by its path
   */
  static OtherWatchdogClients of(
      List<Wdmd.ArmedClient> armed,
      List<LockspaceSpec> own,
      List<String> prolonged,
      Function<String, Optional<String>> storageOf) {
    List<String> ownTests = own.stream().map(LockspaceSpec::watchdogTest).toList();
    List<LockspaceSpec> unprolonged =
        own.stream().filter(spec -> !prolonged.contains(spec.path())).toList();
    Map<String, String> storages = new HashMap<>();
    if (!unprolonged.isEmpty()) {
      own.forEach(
          spec -> storageOf.apply(spec.path()).ifPresent(it -> storages.put(spec.path(), it)));
    }
    return new OtherWatchdogClients(
        armed.stream().filter(client -> !ownTests.contains(client.name())).toList(),
        unprolonged,
        Map.copyOf(storages));
  }

  private static List<LockspaceSpec> lockspacesOf(DaemonContext context) {
    return context.manager().lockspaces().all().stream().map(LockspaceView::spec).toList();
  }

  private static List<Wdmd.ArmedClient> armedClients(DaemonContext context) {
    try {
      return Wdmd.armedClients(context.kept().sockets(), Wdmd.SOCKET);
    } catch (IOException e) {
      return List.of(); // Most hosts have no wdmd.
    }
  }

  /** Identifies the NFS server, the file system or the volume group of a path. */
  static Optional<String> storageOf(String path, Mounts mounts) {
    return mounts
        .above(path)
        .flatMap(
            mount ->
                mount.point().equals("/dev")
                    ? new DiskFacts().storage(path)
                    : mount
                        .option("addr")
                        .filter(_ -> mount.isNfs())
                        .or(() -> Optional.of(mount.device())));
  }

  /**
   * Says who can have this host reset during an outage of a store, and what to do.
   *
   * @param lockspacePath the lockspace of that store
   */
  Optional<String> obstacleTo(String lockspacePath) {
    List<String> names = new ArrayList<>();
    ofWdmd.forEach(client -> names.add(nameOf(client)));
    String storage = storages.get(lockspacePath);
    for (LockspaceSpec spec : lockspaces) {
      if (storage != null && storage.equals(storages.get(spec.path()))) {
        names.add("the lockspace %s at %s".formatted(spec.name(), spec.path()));
      }
    }
    if (names.isEmpty()) {
      return Optional.empty();
    }
    String named = String.join(", ", names.subList(0, Math.min(names.size(), MOST_NAMED)));
    return Optional.of(
        ("the watchdog also guards %s%s, whose leases expire in an outage; it may then reset this"
                + " host, which stops the guests of all hosts. Restart a run as root, so that the"
                + " daemon holds its leases; end any other client, or keep it on other storage")
            .formatted(named, names.size() > MOST_NAMED ? " and more" : ""));
  }

  private static String nameOf(Wdmd.ArmedClient client) {
    return HostNames.isRun(client.name())
        ? "\"leasehold run\" (pid %d)".formatted(client.pid())
        : "wdmd's client %s (pid %d)".formatted(client.name(), client.pid());
  }
}

// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.outage;

import dev.leasehold.cluster.OutageStanding;
import dev.leasehold.cluster.config.StoreAddress;
import dev.leasehold.daemon.service.DaemonContext;
import dev.leasehold.engine.LockspaceSpec;
import dev.leasehold.engine.LockspaceView;
import dev.leasehold.linux.Mounts;
import dev.leasehold.linux.watchdog.Wdmd;
import dev.leasehold.ondisk.HostNames;
import java.io.IOException;
import java.net.SocketTimeoutException;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Stream;

/**
 * Finds the users of this host's watchdog whose leases no promise prolongs. In a storage outage
 * each of them can have the host reset, and the other hosts then lose its promise and stop their
 * guests, too (docs/guide/outages.md).
 *
 * <p>A host cannot prove that two paths lead to different storage systems: two volume groups may
 * lie on one SAN, and one NAS may have two addresses. So every such lockspace is named. It is an
 * obstacle unless the mounts suggest separate systems, and is worth a note otherwise.
 *
 * <p>One task calls {@link #poll}. The other methods answer from memory, on any thread.
 */
public final class OtherWatchdogClients {
  /** How many clients are named. */
  private static final int MAX_NAMED = 3;

  /**
   * What this class reads of the host: the daemon's lockspaces, wdmd's clients and the mounts. No
   * method waits for the shared storage.
   */
  interface ClientsPort {
    /** The lockspaces for which this daemon uses the watchdog. */
    List<LockspaceSpec> guardedLockspaces();

    /**
     * Asks wdmd for its armed clients.
     *
     * @throws SocketTimeoutException if wdmd runs, but does not answer in time
     * @throws IOException if wdmd does not run
     */
    List<Wdmd.ArmedClient> clientsOfWdmd() throws IOException;

    /** Reads the mount table. */
    Mounts mounts();
  }

  /**
   * The result of a poll.
   *
   * @param ofWdmd the clients of wdmd other than this daemon; wdmd does not know their storage
   * @param lockspaces the lockspaces of this daemon that have sanlock's format
   * @param nfsServers the address of the server of each lockspace on NFS, by the lockspace's path
   */
  private record Found(
      List<Wdmd.ArmedClient> ofWdmd,
      List<LockspaceSpec> lockspaces,
      Map<String, String> nfsServers) {

    /** Whether both paths are on one NFS server, or neither of them is on NFS. */
    boolean seemToShareStorage(String path, String otherPath) {
      return Objects.equals(nfsServers.get(path), nfsServers.get(otherPath));
    }
  }

  private final ClientsPort port;
  private volatile Optional<Found> found = Optional.empty();

  OtherWatchdogClients(ClientsPort port) {
    this.port = port;
  }

  /** Returns the finder for a real daemon. */
  public static OtherWatchdogClients of(DaemonContext context) {
    return new OtherWatchdogClients(
        new ClientsPort() {
          @Override
          public List<LockspaceSpec> guardedLockspaces() {
            // One unguarded lockspace makes protects() false, although the watchdog may still be
            // armed for this daemon's other lockspaces.
            return context.watchdog().protects() || context.watchdog().armed() > 0
                ? context.lockspaces().stream().map(LockspaceView::spec).toList()
                : List.of();
          }

          @Override
          public List<Wdmd.ArmedClient> clientsOfWdmd() throws IOException {
            return Wdmd.armedClients(context.kept().sockets(), Wdmd.SOCKET);
          }

          @Override
          public Mounts mounts() {
            return Mounts.own();
          }
        });
  }

  /**
   * Finds the clients anew, if the store has Leasehold's format. If wdmd answers late, the last
   * result stays.
   *
   * @param store empty unless this host has a delta lease in the store
   */
  public void poll(Optional<OutageStanding> store) {
    if (store.filter(it -> it.view().hasLeaseholdFormat()).isEmpty()) {
      return;
    }
    // The lockspaces are listed before and after wdmd is asked, so that a lockspace which is being
    // joined or left is not taken for another client.
    Set<LockspaceSpec> own = new LinkedHashSet<>(port.guardedLockspaces());
    List<Wdmd.ArmedClient> armed;
    try {
      armed = port.clientsOfWdmd();
    } catch (SocketTimeoutException e) {
      return;
    } catch (IOException e) {
      armed = List.of(); // Most hosts have no wdmd.
    }
    own.addAll(port.guardedLockspaces());
    List<String> ownTests = own.stream().map(LockspaceSpec::watchdogTest).toList();
    List<LockspaceSpec> unprolonged =
        own.stream().filter(spec -> !StoreAddress.isStore(spec.name().toString())).toList();
    found =
        Optional.of(
            new Found(
                armed.stream().filter(client -> !ownTests.contains(client.name())).toList(),
                unprolonged,
                unprolonged.isEmpty() ? Map.of() : nfsServersOf(own)));
  }

  private Map<String, String> nfsServersOf(Set<LockspaceSpec> lockspaces) {
    Mounts mounts = port.mounts();
    Map<String, String> servers = new HashMap<>();
    for (LockspaceSpec spec : lockspaces) {
      mounts
          .above(spec.path())
          .filter(Mounts.Mount::isNfs)
          .flatMap(mount -> mount.option("addr"))
          .ifPresent(address -> servers.put(spec.path(), address));
    }
    return servers;
  }

  /** Whether a poll has had a result. Until then, no client is named. */
  boolean areKnown() {
    return found.isPresent();
  }

  /**
   * Says who can have this host reset during an outage of a store, and what to do.
   *
   * @param lockspacePath the lockspace of that store
   */
  Optional<String> obstacleTo(String lockspacePath) {
    return found.flatMap(last -> obstacleTo(lockspacePath, last));
  }

  private static Optional<String> obstacleTo(String lockspacePath, Found last) {
    List<String> remedies = new ArrayList<>();
    if (last.ofWdmd().stream().anyMatch(client -> HostNames.isRun(client.name()))) {
      remedies.add("start each run again as root, so that the daemon holds its leases");
    }
    if (last.ofWdmd().stream().anyMatch(client -> !HostNames.isRun(client.name()))) {
      remedies.add("end each such client of wdmd");
    }
    List<LockspaceSpec> near =
        last.lockspaces().stream()
            .filter(spec -> last.seemToShareStorage(spec.path(), lockspacePath))
            .toList();
    if (!near.isEmpty()) {
      remedies.add(
          "unless such a lockspace is on another storage system, stop its users first, or convert"
              + " it if it is a lease store");
    }
    return named(
            Stream.concat(
                last.ofWdmd().stream().map(OtherWatchdogClients::nameOf),
                near.stream().map(OtherWatchdogClients::nameOf)))
        .map(names ->
            ("the watchdog also guards %s, whose leases expire in an outage; it may then reset"
                    + " this host, which stops the guests of all hosts. Before an outage, %s")
                .formatted(names, String.join("; ", remedies)));
  }

  /**
   * Names the lockspaces that seem to be on other storage than a store, and says what follows if
   * they are not.
   *
   * @param lockspacePath the lockspace of that store
   */
  Optional<String> noteOn(String lockspacePath) {
    return found
        .flatMap(last ->
            named(
                last.lockspaces().stream()
                    .filter(spec -> !last.seemToShareStorage(spec.path(), lockspacePath))
                    .map(OtherWatchdogClients::nameOf)))
        .map(names ->
            "the watchdog may reset this host if the outage also hits the storage of " + names);
  }

  /** Lists the first few names; empty if there is none. */
  private static Optional<String> named(Stream<String> names) {
    List<String> all = names.toList();
    String first = String.join(", ", all.subList(0, Math.min(all.size(), MAX_NAMED)));
    return Optional.of(all.size() > MAX_NAMED ? first + " and more" : first)
        .filter(_ -> !all.isEmpty());
  }

  private static String nameOf(LockspaceSpec lockspace) {
    return "the lockspace %s at %s".formatted(lockspace.name(), lockspace.path());
  }

  private static String nameOf(Wdmd.ArmedClient client) {
    return HostNames.isRun(client.name())
        ? "\"leasehold run\" (pid %d)".formatted(client.pid())
        : "wdmd's client %s (pid %d)".formatted(client.name(), client.pid());
  }
}

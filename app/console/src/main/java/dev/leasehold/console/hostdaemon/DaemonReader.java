// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.console.hostdaemon;

import dev.leasehold.cluster.config.StoreAddress;
import dev.leasehold.cluster.store.LeaseStore;
import dev.leasehold.console.HostPorts;
import dev.leasehold.console.disk.LeaseDirectory;
import dev.leasehold.console.report.Report;
import dev.leasehold.engine.HostState;
import dev.leasehold.ondisk.Geometry;
import dev.leasehold.ondisk.Name;
import dev.leasehold.sanlock.client.ClientTimeouts;
import dev.leasehold.sanlock.client.SanlockClient;
import dev.leasehold.sanlock.client.SanlockException;
import dev.leasehold.sanlock.wire.WireHost;
import dev.leasehold.sanlock.wire.WireState;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;

/**
 * Asks a daemon for its STATUS (docs/spec/wire.md 4.21 – 4.23), and Leasehold's daemon for its
 * report.
 */
public final class DaemonReader {
  private static final Name LOCKSPACE = Name.of(LeaseDirectory.LOCKSPACE);

  /** The bits of a host's flags that hold its state. */
  private static final int STATE = 0xF;

  private final Path socket;
  private final Duration limit;
  private final SanlockClient client;

  /**
   * Creates a reader for the daemon at a socket.
   *
   * @param limit the timeout of each request; a healthy daemon answers at once
   */
  public DaemonReader(Path socket, Duration limit) {
    this.socket = socket;
    this.limit = limit;
    this.client = SanlockClient.at(socket).with(ClientTimeouts.all(limit));
  }

  /** Reads the state of the daemon, and of its lockspace in this directory. */
  public DaemonReport read(LeaseDirectory directory) throws IOException, SanlockException {
    DaemonSocket.requireDaemon(socket, limit);
    List<WireState> status = client.status(0);
    long bootNanos = HostPorts.clock().bootNanos();
    DaemonWords words = new DaemonWords(status, Duration.ofNanos(bootNanos).toSeconds());
    Optional<WireState> here = of(directory, words).filter(one -> !one.word("list").equals("add"));
    Name name = Name.of(directory.lockspace());
    Optional<Report> report =
        words.isLeasehold()
            ? Optional.of(ReportSocket.read(ReportSocket.beside(socket), limit))
            : Optional.empty();
    return new DaemonReport(
        words.hostName(),
        words.watchdog(report.flatMap(it -> it.host().watchdogOff())),
        words.lockspaces().stream().map(words::space).toList(),
        here.map(words::space),
        here.isPresent() ? hosts(words, name) : Map.of(),
        here.isPresent() ? words.held(name) : List.of(),
        words.resumed(),
        directory.lockspacePath(),
        report,
        bootNanos);
  }

  /**
   * Reads only the lockspace in this directory, in any state. This is faster than {@link #read}.
   */
  public Optional<DaemonSpace> space(LeaseDirectory directory)
      throws IOException, SanlockException {
    DaemonSocket.requireDaemon(socket, limit);
    DaemonWords words = withoutResources();
    return of(directory, words).map(words::space);
  }

  /**
   * Returns the sector and alignment sizes of the lockspace in this directory, if the daemon has
   * that lockspace.
   */
  public Optional<Geometry> geometry(LeaseDirectory directory)
      throws IOException, SanlockException {
    return of(directory, withoutResources()).flatMap(DaemonWords::geometry);
  }

  /** Reads the status without the resources, of which there may be many. */
  private DaemonWords withoutResources() throws IOException, SanlockException {
    List<WireState> status = client.status(WireState.LOCKSPACE);
    return new DaemonWords(status, Duration.ofNanos(HostPorts.clock().bootNanos()).toSeconds());
  }

  private static Optional<WireState> of(LeaseDirectory directory, DaemonWords words) {
    return words.lockspaces().stream()
        .filter(one -> one.name().sameName(Name.of(directory.lockspace())))
        .filter(one -> isSame(one, directory.lockspacePath()))
        .findFirst();
  }

  /** Returns the fields of the latest renewals of the primary lockspace, oldest first. */
  public List<Map<String, String>> renewals() throws IOException, SanlockException {
    return client.renewals(LOCKSPACE).stream().map(WireState::words).toList();
  }

  /**
   * Returns what the daemon has seen of the hosts; empty if it has not read their records yet, or
   * is just leaving the lockspace.
   */
  private Map<Long, DaemonSighting> hosts(DaemonWords words, Name name) throws IOException {
    try {
      List<Long> changing =
          client.hosts(name).stream()
              .filter(host -> (host.flags() & STATE) > HostState.UNKNOWN.number())
              .map(WireHost::hostId)
              .toList();
      Map<Long, DaemonSighting> hosts = new HashMap<>();
      for (Map.Entry<Integer, WireState> host : client.hostStatus(name).entrySet()) {
        long id = host.getKey();
        words
            .sighting(host.getValue().words(), changing.contains(id))
            .ifPresent(seen -> hosts.put(id, seen));
      }
      return Map.copyOf(hosts);
    } catch (SanlockException e) {
      return Map.of();
    }
  }

  /**
   * Whether a lockspace is the file {@code ours}. If its storage hangs, only paths are compared.
   */
  private static boolean isSame(WireState lockspace, String ours) {
    String path = lockspace.lockspace().orElseThrow().disk().path().toString();
    try {
      return path.equals(ours)
          || (!DaemonWords.hangs(lockspace) && isSameFile(Path.of(path), Path.of(ours)));
    } catch (IOException e) {
      return false;
    }
  }

  private static boolean isSameFile(Path theirs, Path ours) throws IOException {
    StoreAddress store = StoreAddress.primary(String.valueOf(ours.getParent()));
    // On a lease device the lockspace is no file, so the stores are compared instead.
    return Files.exists(ours)
        ? Files.isSameFile(theirs, ours)
        : Objects.equals(theirs.getFileName(), ours.getFileName())
            && LeaseStore.at(HostPorts.system(), store)
                .isAlsoAt(String.valueOf(theirs.getParent()));
  }
}

// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster;

import dev.leasehold.cluster.LastSeen.Renewal;
import dev.leasehold.engine.HostState;
import dev.leasehold.engine.HostView;
import dev.leasehold.engine.LockspaceView;
import dev.leasehold.lease.Member;
import dev.leasehold.storage.Reason;
import java.io.IOException;
import java.util.List;
import java.util.Optional;
import java.util.stream.Stream;

/**
 * Keeps the {@link LastSeen} of one store up to date. A renewal gets there only after eight io
 * timeouts: a file server that loses its last seconds in a power cut must not need a person.
 * Thread-safe.
 */
final class LastSeenKeeper {
  private final ClusterServices services;
  private final String store;
  private Optional<LastSeen> latest = Optional.empty();
  private Optional<LastSeen> written;

  /** The renewals that are written next, once they are old enough. */
  private List<Renewal> ageing = List.of();

  LastSeenKeeper(ClusterServices services, String store) {
    this.services = services;
    this.store = store;
    this.written = LastSeen.read(services.host(), store);
  }

  /** Notes the renewals and the names of the hosts that this host has just read in the store. */
  synchronized void observe(LockspaceView own, List<HostView> hosts, List<String> names) {
    Renewal mine =
        new Renewal(new Member(own.spec().hostId(), own.generation()), own.lastSuccess());
    Stream<Renewal> others =
        hosts.stream()
            .filter(it -> it.hostId() != own.spec().hostId() && it.state() == HostState.LIVE)
            .limit(LastSeen.MAX_HOSTS)
            .map(it -> new Renewal(it.member(), it.timestamp()));
    List<Renewal> renewals = Stream.concat(Stream.of(mine), others).toList();
    List<Renewal> certain = written.map(LastSeen::renewals).orElse(List.of());
    if (ageing.isEmpty() || !ageing.getFirst().member().equals(mine.member())) {
      ageing = renewals;
    } else if (mine.timestamp() - ageing.getFirst().timestamp() >= 8L * own.ioTimeout()) {
      certain = ageing;
      ageing = renewals;
    }
    boolean format = services.manager().outages().hasLeaseholdFormat(own.spec().name());
    List<String> kept = names.stream().limit(LastSeen.MAX_HOSTS).toList();
    latest = Optional.of(new LastSeen(kept, format, renewals));
    write(new LastSeen(kept, format, certain));
  }

  /**
   * Saves the newest renewals without the usual delay, because the running daemon has found its
   * delta lease overwritten.
   */
  synchronized void saveAfterOverwrite() {
    latest.ifPresent(this::write);
  }

  private void write(LastSeen next) {
    try {
      if (!written.equals(Optional.of(next))) {
        next.write(services.host(), store);
        written = Optional.of(next);
      }
    } catch (IOException e) {
      services.log().debug("a rollback of " + store + " may go unnoticed: " + Reason.of(e));
    }
  }
}

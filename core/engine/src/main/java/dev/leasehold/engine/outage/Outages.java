// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.engine.outage;

import dev.leasehold.engine.LockspaceSpec;
import dev.leasehold.lease.Member;
import dev.leasehold.ondisk.Name;
import java.util.List;
import java.util.Optional;
import java.util.function.Function;

/**
 * Keeping leases through an outage of the storage (docs/internals/outage-design.md). Thread-safe.
 */
public interface Outages {
  /**
   * From now on, the lockspace with this name and path uses this port. The lockspace may be joined
   * before or after this call. A lockspace without a port states no new terms, and is no witness.
   */
  void use(Name lockspace, String path, OutagePort port);

  /**
   * Makes this engine detect split storage (docs/internals/split-storage.md). Call this before any
   * lockspace is joined or resumed, so that a known split takes effect before the ports are there.
   *
   * @param notes gives the notes of a lockspace, without I/O; empty if it is not to be watched
   */
  void detectSplits(Function<LockspaceSpec, Optional<SplitNotes>> notes);

  /**
   * Handles a message from another host. Does no I/O.
   *
   * @return the answer to send back, if there is one
   */
  Optional<PromiseMessage> receive(Name lockspace, PromiseMessage message);

  /**
   * Declares that the disks of another host are wanted, for example for a failover. Until that host
   * renews again, it gets no promise beyond 8 io timeouts after its last renewal, unless this host
   * has recently lost the storage, too.
   */
  void want(Name lockspace, Member host);

  /**
   * Declares that this host is shutting down. From now on a host that asks during an outage gets a
   * farewell, also in a lockspace that cannot be left because its leases cannot be released.
   */
  void depart();

  /** This host's outage state; empty if it has no delta lease in the lockspace. Does no I/O. */
  Optional<OutageView> view(Name lockspace);

  /** Whether a lockspace has a {@link #view}, and has Leasehold's format. */
  default boolean hasLeaseholdFormat(Name lockspace) {
    return view(lockspace).filter(OutageView::hasLeaseholdFormat).isPresent();
  }

  /**
   * Whether all other hosts would wait for the long time if the host with this id died now: its
   * record names no live witness, or only witnesses that still doubt it. Does no I/O.
   */
  boolean lacksWitness(Name lockspace, long hostId);

  /**
   * Whether a host has fallen silent all at once: for some seconds its daemon has sent no datagram,
   * its kernel has answered no ping, and it has not renewed, while this host's renewals were
   * prompt. Any of the three ends that. It is a reason to fence the host, and no proof that the
   * host is off. Always false unless both hosts {@linkplain OutagePort#fences fence}. Does no I/O.
   */
  boolean isSilent(Name lockspace, Member host);

  /** The hosts that are asked for their renewals, by rising host id. Does no I/O. */
  List<PeerView> peers(Name lockspace);
}

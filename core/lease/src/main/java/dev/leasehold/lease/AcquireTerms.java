// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.lease;

import java.util.HashMap;
import java.util.Map;

/**
 * How a Paxos lease is to be acquired.
 *
 * @param mode exclusive or shared
 * @param set the further conditions and options, with their values
 */
public record AcquireTerms(HoldMode mode, Map<Term, Long> set) {
  /**
   * A condition or option of an acquisition. A term that is not set has the value 0 and no effect.
   */
  public enum Term {
    /** Refuse with ACQUIRE_LVER unless the lease has this version. */
    WANTED_LVER,
    /**
     * The num_hosts to set with the acquisition. It must be between our own host id and the lease's
     * max_hosts (else EINVAL). It must not be below the id of a live host that shares the lease
     * (else EINVAL, or EAGAIN for an exclusive acquisition). Changing it is safe only while no
     * other host competes for the lease.
     */
    NEW_NUM_HOSTS,
    /**
     * Fail with ACQUIRE_OWNED_RETRY instead of waiting until an unresponsive owner is provably
     * dead.
     */
    OWNER_NO_WAIT,
    /**
     * The lock value block will be used: refuse with EINVAL, before anything is written, where the
     * lease has no room for it.
     */
    LVB,
    /**
     * How many times a shared acquire is repeated while other hosts hold the lease for a moment
     * (sh_retries).
     */
    SHARED_RETRIES,
    /**
     * How many hosts the first read should cover, e.g. num_hosts as seen before. Only speed depends
     * on it.
     */
    EXPECTED_NUM_HOSTS,
    /**
     * Ballots scan only the sectors of hosts that exist, see {@link HostViews#census}. This affects
     * only speed, and pays off when many leases are taken at once.
     */
    CENSUS,
    /**
     * The owner is expected to convert the lease to shared mode. A shared acquisition waits for
     * that, and then needs no ballot, so the lease keeps its version ({@link HandoverShare}).
     */
    HANDOVER
  }

  /** Copies the map. */
  public AcquireTerms {
    set = Map.copyOf(set);
  }

  /** Returns terms without conditions, under which a shared acquire is retried 8 times. */
  public static AcquireTerms of(HoldMode mode) {
    return new AcquireTerms(mode, Map.of(Term.SHARED_RETRIES, 8L));
  }

  /** Returns a copy in which {@code term} has this value. */
  public AcquireTerms with(Term term, long value) {
    Map<Term, Long> more = new HashMap<>(set);
    more.put(term, value);
    return new AcquireTerms(mode, more);
  }

  /** Returns a copy in which {@code term}, a flag without a value, is switched on. */
  public AcquireTerms with(Term term) {
    return with(term, 1);
  }

  long get(Term term) {
    return set.getOrDefault(term, 0L);
  }

  boolean has(Term term) {
    return get(term) != 0;
  }
}

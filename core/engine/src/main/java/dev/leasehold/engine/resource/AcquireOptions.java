// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.engine.resource;

import dev.leasehold.engine.holder.HolderLabel;
import java.time.Duration;
import java.util.EnumSet;
import java.util.Optional;
import java.util.Set;

/**
 * The options of an acquire command.
 *
 * @param choices the deviations from the default behaviour
 * @param maxWait if present, a lease that is in use is tried again until this much boot time has
 *     passed, and no wait lasts longer
 * @param label if present, replaces the holder's label
 * @param progress is told what the command waits for
 */
public record AcquireOptions(
    Set<Choice> choices,
    Optional<Duration> maxWait,
    Optional<HolderLabel> label,
    AcquireProgress progress) {

  /** A deviation from the default behaviour. */
  public enum Choice {
    /** Read the lock value block with each lease (EINVAL where the area has no room for it). */
    LVB,
    /** Adopt an orphan of the same mode if there is one. */
    ORPHAN,
    /** Adopt only: ENOENT if there is no orphan. */
    ORPHAN_ONLY,
    /** Do not wait for a host that is not yet provably dead (ACQUIRE_OWNED_RETRY). */
    OWNER_NOWAIT,
    /**
     * A lease that the same process already holds in the same mode is granted again, without I/O,
     * instead of refused with EEXIST.
     */
    REENTRANT,
    /**
     * A refusal does not name the holder. Finding the holder costs a few reads, and a short wait if
     * the lease was acquired just now.
     */
    UNEXPLAINED,
    /**
     * The owners are expected to convert the leases to shared mode, as the source of a migration
     * does. A shared acquisition then takes one write, and gives the lease no new version.
     */
    HANDOVER
  }

  /** The default options: wait only for dead owners, as sanlock does. */
  public static final AcquireOptions DEFAULT =
      new AcquireOptions(Set.of(), Optional.empty(), Optional.empty(), AcquireProgress.SILENT);

  /** Copies the set. */
  public AcquireOptions {
    choices = Set.copyOf(choices);
  }

  boolean has(Choice choice) {
    return choices.contains(choice);
  }

  /** Returns a copy with one more choice. */
  public AcquireOptions with(Choice choice) {
    EnumSet<Choice> more = EnumSet.of(choice);
    more.addAll(choices);
    return new AcquireOptions(more, maxWait, label, progress);
  }

  /** Returns a copy that does not wait for owners that may be dead. */
  public AcquireOptions withoutWaiting() {
    return with(Choice.OWNER_NOWAIT);
  }

  /** Returns a copy that retries until {@code limit} has passed. */
  public AcquireOptions waitingUpTo(Duration limit) {
    return new AcquireOptions(choices, Optional.of(limit), label, progress);
  }

  /** Returns a copy that gives the holder this label. */
  public AcquireOptions named(HolderLabel name) {
    return new AcquireOptions(choices, maxWait, Optional.of(name), progress);
  }

  /** Returns a copy that reports its waits to {@code listener}. */
  public AcquireOptions reportingTo(AcquireProgress listener) {
    return new AcquireOptions(choices, maxWait, label, listener);
  }
}

// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.engine;

import dev.leasehold.engine.holder.HolderLabel;
import dev.leasehold.engine.holder.HolderSnapshot;
import dev.leasehold.engine.resource.AcquireRequest;
import dev.leasehold.engine.resource.Refusal;
import dev.leasehold.engine.resource.ResourceId;
import dev.leasehold.engine.spi.LateWriter;
import dev.leasehold.lease.Member;
import dev.leasehold.lease.OwnerWait;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.ondisk.Name;
import java.time.Duration;
import java.util.Optional;

/**
 * Told what happens. Each listener has a task and a queue of its own, so a slow one delays neither
 * the engine nor another listener; calls to one listener come one after the other, in order.
 *
 * <p>What it is told is a hint in good time, not the truth at the moment of the call: before a step
 * that needs the lease ask {@link Lockspaces#ensureValid}.
 */
public interface LeaseListener {

  /**
   * This host has a host id on the disk, and waits before it uses that. It may never come to it.
   */
  default void joining(LockspaceSpec lockspace, Member member) {}

  /** The lockspace is joined. */
  default void joined(LockspaceView lockspace) {}

  /**
   * The host lease of the program before this one is gone on with.
   *
   * @param away since its last renewal
   */
  default void resumed(LockspaceView lockspace, Duration away) {
    joined(lockspace);
  }

  /** It could not be joined; whoever asked for it is told as well. */
  default void joinFailed(LockspaceSpec lockspace, LeaseException why) {}

  /** A renewal succeeded. */
  default void renewed(Name lockspace, long timestamp) {}

  /**
   * A renewal failed; it is tried again.
   *
   * @param remaining how long the host lease is still good
   */
  default void renewalFailed(Name lockspace, LeaseException why, Duration remaining) {}

  /**
   * The leases of this lockspace will be lost soon: no renewal has succeeded for more than 4 io
   * timeouts (two in a row are missing), half of the time there is. Called once when that is found,
   * then every io timeout until a renewal succeeds or the lockspace is lost.
   *
   * @param remaining until they are lost; the time to stop work in good order
   */
  default void atRisk(Name lockspace, Duration remaining) {}

  /**
   * No renewal has succeeded, but the leases are good for longer all the same, because the other
   * hosts wait. Told about once a second for as long as that goes on; see {@link Outages#view}.
   */
  default void prolonged(Name lockspace) {}

  /**
   * Told instead of {@link #atRisk} while every witness promises to wait, so that the holders
   * outlive an outage of the storage.
   */
  default void survivesOutage(Name lockspace) {}

  /** A renewal succeeded after {@link #atRisk} or {@link #survivesOutage}. */
  default void outOfRisk(Name lockspace) {}

  /**
   * The leases of this lockspace are lost, for good. Holders are being stopped from now on; other
   * hosts may take the leases once the watchdog's fire time has passed as well.
   */
  default void lost(Name lockspace, LossReason reason, String words) {}

  /** The lockspace was left. */
  default void gone(Name lockspace) {}

  /** A host's state changed as far as the last look at the area shows. */
  default void hostChanged(Name lockspace, HostView host) {}

  /**
   * A holder was told to stop, because the leases of this lockspace are lost.
   *
   * @param action in words, e.g. "SIGTERM" or "killpath /usr/bin/x"
   */
  default void holderStopped(Name lockspace, HolderSnapshot holder, String action) {}

  /** A holder did not stop after 100 attempts; only its end or the watchdog helps now. */
  default void holderStuck(Name lockspace, int pid) {}

  /**
   * The leases of this lockspace are lost and a holder was stopped, but what it wrote may still
   * land, perhaps when another host has the lease already. The host stays under its watchdog until
   * it is proven that nothing can land; {@link #note} tells when that is so.
   *
   * @param writer who, and where
   * @param untilReset when the watchdog resets this host, unless that is proven before; empty if
   *     there is no watchdog
   */
  default void writesMayLand(Name lockspace, LateWriter writer, Optional<Duration> untilReset) {}

  /**
   * Somebody waits for a lease whose owner shows no sign of life and is not provably gone. Told
   * once a second for each such lease.
   *
   * @param who as he calls himself
   */
  default void ownerSilent(ResourceId lease, OwnerWait owner, HolderLabel who) {}

  /**
   * A lease was taken from a host that is gone and had not given it back. Told when the lease is
   * ours, also if the request as a whole is refused in the end because of another lease.
   */
  default void leaseTakenOver(TakeOver takeOver) {}

  /**
   * A request for leases was answered.
   *
   * @param refusal why; empty if all were granted
   * @param took from the call to the answer, of the boot-time clock
   */
  default void acquireEnded(AcquireRequest request, Optional<Refusal> refusal, Duration took) {}

  /** Something an administrator may want to read; one line. */
  default void note(String words) {}
}

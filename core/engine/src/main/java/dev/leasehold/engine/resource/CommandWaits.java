// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.engine.resource;

import dev.leasehold.engine.EnginePorts;
import dev.leasehold.engine.holder.HolderId;
import dev.leasehold.engine.holder.HolderTable;
import dev.leasehold.engine.port.Tasks;
import dev.leasehold.engine.spi.MemberLockspace;
import dev.leasehold.engine.spi.StopSwitch;
import dev.leasehold.lease.Clock;
import dev.leasehold.lease.OwnerWait;
import dev.leasehold.lease.Pause;
import dev.leasehold.ondisk.ErrorCode;
import java.time.Duration;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/**
 * Tracks every wait (for an owner, for a lease in use, or for a retry), and cancels it when the
 * engine stops, its holder ends, or its lockspace is lost. Thread-safe.
 */
final class CommandWaits {
  static final long NO_LIMIT = Long.MAX_VALUE;

  private final Clock clock;
  private final Tasks tasks;
  private final HolderTable holders;
  private final Tasks.Signal lockspaceEnded;
  private final Set<Wait> running = new LinkedHashSet<>();
  private volatile boolean stopped;

  CommandWaits(EnginePorts ports, HolderTable holders) {
    this.clock = ports.clock();
    this.tasks = ports.tasks();
    this.holders = holders;
    this.lockspaceEnded = tasks.newSignal();
  }

  /** Why a wait was cancelled. */
  enum Reason {
    /** The engine stops. */
    STOPPED(ErrorCode.EPERM, "the engine is being stopped"),
    /** The process or its connection has ended. */
    HOLDER_ENDED(ErrorCode.ENOTTY, "the process has ended meanwhile"),
    /** The lockspace has failed or is being removed. */
    LOCKSPACE_DEAD(ErrorCode.ENOSPC, "the lockspace has failed meanwhile"),
    /** Another lease of the same command was refused. */
    OTHER_REFUSED(ErrorCode.EPERM, "another lease of the request was refused"),
    /** The caller does not want to wait any longer. */
    TIMED_OUT(ErrorCode.ACQUIRE_OWNED_RETRY, "the time to wait is over"),
    /** The storage has split, so no wait can prove that the owner is gone. */
    STORAGE_SPLIT(ErrorCode.ACQUIRE_OWNED_RETRY, "the storage has split"),
    /** The owner's outage terms would make the wait last for many minutes. */
    OWNER_TAKES_LONG(ErrorCode.ACQUIRE_OWNED_RETRY, "its owner may be outliving a storage outage");

    final ErrorCode code;
    final String message;

    Reason(ErrorCode code, String message) {
      this.code = code;
      this.message = message;
    }
  }

  /**
   * Registers the waits of one command, until they are closed. They are cancelled at once if a
   * reason for that exists already.
   *
   * @param members the lockspaces that the command needs
   * @param deadline the boot-time nanoseconds at which the caller's wait times out, or {@link
   *     #NO_LIMIT}
   */
  Wait begin(HolderId holder, List<MemberLockspace> members, long deadline) {
    Wait wait = new Wait(holder, List.copyOf(members), deadline);
    synchronized (running) {
      running.add(wait);
    }
    if (stopped) {
      wait.cancel(Reason.STOPPED);
    }
    if (!holders.isAlive(holder)) {
      wait.cancel(Reason.HOLDER_ENDED);
    }
    if (members.stream().anyMatch(MemberLockspace::dead)) {
      wait.cancel(Reason.LOCKSPACE_DEAD);
    }
    return wait;
  }

  /** Cancels all current and future waits. */
  void stop() {
    stopped = true;
    cancel(wait -> true, Reason.STOPPED);
    lockspaceEnded.raise();
  }

  boolean stopped() {
    return stopped;
  }

  void holderEnded(HolderId holder) {
    cancel(wait -> wait.holder.equals(holder), Reason.HOLDER_ENDED);
  }

  /** Cancels the waits of all commands and background work in a lockspace that is dead. */
  void lockspaceDead(MemberLockspace lockspace) {
    cancel(wait -> wait.members.contains(lockspace), Reason.LOCKSPACE_DEAD);
    lockspaceEnded.raise();
  }

  private void cancel(Predicate<Wait> which, Reason reason) {
    List<Wait> found;
    synchronized (running) {
      found = running.stream().filter(which).toList();
    }
    found.forEach(wait -> wait.cancel(reason));
  }

  /**
   * A pause for background work. It is cancelled when the lockspace is dead or the engine stops.
   */
  Pause whileAlive(MemberLockspace member) {
    return new StopSwitch(clock, lockspaceEnded, () -> stopped || member.dead());
  }

  /** The waits of one command. The first reason for which they are cancelled is kept. */
  final class Wait implements Pause, AutoCloseable {
    private final HolderId holder;
    private final List<MemberLockspace> members;
    private final long deadline;
    private final StopSwitch stop = new StopSwitch(clock, tasks);
    private volatile @Nullable Reason reason;
    private volatile @Nullable OwnerWait lastSeen;

    private Wait(HolderId holder, List<MemberLockspace> members, long deadline) {
      this.holder = holder;
      this.members = members;
      this.deadline = deadline;
    }

    HolderId holder() {
      return holder;
    }

    void cancel(Reason why) {
      synchronized (this) {
        reason = reason == null ? why : reason;
      }
      stop.cancel();
    }

    /** Remembers which owner is being waited for, for the error message. */
    void observe(OwnerWait wait) {
      lastSeen = wait;
    }

    /** The last wait for an owner, if it was for this resource. */
    Optional<OwnerWait> lastWait(Resource resource) {
      return Optional.ofNullable(lastSeen)
          .filter(wait -> wait.leader().resourceName().sameName(resource.id().resource()));
    }

    /** Why the waits were cancelled; empty if they were not. */
    Optional<Reason> reason() {
      if (deadline != NO_LIMIT && clock.bootNanos() >= deadline) {
        cancel(Reason.TIMED_OUT);
      }
      return Optional.ofNullable(reason);
    }

    @Override
    public boolean isCancelled() {
      return reason().isPresent();
    }

    @Override
    public boolean sleep(Duration duration) {
      long left = deadline - clock.bootNanos();
      boolean slept = stop.sleep(Duration.ofNanos(Math.min(duration.toNanos(), left)));
      return slept && !isCancelled();
    }

    @Override
    public void close() {
      synchronized (running) {
        running.remove(this);
      }
    }
  }
}

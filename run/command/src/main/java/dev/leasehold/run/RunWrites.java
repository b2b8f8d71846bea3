// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.run;

import dev.leasehold.engine.port.Processes;
import dev.leasehold.engine.port.Processes.Handle;
import dev.leasehold.engine.port.Processes.ProcessId;
import dev.leasehold.linux.Threads;
import dev.leasehold.run.local.DiskBarrier;
import dev.leasehold.run.local.RunProcesses;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Collectors;

/**
 * Tracks the writes of a run's processes that may land after these have ended. The run's leases
 * must not be released earlier; the engine has the same rule for the holder itself. Thread-safe.
 */
final class RunWrites {
  private static final int END_POLLS = 20;
  private static final long END_POLL_MILLIS = 10;

  private final Processes processes;
  private final List<String> disks;
  private final Map<ProcessId, Handle> writers = new HashMap<>();
  private Optional<DiskBarrier> barrier = Optional.empty();

  /**
   * Creates a tracker.
   *
   * @param disks the disks that other hosts may write to once the leases are released; empty if the
   *     leases are for this machine alone
   */
  RunWrites(Processes processes, List<String> disks) {
    this.processes = processes;
    this.disks = List.copyOf(disks);
  }

  /** Whether the run has any disks whose writes must be tracked. */
  boolean hasDisks() {
    return !disks.isEmpty();
  }

  /** Starts to track where the found processes write, for as long as they live. */
  synchronized void note(RunProcesses.Found found) {
    if (!hasDisks()) {
      return;
    }
    for (Handle seen : found.alive()) {
      if (!writers.containsKey(seen.id())) {
        watch(seen.id());
      }
    }
    forgetSettled();
  }

  private void watch(ProcessId id) {
    try {
      processes.find(id).ifPresent(this::watch);
    } catch (RuntimeException e) {
      // For example, too many open files. The next scan tries again.
    }
  }

  private void watch(Handle handle) {
    handle.noteWrites();
    if (endedUnseen(handle)) {
      handle.close();
    } else {
      writers.put(handle.id(), handle);
    }
  }

  /**
   * Whether a process ended during its first examination, as a shell's short-lived children do.
   * Then nothing is known of its writes, as for a process that lives only between two scans. A
   * process that hangs while exiting is still tracked.
   */
  private static boolean endedUnseen(Handle handle) {
    for (int i = 0; i < END_POLLS && handle.alive() && handle.ending(); i++) {
      Threads.sleep(END_POLL_MILLIS);
    }
    return !handle.alive() && handle.mayLandOn().isEmpty();
  }

  private void forgetSettled() {
    for (Handle handle : List.copyOf(writers.values())) {
      if (handle.settled()) {
        handle.close();
        writers.remove(handle.id());
      }
    }
  }

  /**
   * Whether no write can land any more. Call this only when no process of the run lives.
   *
   * @param lost whether the leases are lost; the disks are then not flushed for processes that no
   *     scan saw
   */
  synchronized boolean settled(boolean lost) {
    forgetSettled();
    if (!writers.isEmpty()) {
      return false;
    }
    if (lost || !hasDisks()) {
      return true;
    }
    if (barrier.isEmpty()) {
      barrier = Optional.of(new DiskBarrier(disks));
    }
    return barrier.get().passed();
  }

  /**
   * Drops what the processes leave in their own connections, after the leases are lost.
   *
   * @param all whether to include processes that are not exiting yet, and may still shut down in an
   *     orderly way
   */
  synchronized void cutOff(boolean all) {
    writers.values().stream().filter(handle -> all || handle.ending()).forEach(Handle::cutOff);
  }

  /** Names, for a message, the storage that a pending write may still reach. */
  synchronized String where() {
    String known =
        writers.values().stream()
            .map(Handle::mayLandOn)
            .filter(message -> !message.isEmpty())
            .distinct()
            .collect(Collectors.joining(", "));
    return known.isEmpty() ? String.join(", ", disks) : known;
  }
}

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
 * What the processes of a run gave to the kernel and may land after their end. Its leases must not
 * be given back before, by the rule that the engine has for the holder itself. Thread-safe.
 */
final class RunWrites {
  private static final int END_POLLS = 20;
  private static final long END_POLL_MILLIS = 10;

  private final Processes processes;
  private final List<String> disks;
  private final Map<ProcessId, Handle> writers = new HashMap<>();
  private Optional<DiskBarrier> barrier = Optional.empty();

  /**
   * @param disks that other hosts may write to when the leases are given back; none if the leases
   *     are for this machine alone
   */
  RunWrites(Processes processes, List<String> disks) {
    this.processes = processes;
    this.disks = List.copyOf(disks);
  }

  /** Whether there is anything to be watched for. */
  boolean matter() {
    return !disks.isEmpty();
  }

  /** Watches where these write to from now on, while they live. */
  synchronized void note(RunProcesses.Found found) {
    if (!matter()) {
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
      // Too many open files, say: the next look tries again.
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
   * Whether it ended during the first look, as a shell's short-lived children do: then nothing is
   * known of it, as of those that live between two looks. One that hangs at its end counts.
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
   * Whether nothing can land any more; to be asked when no process of the run lives.
   *
   * @param lost the leases are lost: storage that does not answer is cut off then, and no proof can
   *     be had from it about processes that nobody saw
   */
  synchronized boolean settled(boolean lost) {
    forgetSettled();
    if (!writers.isEmpty()) {
      return false;
    }
    if (lost || !matter()) {
      return true;
    }
    if (barrier.isEmpty()) {
      barrier = Optional.of(new DiskBarrier(disks));
    }
    return barrier.get().passed();
  }

  /**
   * The leases are lost: what was written is never to land.
   *
   * @param all also of processes that may still be ending in good order
   */
  synchronized void cutOff(boolean all) {
    writers.values().stream().filter(handle -> all || handle.ending()).forEach(Handle::cutOff);
  }

  /** Where something may still land, in words. */
  synchronized String where() {
    String known =
        writers.values().stream()
            .map(Handle::mayLandOn)
            .filter(words -> !words.isEmpty())
            .distinct()
            .collect(Collectors.joining(", "));
    return known.isEmpty() ? String.join(", ", disks) : known;
  }
}

// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.simulator.failover;

import dev.leasehold.simulator.kernel.Invariant;
import java.util.HashMap;
import java.util.List;
import java.util.Map;

/**
 * Checks the invariant {@code overfilled} for one boot of a host: no guest that Leasehold starts
 * there, or migrates there, runs in memory that another guest has. {@code virsh} may overfill a
 * host, and so may a migration to a host that a person has named. So such a process counts only for
 * those that Leasehold has decided on later.
 */
final class MemoryCheck {

  /** How long a process exists before the daemon must know of it. */
  private static final long NOTICED = 3 * World.SECOND;

  private final FailoverHost host;
  private final Map<Qemu, Long> createdAt = new HashMap<>();

  /** When Leasehold has decided on each process that it must find room for. */
  private final Map<Qemu, Long> decidedAt = new HashMap<>();

  MemoryCheck(FailoverHost host) {
    this.host = host;
  }

  void isCreated(Qemu qemu) {
    createdAt.put(qemu, host.world().scheduler().now());
  }

  void needsRoom(Qemu qemu, long decided) {
    decidedAt.put(qemu, decided);
  }

  /** A process has begun to run, beside the others of its host. */
  void runs(Qemu qemu, List<Qemu> running) {
    if (!decidedAt.containsKey(qemu)) {
      return;
    }
    // The other processes of Leasehold count even if it has decided on them later.
    long decided = decidedAt.get(qemu);
    List<Qemu> counted =
        running.stream()
            .filter(it ->
                decidedAt.containsKey(it) || createdAt.getOrDefault(it, 0L) < decided - NOTICED)
            .toList();
    long used = counted.stream().mapToLong(it -> it.definition().memory()).sum();
    long total = host.memory() * host.world().settings().restarts().overcommit() / 100;
    host.world().count(used == total ? "memory: used up" : "memory: left");
    if (used > total) {
      host.world()
          .scheduler()
          .fail(
              Invariant.OVERFILLED,
              "%s joins %s, with %d of %d MiB".formatted(qemu, counted, used, total));
    }
  }
}

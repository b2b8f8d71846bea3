// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.engine.resource;

import dev.leasehold.engine.holder.PendingWrites;
import java.time.Duration;
import java.util.Collection;
import java.util.List;
import java.util.function.BooleanSupplier;

/**
 * Keeps leases held for as long as a write of a former holder may still reach the disk. Only
 * afterwards may another host have them. Thread-safe.
 */
record UnsettledLeases(EngineContext context) {

  private static final Duration FIRST_PAUSE = Duration.ofMillis(5);
  private static final Duration MAX_PAUSE = Duration.ofMillis(500);
  private static final Duration REPORT_DELAY = Duration.ofSeconds(5);

  /** Whether no write of a former holder can land any more. Once true, the result stays true. */
  boolean landed(Resource resource) {
    resource.pendingWrites().stream().filter(PendingWrites::settled).forEach(resource::landed);
    return resource.pendingWrites().isEmpty();
  }

  /** The pending writes of the former holders of these resources, without duplicates. */
  List<PendingWrites> of(Collection<Resource> resources) {
    return resources.stream()
        .flatMap(resource -> resource.pendingWrites().stream())
        .distinct()
        .filter(left -> !left.settled())
        .toList();
  }

  /**
   * Waits until nothing can land any more, or the lockspace is dead.
   *
   * @return false if {@code limit} passed first
   */
  boolean await(Resource resource, Duration limit) {
    long end = context.clock().bootNanos() + limit.toNanos();
    return await(resource, () -> resource.member().dead() || context.clock().bootNanos() - end >= 0)
        || resource.member().dead();
  }

  /**
   * Waits without a limit until nothing can land any more, or the lockspace is dead. Logs a long
   * wait.
   */
  void await(Resource resource) {
    if (!await(resource, REPORT_DELAY)) {
      context.note("resource " + resource.id() + ": " + message(resource));
      await(resource, resource.member()::dead);
    }
  }

  /** Waits until nothing can land any more, even if the lockspace is dead. */
  void awaitUnconditionally(Resource resource) {
    await(resource, () -> false);
  }

  private boolean await(Resource resource, BooleanSupplier isCancelled) {
    Duration pause = FIRST_PAUSE;
    while (!landed(resource)) {
      if (isCancelled.getAsBoolean()) {
        return false;
      }
      context.tasks().sleep(pause);
      Duration longer = pause.multipliedBy(2);
      pause = longer.compareTo(MAX_PAUSE) > 0 ? MAX_PAUSE : longer;
    }
    return true;
  }

  /** A message that says why the lease is kept. */
  String message(Resource resource) {
    return resource.pendingWrites().stream()
        .findFirst()
        .map(left -> {
          String where = left.mayLandOn();
          return left.who()
              + " has ended, but what it wrote may still reach "
              + (where.isEmpty() ? "a disk" : where)
              + "; the lease is kept until then";
        })
        .orElse("what its holder wrote has landed just now");
  }
}

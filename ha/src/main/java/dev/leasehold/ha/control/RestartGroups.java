// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.control;

import dev.leasehold.cluster.Liveness;
import dev.leasehold.cluster.config.RestartPolicy;
import dev.leasehold.ha.ports.GuestProcess;
import dev.leasehold.ha.ports.Ports;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.GuestRecord.End;
import dev.leasehold.ha.record.RunId;
import dev.leasehold.ha.rules.ClusterSnapshot;
import dev.leasehold.ha.rules.GuestView;
import java.time.Duration;
import java.time.Instant;
import java.util.Collection;
import java.util.Comparator;
import java.util.HashMap;
import java.util.HashSet;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;

/**
 * Makes each group of {@code restart_first} wait for the guest agents of the groups before it, on
 * whichever hosts those guests run. A guest holds the later groups up for at most {@code
 * restart_wait} until it starts, and for at most that time again from its start. Nothing is kept on
 * disk, so a new daemon may wait anew. Only the scheduler's task uses this class.
 */
final class RestartGroups {
  /** A wait has ended when no guest has been held up for this long. */
  private static final Duration END_OF_WAIT = Duration.ofSeconds(30);

  private final Ports ports;
  private Map<UUID, Unready> unready = new HashMap<>();
  private Optional<Unready> first = Optional.empty();
  private Optional<Long> heldAt = Optional.empty();

  /** The guests that have started in the present wait. A further start does not prolong it. */
  private final Set<UUID> started = new HashSet<>();

  /**
   * A guest of a group that runs or should run, and whose agent is not connected.
   *
   * @param run empty if the guest does not run
   * @param until when later groups stop waiting for it, by the boot-time clock; empty until it
   *     starts, or holds up another guest
   */
  private record Unready(String name, int rank, Optional<RunId> run, Optional<Long> until) {}

  RestartGroups(Ports ports) {
    this.ports = ports;
  }

  /** Finds out which guests are not ready. The queue calls this at the beginning of each round. */
  void update(Collection<? extends StartCandidate> all, Optional<ClusterSnapshot> cluster) {
    RestartPolicy policy = ports.settings().restarts();
    if (policy.groupWait().isZero()) {
      return;
    }
    long now = ports.nanos();
    heldAt = heldAt.filter(at -> now - at < END_OF_WAIT.toNanos());
    if (heldAt.isEmpty()) {
      started.clear();
    }
    Map<UUID, Unready> next = new HashMap<>();
    for (StartCandidate guest : all) {
      if (guest.rank() < policy.first().size()) {
        examine(guest, cluster).ifPresent(it -> next.put(guest.uuid(), it));
      }
    }
    unready = next;
    first =
        next.values().stream()
            .filter(it -> it.until().filter(at -> now - at >= 0).isEmpty())
            .min(Comparator.comparingInt(Unready::rank).thenComparing(Unready::name));
  }

  private Optional<Unready> examine(StartCandidate guest, Optional<ClusterSnapshot> cluster) {
    String machine = ports.machine();
    Optional<GuestProcess> here = guest.process().filter(it -> !it.isStarting());
    Optional<GuestRecord> record = guest.record();
    Optional<GuestRecord> elsewhere =
        record
            .filter(it -> !it.run().machine().equals(machine))
            .filter(it -> cluster.isPresent() && runs(it, cluster.get()));
    Optional<RunId> run = here.map(GuestProcess::id).or(() -> elsewhere.map(it -> it.run().id()));
    boolean hasAgent =
        here.map(GuestProcess::hasConnectedAgent)
            .or(() -> elsewhere.map(it -> hasConnectedAgent(it, cluster.orElseThrow())))
            .orElse(false);
    boolean shouldRun =
        guest.isStartPending() || record.filter(RestartGroups::isToBeStarted).isPresent();
    if (hasAgent || (run.isEmpty() && !shouldRun)) {
      return Optional.empty();
    }
    Optional<Unready> before = Optional.ofNullable(unready.get(guest.uuid()));
    Optional<Long> until = before.flatMap(Unready::until);
    if (!run.equals(before.flatMap(Unready::run))
        && (heldAt.isEmpty() || (run.isPresent() && started.add(guest.uuid())))) {
      until = run.map(id -> ports.nanos() + timeLeft(id, record).toNanos());
    }
    return Optional.of(new Unready(guest.name(), guest.rank(), run, until));
  }

  /**
   * Whether a recorded guest runs. Its host must have been seen to renew its lease, because the
   * record may predate a power cut.
   */
  private static boolean runs(GuestRecord guest, ClusterSnapshot cluster) {
    return guest.run().end() == End.NONE
        && !guest.hasRestartAttempt()
        && cluster.hosts().liveness(guest.run().member()) == Liveness.ALIVE;
  }

  private static boolean hasConnectedAgent(GuestRecord guest, ClusterSnapshot cluster) {
    GuestRecord.Run run = guest.run();
    return cluster
        .facts()
        .offerOf(run.machine())
        .filter(it -> it.member().equals(run.member()) && it.agents().contains(run.pid()))
        .isPresent();
  }

  /** Whether a failover, or the next boot of its host, starts a guest that does not run. */
  private static boolean isToBeStarted(GuestRecord guest) {
    End end = guest.run().end();
    return guest.wantsFailover()
        || (guest.guest().autostart() && (end == End.NONE || end == End.HOST_SHUTDOWN));
  }

  /** Returns how long a run may still take to boot. A run without a record counts as new. */
  private Duration timeLeft(RunId run, Optional<GuestRecord> record) {
    Instant now = ports.now();
    Duration age =
        record
            .filter(it -> it.run().id().matches(run))
            .map(it -> Duration.between(it.run().disksSince(), now))
            .filter(Duration::isPositive)
            .orElse(Duration.ZERO);
    return ports.settings().restarts().groupWait().minus(age);
  }

  /** Says what a guest with this rank has to wait for. */
  Optional<GuestView.Awaited> awaitedBy(int rank) {
    return first
        .filter(it -> it.rank() < rank)
        .map(it -> new GuestView.Awaited(it.name(), it.run().isPresent(), endOf(it)));
  }

  /** Notes that a guest is held up, so that the time of the awaited group begins to run. */
  void holdsUp() {
    heldAt = Optional.of(ports.nanos());
    int rank = first.map(Unready::rank).orElse(-1);
    unready.replaceAll((_, it) ->
        it.rank() == rank ? new Unready(it.name(), rank, it.run(), Optional.of(endOf(it))) : it);
  }

  private long endOf(Unready guest) {
    return guest.until().orElse(ports.nanos() + ports.settings().restarts().groupWait().toNanos());
  }
}

// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.simulator.cluster;

import dev.leasehold.simulator.disk.SectorDescriptions;
import dev.leasehold.simulator.disk.SimDisk;
import dev.leasehold.simulator.disk.SimFile;
import dev.leasehold.simulator.host.SimProcess;
import dev.leasehold.simulator.kernel.Invariant;
import dev.leasehold.simulator.kernel.Scheduler;
import dev.leasehold.simulator.node.Grant;
import dev.leasehold.simulator.node.Node;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;

/**
 * Checks the invariants of a run. It is told at once of every grant, every end of a hold, every
 * join and every sector that is written.
 */
final class Checker implements SimDisk.Monitor {

  private static final int PAXOS = 0x06152010;

  private final Scheduler scheduler;
  private final SimDisk disk;
  private final TreeMap<String, List<Use>> uses = new TreeMap<>();
  private final Map<Long, Set<Owned>> owned = new HashMap<>();
  private final Map<Long, Long> lastLver = new HashMap<>();
  private final List<Member> members = new ArrayList<>();
  private final Map<String, Period> periods = new HashMap<>();
  private final Map<String, Use> lastWriter = new HashMap<>();
  private long grants;
  private long takeovers;
  private long excused;
  private long stoppedNeedlessly;

  /**
   * A numbered span of time in which a disk has either one exclusive holder or a group of sharers.
   */
  private record Period(long number, boolean shared) {}

  /** One process's use of a disk, with the number of the {@link Period} that it belongs to. */
  record Use(
      String resource,
      Machine machine,
      SimProcess process,
      boolean shared,
      long since,
      long period) {
    /** Whether this use is a cleanup. A daemon itself holds a lease only to remove its file. */
    boolean cleanup() {
      return process.name().equals("daemon");
    }
  }

  /** An ownership that a record on the disk has shown at some time. */
  private record Owned(long host, long generation, long lver, boolean shared) {}

  /** A daemon whose join of the lockspace has succeeded. */
  private record Member(Machine machine, Node node, long generation) {}

  Checker(Scheduler scheduler, SimDisk disk) {
    this.scheduler = scheduler;
    this.disk = disk;
  }

  long grants() {
    return grants;
  }

  /** The number of leases that passed from one host id to another without a release. */
  long takeovers() {
    return takeovers;
  }

  /**
   * The number of overlaps with a holder that could not have been stopped yet ({@link
   * Machine#mayNotKnowYet}).
   */
  long excused() {
    return excused;
  }

  /** The number of guests that their daemon stopped although their host was healthy. */
  long stoppedNeedlessly() {
    return stoppedNeedlessly;
  }

  /** Called when a daemon begins to stop a guest. Checks whether it has a reason. */
  void stopped(Machine machine, SimProcess process) {
    ClusterPlan plan = machine.world().plan();
    if (plan.statesTerms()
        && Fault.HARMLESS.containsAll(plan.faults().keySet())
        && !machine.isShuttingDown()) {
      scheduler.fail(
          Invariant.STOPPED,
          process.name() + " on " + machine + " is stopped by an outage for all");
    }
    boolean othersAtFault =
        plan.twinIds() || plan.has(Fault.GARBAGE) || plan.has(Fault.STALE_SECTOR);
    if (!othersAtFault && machine.healthy() && holdsSomething(process)) {
      stoppedNeedlessly++;
      machine.log(process.name() + " is stopped FOR NOTHING");
    }
  }

  // ---- memberships ----

  void joined(Machine machine, Node node, long generation) {
    members.removeIf(member -> member.node.equals(node) || !member.machine.runs(member.node));
    for (Member other : members) {
      boolean aware = !other.machine.daemonPaused() && !other.machine.mayNotKnowOfItsLoss();
      if (other.node.hostId() == node.hostId() && aware && other.node.member()) {
        scheduler.fail(
            Invariant.HOST_ID,
            machine
                + " joined with host id "
                + node.hostId()
                + " while "
                + other.machine
                + " is a live member with it");
      }
    }
    members.add(new Member(machine, node, generation));
  }

  void left(Node node) {
    members.removeIf(member -> member.node.equals(node));
  }

  // ---- holders ----

  void granted(Machine machine, Node node, long generation, SimProcess process, Grant grant) {
    grants++;
    if (!process.alive()) {
      return;
    }
    onDisk(machine, node, generation, grant);
    begin(machine, process, grant);
  }

  private void begin(Machine machine, SimProcess process, Grant grant) {
    List<Use> now = uses.computeIfAbsent(grant.resource(), key -> new ArrayList<>());
    boolean unaware = false;
    for (Use other : now) {
      if (other.process != process && !(other.shared && grant.shared())) {
        if (machine.mayNotKnowYet(process, scheduler.now())) {
          excused++;
          unaware = true;
        } else {
          overlap(machine, process, grant, other);
        }
      }
    }
    now.removeIf(use -> use.process == process);
    now.add(
        new Use(
            grant.resource(),
            machine,
            process,
            grant.shared(),
            scheduler.now(),
            (unaware ? current(grant) : period(grant)).number));
    machine.world().writes().begin(machine, process);
  }

  private Period current(Grant grant) {
    return periods.getOrDefault(grant.resource(), new Period(1, grant.shared()));
  }

  /** Returns the period that this grant begins or, for another sharer, joins. */
  private Period period(Grant grant) {
    return periods.merge(
        grant.resource(),
        new Period(1, grant.shared()),
        (last, next) ->
            last.shared && next.shared ? last : new Period(last.number + 1, next.shared));
  }

  // ---- what guests write ----

  List<Use> usesOf(SimProcess process) {
    List<Use> found = new ArrayList<>();
    for (List<Use> all : uses.values()) {
      for (Use use : all) {
        if (use.process == process) {
          found.add(use);
        }
      }
    }
    return found;
  }

  /**
   * Called when a guest's write reaches the disk. Fails the run if a later holder has already
   * written there.
   */
  void wrote(Use use) {
    Use last = lastWriter.get(use.resource);
    if (last == null || use.period >= last.period) {
      lastWriter.put(use.resource, use);
    } else if (last.process == use.process) {
      return; // the write is from before the guest's own conversion, so it does no harm
    } else if (isAsleep(use)) {
      excused++;
    } else {
      scheduler.fail(
          Invariant.LATE_WRITE,
          "a write of "
              + use.process.name()
              + " on "
              + use.machine
              + " to "
              + use.resource
              + (use.process.alive() ? "" : ", which has ended,")
              + " landed after the first one of "
              + last.process.name()
              + " on "
              + last.machine
              + ", which has had the lease since "
              + last.since / 1_000_000
              + " ms");
    }
  }

  private void overlap(Machine machine, SimProcess process, Grant grant, Use other) {
    if (isAsleep(other)) {
      excused++;
      return;
    }
    scheduler.fail(
        Invariant.TWO_HOLDERS,
        grant.resource()
            + " was granted "
            + (grant.shared() ? "shared" : "exclusively")
            + " to "
            + process.name()
            + " on "
            + machine
            + " while "
            + other.process.name()
            + " on "
            + other.machine
            + " holds it "
            + (other.shared ? "shared" : "exclusively")
            + " since "
            + other.since / 1_000_000
            + " ms and is alive");
  }

  private static boolean isAsleep(Use use) {
    return use.machine.mayNotKnowYet(use.process, use.since);
  }

  /**
   * Checks that only a cleanup holds a lease whose file is removed, because a new file can be
   * created and acquired from now on.
   */
  @Override
  public void unlinked(String path) {
    String resource = path.substring(path.lastIndexOf('/') + 1);
    List<Use> now = uses.getOrDefault(resource, new ArrayList<>());
    now.removeIf(Use::cleanup);
    for (Use use : now) {
      if (isAsleep(use)) {
        excused++;
      } else {
        scheduler.fail(
            Invariant.REMOVED_IN_USE,
            path + " was removed while " + use.process.name() + " on " + use.machine + " holds it");
      }
    }
  }

  /** Records that a process has stopped using a disk. Called before the lease is released. */
  void ended(SimProcess process, String resource) {
    uses.getOrDefault(resource, new ArrayList<>()).removeIf(use -> use.process == process);
  }

  /** Records that a process uses a disk as a sharer from now on. */
  void downgraded(SimProcess process, String resource) {
    uses.getOrDefault(resource, new ArrayList<>())
        .replaceAll(use ->
            use.process == process
                ? new Use(resource, use.machine, process, true, use.since, use.period)
                : use);
    periods.computeIfPresent(resource, (key, last) -> new Period(last.number, true));
  }

  void processEnded(SimProcess process) {
    for (List<Use> all : uses.values()) {
      all.removeIf(use -> use.process == process);
    }
  }

  boolean holdsSomething(SimProcess process) {
    return uses.values().stream().anyMatch(all -> holds(all, process));
  }

  private static boolean holds(List<Use> all, SimProcess process) {
    return all.stream().anyMatch(use -> use.process == process);
  }

  /** Checks that the daemon keeps none of the leases that it has just refused to a client. */
  void refused(Machine machine, SimProcess process, List<String> wanted, Node.Client client) {
    List<String> held = client.held();
    for (String resource : wanted) {
      boolean hadIt =
          uses.getOrDefault(resource, List.of()).stream().anyMatch(use -> use.process == process);
      if (held.contains(resource) && !hadIt) {
        scheduler.fail(
            Invariant.REFUSED_BUT_GRANTED,
            machine + " refused " + resource + " to " + process.name() + " and keeps it for it");
      }
    }
  }

  // ---- what is on the disk ----

  private void onDisk(Machine machine, Node node, long generation, Grant grant) {
    SimFile file = disk.find(Node.DIRECTORY + "/" + grant.resource()).orElse(null);
    if (file == null) {
      scheduler.fail(
          Invariant.NOT_ON_DISK, grant.resource() + " was granted but its file has no name");
      return;
    }
    Owned claim =
        new Owned(node.hostId(), generation, grant.shared() ? 0 : grant.lver(), grant.shared());
    Set<Owned> seen = owned.getOrDefault(file.id(), Set.of());
    if (!seen.contains(claim)) {
      scheduler.fail(
          Invariant.NOT_ON_DISK,
          machine
              + " reports "
              + grant
              + " as held in generation "
              + generation
              + ", but no such record was ever on the disk; leader: "
              + SectorDescriptions.describe(file.sector(0)));
    }
    long before = lastLver.getOrDefault(file.id(), 0L);
    boolean fresh = uses.getOrDefault(grant.resource(), List.of()).isEmpty();
    if (!grant.shared() && fresh && grant.lver() <= before) {
      scheduler.fail(
          Invariant.LVER,
          grant.resource() + " was granted with lver " + grant.lver() + " after " + before);
    }
    lastLver.merge(file.id(), grant.lver(), Math::max);
  }

  @Override
  public void landed(SimFile file, int sector, byte[] before, byte[] after, int lane) {
    if (file.originalName().equals(Node.AREA)) {
      return;
    }
    ByteBuffer in = ByteBuffer.wrap(after).order(ByteOrder.LITTLE_ENDIAN);
    if (sector == 0) {
      if (in.getInt(0) == PAXOS && in.getLong(152) != 0) {
        remember(file, new Owned(in.getLong(32), in.getLong(40), in.getLong(48), false));
        ByteBuffer old = ByteBuffer.wrap(before).order(ByteOrder.LITTLE_ENDIAN);
        boolean wasOfOther = old.getLong(152) != 0 && old.getLong(32) != in.getLong(32);
        takeovers += wasOfOther && old.getLong(48) < in.getLong(48) ? 1 : 0;
      }
    } else if (sector >= 2 && sector < 2002 && (in.getInt(128) & 1) != 0) {
      remember(file, new Owned(sector - 1, in.getLong(136), 0, true));
    }
  }

  private void remember(SimFile file, Owned claim) {
    owned.computeIfAbsent(file.id(), key -> new HashSet<>()).add(claim);
  }
}

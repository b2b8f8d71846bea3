// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.engine.resource;

import dev.leasehold.engine.Resumption;
import dev.leasehold.engine.holder.HolderId;
import dev.leasehold.engine.holder.HolderSnapshot;
import dev.leasehold.engine.holder.PendingWrites;
import dev.leasehold.engine.holder.Stopper;
import dev.leasehold.engine.port.Processes;
import dev.leasehold.engine.spi.MemberLockspace;
import dev.leasehold.lease.HoldMode;
import dev.leasehold.lease.Pause;
import dev.leasehold.lease.PaxosHold;
import dev.leasehold.lease.PendingRelease;
import dev.leasehold.lease.ReleaseTerms;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.ondisk.Name;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.function.BiConsumer;
import java.util.function.Consumer;

/**
 * Resumes the holders of the previous daemon process and their leases (docs/internals/design.md,
 * "Recovery after a crash"). The journal lists the leases that may be held, and the disk shows
 * which of them really are. A lease whose records still name this member stays with each holder
 * that had it or had asked for it, until that holder ends or releases it. Only leases that were
 * being released are released. Until the disk has been read, a lockspace counts as used, and its
 * journalled leases are granted to no other holder.
 */
record ResumeCommand(
    EngineContext context,
    LeaseFiles files,
    Releaser releaser,
    UnsettledLeases lateWrites,
    Stopper stopper,
    HolderNotes notes,
    Set<Name> inProgress) {

  /** How many times in a row a lease must be found missing before it counts as gone. */
  private static final int MISSES = 3;

  private static final Duration STEP = Duration.ofSeconds(1);

  /** Whether it is not known yet who has leases in a lockspace. */
  boolean inProgress(Name lockspace) {
    return inProgress.contains(lockspace);
  }

  /** Ends the command of each holder when all of its leases are known. */
  private static final class Open {
    private final Map<HolderId, Integer> leases = new HashMap<>();
    private final Consumer<HolderId> endCommand;

    Open(Resumption before, Consumer<HolderId> endCommand) {
      this.endCommand = endCommand;
      before.resources().holders().forEach(holder -> leases.put(holder.id(), 1));
      for (LeaseSnapshot lease : before.resources().leases()) {
        lease.holders().forEach(share -> leases.merge(share.holder(), 1, Integer::sum));
      }
    }

    void known(LeaseSnapshot lease) {
      lease.holders().forEach(share -> known(share.holder()));
    }

    void known(HolderId holder) {
      boolean last;
      synchronized (leases) {
        last = leases.merge(holder, -1, Integer::sum) == 0;
      }
      if (last) {
        endCommand.accept(holder);
      }
    }
  }

  /**
   * Resumes everything, each lockspace in a task of its own, so that storage that hangs delays only
   * the holders with leases on it.
   *
   * @param join joins a lockspace, if possible
   * @param with runs the work for one lockspace
   * @param ended called for a holder that has ended
   * @param endCommand called for each holder once all its leases are known
   */
  void run(
      Resumption before,
      Consumer<Resumption.Joined> join,
      BiConsumer<Resumption.Joined, Runnable> with,
      Consumer<HolderId> ended,
      Consumer<HolderId> endCommand) {
    context.table().reserve(ids(before.resources().leases()));
    before.lockspaces().forEach(space -> inProgress.add(space.spec().name()));
    Open open = new Open(before, endCommand);
    List<HolderSnapshot> holders = before.resources().holders();
    holders.forEach(holder -> context.holders().resume(holder, find(before, holder), ended));
    holders.forEach(holder -> open.known(holder.id()));
    List<Runnable> jobs = new ArrayList<>();
    for (Resumption.Joined space : before.lockspaces()) {
      jobs.add(() -> with.accept(space, () -> resumeIn(space, join, before, open)));
    }
    List<LeaseSnapshot> elsewhere =
        before.resources().leases().stream()
            .filter(lease -> before.lockspaces().stream().noneMatch(space -> isIn(lease, space)))
            .toList();
    context.table().unreserve(ids(elsewhere));
    elsewhere.forEach(open::known);
    try {
      context.tasks().runAll("resume", jobs);
    } finally {
      inProgress.clear();
    }
  }

  private static List<ResourceId> ids(List<LeaseSnapshot> leases) {
    return leases.stream().map(lease -> lease.where().id()).toList();
  }

  private static boolean isIn(LeaseSnapshot lease, Resumption.Joined space) {
    return lease.where().id().lockspace().sameName(space.spec().name());
  }

  /**
   * Gets a handle for a holder's process, retrying until that succeeds: a process that cannot be
   * watched may still be writing.
   */
  private Processes.Handle find(Resumption before, HolderSnapshot holder) {
    Processes processes = context.ports().processes();
    while (true) {
      try {
        return processes
            .find(holder.process())
            .orElseGet(() -> processes.ended(holder.process(), before.disksOf(holder.id())));
      } catch (RuntimeException e) {
        context.note(
            "process " + holder.process().pid() + " cannot be watched, it is tried again: " + e);
        context.tasks().sleep(STEP);
      }
    }
  }

  private void resumeIn(
      Resumption.Joined space, Consumer<Resumption.Joined> join, Resumption before, Open open) {
    Name name = space.spec().name();
    List<LeaseSnapshot> leases =
        before.resources().leases().stream().filter(lease -> isIn(lease, space)).toList();
    List<LeaseSnapshot> left = new ArrayList<>(leases);
    try {
      join.accept(space);
      Optional<MemberLockspace> member = context.directory().joined(name);
      if (member.isEmpty()) {
        context.table().unreserve(ids(leases));
        return;
      }
      List<Runnable> jobs = new ArrayList<>();
      Map<List<String>, PendingWrites> asked = new HashMap<>();
      for (LeaseSnapshot lease : leases) {
        List<PendingWrites> former = formerWrites(lease, before, asked);
        Resource resource = context.table().resume(lease, member.get());
        left.remove(lease);
        jobs.add(() -> {
          try {
            find(resource, lease, former);
          } finally {
            open.known(lease);
          }
        });
      }
      context.table().unreserve(ids(leases));
      context.tasks().runAll("resume " + name, jobs);
    } finally {
      // After a fault the leases stay reserved, because their holders are unknown.
      left.forEach(open::known);
      inProgress.remove(name);
    }
  }

  /**
   * The pending writes to wait for before a lease is touched: those of the previous process to the
   * lease itself, and those of exited holders whose disks would not be flushed otherwise.
   *
   * @param asked a cache by files, so that each is watched once: lvmlockd has all its leases on one
   *     device
   */
  private List<PendingWrites> formerWrites(
      LeaseSnapshot lease, Resumption before, Map<List<String>, PendingWrites> asked) {
    List<List<String>> places = new ArrayList<>();
    places.add(lease.where().disks().stream().map(DiskLocation::path).toList());
    if (lease.mayHaveFormerHolders() || hasUnflushedHolder(lease, before)) {
      places.add(lease.diskPath().stream().toList());
    }
    return places.stream()
        .map(place -> asked.computeIfAbsent(place, _ -> left(before, place)))
        .toList();
  }

  /**
   * Whether the lease is for a disk, and has an exited holder whose disks are not all known, for
   * example because it also had a migration lease. Nothing is flushed for such a holder as a whole,
   * so each lease must have its own disk flushed.
   */
  private boolean hasUnflushedHolder(LeaseSnapshot lease, Resumption before) {
    return lease.diskPath().isPresent()
        && before.resources().holders().stream()
            .filter(it -> lease.holders().stream().anyMatch(of -> of.holder().equals(it.id())))
            .filter(it -> before.disksOf(it.id()).isEmpty())
            .anyMatch(it -> !context.ports().processes().isAlive(it.process()));
  }

  private PendingWrites left(Resumption before, List<String> files) {
    return PendingWrites.ofEnded(
        context.ports().processes().ended(before.program(), files), "the former daemon");
  }

  /**
   * Reads the state of a lease from the disk and acts on it. Retries for as long as the lockspace
   * is alive.
   */
  private void find(Resource resource, LeaseSnapshot lease, List<PendingWrites> former) {
    MemberLockspace member = resource.member();
    int misses = 0;
    former.forEach(resource::waitFor);
    lateWrites.await(resource);
    boolean alive = !member.dead();
    while (alive) {
      try {
        OpenLease open = files.open(resource);
        resource.opened(open);
        Optional<PaxosHold> found = held(open, lease.mode(), context.waits().whileAlive(member));
        if (!lease.granted() && found.isPresent() && open.lease().mayHaveRival()) {
          giveUp(resource, true, Optional.of(open.lease().release(ReleaseTerms.PLAIN)));
        } else if (found.isPresent()) {
          resume(resource, found.get(), lease);
        } else if (lease.granted() && !open.lease().isGivenBack(lease.mode())) {
          notOurs(resource, "somebody has written to its lease");
        } else {
          giveUp(resource, true, open.lease().takeBack());
        }
        return;
      } catch (LeaseException e) {
        misses = isElsewhere(e) && isNamed(member) ? misses + 1 : 0;
      } catch (RuntimeException e) {
        context.note("resource " + resource.id() + ": internal error, tried again: " + e);
      }
      resource.open().ifPresent(OpenLease::close);
      resource.opened(null);
      if (misses >= MISSES) {
        giveUpMissingLease(resource, lease);
        return;
      }
      alive = context.waits().whileAlive(member).sleep(member.timing().io());
    }
    if (lease.state() == ResourceState.ORPHAN) {
      resource.resumedAsLostOrphan(); // With USED_BY_ORPHANS, it keeps the watchdog armed.
      return;
    }
    giveUp(resource, false, Optional.empty()); // The other holders are stopped with the lockspace.
  }

  /**
   * Whether the lockspace's file is still there. If the lease directory is gone, a missing lease
   * proves nothing, and no other host can take that lease.
   */
  private static boolean isNamed(MemberLockspace member) {
    try {
      member.checkPath();
      return true;
    } catch (LeaseException e) {
      return false;
    }
  }

  /**
   * Whether the fault means that the lease was removed, was replaced by another, or has no room for
   * our host id.
   */
  private static boolean isElsewhere(LeaseException e) {
    return switch (e.code()) {
      case ENOENT, LEADER_MAGIC, LEADER_RESOURCE, LEADER_LOCKSPACE, LEADER_NUMHOSTS -> true;
      default -> false;
    };
  }

  private void giveUpMissingLease(Resource resource, LeaseSnapshot lease) {
    if (lease.granted()) {
      notOurs(resource, "its lease is not there any more");
    } else {
      giveUp(resource, true, Optional.empty());
      new LateLeaseFile(context, files, releaser, resource).watch();
    }
  }

  /**
   * Resumes the lease in the recorded mode, or else in the other: it may have been converted since.
   */
  private static Optional<PaxosHold> held(OpenLease open, HoldMode mode, Pause pause)
      throws LeaseException {
    Optional<PaxosHold> found = open.lease().resume(mode, pause);
    return found.isPresent()
        ? found
        : open.lease()
            .resume(mode == HoldMode.SHARED ? HoldMode.EXCLUSIVE : HoldMode.SHARED, pause);
  }

  private void resume(Resource resource, PaxosHold found, LeaseSnapshot lease) {
    if (resource.resumed(found, lease) == Resource.Outcome.TO_RELEASE) {
      releaser.later(resource);
      return;
    }
    context.table().keep(resource);
    notes.refresh(resource); // The previous process may have died before writing the holder note.
    long owner = found.leader().ownerId();
    if (found.mode() == HoldMode.SHARED
        && !found.leader().isFree()
        && owner != resource.member().hostId()) {
      notOurs(resource, "host " + owner + " has taken it for itself alone");
    }
  }

  /**
   * Gives up a lease that is not known to be held on the disk.
   *
   * @param byAll true to remove all holders, false to remove only those that were never granted the
   *     lease
   * @param left the retraction that is still to be done on the disk
   */
  private void giveUp(Resource resource, boolean byAll, Optional<PendingRelease> left) {
    for (Token token : resource.tokens()) {
      if (byAll || !token.granted()) {
        Resource.Outcome _ =
            context.table().drop(token, false, context.holders().pendingWritesOf(token.holder));
      }
    }
    if (resource.tokens().isEmpty()) {
      if (resource.state() == ResourceState.ACQUIRING) {
        resource.abandon();
      }
      left.ifPresentOrElse(
          pending -> releaser.retract(resource, pending), () -> releaser.settle(resource));
    }
  }

  /**
   * Kills the holders of a lease that was lost on the disk, because another host may be writing
   * already. Each holder keeps its token until it has exited.
   */
  private void notOurs(Resource resource, String why) {
    resource.lostOnDisk();
    dropUngranted(resource);
    List<Token> holders = resource.tokens();
    context.note(
        "resource %s is not ours any more, though our host lease was good all the time: %s%s"
            .formatted(resource.id(), why, holders.isEmpty() ? "" : ". Its holders are killed"));
    if (holders.isEmpty() && resource.state() == ResourceState.ACQUIRING) {
      resource.abandon();
      releaser.later(resource);
    }
    context.table().takeOrphans(resource::equals).forEach(releaser::later);
    for (Token token : holders) {
      context.tasks().startVital("stop " + token.holder, () -> kill(resource, token.holder));
    }
  }

  /** Removes the holders that were never granted the lease; they need not be killed. */
  private void dropUngranted(Resource resource) {
    for (Token token : resource.tokens()) {
      Optional<PendingWrites> left = context.holders().pendingWritesOf(token.holder);
      if (!token.granted()
          && context.table().drop(token, false, left) == Resource.Outcome.TO_RELEASE) {
        releaser.later(resource);
      }
    }
  }

  private void kill(Resource resource, HolderId holder) {
    while (context.holders().isAlive(holder) && !resource.member().dead()) {
      stopper.step(holder, false);
      context.tasks().sleep(STEP);
    }
  }
}

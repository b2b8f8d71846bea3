// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.engine.resource;

import dev.leasehold.engine.holder.HolderId;
import dev.leasehold.engine.holder.PendingWrites;
import dev.leasehold.engine.holder.Stopper;
import dev.leasehold.engine.resource.Resource.DiskUse;
import dev.leasehold.engine.spi.HolderSupervision;
import dev.leasehold.engine.spi.KillPhase;
import dev.leasehold.engine.spi.LateWriter;
import dev.leasehold.engine.spi.MemberLockspace;
import java.util.List;
import java.util.function.Predicate;
import java.util.stream.Stream;

/**
 * Answers the questions of lockspace recovery about holders, and stops them
 * (docs/spec/algorithms.md 4.3, 4.6). Thread-safe.
 */
record LeaseSupervision(
    EngineContext context,
    Stopper stopper,
    Releaser releaser,
    RequestCommand asks,
    UnsettledLeases lateWrites,
    ResumeCommand resumes,
    Predicate<MemberLockspace> othersWork,
    Predicate<MemberLockspace> othersWrite)
    implements HolderSupervision {

  @Override
  public boolean inUse(MemberLockspace lockspace) {
    if (resumes.inProgress(lockspace.name()) || othersWork.test(lockspace)) {
      return true; // After a restart it takes a while to find out who has leases in the lockspace.
    }
    // An acquisition has its tokens from the start. A task that works on the disk may be writing a
    // leader record; such work is bounded by I/O deadlines. Releases that wait for their next
    // attempt do not count. Nor does a holder note: its task is not vital, and may never run again.
    Predicate<Resource> busy =
        resource -> !resource.tokens().isEmpty() || resource.diskUse() == DiskUse.LEASE;
    boolean atWork = context.table().any(it -> it.member().equals(lockspace) && busy.test(it));
    // The writes of a process may still land after it has exited.
    return atWork || !context.table().in(lockspace).stream().allMatch(lateWrites::landed);
  }

  @Override
  public void cutOff(MemberLockspace lockspace) {
    context.table().holdersIn(lockspace).forEach(stopper::cutOff);
    lateWrites.of(context.table().in(lockspace)).forEach(PendingWrites::cutOff);
  }

  @Override
  public List<LateWriter> lateWriters(MemberLockspace lockspace) {
    return Stream.concat(
            context.table().holdersIn(lockspace).stream()
                .flatMap(id -> stopper.lingering(id).stream()),
            lateWrites.of(context.table().in(lockspace)).stream())
        .distinct()
        .map(left -> new LateWriter(left.pid(), left.who(), left.mayLandOn()))
        .toList();
  }

  @Override
  public boolean writesInFlight(MemberLockspace lockspace) {
    return othersWrite.test(lockspace)
        || context.table().in(lockspace).stream()
            .anyMatch(it -> it.diskUse() == DiskUse.HOLDER_NOTE)
        || context.table().in(lockspace).stream()
            .flatMap(resource -> resource.open().stream())
            .anyMatch(OpenLease::unsettled);
  }

  @Override
  public boolean hasOrphans(MemberLockspace lockspace) {
    return context
        .table()
        .any(it -> it.member().equals(lockspace) && it.state() == ResourceState.ORPHAN);
  }

  @Override
  public boolean namesUsed(MemberLockspace lockspace) {
    return resumes.inProgress(lockspace.name())
        || othersWork.test(lockspace)
        || context.table().any(it -> it.id().lockspace().sameName(lockspace.name()));
  }

  @Override
  public void killStep(MemberLockspace lockspace, KillPhase phase) {
    for (HolderId holder : context.table().holdersIn(lockspace)) {
      stopper.step(holder, phase == KillPhase.GRACEFUL).ifPresent(step -> report(lockspace, step));
    }
  }

  private void report(MemberLockspace lockspace, Stopper.Step step) {
    step.action()
        .ifPresent(action ->
            context.notifyListeners(
                listener -> listener.holderStopped(lockspace.name(), step.holder(), action)));
    if (step.stuck()) {
      int pid = step.holder().process().pid();
      context.notifyListeners(listener -> listener.holderStuck(lockspace.name(), pid));
    }
  }

  @Override
  public void lockspaceDead(MemberLockspace lockspace) {
    context.waits().lockspaceDead(lockspace);
  }

  /**
   * Forgets the lockspace's orphans and its other resources without holders, as soon as that is
   * safe.
   */
  @Override
  public void lockspaceGone(MemberLockspace lockspace) {
    context.waits().lockspaceDead(lockspace);
    context.table().takeOrphans(it -> it.member().equals(lockspace)).forEach(releaser::settle);
  }

  @Override
  public void examineAll(MemberLockspace lockspace) {
    context.table().in(lockspace).forEach(asks::examine);
  }
}

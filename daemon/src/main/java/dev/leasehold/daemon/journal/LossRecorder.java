// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.journal;

import dev.leasehold.cluster.state.Records;
import dev.leasehold.console.FailureMessages;
import dev.leasehold.daemon.files.LossFile;
import dev.leasehold.engine.LeaseListener;
import dev.leasehold.engine.LockspaceView;
import dev.leasehold.engine.LossReason;
import dev.leasehold.engine.Resumption;
import dev.leasehold.engine.holder.HolderSnapshot;
import dev.leasehold.engine.port.Processes;
import dev.leasehold.engine.port.Processes.Handle;
import dev.leasehold.lease.Clock;
import dev.leasehold.lease.Member;
import dev.leasehold.ondisk.Name;
import dev.leasehold.report.LossReport;
import dev.leasehold.report.LossReport.Stopped;
import java.io.IOException;
import java.time.Instant;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.function.UnaryOperator;

/**
 * Records what becomes of guests whose leases are lost, in a file beside the journal. Commands read
 * it to say why a guest does not run. Thread-safe.
 */
public final class LossRecorder implements LeaseListener {
  private static final int MAX_ENTRIES = 20;

  private final Records directory;
  private final Processes processes;
  private final Clock clock;
  private final Consumer<String> warning;
  private final List<LossReport> losses;

  /** This host's memberships, by the names of their lockspaces. */
  private final Map<String, Membership> memberships = new HashMap<>();

  private volatile Function<Name, List<HolderSnapshot>> holders = _ -> List.of();

  /**
   * This host's membership in a lockspace.
   *
   * @param path the path of the lockspace
   */
  record Membership(String path, Optional<Member> member) {
    private static final Membership UNKNOWN = new Membership("", Optional.empty());
  }

  /**
   * Continues the record of the previous daemon.
   *
   * @param warning takes lines for the log
   */
  LossRecorder(Records directory, Processes processes, Clock clock, Consumer<String> warning) {
    this.directory = directory;
    this.processes = processes;
    this.clock = clock;
    this.warning = warning;
    this.losses = new ArrayList<>(LossFile.of(directory));
  }

  /** Notes a membership of the previous daemon, which may be lost before it is joined again. */
  synchronized void resumed(Resumption.Joined space) {
    memberships.put(
        space.spec().name().toString(),
        new Membership(space.spec().path(), Optional.of(space.renewed().member())));
  }

  /**
   * Sets the source of a lockspace's holders, so that a loss lists all of them at once, and not
   * each only when it is told to stop. Otherwise a reader in between could believe that nobody
   * writes.
   */
  void follow(Function<Name, List<HolderSnapshot>> holders) {
    this.holders = holders;
  }

  @Override
  public void lost(Name lockspace, LossReason reason, String message) {
    switch (reason) {
      case EXPIRED, CORRUPT, REPLACED -> lost(lockspace, message, holders.apply(lockspace));
      case REMOVED, SHUTDOWN -> {
        // The lockspace was left on request, which is no loss.
      }
    }
  }

  private synchronized void lost(Name lockspace, String why, List<HolderSnapshot> having) {
    if (losses.stream().anyMatch(loss -> isOpen(loss, lockspace))) {
      return;
    }
    if (losses.size() == MAX_ENTRIES) {
      losses.removeFirst();
    }
    String name = lockspace.toString();
    Membership membership = memberships.getOrDefault(name, Membership.UNKNOWN);
    Instant now = clock.wallTime();
    losses.add(
        new LossReport(
            name, membership.path(), membership.member(), now, Optional.empty(), why, List.of()));
    having.stream()
        .filter(holder -> processes.isAlive(holder.process()))
        .forEach(holder -> add(lockspace, holder));
    write();
  }

  @Override
  public synchronized void holderStopped(Name lockspace, HolderSnapshot holder, String action) {
    boolean isNews =
        losses.stream().anyMatch(loss -> isOpen(loss, lockspace) && !loss.has(holder.process()));
    if (isNews) {
      add(lockspace, holder);
      write();
    }
  }

  private void add(Name lockspace, HolderSnapshot holder) {
    Optional<Handle> alive = processes.find(holder.process());
    Optional<Instant> ended = alive.isPresent() ? Optional.empty() : Optional.of(clock.wallTime());
    Stopped stopped = new Stopped(holder.process(), ended, holder.label());
    losses.replaceAll(loss -> isOpen(loss, lockspace) ? loss.with(stopped) : loss);
    alive.ifPresent(process -> process.onExit(() -> ended(lockspace, holder, process)));
  }

  private synchronized void ended(Name lockspace, HolderSnapshot holder, Handle process) {
    Stopped ended = new Stopped(process.id(), Optional.of(clock.wallTime()), holder.label());
    change(lockspace, loss -> loss.has(process.id()) ? loss.with(ended) : loss);
    process.close();
  }

  @Override
  public void joined(LockspaceView lockspace) {
    Member member = new Member(lockspace.spec().hostId(), lockspace.generation());
    joined(lockspace.spec().name(), new Membership(lockspace.spec().path(), Optional.of(member)));
  }

  synchronized void joined(Name lockspace, Membership membership) {
    memberships.put(lockspace.toString(), membership);
    over(lockspace);
  }

  synchronized void over(Name lockspace) {
    change(lockspace, loss -> loss.over(clock.wallTime()));
  }

  private static boolean isOpen(LossReport loss, Name lockspace) {
    return loss.over().isEmpty() && loss.lockspace().equals(lockspace.toString());
  }

  private void change(Name lockspace, UnaryOperator<LossReport> change) {
    if (losses.stream().anyMatch(loss -> isOpen(loss, lockspace))) {
      losses.replaceAll(loss -> isOpen(loss, lockspace) ? change.apply(loss) : loss);
      write();
    }
  }

  private void write() {
    try {
      LossFile.write(directory, losses);
    } catch (IOException e) {
      warning.accept(
          directory.describe(LossFile.FILE) + " cannot be written: " + FailureMessages.describe(e));
    }
  }

  /** The recorded losses, oldest first. */
  synchronized List<LossReport> losses() {
    return List.copyOf(losses);
  }
}

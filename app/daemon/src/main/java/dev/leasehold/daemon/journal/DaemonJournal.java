// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.journal;

import dev.leasehold.daemon.WhyNot;
import dev.leasehold.engine.EngineSnapshot;
import dev.leasehold.engine.LeaseJournal;
import dev.leasehold.engine.LeaseJournal.Changes;
import dev.leasehold.engine.LeaseListener;
import dev.leasehold.engine.LeaseManager;
import dev.leasehold.engine.LockspaceSpec;
import dev.leasehold.engine.LockspaceView;
import dev.leasehold.engine.LossReason;
import dev.leasehold.engine.Resumption;
import dev.leasehold.engine.port.Processes.ProcessId;
import dev.leasehold.engine.resource.LeaseSnapshot;
import dev.leasehold.lease.Member;
import dev.leasehold.ondisk.ErrorCode;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.ondisk.Name;
import java.io.IOException;
import java.util.HashSet;
import java.util.Optional;
import java.util.Set;
import java.util.function.Consumer;
import java.util.function.Predicate;
import java.util.stream.Collectors;

/**
 * Writes down what this daemon has, and for whom: a line for each change, so that it costs the same
 * however many leases there are. What is no longer so is dropped now and then, by beginning anew.
 * Thread-safe.
 */
public final class DaemonJournal implements LeaseJournal, LeaseListener {
  /** Characters that are added before it begins anew, beside as many as it had then. */
  private static final int LEAST = 1 << 20;

  private final JournalFile file;
  private final ProcessId program;
  private final InheritedWatchdog guards;
  private final Consumer<String> warning;
  private final Set<Name> noted = new HashSet<>();
  private Optional<LeaseManager> followed = Optional.empty();
  private boolean complete;
  private long whole;
  private long added;
  private Optional<String> fault = Optional.empty();

  /**
   * @param program this one
   * @param guards what resets the host for a lockspace
   * @param warning takes lines for the log that nobody may miss
   */
  DaemonJournal(
      JournalFile file, ProcessId program, InheritedWatchdog guards, Consumer<String> warning) {
    this.file = file;
    this.program = program;
    this.guards = guards;
    this.warning = warning;
  }

  /** Whose journal this is; to be told before it has anything to note. */
  synchronized void follow(LeaseManager engine) {
    followed = Optional.of(engine);
  }

  private LeaseManager engine() {
    return followed.orElseThrow();
  }

  /**
   * Goes on with the journal of the daemon before this one: nothing of it is dropped before {@link
   * #beginAnew}.
   */
  synchronized void goOn() throws IOException {
    file.add(first());
  }

  /** From now on only what this daemon has counts. */
  public synchronized void beginAnew() {
    complete = true;
    try {
      rewrite();
    } catch (IOException e) {
      failed(e);
    }
  }

  @Override
  public synchronized void note(Changes changes) throws LeaseException {
    StringBuilder lines = new StringBuilder();
    for (LeaseSnapshot lease : changes.now().leases()) {
      Name lockspace = lease.where().id().lockspace();
      if (!noted.contains(lockspace)) {
        lines.append(lines(lockspace::sameName));
      }
    }
    changes.now().holders().forEach(holder -> lines.append(JournalText.holder(holder)));
    changes.now().leases().forEach(lease -> lines.append(JournalText.lease(lease)));
    changes.free().forEach(lease -> lines.append(JournalText.free(lease)));
    changes.gone().forEach(holder -> lines.append(JournalText.gone(holder)));
    try {
      add(lines.toString());
    } catch (IOException e) {
      throw new LeaseException(
          ErrorCode.EIO,
          "it cannot be noted in " + file.path() + " who has leases: " + e.getMessage(),
          e);
    }
  }

  private void add(String lines) throws IOException {
    try {
      if (complete && added >= LEAST + whole) {
        rewrite(); // with all of this
      } else {
        added += lines.length();
        file.add(lines);
      }
      fault = Optional.empty();
    } catch (IOException e) {
      added = Integer.MAX_VALUE; // half a line may be there
      failed(e);
      throw e;
    }
  }

  /** Too much is noted then, which is the safe side. */
  private void failed(IOException e) {
    if (fault.isEmpty()) {
      fault = Optional.of(file.path() + " cannot be written: " + WhyNot.words(e));
      warning.accept(fault.get());
    }
  }

  /** Why it cannot be written now: no lease is granted until it can. */
  synchronized Optional<String> fault() {
    return fault;
  }

  private String first() {
    return JournalText.program(engine().state().bootId(), program, engine().config().hostName());
  }

  private void rewrite() throws IOException {
    noted.clear();
    StringBuilder lines = new StringBuilder(first()).append(lines(_ -> true));
    EngineSnapshot now = engine().state();
    now.resources().holders().forEach(holder -> lines.append(JournalText.holder(holder)));
    now.resources().leases().forEach(lease -> lines.append(JournalText.lease(lease)));
    file.replace(lines.toString());
    whole = lines.length();
    added = 0;
  }

  /** If there are several of one name, the last line counts. */
  private String lines(Predicate<Name> which) {
    return engine().lockspaces().resumption(which).stream()
        .map(this::line)
        .collect(Collectors.joining());
  }

  private String line(Resumption.Joined space) {
    Optional<LockspaceView> view = engine().lockspaces().find(space.spec().name());
    boolean isMember = view.isPresent() && view.get().spec().equals(space.spec());
    if (isMember) {
      noted.add(space.spec().name());
    }
    // In any other lockspace nobody has leases, and no watchdog guards it.
    boolean isProlonged = space.goodUntil().isPresent() && !space.lost();
    ResetKind guard = isMember || isProlonged ? guards.guard(space.spec()) : ResetKind.NONE;
    return JournalText.lockspace(space, guard, guards.rights(space.spec()));
  }

  // ---- lockspaces ----

  @Override
  public void joining(LockspaceSpec lockspace, Member member) {
    note(lockspace.name());
  }

  @Override
  public void joined(LockspaceView lockspace) {
    note(lockspace.spec().name());
  }

  @Override
  public void renewed(Name lockspace, long timestamp) {
    note(lockspace);
  }

  @Override
  public void prolonged(Name lockspace) {
    note(lockspace);
  }

  @Override
  public void lost(Name lockspace, LossReason reason, String words) {
    note(lockspace);
  }

  private synchronized void note(Name lockspace) {
    addIfPossible(lines(lockspace::sameName));
  }

  @Override
  public synchronized void gone(Name lockspace) {
    noted.remove(lockspace);
    String lines = lines(lockspace::sameName);
    addIfPossible(lines.isEmpty() ? JournalText.left(lockspace) : lines);
  }

  private void addIfPossible(String line) {
    try {
      add(line);
    } catch (IOException e) {
      // It is told, and the next renewal tries again.
    }
  }
}

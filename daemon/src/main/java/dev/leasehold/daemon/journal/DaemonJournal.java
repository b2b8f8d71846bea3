// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.journal;

import dev.leasehold.console.FailureMessages;
import dev.leasehold.daemon.files.JournalStore;
import dev.leasehold.daemon.files.JournalText;
import dev.leasehold.daemon.files.ResetKind;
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
import dev.leasehold.linux.FileCredentials;
import dev.leasehold.ondisk.ErrorCode;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.ondisk.Name;
import java.io.IOException;
import java.util.HashSet;
import java.util.Optional;
import java.util.Set;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.function.Predicate;
import java.util.function.Supplier;
import java.util.stream.Collectors;

/**
 * The journal of this daemon's lockspaces, leases and holders. Each change appends a line, so its
 * cost does not depend on the number of leases. Now and then the file is rewritten without the
 * outdated lines. Thread-safe.
 */
public final class DaemonJournal implements LeaseJournal, LeaseListener {
  /**
   * The file is rewritten once the appended text exceeds the size after the last rewrite by this
   * many characters.
   */
  private static final int REWRITE_THRESHOLD = 1 << 20;

  private final JournalStore file;
  private final ProcessId program;
  private final Supplier<ResetKind> protection;
  private final Function<LockspaceSpec, Optional<FileCredentials>> credentials;
  private final Consumer<String> warning;
  private final Set<Name> noted = new HashSet<>();
  private Optional<LeaseManager> followed = Optional.empty();
  private String unwrittenHeader = "";
  private boolean complete;
  private long whole;
  private long added;
  private volatile Optional<String> fault = Optional.empty();

  /**
   * @param program the process of this daemon
   * @param protection tells which watchdog protects the host
   * @param credentials tells with which rights a lockspace was joined; empty for the daemon's own
   * @param warning takes important lines for the log
   */
  DaemonJournal(
      JournalStore file,
      ProcessId program,
      Supplier<ResetKind> protection,
      Function<LockspaceSpec, Optional<FileCredentials>> credentials,
      Consumer<String> warning) {
    this.file = file;
    this.program = program;
    this.protection = protection;
    this.credentials = credentials;
    this.warning = warning;
  }

  /** Sets the engine whose state is journaled. Must be called before the first change. */
  synchronized void follow(LeaseManager engine) {
    followed = Optional.of(engine);
  }

  private LeaseManager engine() {
    return followed.orElseThrow();
  }

  /**
   * Continues the previous daemon's journal, of which nothing is dropped before {@link
   * #startFresh}. A full disk must not keep the daemon from renewing.
   */
  synchronized void resume() {
    unwrittenHeader = first();
    addIfPossible("");
  }

  /** Rewrites the journal, so that it has only the state of this daemon. */
  public synchronized void startFresh() {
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
          "the holders of leases cannot be recorded in " + file.path() + ": " + e.getMessage(),
          e);
    }
  }

  private void add(String lines) throws IOException {
    try {
      if (complete && added >= REWRITE_THRESHOLD + whole) {
        rewrite(); // the rewritten journal includes these lines
      } else {
        added += lines.length();
        file.add(unwrittenHeader + lines);
      }
      unwrittenHeader = "";
      fault = Optional.empty();
    } catch (IOException e) {
      added = Integer.MAX_VALUE; // forces a rewrite, as half a line may be there
      failed(e);
      throw e;
    }
  }

  /** Reports a failed write. The journal then lists too much, which is the safe side. */
  private void failed(IOException e) {
    if (fault.isEmpty()) {
      fault = Optional.of(file.path() + " cannot be written: " + FailureMessages.describe(e));
      warning.accept(fault.get());
    }
  }

  /** Why the journal cannot be written now. No lease is granted until it can. */
  Optional<String> fault() {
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

  /** The lines of the chosen lockspaces. Of several with one name, the last line counts. */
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
    // If a lockspace is neither joined nor kept valid by promises, nobody has leases in it, and no
    // watchdog guards it.
    boolean isProlonged = space.validUntil().isPresent() && !space.lost();
    ResetKind guard = isMember || isProlonged ? protection.get() : ResetKind.NONE;
    return JournalText.lockspace(space, guard, credentials.apply(space.spec()));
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
  public void useChanged(Name lockspace) {
    note(lockspace);
  }

  @Override
  public void prolonged(Name lockspace) {
    note(lockspace);
  }

  @Override
  public void lost(Name lockspace, LossReason reason, String message) {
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
      // The failure is reported, and the next renewal tries again.
    }
  }
}

// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.guard;

import dev.leasehold.engine.LeaseJournal;
import dev.leasehold.engine.LeaseListener;
import dev.leasehold.engine.LeaseManager;
import dev.leasehold.engine.LockspaceView;
import dev.leasehold.engine.LossReason;
import dev.leasehold.engine.Resumption;
import dev.leasehold.engine.holder.HolderId;
import dev.leasehold.engine.port.Processes.ProcessId;
import dev.leasehold.engine.port.Tasks;
import dev.leasehold.engine.resource.LeaseSnapshot;
import dev.leasehold.engine.resource.ResourceSnapshot;
import dev.leasehold.lease.Clock;
import dev.leasehold.ondisk.Name;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;

/**
 * Keeps the guard informed of the daemon's holders, and of when their leases expire. Thread-safe.
 */
public final class HolderReporter implements LeaseListener {
  /**
   * The pause after the guard was sent the whole list, for each holder in it. The pause merges the
   * updates that hundreds of renewing lockspaces would cause.
   */
  private static final Duration PAUSE = Duration.ofMillis(1);

  /** A holder that has leases in a lockspace. */
  private record User(HolderId holder, Name lockspace) {}

  /**
   * The name of a lockspace's watchdog test, and the expiry of its leases in boot-time nanoseconds.
   */
  private record Term(String test, long expiresAt) {}

  private final GuardLink guard;
  private final Clock clock;
  private final Tasks tasks;
  private final Tasks.Signal changed;
  private final Map<HolderId, ProcessId> processes = new HashMap<>();
  private final Map<Name, Term> terms = new HashMap<>();
  private final Set<User> reported = new HashSet<>();
  private Optional<LeaseManager> engine = Optional.empty();

  /** The previous daemon's state, which counts until the engine has resumed all of it. */
  private Optional<Resumption> inherited;

  /** Creates a reporter that tells nothing before {@link #follow}. */
  public HolderReporter(GuardLink guard, Optional<Resumption> inherited, Clock clock, Tasks tasks) {
    this.guard = guard;
    this.inherited = inherited;
    this.clock = clock;
    this.tasks = tasks;
    this.changed = tasks.newSignal();
    long now = clock.bootNanos();
    for (Resumption.Joined space : inherited.map(Resumption::lockspaces).orElse(List.of())) {
      long expiresAt = now + space.left(now).toNanos();
      terms.put(
          space.spec().name().withoutResidue(),
          new Term(
              space.spec().watchdogTest(), space.lost() ? Math.min(now, expiresAt) : expiresAt));
    }
  }

  /** Takes the holders over from the guard, and keeps the guard informed from now on. */
  public void follow(LeaseManager manager) {
    synchronized (this) {
      engine = Optional.of(manager);
    }
    manager.addListener(this);
    int _ = reportAll();
    tasks.startVital("guard's holders", this::run);
  }

  private void run() {
    while (true) {
      long seen = changed.version();
      tasks.sleep(PAUSE.multipliedBy(reportAll()));
      boolean _ = changed.await(seen, Duration.ofDays(1));
    }
  }

  /** Forgets the previous daemon's state, because the engine knows all of it now. */
  public synchronized void forgetInherited() {
    inherited = Optional.empty();
    changed.raise();
  }

  /**
   * Tells the guard of new holders. Call this before they get their leases, because this process
   * can be killed at any moment.
   */
  public synchronized void note(LeaseJournal.Changes changes) {
    Set<User> more = usersOf(changes.now());
    changes.gone().forEach(processes::remove);
    more.removeIf(reported::contains);
    if (!more.isEmpty()) {
      guard.addHolders(describe(more));
      reported.addAll(more);
    }
  }

  /** Tells the guard all holders anew, and returns their number. */
  private synchronized int reportAll() {
    Set<User> users = new LinkedHashSet<>();
    inherited.ifPresent(left -> users.addAll(usersOf(left.resources())));
    users.addAll(usersOf(engine.orElseThrow().leases().snapshot()));
    guard.setHolders(describe(users));
    reported.clear();
    reported.addAll(users);
    return users.size();
  }

  /** Lists the users in a snapshot, and remembers their processes. */
  private Set<User> usersOf(ResourceSnapshot snapshot) {
    snapshot.holders().forEach(holder -> processes.put(holder.id(), holder.process()));
    Set<User> users = new LinkedHashSet<>();
    for (LeaseSnapshot lease : snapshot.leases()) {
      lease.holders().stream()
          .filter(share -> share.slot() >= 0)
          .forEach(share -> users.add(new User(share.holder(), lease.where().id().lockspace())));
    }
    return users;
  }

  private List<GuardedHolder> describe(Set<User> users) {
    LeaseManager manager = engine.orElseThrow();
    long now = clock.bootNanos();
    manager.lockspaces().all().forEach(space -> noteTerm(space, now));
    int grace = manager.config().graceAfterLoss();
    List<GuardedHolder> holders = new ArrayList<>();
    for (User user : users) {
      ProcessId process = processes.get(user.holder());
      Term term = terms.get(user.lockspace());
      if (process != null && term != null) {
        holders.add(
            new GuardedHolder(
                process,
                term.test(),
                term.expiresAt(),
                term.expiresAt() + Duration.ofSeconds(grace).toNanos()));
      }
    }
    return holders;
  }

  /**
   * Updates the term of a lockspace. A lockspace that is being resumed has no time left in its
   * view, and keeps the term of the journal.
   */
  private void noteTerm(LockspaceView space, long now) {
    Name name = space.spec().name().withoutResidue();
    String test = space.spec().watchdogTest();
    if (space.dead()) {
      terms.merge(
          name, new Term(test, now), (former, lost) -> former.expiresAt() < now ? former : lost);
    } else if (space.remaining().isPositive()) {
      terms.put(name, new Term(test, now + space.remaining().toNanos()));
    }
  }

  @Override
  public void renewed(Name lockspace, long timestamp) {
    changed.raise();
  }

  @Override
  public void prolonged(Name lockspace) {
    changed.raise();
  }

  @Override
  public void lost(Name lockspace, LossReason reason, String message) {
    changed.raise();
  }

  @Override
  public void gone(Name lockspace) {
    changed.raise();
  }
}

// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.journal;

import dev.leasehold.cluster.fault.ProblemKind;
import dev.leasehold.daemon.events.EventLog;
import dev.leasehold.daemon.files.JournalFile;
import dev.leasehold.daemon.files.JournalStore;
import dev.leasehold.daemon.files.JournalText;
import dev.leasehold.daemon.files.ResetKind;
import dev.leasehold.daemon.guard.HolderReporter;
import dev.leasehold.daemon.watchdog.HostWatchdog;
import dev.leasehold.daemon.watchdog.JournaledLockspace;
import dev.leasehold.daemon.watchdog.WatchdogPorts;
import dev.leasehold.daemon.watchdog.WatchdogSettings;
import dev.leasehold.engine.LeaseJournal;
import dev.leasehold.engine.LeaseManager;
import dev.leasehold.engine.LockspaceState;
import dev.leasehold.engine.Resumption;
import dev.leasehold.engine.port.Processes;
import dev.leasehold.engine.port.Tasks;
import dev.leasehold.linux.FileCredentials;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.ondisk.Name;
import dev.leasehold.report.LossReport;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.ConcurrentHashMap;
import java.util.stream.Collectors;

/**
 * Starts a daemon's engine with its journal, its watchdog and its guard, and resumes what the
 * previous daemon of this boot has left (docs/internals/design.md, "Recovery after a crash"). All
 * I/O goes through ports, and the simulator starts its daemons with this class, too. Thread-safe.
 */
public final class DaemonRecovery {

  /** How long clients are kept waiting for the resumption. Storage may hang for longer. */
  private static final Duration TIMEOUT = Duration.ofSeconds(10);

  private static final Duration TIMEOUT_WITH_TERMS = Duration.ofSeconds(1);

  private final WatchdogPorts ports;
  private final Optional<JournalText.Content> before;
  private final LossRecorder losses;
  private final HostWatchdog watchdog;
  private final DaemonJournal journal;
  private final HolderReporter holders;
  private final LeaseManager manager;

  /**
   * The rights with which operators have joined lockspaces, by the names of their watchdog tests.
   */
  private final Map<String, FileCredentials> credentials = new ConcurrentHashMap<>();

  private volatile Optional<Resumed> resumed = Optional.empty();
  private volatile boolean decided;

  /**
   * The fact that this daemon has resumed the leases of the previous one.
   *
   * @param away the time since the last renewal in the journal
   */
  public record Resumed(Instant at, Duration away) {}

  /** Creates the daemon's engine. */
  @FunctionalInterface
  public interface EngineFactory {
    /**
     * Returns an engine that has joined nothing, with all listeners that must hear of the
     * resumption.
     *
     * @param formerName the owner name in the delta leases that are to be resumed
     */
    LeaseManager create(Optional<Name> formerName, HostWatchdog watchdog, LeaseJournal journal);
  }

  /**
   * Starts the engine. Returns when everything is resumed, or when the storage does not answer; the
   * rest then follows in the background.
   *
   * @throws IOException if the journal cannot be read, or lacks holders that the guard knows. The
   *     guard then stays in charge
   */
  public DaemonRecovery(
      JournalStore file,
      WatchdogPorts ports,
      Processes processes,
      WatchdogSettings settings,
      EventLog events,
      EngineFactory engines)
      throws IOException {
    this.ports = ports;
    // Everything in the journal of an earlier boot ended with that boot.
    this.before = JournalFile.read(file).filter(found -> found.bootId().equals(processes.bootId()));
    List<JournaledLockspace> tests = joined().stream().map(this::journaled).toList();
    if (ports
        .guard()
        .found()
        .guardsMoreThan(
            tests.stream().map(JournaledLockspace::test).collect(Collectors.toSet()), processes)) {
      throw unknownHolders(file.path() + " lacks a lockspace");
    }
    this.losses = new LossRecorder(ports.runDirectory(), processes, ports.clock(), ports.warning());
    this.watchdog =
        new HostWatchdog(ports, settings, tests, new WatchdogListener(events, credentials));
    this.journal =
        new DaemonJournal(
            file,
            processes.self(),
            watchdog::protection,
            spec -> Optional.ofNullable(credentials.get(spec.watchdogTest())),
            ports.warning());
    this.holders =
        new HolderReporter(
            ports.guard(), before.map(JournalText.Content::left), ports.clock(), ports.tasks());
    this.manager =
        engines.create(
            before.filter(_ -> !tests.isEmpty()).map(JournalText.Content::hostName),
            watchdog,
            this::note);
    watchdog.resetComing().ifPresent(at -> announceReset(events, at));
    begin();
  }

  /** Fails if this version cannot read the journal in a run directory. */
  public static void requireReadableJournal(Path runDirectory) throws IOException {
    var _ = new JournalFile(runDirectory.resolve(JournalFile.HOLDERS)).read();
  }

  /** Returns the failure of a start at which the holders of the previous daemon are not known. */
  static IOException unknownHolders(String cause) {
    return new IOException(
        cause
            + ", and guests have leases of the previous daemon. Shut the guests down now, because"
            + " they are stopped when those leases expire. A watchdog then resets this host in any"
            + " case; without one, start the daemon again");
  }

  private record WatchdogListener(EventLog events, Map<String, FileCredentials> credentials)
      implements HostWatchdog.Listener {
    @Override
    public void protectionChanged(boolean isProtected, String message) {
      events.watchdog(isProtected, message);
    }

    @Override
    public void opened(String test) {
      FileCredentials.current()
          .ifPresentOrElse(now -> credentials.put(test, now), () -> credentials.remove(test));
    }
  }

  /** Returns the lockspaces in the journal of the previous daemon. */
  private List<Resumption.Joined> joined() {
    return before.map(found -> found.left().lockspaces()).orElse(List.of());
  }

  private JournaledLockspace journaled(Resumption.Joined space) {
    JournalText.Content content = before.orElseThrow();
    Name name = space.spec().name();
    boolean hasLeases =
        content.left().resources().leases().stream()
            .anyMatch(lease -> lease.where().id().lockspace().sameName(name));
    return new JournaledLockspace(
        space.spec().watchdogTest(),
        space.expirySeconds(ports.clock()),
        space.lost(),
        hasLeases || space.used(),
        content.guards().getOrDefault(name, ResetKind.NONE));
  }

  private void announceReset(EventLog events, long monotonicSeconds) {
    events
        .problems()
        .begin(
            ProblemKind.RESET_COMING.problem(),
            "THIS HOST IS RESET by its watchdog within %d s: a client of wdmd was killed, and its connection is closed. No lease is given to new guests; move those that run to another host"
                .formatted(Math.max(0, monotonicSeconds - ports.clock().monotonicSeconds())));
  }

  private void note(LeaseJournal.Changes changes) throws LeaseException {
    journal.note(changes);
    holders.note(changes);
  }

  private void begin() {
    journal.follow(manager);
    manager.addListener(journal);
    joined().forEach(losses::resumed);
    losses.follow(lockspace -> manager.leases().snapshot().holdersIn(lockspace));
    manager.addListener(losses);
    if (before.isEmpty()) {
      holders.follow(manager);
      finish();
      return;
    }
    journal.resume();
    holders.follow(manager);
    Tasks.Task started = ports.tasks().startVital("resume", this::resume);
    // During an outage only a service (the witness socket) can prolong a lease, so the start of the
    // services must not wait for the storage.
    boolean hasTerms = joined().stream().anyMatch(space -> space.validUntil().isPresent());
    if (!hasTerms || (!started.join(TIMEOUT_WITH_TERMS) && hasStorageAnswered())) {
      boolean _ = started.join(TIMEOUT);
    }
  }

  private boolean hasStorageAnswered() {
    return manager.lockspaces().all().stream().noneMatch(it -> it.state() == LockspaceState.ADDING);
  }

  private void resume() {
    manager.resume(before.orElseThrow().left(), new Successor());
    finish();
  }

  private void finish() {
    journal.startFresh();
    holders.forgetInherited();
    decided = true;
  }

  private final class Successor implements LeaseManager.Successor {
    @Override
    public void with(Resumption.Joined lockspace, Runnable work) {
      FileCredentials.with(
          Optional.ofNullable(before.orElseThrow().credentials().get(lockspace.spec().name())),
          work);
    }

    @Override
    public void decided(Resumption.Joined space, Optional<LeaseException> failure) {
      if (failure.isEmpty()) {
        Duration away = Duration.ofNanos(ports.clock().bootNanos() - space.renewed().bootNanos());
        resumed = Optional.of(new Resumed(ports.clock().wallTime(), away));
      }
    }
  }

  /** Returns the engine. */
  public LeaseManager manager() {
    return manager;
  }

  /** Returns the watchdog of the engine. */
  public HostWatchdog watchdog() {
    return watchdog;
  }

  /** Returns why the journal cannot be written, so that no lease is granted. */
  public Optional<String> fault() {
    return journal.fault();
  }

  /** Returns when this daemon resumed a lockspace, if it did. */
  public Optional<Resumed> resumed() {
    return resumed;
  }

  /** The losses of leases on this host, oldest first. */
  public List<LossReport> losses() {
    return losses.losses();
  }

  /**
   * Whether this daemon has decided, for each lockspace and lease of the previous daemon, if it is
   * resumed.
   */
  public boolean isDecided() {
    return decided;
  }
}

// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.journal;

import dev.leasehold.daemon.events.EventLog;
import dev.leasehold.daemon.events.EventName;
import dev.leasehold.daemon.watchdog.ResetKind;
import dev.leasehold.engine.LeaseJournal;
import dev.leasehold.engine.LeaseManager;
import dev.leasehold.engine.LockspaceState;
import dev.leasehold.engine.Resumption;
import dev.leasehold.engine.port.Tasks;
import dev.leasehold.engine.port.Watchdog;
import dev.leasehold.linux.FileRights;
import dev.leasehold.linux.LinuxPorts;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.ondisk.Name;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Optional;
import java.util.function.Consumer;

/**
 * Resumes the lockspaces, leases and watchdog tests of the previous daemon, if that ended in this
 * boot of the host (docs/internals/design.md, "Recovery after a crash").
 */
public final class Restart {
  /** Name of the journal in the directory of the daemon's run-time files. */
  public static final String JOURNAL = "leasehold.holders";

  /** How long clients are kept waiting for the resumption. Storage may hang for longer. */
  private static final Duration PATIENCE = Duration.ofSeconds(10);

  private static final Duration PATIENCE_WITH_TERMS = Duration.ofSeconds(1);

  private final JournalFile file;
  private final Optional<JournalText.Content> before;
  private final LinuxPorts ports;
  private final EventLog events;
  private final Consumer<String> said;
  private final LossBook losses;
  private volatile Optional<Resumed> resumed = Optional.empty();
  private volatile boolean decided;
  private boolean isDeviceTaken;
  private Optional<DaemonJournal> journal = Optional.empty();

  /**
   * The fact that this daemon has resumed the leases of the previous one.
   *
   * @param away the time since the last renewal in the journal
   */
  public record Resumed(Instant at, Duration away) {}

  /**
   * Finds the watchdog tests of the previous daemon. A test is the deadline of one lockspace, after
   * which the watchdog resets the host.
   */
  public interface FormerTests {
    /** Returns the kind of watchdog that resets this host now. No I/O. */
    ResetKind guard();

    /** Returns a test of wdmd, if its connection was handed over. */
    Optional<Watchdog.Test> ofWdmd(String name);

    /**
     * Returns a test of the watchdog device.
     *
     * @param expireSeconds its expiry by CLOCK_MONOTONIC
     * @return empty if this daemon has no device
     */
    Optional<Watchdog.Test> ofDevice(String name, long expireSeconds);
  }

  /**
   * Reads the previous daemon's journal, if there is one.
   *
   * @param path the path of the journal
   * @param events records the events of the resumed leases and their holders
   * @param said takes important lines for the log
   * @throws IOException if the journal cannot be read, since it may list running guests
   */
  public Restart(Path path, LinuxPorts ports, EventLog events, Consumer<String> said)
      throws IOException {
    this.file = new JournalFile(path);
    // Everything in the journal of an earlier boot ended with that boot.
    this.before = file.read().filter(found -> found.bootId().equals(ports.processes().bootId()));
    this.ports = ports;
    this.events = events;
    this.said = said;
    this.losses =
        new LossBook(path.resolveSibling(LossBook.FILE), ports.processes(), ports.clock(), said);
    joined().forEach(losses::resumed);
  }

  private static Name name(Resumption.Joined space) {
    return space.spec().name();
  }

  /**
   * Returns the owner name in the previous daemon's delta leases, if there is a delta lease to
   * resume.
   */
  public Optional<Name> hostName() {
    return before
        .filter(found -> !found.left().lockspaces().isEmpty())
        .map(JournalText.Content::hostName);
  }

  /** Returns the previous daemon's lockspaces, leases and holders. */
  public Optional<Resumption> left() {
    return before.map(JournalText.Content::left);
  }

  /** Whether the previous daemon has left the timer of its watchdog device running. */
  public boolean isDeviceRunning() {
    return joined().stream().anyMatch(space -> guard(space) == ResetKind.DEVICE);
  }

  /**
   * Notes that another program has taken the watchdog device of the previous daemon, so that its
   * lockspaces need new watchdog tests. Call this before {@link #gate}.
   */
  public void deviceWasTaken() {
    isDeviceTaken = true;
  }

  private ResetKind guard(Resumption.Joined space) {
    ResetKind noted = before.orElseThrow().guards().getOrDefault(name(space), ResetKind.NONE);
    return noted == ResetKind.DEVICE && isDeviceTaken ? ResetKind.NONE : noted;
  }

  /**
   * Wraps the watchdog so that it continues the previous daemon's watchdog tests.
   *
   * @param fireTimeout seconds from the expiry of a test to the reset
   */
  public Watchdog gate(Watchdog watchdog, FormerTests tests, int fireTimeout) {
    InheritedWatchdog made =
        new InheritedWatchdog(watchdog, tests::guard, ports.clock(), events::watchdog);
    journal = Optional.of(new DaemonJournal(file, ports.processes().self(), made, said));
    for (Resumption.Joined space : joined()) {
      ResetKind guard = guard(space);
      String test = space.spec().watchdogTest();
      long expires = space.expirySeconds(ports.clock());
      // For a lost lockspace the device's last deadline is unknown, so the device is not
      // fed for it.
      long fed = space.lost() ? Math.min(expires, ports.clock().monotonicSeconds()) : expires;
      Optional<Watchdog.Test> found =
          tests
              .ofWdmd(test)
              .or(() -> guard == ResetKind.DEVICE ? tests.ofDevice(test, fed) : Optional.empty());
      found.ifPresent(running -> made.keep(space.spec(), guard, running));
      if (found.isEmpty() && guard == ResetKind.WDMD) {
        made.lost(expires + fireTimeout);
        events.add(EventName.RESET_COMING, name(space), resetComing(space, fireTimeout));
      }
      // The watchdog test of this lockspace counts as unarmed in two cases. If its connection to
      // wdmd is lost, wdmd itself may have ended. If the journal names no watchdog, the previous
      // daemon may have connected to wdmd without ever arming the test.
      if (found.isEmpty() || guard == ResetKind.NONE) {
        made.inheritUnguarded(space.spec());
        // Without holders, an expired test could only reset the host for nothing.
        if (!before.orElseThrow().left().resources().holdersIn(name(space)).isEmpty()) {
          made.armAtResumption(space.spec(), space.renewed().timestamp(), fed);
        }
      }
    }
    return made;
  }

  private List<Resumption.Joined> joined() {
    return before.map(found -> found.left().lockspaces()).orElse(List.of());
  }

  private static String resetComing(Resumption.Joined space, int fireTimeout) {
    return "THIS HOST IS RESET by its watchdog within "
        + fireTimeout
        + " s of the expiry of "
        + name(space)
        + ": a daemon was killed, and its connection to wdmd is closed. No lease is given to new"
        + " guests; move those that run to another host";
  }

  /** Returns the journal for the engine. Call {@link #gate} first. */
  public LeaseJournal journal() {
    return journal.orElseThrow();
  }

  /** Returns why the journal cannot be written, so that no lease is granted. */
  public Optional<String> fault() {
    return journal.flatMap(DaemonJournal::fault);
  }

  /**
   * Resumes the previous daemon's state. Returns when everything is restored, or when the storage
   * does not answer; the rest then follows in the background.
   *
   * @param manager the engine that was started with this journal, and has done nothing yet
   */
  public void recover(LeaseManager manager) throws IOException {
    DaemonJournal notes = journal.orElseThrow();
    notes.follow(manager);
    manager.addListener(notes);
    losses.follow(lockspace -> manager.leases().snapshot().holdersIn(lockspace));
    manager.addListener(losses);
    if (before.isEmpty()) {
      notes.beginAnew();
      decided = true;
      return;
    }
    notes.resume();
    Tasks.Task started = ports.tasks().startVital("resume", () -> resume(manager, notes));
    // During an outage only a service (the witness socket) can prolong a lease, so the start of the
    // services must not wait for the storage.
    boolean hasTerms = joined().stream().anyMatch(space -> space.goodUntil().isPresent());
    if (!hasTerms || (!started.join(PATIENCE_WITH_TERMS) && hasStorageAnswered(manager))) {
      boolean _ = started.join(PATIENCE);
    }
  }

  private static boolean hasStorageAnswered(LeaseManager manager) {
    return manager.lockspaces().all().stream().noneMatch(it -> it.state() == LockspaceState.ADDING);
  }

  private void resume(LeaseManager manager, DaemonJournal notes) {
    manager.resume(before.orElseThrow().left(), new Successor());
    notes.beginAnew();
    decided = true;
  }

  private final class Successor implements LeaseManager.Successor {
    @Override
    public void with(Resumption.Joined lockspace, Runnable work) {
      FileRights.with(
          Optional.ofNullable(before.orElseThrow().rights().get(name(lockspace))), work);
    }

    @Override
    public void decided(Resumption.Joined space, Optional<LeaseException> failure) {
      if (failure.isEmpty()) {
        Duration away = Duration.ofNanos(ports.clock().bootNanos() - space.renewed().bootNanos());
        resumed = Optional.of(new Resumed(ports.clock().wallTime(), away));
      }
    }
  }

  /** Returns when this daemon resumed a lockspace, if it did. */
  public Optional<Resumed> resumed() {
    return resumed;
  }

  /**
   * Marks the loss of a lockspace as over, because that lockspace is never joined again, and nobody
   * has leases in it.
   */
  public void removed(Name lockspace) {
    losses.over(lockspace);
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

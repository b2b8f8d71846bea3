// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.journal;

import dev.leasehold.daemon.events.EventLog;
import dev.leasehold.daemon.events.EventName;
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
 * What the daemon before this one has left, if it ended in this boot of the host, and how this one
 * goes on with it (docs/design.md, "Going on after a crash").
 */
public final class Restart {
  /** Name of the journal in the directory of the daemon's run-time files. */
  public static final String JOURNAL = "leasehold.holders";

  /** Clients wait for so long that they find everything as it was; storage may hang for longer. */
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
  private Optional<DaemonJournal> journal = Optional.empty();

  /**
   * This daemon goes on with the leases of the one before it.
   *
   * @param away since the last renewal that was noted
   */
  public record Resumed(Instant at, Duration away) {}

  /** Finds the watchdog's tests of the former daemon. */
  public interface FormerTests {
    /** What resets this host now. No I/O. */
    ResetKind guard();

    /** One of wdmd, if its connection was handed over. */
    Optional<Watchdog.Test> ofWdmd(String name);

    /**
     * One of the watchdog device.
     *
     * @param expireSeconds CLOCK_MONOTONIC
     * @return empty if no device is configured any more
     */
    Optional<Watchdog.Test> ofDevice(String name, long expireSeconds);
  }

  /**
   * Reads what there is.
   *
   * @param path of the journal
   * @param events takes what becomes of leases and guests
   * @param said takes lines for the log that nobody may miss
   * @throws IOException if the journal cannot be read: who knows what is in it
   */
  public Restart(Path path, LinuxPorts ports, EventLog events, Consumer<String> said)
      throws IOException {
    this.file = new JournalFile(path);
    // Whatever there was before the host was booted ended with that boot.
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

  /** The name with which that daemon signed, if there is a host lease to go on with. */
  public Optional<Name> hostName() {
    return before
        .filter(found -> !found.left().lockspaces().isEmpty())
        .map(JournalText.Content::hostName);
  }

  /** What it had and for whom, for services that go on with its clients. */
  public Optional<Resumption> left() {
    return before.map(JournalText.Content::left);
  }

  /**
   * The watchdog with what the former daemon has left of it.
   *
   * @param fireTimeout seconds from the expiry of a test to the reset
   */
  public Watchdog gate(Watchdog watchdog, FormerTests tests, int fireTimeout) {
    InheritedWatchdog made =
        new InheritedWatchdog(
            watchdog, tests::guard, ports.clock(), words -> events.watchdog(false, words));
    journal = Optional.of(new DaemonJournal(file, ports.processes().self(), made, said));
    for (Resumption.Joined space : joined()) {
      ResetKind guard = before.orElseThrow().guards().getOrDefault(name(space), ResetKind.NONE);
      String test = space.spec().watchdogTest();
      long expires = space.expirySeconds(ports.clock());
      // Of a lost one it is not known what the device was told last: no more is done to it.
      long fed = space.lost() ? Math.min(expires, ports.clock().monotonicSeconds()) : expires;
      Optional<Watchdog.Test> found =
          tests
              .ofWdmd(test)
              .or(() -> guard == ResetKind.DEVICE ? tests.ofDevice(test, fed) : Optional.empty());
      if (found.isPresent()) {
        made.keep(space.spec(), guard, found.get());
      } else if (guard == ResetKind.WDMD) {
        made.lost(expires + fireTimeout);
        events.add(EventName.RESET_COMING, name(space), resetComing(space, fireTimeout));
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

  /** What the engine is to tell; there from {@link #gate} on. */
  public LeaseJournal journal() {
    return journal.orElseThrow();
  }

  /** Why it cannot be noted who has leases, so that nobody gets one. */
  public Optional<String> fault() {
    return journal.flatMap(DaemonJournal::fault);
  }

  /**
   * Goes on with all of it. Returns when everything is as it was, or when storage does not answer:
   * then the rest follows in the background.
   *
   * @param manager the engine that was started with this journal, and has done nothing yet
   */
  public void goOn(LeaseManager manager) throws IOException {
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
    notes.goOn();
    Tasks.Task started = ports.tasks().start("resume", () -> resume(manager, notes));
    // A lease that states terms is prolonged by a service, which must not wait for the storage.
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

  /** Whether and when it went on with a lockspace. */
  public Optional<Resumed> resumed() {
    return resumed;
  }

  /** A lockspace is never joined again, and nobody has leases in it: its loss is over. */
  public void removed(Name lockspace) {
    losses.over(lockspace);
  }

  /** The losses of leases on this host, oldest first. */
  public List<LossReport> losses() {
    return losses.losses();
  }

  /**
   * Whether it is known of everything that the daemon before this one had if it is gone on with.
   */
  public boolean isDecided() {
    return decided;
  }
}

// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.client;

import dev.leasehold.libvirt.leases.Guest;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;

/**
 * Follows the guests of this host by libvirt's events. It says why a process has ended, reports the
 * guests that are {@linkplain Halt halted}, and resumes those that a fault of their storage has
 * paused.
 *
 * <p>An event never proves that a guest has ended; the caller must have seen its process exit.
 * Events are lost while there is no connection, so all guests are read again after each reconnect,
 * and the {@link GuestLog} fills the gap. This class does its I/O through ports. One task calls
 * {@link #work}, which may wait for libvirt. The other methods never block, and any thread may call
 * them.
 */
public final class GuestWatch implements Libvirt.Listener {
  /**
   * How long to wait for libvirt's events after a QEMU has exited, if neither the guest's state nor
   * its log tells a crash from a stop.
   */
  private static final Duration LATE_EVENT = Duration.ofSeconds(10);

  /**
   * How long a running libvirt has to say why a QEMU has exited. After that the cause is unknown.
   */
  private static final Duration LATE_ANSWER = Duration.ofMinutes(3);

  /**
   * How long libvirt must remain stopped or unresponsive after a QEMU has exited, before that exit
   * counts as a crash. A libvirt that has just been started may have destroyed the guest before
   * this daemon has reconnected.
   */
  private static final Duration STAYS_AWAY = Duration.ofSeconds(3);

  /** How long a guest must run to count as resumed. A write that fails again halts it at once. */
  private static final Duration STEADY = Duration.ofSeconds(3);

  private static final Duration FIRST_PAUSE = Duration.ofSeconds(2);
  private static final Duration MAX_PAUSE = Duration.ofMinutes(1);

  /** The most guests that are remembered. QEMU's user can make libvirt invent guests. */
  private static final int MAX_GUESTS = 4096;

  /** Why a process has ended. */
  public enum Ending {
    /**
     * The guest has powered itself off, perhaps because {@code virsh shutdown} has asked it to.
     * This is also the answer if the evidence does not tell a power-off from {@link #DESTROYED}.
     */
    INTENDED,

    /**
     * A command of libvirt has ended the process: destroy, save, managedsave, or a revert to a
     * snapshot. That includes a destroy during a start, if QEMU has logged libvirt's signal.
     */
    DESTROYED,

    /** The process was the source of a migration that libvirt has completed. */
    MIGRATED,

    /**
     * The last start or incoming migration of the guest has failed. That may have been the start of
     * a later process. A destroy that comes before QEMU handles signals looks the same.
     */
    START_FAILED,

    /** QEMU has crashed, or a signal that libvirt did not send has ended it. */
    CRASHED,

    /** Neither the events, nor the guest's state, nor its log proves one of the other ends. */
    UNKNOWN
  }

  /** The port through which the watch reaches the clock, the leases and the events. */
  public interface WatchPort {
    /** Returns the time of a clock that never jumps, in nanoseconds. */
    long nanos();

    /** Returns the names of the guests that may have a process. */
    List<String> names();

    /** Returns the guest with a name; empty unless it has a process whose start is complete. */
    Optional<Guest> find(String name);

    /** Whether a guest has high availability. */
    boolean hasHa(Guest guest);

    /** Whether a guest has valid leases, and is not being stopped. */
    boolean hasValidLeases(Guest guest);

    /** Whether an outage of the storage, which the guests were meant to survive, has just ended. */
    boolean isAfterOutage();

    /** Says that {@link #work} has something to do. Must not block. */
    void wake();

    /** Reports that a guest is halted, or now has another cause for that. */
    void halted(Guest guest, Halt cause);

    /** Writes a warning to the log. Must not block. */
    void warn(String message);
  }

  /** What libvirt's events have reported so far about the latest QEMU process of a guest. */
  private enum ProcessHistory {
    INCOMING,
    SIGNALLED,
    POWERED_OFF,
    DESTROYED,
    MIGRATED,
    CRASHED,

    /** A process that a migration has brought has failed. It may have run the guest. */
    INCOMING_CRASHED
  }

  /** The open question why a QEMU process has exited, and libvirt's answer once it has come. */
  private static final class Inquiry {
    private final long since;
    private Optional<DomainState> answer = Optional.empty();
    private boolean isWanted;

    Inquiry(long since) {
      this.since = since;
    }
  }

  /**
   * A guest that is halted, or that has only just been resumed.
   *
   * @param pause the time between the next two attempts to resume it
   * @param runsSince since when it has run again, if it has
   */
  private record Halted(
      Guest guest, Halt cause, long dueAt, Duration pause, Optional<Long> runsSince) {}

  private final Libvirt libvirt;
  private final WatchPort port;

  // These fields are guarded by this object's lock, which is never held during a call of libvirt.
  private final Map<String, ProcessHistory> histories = new LinkedHashMap<>();
  private final Map<Guest, Inquiry> inquiries = new LinkedHashMap<>();
  private final Map<String, Halted> halted = new HashMap<>();
  private final Set<String> toRead = new LinkedHashSet<>();
  private boolean readsAll;
  private long errorsReadAt;
  private Availability availability = Availability.DORMANT;
  private long availabilitySince;
  private boolean wasConnected;
  private String lastRefusal = "";

  /** Creates the watch. The caller subscribes it to libvirt's events. */
  public GuestWatch(Libvirt libvirt, WatchPort port) {
    this.libvirt = libvirt;
    this.port = port;
    this.availabilitySince = port.nanos();
  }

  // ---- libvirt's events ----

  @Override
  public synchronized void availability(Availability now) {
    availability = now;
    availabilitySince = port.nanos();
    if (now == Availability.CONNECTED) {
      histories.clear(); // A guest may have been started again while events were lost.
      wasConnected = true;
      readsAll = true;
      port.wake();
    }
  }

  @Override
  public synchronized void refused(String error) {
    if (!error.equals(lastRefusal)) {
      lastRefusal = error;
      port.warn("the daemon gets no events from libvirt: " + error);
    }
  }

  @Override
  public synchronized void event(String guest, LifecycleEvent event) {
    Optional<ProcessHistory> before = Optional.ofNullable(histories.remove(guest));
    next(before, event).ifPresent(history -> histories.put(guest, history));
    if (event == LifecycleEvent.HALTED || halted.containsKey(guest)) {
      toRead.add(guest);
      port.wake();
    }
    forgetOldest(histories.keySet());
    forgetOldest(toRead);
  }

  private static Optional<ProcessHistory> next(
      Optional<ProcessHistory> before, LifecycleEvent event) {
    ProcessHistory last = before.orElse(null);
    return switch (event) {
      case STARTED -> Optional.empty();
      case ARRIVING -> Optional.of(ProcessHistory.INCOMING);
      case RESUMED -> before.filter(ProcessHistory.INCOMING::equals);
      case SUSPENDED, HALTED -> before;
      case SHUTDOWN_BY_GUEST -> Optional.of(ProcessHistory.POWERED_OFF);
      case STOPPED_BY_COMMAND -> Optional.of(ProcessHistory.DESTROYED);
      case STOPPED_BY_MIGRATION -> Optional.of(ProcessHistory.MIGRATED);
      // libvirt itself signals the QEMU of a guest that has powered off.
      case SHUTDOWN_BY_HOST ->
          last == ProcessHistory.POWERED_OFF || last == ProcessHistory.DESTROYED
              ? before
              : Optional.of(ProcessHistory.SIGNALLED);
      case STOPPED_AFTER_SHUTDOWN ->
          last == ProcessHistory.SIGNALLED ? Optional.of(ProcessHistory.CRASHED) : before;
      case STOPPED_BY_FAILURE ->
          Optional.of(
              last == ProcessHistory.INCOMING
                  ? ProcessHistory.INCOMING_CRASHED
                  : ProcessHistory.CRASHED);
    };
  }

  private static void forgetOldest(Set<?> keys) {
    if (keys.size() > MAX_GUESTS) {
      keys.remove(keys.iterator().next());
    }
  }

  // ---- the connection ----

  /** Whether libvirt can be called now. */
  public synchronized Availability availability() {
    return availability;
  }

  /** For how long {@link #availability()} has had its value. */
  public synchronized Duration availabilityAge() {
    return Duration.ofNanos(port.nanos() - availabilitySince);
  }

  /** Whether libvirt has ever answered this daemon. It answers nobody before its autostart ends. */
  public synchronized boolean wasConnected() {
    return wasConnected;
  }

  // ---- ends ----

  /**
   * Says why a process has ended; empty if that is not known yet, so that the caller must ask
   * again. The caller must keep the answer, because libvirt forgets the reason when it restarts.
   *
   * @param process a process that is known to have exited
   * @param isCleanedUp whether libvirt has removed the status file of that process
   * @param log the guest's log, which the caller has read after the status file
   */
  public synchronized Optional<Ending> endingOf(Guest process, boolean isCleanedUp, GuestLog log) {
    Inquiry inquiry = inquiries.computeIfAbsent(process, _ -> new Inquiry(port.nanos()));
    forgetOldest(inquiries.keySet());
    ProcessHistory history = histories.get(process.name());
    Optional<Ending> ending;
    if (history == ProcessHistory.POWERED_OFF) {
      ending = Optional.of(Ending.INTENDED);
    } else if (history == ProcessHistory.DESTROYED) {
      ending = Optional.of(Ending.DESTROYED);
    } else if (history == ProcessHistory.MIGRATED) {
      ending = Optional.of(Ending.MIGRATED);
    } else if (isCleanedUp) {
      ending = byState(inquiry, Optional.ofNullable(history), log);
    } else {
      // Without libvirt nobody can destroy a guest, and a guest that powers off keeps its process.
      // Only a command that libvirt had begun before it went away can have ended the process.
      boolean staysAway =
          availability.isUnavailable()
              && isOver(availabilitySince, STAYS_AWAY)
              && isOver(inquiry.since, STAYS_AWAY);
      Ending byEvents = history == ProcessHistory.SIGNALLED ? Ending.UNKNOWN : Ending.CRASHED;
      ending = Optional.of(log.ending().orElse(byEvents)).filter(_ -> staysAway);
    }
    ending.ifPresent(_ -> inquiries.remove(process));
    return ending;
  }

  /**
   * Decides why a QEMU has exited, by the guest's state in libvirt, and by the log and the events
   * where that state is ambiguous. The state comes first, because QEMU's user can forge lines of
   * the log, and an event by the name of a guest (SECURITY.md).
   */
  private Optional<Ending> byState(
      Inquiry inquiry, Optional<ProcessHistory> history, GuestLog log) {
    boolean wasIncoming = history.equals(Optional.of(ProcessHistory.INCOMING_CRASHED));
    boolean hasCrashEvents = wasIncoming || history.equals(Optional.of(ProcessHistory.CRASHED));
    Optional<Ending> byEvents = Optional.of(Ending.CRASHED).filter(_ -> hasCrashEvents);
    // Without libvirt's state, a crash in the log may be a forgery that hides a person's command.
    boolean isFailedArrival =
        wasIncoming && log.reason().equals(Optional.of(DomainState.START_FAILED));
    Optional<Ending> withoutState =
        log.ending()
            .filter(it -> it != Ending.CRASHED && it != Ending.UNKNOWN && !isFailedArrival)
            .or(() -> byEvents);

    // libvirt may still be cleaning up, or somebody may have started the guest again.
    boolean isEventOverdue = isOver(inquiry.since, LATE_EVENT);
    Optional<DomainState> state = inquiry.answer.filter(it -> !it.hasProcess() || isEventOverdue);
    if (state.isEmpty()) {
      inquiry.answer = Optional.empty();
      inquiry.isWanted = true;
      port.wake();
      // A libvirt that is started again will have forgotten the reason.
      boolean hasExited =
          availability == Availability.STOPPED || availability == Availability.DORMANT;
      return isOver(inquiry.since, hasExited ? LATE_EVENT : LATE_ANSWER)
          ? withoutState.or(() -> Optional.of(Ending.UNKNOWN))
          : withoutState.filter(_ -> availability.isUnavailable());
    }
    // A log with another reason than the state is that of an earlier process, as on a full disk.
    Optional<Ending> byLog =
        log.ending().filter(it -> log.reason().equals(state) && it != Ending.UNKNOWN);
    Optional<Ending> ending =
        switch (state.get()) {
          case ENDED_BY_COMMAND -> Optional.of(Ending.DESTROYED);
          case MIGRATED -> Optional.of(Ending.MIGRATED);
          // A destroy during a start leaves this state too, and only the log shows it.
          case START_FAILED ->
              Optional.of(wasIncoming ? Ending.CRASHED : byLog.orElse(Ending.START_FAILED));
          // A libvirt that has died during a destroy leaves this state too, but no event.
          case CRASHED -> byEvents.or(() -> byLog);
          // The events of a signal without its line are the monitor's "quit", or a signal to a
          // QEMU that has lost its log with virtlogd.
          case SHUT_DOWN ->
              hasCrashEvents && byLog.isPresent() && log.signal().isEmpty()
                  ? Optional.empty()
                  : byLog.or(() -> byEvents);
          default -> withoutState;
        };
    return ending.or(() -> Optional.of(Ending.UNKNOWN).filter(_ -> isEventOverdue));
  }

  /** Forgets how the last process of a guest has ended, because the guest has a new one. */
  public synchronized void forgetLastProcess(String guest) {
    histories.computeIfPresent(
        guest, (_, history) -> history == ProcessHistory.INCOMING ? history : null);
    inquiries.keySet().removeIf(process -> process.name().equals(guest));
  }

  private boolean isOver(long since, Duration time) {
    return port.nanos() - since >= time.toNanos();
  }

  // ---- halts ----

  /** Returns the guests that are halted, with the cause. */
  public synchronized Map<Guest, Halt> halts() {
    Map<Guest, Halt> causes = new HashMap<>();
    halted.values().forEach(it -> causes.put(it.guest(), it.cause()));
    return causes;
  }

  /**
   * Asks libvirt what the events have left open, and resumes the guests whose turn it is.
   *
   * @return whether this must be called again in about a second, even if nobody wakes the caller
   */
  public boolean work() {
    forgetEnded();
    if (availability() == Availability.CONNECTED) {
      // A call about a halted guest may hang with its storage, so the questions why other guests
      // have exited are asked between such calls.
      answerInquiries();
      for (String name : takeNames()) {
        read(name);
        answerInquiries();
      }
      for (Halted guest : halted()) {
        recover(guest);
        answerInquiries();
      }
    }
    synchronized (this) {
      return !halted.isEmpty() || !toRead.isEmpty();
    }
  }

  private synchronized List<Halted> halted() {
    return List.copyOf(halted.values());
  }

  private void forgetEnded() {
    for (Halted known : halted()) {
      String name = known.guest().name();
      if (!port.find(name).equals(Optional.of(known.guest()))) {
        synchronized (this) {
          halted.remove(name);
        }
      }
    }
  }

  private void answerInquiries() {
    Map<UUID, List<Inquiry>> open = new LinkedHashMap<>();
    synchronized (this) {
      inquiries.forEach((process, inquiry) -> {
        if (inquiry.isWanted && inquiry.answer.isEmpty()) {
          inquiry.isWanted = false;
          open.computeIfAbsent(process.uuid(), _ -> new ArrayList<>()).add(inquiry);
        }
      });
    }
    open.forEach((guest, waiting) -> {
      Optional<DomainState> state = stateOf(guest);
      synchronized (this) {
        waiting.forEach(inquiry -> inquiry.answer = state);
      }
    });
  }

  private Optional<DomainState> stateOf(UUID guest) {
    try {
      return Optional.of(libvirt.state(guest));
    } catch (LibvirtException e) {
      return Optional.empty();
    }
  }

  private List<String> takeNames() {
    boolean all;
    Set<String> names;
    synchronized (this) {
      // The cause of an I/O error is not known if QEMU's monitor did not answer the last time.
      if (isOver(errorsReadAt, MAX_PAUSE)) {
        errorsReadAt = port.nanos();
        halted.values().stream()
            .filter(it -> it.cause() == Halt.IO_ERROR)
            .forEach(it -> toRead.add(it.guest().name()));
      }
      all = readsAll;
      readsAll = false;
      names = new LinkedHashSet<>(toRead);
      toRead.clear();
    }
    if (all) {
      names.addAll(port.names());
    }
    return List.copyOf(names);
  }

  /** Reads the state of a guest, and reports a new halt. */
  private void read(String name) {
    Optional<Guest> guest = port.find(name);
    Optional<DomainState> state = guest.flatMap(it -> stateOf(it.uuid()));
    if (guest.isPresent() && note(guest.get(), state)) {
      port.halted(guest.get(), state.orElseThrow().halt().orElseThrow());
    }
  }

  /** Notes the state of a guest, and returns whether it has a new cause to be halted. */
  private synchronized boolean note(Guest guest, Optional<DomainState> state) {
    if (state.isEmpty()) {
      toRead.add(guest.name());
      return false;
    }
    long now = port.nanos();
    Optional<Halted> known = Optional.ofNullable(halted.remove(guest.name()));
    Optional<Halt> cause = state.get().halt();
    if (cause.isPresent()) {
      long dueAt = known.map(Halted::dueAt).orElse(now + FIRST_PAUSE.toNanos());
      Duration pause = known.map(Halted::pause).orElse(FIRST_PAUSE);
      halted.put(guest.name(), new Halted(guest, cause.get(), dueAt, pause, Optional.empty()));
      return !known.map(Halted::cause).equals(cause);
    }
    if (known.isPresent() && state.get() == DomainState.RUNNING) {
      Halted it = known.get();
      Optional<Long> since = it.runsSince().or(() -> Optional.of(now));
      halted.put(guest.name(), new Halted(guest, it.cause(), it.dueAt(), it.pause(), since));
    }
    return false;
  }

  private void recover(Halted known) {
    Guest guest = known.guest();
    if (known.runsSince().isPresent()) {
      if (isOver(known.runsSince().get(), STEADY)) {
        remove(known);
      }
    } else if (isOver(known.dueAt(), Duration.ZERO) && mayResume(known)) {
      Duration next = known.pause().multipliedBy(2);
      Duration pause = next.compareTo(MAX_PAUSE) < 0 ? next : MAX_PAUSE;
      try {
        // A person may have resumed and suspended the guest since its state was read.
        if (libvirt.state(guest.uuid()).halt().filter(Halt::isStorageFault).isPresent()) {
          libvirt.resume(guest.uuid());
        }
      } catch (LibvirtException e) {
        port.warn("guest " + guest.name() + " cannot be resumed: " + e.message());
      }
      synchronized (this) {
        long dueAt = port.nanos() + pause.toNanos();
        halted.put(guest.name(), new Halted(guest, known.cause(), dueAt, pause, Optional.empty()));
        toRead.add(guest.name());
      }
    }
  }

  /** Forgets a guest that runs again, unless an event says that its state has changed. */
  private synchronized void remove(Halted known) {
    String name = known.guest().name();
    if (!toRead.contains(name)) {
      halted.remove(name, known);
    }
  }

  private boolean mayResume(Halted known) {
    boolean isWanted =
        (known.cause() == Halt.NO_SPACE && port.hasHa(known.guest()))
            || (known.cause().isStorageFault() && port.isAfterOutage());
    return isWanted && port.hasValidLeases(known.guest());
  }
}

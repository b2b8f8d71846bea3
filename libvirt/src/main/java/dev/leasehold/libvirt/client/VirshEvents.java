// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.client;

import dev.leasehold.libvirt.client.LibvirtDaemon.Presence;
import dev.leasehold.linux.Threads;
import dev.leasehold.storage.Reason;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.function.Consumer;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/**
 * Keeps one {@code virsh event} connected to this host's libvirt, and says whether libvirt answers.
 *
 * <p>It connects only to a daemon that runs. The open connection keeps libvirt from exiting when it
 * is idle, so a daemon that is gone after a connection was stopped, or has crashed.
 */
final class VirshEvents implements Libvirt.Subscription {
  private static final Duration POLL = Duration.ofMillis(500);

  private static final Duration MAX_PAUSE = Duration.ofSeconds(8);

  /** After this long without a connection, a daemon that runs counts as unresponsive. */
  private static final Duration TIMEOUT = Duration.ofSeconds(20);

  /**
   * virsh prints the URI when it is connected. It exits 16 s after libvirt's last answer to its
   * keepalive messages.
   */
  private static final List<String> LISTEN =
      List.of(
          "--keepalive-interval=4", "--keepalive-count=3", "uri; event --event lifecycle --loop");

  /** The name of a guest may have quotes, so the last quote ends it. */
  private static final Pattern EVENT =
      Pattern.compile("(?s)event 'lifecycle' for domain '(.*)': (\\w+) ([^']*)");

  private final List<String> command;
  private final LibvirtDaemon daemon;
  private final Libvirt.Listener listener;
  private final Consumer<Availability> onChange;

  /**
   * A file that tells the next daemon that libvirt was connected, so that a libvirt which is gone
   * counts as stopped. It is removed when this daemon closes a working connection.
   */
  private final Optional<Path> mark;

  private volatile Optional<VirshProcess> process = Optional.empty();
  private volatile boolean closed;
  private Optional<Availability> reported = Optional.empty();
  private boolean wasConnected;

  private VirshEvents(
      List<String> virsh,
      LibvirtDaemon daemon,
      Optional<Path> mark,
      Libvirt.Listener listener,
      Consumer<Availability> onChange) {
    this.command =
        Stream.of(VirshProcess.BOUND_TO_THREAD, virsh, LISTEN).flatMap(List::stream).toList();
    this.daemon = daemon;
    this.mark = mark;
    this.listener = listener;
    this.onChange = onChange;
    this.wasConnected = mark.filter(Files::exists).isPresent();
  }

  /**
   * Begins to listen. The listener learns the first availability before this method returns, so
   * that no call starts a libvirt that was stopped.
   *
   * @param virsh the command line of virsh, with its URI
   * @param onChange learns each new availability before the listener does
   */
  static VirshEvents start(
      List<String> virsh,
      LibvirtDaemon daemon,
      Optional<Path> mark,
      Libvirt.Listener listener,
      Consumer<Availability> onChange) {
    VirshEvents events = new VirshEvents(virsh, daemon, mark, listener, onChange);
    events.report(daemon.presence());
    Threads.start("leasehold-libvirt", events::keepConnected);
    return events;
  }

  private void keepConnected() {
    Duration pause = POLL;
    long absentAt = System.nanoTime();
    while (!closed) {
      Presence presence = daemon.presence();
      report(presence);
      if (presence != Presence.RUNNING || listen(absentAt)) {
        absentAt = System.nanoTime();
        pause = POLL;
      } else if (pause.compareTo(MAX_PAUSE) < 0) {
        pause = pause.multipliedBy(2);
      }
      Threads.sleep(pause.toMillis());
    }
  }

  private synchronized void report(Presence presence) {
    switch (presence) {
      case ABSENT -> report(wasConnected ? Availability.STOPPED : Availability.DORMANT);
      case FROZEN -> report(Availability.UNRESPONSIVE);
      case RUNNING -> {
        if (!is(Availability.UNRESPONSIVE)) {
          report(Availability.CONNECTING);
        }
      }
    }
  }

  private synchronized boolean is(Availability availability) {
    return reported.equals(Optional.of(availability));
  }

  private synchronized void report(Availability now) {
    if (!is(now) && !closed) {
      reported = Optional.of(now);
      onChange.accept(now);
      listener.availability(now);
    }
  }

  /**
   * Runs one virsh to its end, and returns whether it was connected. An attempt that hangs is not
   * repeated, because each attempt would stay in the queue of libvirt's socket.
   *
   * @param since since when a connection should have been possible, by {@link System#nanoTime}
   */
  private boolean listen(long since) {
    Optional<LibvirtException> fault = Optional.empty();
    try {
      VirshProcess virsh = new VirshProcess(command, "", this::take);
      process = Optional.of(virsh);
      if (closed) {
        virsh.kill(); // close() was called while virsh was being started, and found no process.
      }
      while (!virsh.awaitEnd(is(Availability.CONNECTED) ? Duration.ofHours(1) : POLL)) {
        if (closed || (!is(Availability.CONNECTED) && !mayStillConnect(since))) {
          virsh.kill();
        }
      }
      virsh.requireSuccess();
    } catch (LibvirtException e) {
      fault = Optional.of(e);
    } catch (RuntimeException e) {
      process.ifPresent(VirshProcess::kill);
      fault = Optional.of(LibvirtException.refused(Reason.of(e)));
    }
    boolean wasListening = is(Availability.CONNECTED);
    if (wasListening && fault.filter(LibvirtException::isRefusal).isEmpty()) {
      boolean hangs = process.filter(VirshProcess::hasTimedOut).isPresent();
      report(hangs ? Availability.UNRESPONSIVE : Availability.STOPPED);
      return true;
    }
    if (wasListening) {
      report(
          Availability.UNRESPONSIVE); // libvirt has accepted the connection, but sends no events.
    }
    if (mayStillConnect(since) && is(Availability.UNRESPONSIVE)) {
      fault.map(LibvirtException::message).ifPresent(listener::refused);
    }
    return false;
  }

  /** Whether libvirt still runs. Reports it as unresponsive if it has had its time. */
  private boolean mayStillConnect(long since) {
    if (System.nanoTime() - since < TIMEOUT.toNanos()) {
      return true;
    }
    boolean runs = daemon.presence() != Presence.ABSENT;
    synchronized (this) {
      if (runs && !is(Availability.CONNECTED)) {
        report(Availability.UNRESPONSIVE);
      }
    }
    return runs;
  }

  private synchronized void take(String line) {
    Matcher event = EVENT.matcher(line);
    if (event.matches()) {
      eventOf(event.group(2), event.group(3)).ifPresent(it -> listener.event(event.group(1), it));
    } else if (line.contains(":/") && !is(Availability.CONNECTED) && !closed) {
      wasConnected = true;
      setMark(true);
      report(Availability.CONNECTED);
    }
  }

  /** Translates virsh's words for an event and its detail; empty if the event does not matter. */
  private static Optional<LifecycleEvent> eventOf(String event, String detail) {
    return Optional.ofNullable(
        switch (event) {
          case "Started" ->
              detail.equals("Migrated") ? LifecycleEvent.ARRIVING : LifecycleEvent.STARTED;
          case "Resumed" -> LifecycleEvent.RESUMED;
          case "Suspended" ->
              List.of("I/O Error", "Watchdog").contains(detail)
                  ? LifecycleEvent.HALTED
                  : LifecycleEvent.SUSPENDED;
          case "Crashed" -> LifecycleEvent.HALTED;
          case "Shutdown" ->
              detail.endsWith("host request")
                  ? LifecycleEvent.SHUTDOWN_BY_HOST
                  : LifecycleEvent.SHUTDOWN_BY_GUEST;
          case "Stopped" ->
              switch (detail) {
                case "Shutdown" -> LifecycleEvent.STOPPED_AFTER_SHUTDOWN;
                case "Crashed", "Failed" -> LifecycleEvent.STOPPED_BY_FAILURE;
                case "Migrated" -> LifecycleEvent.STOPPED_BY_MIGRATION;
                default -> LifecycleEvent.STOPPED_BY_COMMAND;
              };
          default -> null;
        });
  }

  private void setMark(boolean exists) {
    try {
      if (mark.isPresent() && exists) {
        Files.write(mark.get(), new byte[0]);
      } else if (mark.isPresent()) {
        Files.deleteIfExists(mark.get());
      }
    } catch (IOException e) {
      // The next daemon then misjudges whether a libvirt that does not run was stopped.
    }
  }

  @Override
  public synchronized void close() {
    if (is(Availability.CONNECTED)) {
      setMark(false); // Without our connection, an idle libvirt exits by itself.
    }
    closed = true;
    process.ifPresent(VirshProcess::kill);
  }
}

// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.client;

import dev.leasehold.cluster.config.ConfigFiles;
import dev.leasehold.libvirt.client.GuestWatch.Ending;
import dev.leasehold.libvirt.domain.LibvirtFiles;
import dev.leasehold.libvirt.domain.LibvirtProcesses;
import java.nio.file.Path;
import java.time.Instant;
import java.time.format.DateTimeParseException;
import java.util.Comparator;
import java.util.Optional;
import java.util.Set;
import java.util.function.BooleanSupplier;
import java.util.regex.MatchResult;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * What a guest's log says about the end of its last QEMU process (docs/spec/libvirt-api.md). The
 * log outlives restarts of libvirt and of this daemon. But QEMU can write any line into it, so it
 * never proves a crash on its own.
 *
 * @param reason the state in which libvirt has left the guest; empty if it has logged none
 * @param signal who has sent the signal on which QEMU has exited; empty if QEMU has logged none
 *     before libvirt's reason. A later signal only belongs to libvirt's cleanup
 */
public record GuestLog(Optional<DomainState> reason, Optional<Sender> signal) {
  /** A log that is missing, or that says nothing about an end. */
  public static final GuestLog SILENT = new GuestLog(Optional.empty(), Optional.empty());

  private static final String START = ": starting up libvirt version";

  /** The pattern is not anchored, because QEMU may have left a line unfinished. */
  private static final Pattern REASON = Pattern.compile(": shutting down, reason=([a-z -]+)");

  private static final Pattern SIGNAL =
      Pattern.compile(
          "(?m)^(\\S+) \\S+: terminating on signal \\d+(?: from pid (\\d{1,9}) \\((.*)\\))?$");

  /** QEMU logs one of these names if it cannot read the sender's, as when that has exited. */
  private static final Set<String> NO_NAMES = Set.of("<unknown process>", "");

  /** The sender of a signal. */
  public enum Sender {
    LIBVIRT,
    STRANGER,
    /** QEMU could not name the sender, and the pid that libvirt had at that time is not known. */
    UNKNOWN
  }

  /** The pid file of libvirt's daemon. */
  record PidFile(String pid, Instant written) {}

  /**
   * Reads the log of a guest on this host.
   *
   * @param hasSuccessor whether the guest has a new process, whose lines are to be skipped
   */
  public static GuestLog of(String guest, boolean hasSuccessor) {
    Optional<PidFile> daemon = daemonPidFile();
    String text = read(guest);
    return parse(hasSuccessor ? upToLastEnd(text) : text, daemon);
  }

  /**
   * Remembers where a guest's log stands before a start, and returns a test of whether a command of
   * libvirt has ended a process that was launched since. A start that fails before libvirt launches
   * a process logs no beginning, and would otherwise be judged by the lines of the process before.
   */
  public static BooleanSupplier watchForDestroy(String guest) {
    String earlier = lastStartLine(read(guest));
    return () -> showsDestroyAfter(earlier, read(guest), daemonPidFile());
  }

  /**
   * Whether libvirt's error for a start says that QEMU has exited before its monitor was connected,
   * and quotes no error of QEMU. Only a signal does that, and nothing tells who has sent it.
   */
  public static boolean isSilentExit(String error) {
    String exited = "process exited while connecting to monitor";
    int at = error.indexOf(exited);
    return at >= 0
        && error
            .substring(at + exited.length())
            .lines()
            .allMatch(line -> line.matches("[: ]*|.*(warning:|info:|char device redirected to).*"));
  }

  /** Whether a log's last process was destroyed, and is not the one with the given first line. */
  static boolean showsDestroyAfter(String earlierStart, String text, Optional<PidFile> daemon) {
    String start = lastStartLine(text);
    return !start.isEmpty()
        && !start.equals(earlierStart)
        && parse(text, daemon).ending().equals(Optional.of(Ending.DESTROYED));
  }

  /** Returns the line that begins the last process, with its time; empty if there is none. */
  static String lastStartLine(String text) {
    return text.lines().filter(line -> line.contains(START)).reduce("", (_, later) -> later);
  }

  private static String read(String guest) {
    return LibvirtFiles.tail(ConfigFiles.GUEST_LOGS, guest + ".log").orElse("");
  }

  private static Optional<PidFile> daemonPidFile() {
    Path run = LibvirtProcesses.pidDirectory();
    return LibvirtProcesses.DAEMONS.stream()
        .flatMap(name -> pidFile(run, name + ".pid").stream())
        .max(Comparator.comparing(PidFile::written));
  }

  /** Cuts off what follows the last reason that libvirt has logged. */
  static String upToLastEnd(String text) {
    return text.substring(
        0, REASON.matcher(text).results().mapToInt(MatchResult::end).max().orElse(0));
  }

  private static Optional<PidFile> pidFile(Path directory, String file) {
    // The time is read last, so that the pid of a new daemon never gets the time of an old one.
    return LibvirtFiles.tail(directory, file)
        .map(String::strip)
        .flatMap(pid -> LibvirtFiles.changed(directory, file).map(at -> new PidFile(pid, at)));
  }

  /** Parses the end of a log. If it has no start, as after a rotation, it is all of one process. */
  static GuestLog parse(String text, Optional<PidFile> daemon) {
    String last = text.substring(Math.max(0, text.lastIndexOf(START)));
    Optional<MatchResult> reason = REASON.matcher(last).results().findFirst();
    Matcher signal = SIGNAL.matcher(last);
    signal.region(0, reason.map(MatchResult::start).orElse(last.length()));
    return new GuestLog(
        reason.map(it -> stateOf(it.group(1))),
        signal.results().findFirst().map(it -> senderOf(it, daemon)));
  }

  private static DomainState stateOf(String reason) {
    return switch (reason) {
      case "shutdown" -> DomainState.SHUT_DOWN;
      case "destroyed", "saved", "from snapshot" -> DomainState.ENDED_BY_COMMAND;
      case "migrated" -> DomainState.MIGRATED;
      case "failed" -> DomainState.START_FAILED;
      case "crashed" -> DomainState.CRASHED;
      default -> DomainState.UNKNOWN;
    };
  }

  private static Sender senderOf(MatchResult signal, Optional<PidFile> daemon) {
    String pid = signal.group(2);
    String name = signal.group(3);
    if (pid == null) {
      return Sender.STRANGER; // The kernel or a process outside QEMU's namespace has sent it.
    }
    if (LibvirtProcesses.DAEMONS.contains(name.substring(name.lastIndexOf('/') + 1))
        || daemon.filter(it -> it.pid().equals(pid)).isPresent()) {
      return Sender.LIBVIRT;
    }
    try {
      Instant at = Instant.parse(signal.group(1));
      boolean wasDaemonThen = daemon.filter(it -> it.written().isBefore(at)).isPresent();
      return wasDaemonThen || !NO_NAMES.contains(name) ? Sender.STRANGER : Sender.UNKNOWN;
    } catch (DateTimeParseException e) {
      return Sender.UNKNOWN;
    }
  }

  /** Returns the end that this log suggests; empty if it suggests none. */
  Optional<Ending> ending() {
    // libvirt signals a QEMU before it logs a reason only for a command or after a power-off.
    Optional<Ending> bySignal =
        signal.map(sender ->
            switch (sender) {
              case LIBVIRT -> Ending.INTENDED;
              case STRANGER -> Ending.CRASHED;
              case UNKNOWN -> Ending.UNKNOWN;
            });
    return switch (reason.orElse(DomainState.UNKNOWN)) {
      case ENDED_BY_COMMAND -> Optional.of(Ending.DESTROYED);
      case MIGRATED -> Optional.of(Ending.MIGRATED);
      // libvirt logs a destroy during a start as a failed start. Only its signal comes earlier.
      case START_FAILED ->
          Optional.of(
              signal.equals(Optional.of(Sender.LIBVIRT)) ? Ending.DESTROYED : Ending.START_FAILED);
      case CRASHED -> bySignal.or(() -> Optional.of(Ending.CRASHED));
      // After a power-off, QEMU may exit without a line for libvirt's signal.
      case SHUT_DOWN -> bySignal.or(() -> Optional.of(Ending.INTENDED));
      default -> bySignal;
    };
  }
}

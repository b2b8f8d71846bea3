// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.report.verdict;

import dev.leasehold.console.Failure;
import dev.leasehold.console.Printable;
import dev.leasehold.report.ProblemText;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;

/**
 * A verdict of {@code status} or {@code why}, in one line.
 *
 * @param message the state, and what is wrong if something is
 * @param remedy what to do now; empty if nothing is to be done
 * @param also the less urgent verdicts
 * @param claim what the words assert, for code that combines verdicts
 */
public record StatusVerdict(
    Level level, String message, String remedy, List<StatusVerdict> also, Claim claim) {
  /** The beginning of {@link #message} when the guests' disks are protected. */
  public static final String PROTECTED = "protected";

  /** What a verdict asserts beyond its level. */
  public enum Claim {
    /** The verdict asserts nothing that other code asks for. */
    NONE,
    /** The disks of the holders on this host are protected by their leases. */
    PROTECTED,
    /** This host is no member of its lease store, so a start of a guest has to wait. */
    NOT_READY,
    /** The guest that was asked about runs. */
    GUEST_RUNS
  }

  /** The severity of a verdict, the worst last. The numbers are those of Nagios. */
  public enum Level {
    /** Nothing is to be done. */
    OK(0),
    /** Guests are protected, and something is to be done. */
    WARNING(1),
    /** It cannot be found out whether guests are protected. */
    UNKNOWN(3),
    /** Guests are in danger, or none can be started. */
    CRITICAL(2);

    private final int number;

    Level(int number) {
      this.number = number;
    }

    /** Returns the exit code for a monitoring system. */
    public int number() {
      return number;
    }
  }

  /** Copies the list. */
  public StatusVerdict {
    also = List.copyOf(also);
  }

  /** Returns a verdict that calls for action at once. */
  public static StatusVerdict critical(String message, String remedy) {
    return new StatusVerdict(Level.CRITICAL, message, remedy, List.of(), Claim.NONE);
  }

  /** Returns a verdict that calls for action, but not urgently. */
  public static StatusVerdict warning(String message, String remedy) {
    return new StatusVerdict(Level.WARNING, message, remedy, List.of(), Claim.NONE);
  }

  /** Returns the warning that this host has not joined its lease store yet, or is leaving it. */
  public static StatusVerdict notReady(String message, String remedy) {
    return warning("NOT READY: " + message, remedy).claiming(Claim.NOT_READY);
  }

  /** Returns a verdict that all is well. */
  public static StatusVerdict ok(String message, String remedy) {
    return new StatusVerdict(Level.OK, message, remedy, List.of(), Claim.NONE);
  }

  /** Returns a verdict that the state cannot be found out. */
  public static StatusVerdict unknown(String message, String remedy) {
    return new StatusVerdict(Level.UNKNOWN, message, remedy, List.of(), Claim.NONE);
  }

  /** Returns the verdict on a host whose lease directory cannot be read. */
  public static StatusVerdict unreadable(Failure why) {
    return unknown("NOT KNOWN: " + why.firstLine(), "check the storage of the lease directory");
  }

  /** Returns the verdict of a line of problems. */
  public static StatusVerdict of(ProblemText.Line line) {
    return switch (line.problem().severity()) {
      case NOTICE, WARNING -> warning(line.labelled(), "");
      case UNKNOWN -> unknown(line.labelled(), "");
      case CRITICAL -> critical(line.labelled(), "");
    };
  }

  /** Returns this verdict with a claim. */
  public StatusVerdict claiming(Claim asserted) {
    return new StatusVerdict(level, message, remedy, also, asserted);
  }

  /**
   * Returns the words and the remedy in one line. Control characters are escaped, because the
   * engine's messages quote names from the storage.
   */
  public String line() {
    return Printable.lines(remedy.isEmpty() ? message : message + "; " + remedy);
  }

  /** Returns {@link #line}, followed by one line for each less urgent verdict. */
  public String lines() {
    StringBuilder text = new StringBuilder(line()).append('\n');
    also.forEach(matter -> text.append("also: ").append(matter.line()).append('\n'));
    return text.toString();
  }

  /** Whether nothing is to be done. */
  public boolean isOk() {
    return level == Level.OK;
  }

  /** Whether guests are in danger, or none can be started, or that is not known. */
  public boolean isAlarming() {
    return level == Level.CRITICAL || level == Level.UNKNOWN;
  }

  /** Whether {@code status} exits with 0: nothing is alarming, and guests can be started. */
  public boolean isSuccess() {
    return !isAlarming()
        && claim != Claim.NOT_READY
        && also.stream().allMatch(StatusVerdict::isSuccess);
  }

  /** Combines at least one verdict: the worst leads, and the others follow it. */
  public static StatusVerdict worstFirst(List<StatusVerdict> matters) {
    List<StatusVerdict> sorted =
        matters.stream().sorted(Comparator.comparing(StatusVerdict::level).reversed()).toList();
    return sorted.getFirst().with(sorted.subList(1, sorted.size()));
  }

  /** Returns a copy with these less urgent verdicts instead of its own. */
  public StatusVerdict with(List<StatusVerdict> others) {
    return new StatusVerdict(level, message, remedy, others, claim);
  }

  /**
   * Combines this verdict with further verdicts. An alarming verdict takes the lead unless this one
   * is alarming too, and any further verdict turns an OK into a warning.
   */
  public StatusVerdict combinedWith(List<StatusVerdict> matters) {
    List<StatusVerdict> all = new ArrayList<>(also);
    all.addAll(matters);
    if (!isAlarming() && all.stream().anyMatch(StatusVerdict::isAlarming)) {
      if (level != Level.OK) {
        all.addFirst(withoutProtectedPrefix());
      }
      List<StatusVerdict> alarms = all.stream().filter(StatusVerdict::isAlarming).toList();
      all.removeIf(it -> !it.isAlarming() && alarms.stream().anyMatch(it::isRepeatedBy));
      return worstFirst(all);
    }
    if (all.isEmpty() || level != Level.OK) {
      return with(all);
    }
    StatusVerdict first = all.removeFirst();
    String brief = claim == Claim.PROTECTED ? PROTECTED : message;
    return new StatusVerdict(
        Level.WARNING, brief + ", but " + first.message, first.remedy, all, claim);
  }

  /** Whether an alarm repeats this warning, apart from the alarm's label. */
  private boolean isRepeatedBy(StatusVerdict alarm) {
    return alarm.message.endsWith(": " + message);
  }

  /**
   * Returns this verdict alone, without the prefix "protected, but". Below an alarm that prefix
   * would seem to contradict the alarm.
   */
  private StatusVerdict withoutProtectedPrefix() {
    String matter = message.replaceFirst("^" + PROTECTED + ", but ", "");
    return new StatusVerdict(level, matter, remedy, List.of(), claim);
  }

  /** A verdict as {@code --json} and the status page have it. */
  public record AsJson(Level level, String words, Optional<String> remedy, List<AsJson> also) {}

  /** Returns this verdict in the shape that {@code --json} prints. */
  public AsJson json() {
    return new AsJson(
        level,
        message,
        Optional.of(remedy).filter(text -> !text.isEmpty()),
        also.stream().map(StatusVerdict::json).toList());
  }
}

// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.view;

import dev.leasehold.cluster.Liveness;
import dev.leasehold.console.ClockTime;
import dev.leasehold.console.Printable;
import dev.leasehold.console.area.HolderLine;
import dev.leasehold.engine.holder.HolderLabel;
import dev.leasehold.engine.resource.LeaseHolder;
import dev.leasehold.lease.HoldMode;
import dev.leasehold.ondisk.HolderNote;
import dev.leasehold.ondisk.HostNames;
import dev.leasehold.report.status.LeaseRow;
import dev.leasehold.report.verdict.SeenHost;
import java.time.Instant;
import java.time.ZoneId;
import java.util.Optional;

/**
 * A holder together with its host, at one moment.
 *
 * @param host its host's record; empty if there is none
 * @param hasEnded whether it was a process of this host that has ended without releasing the lease
 * @param now the wall clock
 */
record Holding(HolderLine holder, Optional<SeenHost> host, boolean hasEnded, Instant now) {

  /** Whether the holder still holds the lease (docs/spec/algorithms.md 3.2, 3.7). */
  boolean holds() {
    return !isGone() && !hasEnded;
  }

  /** Whether the holder has ended, but its lease stays taken until this host rejoins or is dead. */
  boolean isKept() {
    return !isGone() && hasEnded;
  }

  /** Whether the heartbeat of the holder's host is overdue. */
  boolean isUnresponsive() {
    return host.filter(SeenHost::isUnresponsive).isPresent();
  }

  private boolean isGone() {
    return LeaseRow.isGone(holder, host);
  }

  /** When the lease was acquired, according to the holder note. */
  Optional<Instant> since() {
    return holder
        .note()
        .map(HolderNote::acquiredAt)
        .filter(at -> at != 0)
        .map(Instant::ofEpochSecond);
  }

  /** The holder's label as text: a command line or {@code guest NAME}. */
  Optional<String> who() {
    return holder.label().map(HolderLabel::describe);
  }

  /** Whether the holder is the guest with this name. */
  boolean isGuest(String name) {
    return holder.label().filter(label -> label.guest() && label.name().equals(name)).isPresent();
  }

  /** The holder's pid, if its note has one. */
  Optional<Long> pid() {
    return holder.note().map(HolderNote::pid).filter(pid -> pid != 0);
  }

  HoldMode mode() {
    return holder.shared() ? HoldMode.SHARED : HoldMode.EXCLUSIVE;
  }

  /** The holder for use in messages. The UUID is left out, since the guest's name says more. */
  LeaseHolder forDisplay() {
    return new LeaseHolder(
        holder.hostId(),
        holder.generation(),
        hostName(),
        Optional.empty(),
        holder.isLocal(),
        mode(),
        pid().stream().mapToInt(Long::intValue).findFirst(),
        who(),
        Optional.empty(),
        Optional.empty(),
        since(),
        /* sinceExact= */ true);
  }

  /** The name of its host for people, from the host's record and the note. */
  Optional<String> hostName() {
    return HostNames.best(
        host.filter(seen -> seen.generation() == holder.generation()).map(SeenHost::signed),
        holder.note().map(HolderNote::hostName));
  }

  /** The time of the acquisition, with the date if that is not today's; "-" if it is not known. */
  String sinceText() {
    return since().map(at -> ClockTime.of(at, now)).orElse("-");
  }

  /** A sentence that says who uses {@code subject}, where and since when. */
  private String use(String subject) {
    return forDisplay().sentence(subject, now, ZoneId.systemDefault());
  }

  /**
   * Like {@link #use(String)}, followed by the state of the holder's host unless the holder is a
   * {@code leasehold run} without a lease directory.
   */
  String use(String subject, View view) {
    String ofHost = host.map(seen -> ofHost(seen, view)).orElse("its host id was never used");
    return use(subject) + (holder.isLocal() ? "" : "; " + ofHost);
  }

  private String ofHost(SeenHost seen, View view) {
    return switch (seen.liveness()) {
      case ALIVE, LATE -> "the host is alive (last renewal " + seen.renewed("") + ")";
      case UNRESPONSIVE, DEAD, FENCED ->
          WhyAnswer.warning(describeUnresponsive(seen, view), remedy(seen, view)).line();
      case UNKNOWN ->
          seen.fault()
              .map(Printable::line)
              .map(it -> "the host's record is damaged (" + it + "): nobody can take the lease")
              .orElse("the host's heartbeat was not checked");
      case LEFT, REPLACED -> "the host has left";
    };
  }

  private String describeUnresponsive(SeenHost seen, View view) {
    return "the host " + seen.describeUnresponsive("its disks are free", view.hosts(), now);
  }

  /**
   * The advice that frees the disks of an unresponsive host sooner; empty if the host is this one,
   * is back, or is dead already.
   */
  private static String remedy(SeenHost seen, View view) {
    boolean isHere = view.run(seen).isPresent() || view.wasDaemons(seen);
    boolean isBack = seen.successor(view.hosts()).isPresent();
    return isHere || isBack || seen.liveness() == Liveness.DEAD ? "" : seen.fenced(view.hosts());
  }

  /**
   * Returns a verdict that says that this holder blocks a disk, and what to do.
   *
   * @param start the advice on how to start the guest that wants the disk
   */
  WhyAnswer blockingVerdict(String disk, String start, View view) {
    if (!isUnresponsive()) {
      boolean isGuest = holder.label().filter(HolderLabel::guest).isPresent();
      return WhyAnswer.critical(
          use(disk, view), isGuest ? "shut that guest down first" : "stop that process first");
    }
    String message = use(disk) + "; " + describeUnresponsive(host.get(), view);
    if (host.get().liveness() != Liveness.DEAD) {
      return WhyAnswer.critical(message, remedy(host.get(), view));
    }
    String then = host.get().afterDeath(start, view.hosts());
    return host.get().age().isFenced()
        ? WhyAnswer.ok(message, then)
        : WhyAnswer.warning(message, then);
  }
}

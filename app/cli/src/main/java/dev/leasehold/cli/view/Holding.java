// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.view;

import dev.leasehold.console.ClockTime;
import dev.leasehold.console.Printable;
import dev.leasehold.console.area.HolderLine;
import dev.leasehold.daemon.verdict.HostAge.Known;
import dev.leasehold.daemon.verdict.SeenHost;
import dev.leasehold.daemon.verdict.SeenHost.State;
import dev.leasehold.daemon.verdict.StatusVerdict;
import dev.leasehold.engine.holder.HolderLabel;
import dev.leasehold.engine.resource.LeaseHolder;
import dev.leasehold.lease.HoldMode;
import dev.leasehold.ondisk.HolderNote;
import dev.leasehold.ondisk.HostNames;
import java.time.Instant;
import java.time.ZoneId;
import java.util.Optional;

/**
 * A holder together with its host, at one moment.
 *
 * @param host its host's record; empty if there is none
 * @param hasEnded whether it was a process of this host that has ended without giving the lease
 *     back
 * @param now the wall clock
 */
record Holding(HolderLine holder, Optional<SeenHost> host, boolean hasEnded, Instant now) {

  /** Whether it still is a holder (docs/spec/algorithms.md 3.2, 3.7). */
  boolean holds() {
    return !isGone() && !hasEnded;
  }

  /** Whether the lease is free only when this host has joined again, or counts as dead. */
  boolean isKept() {
    return !isGone() && hasEnded;
  }

  /** Whether its host has left, or has joined again since: the lease is free for everybody. */
  private boolean isGone() {
    return !holder.isLocal() && host.map(this::isGone).orElse(true);
  }

  private boolean isGone(SeenHost seen) {
    return switch (seen.state()) {
      case LEFT -> true;
      // Nothing may be concluded from it, so nobody may have the lease (8, item 24).
      case DAMAGED -> false;
      case ALIVE, SILENT, DEAD, UNKNOWN ->
          Long.compareUnsigned(seen.generation(), holder.generation()) > 0;
    };
  }

  /** When the lease was taken, if the holder has noted that down. */
  Optional<Instant> noted() {
    return holder
        .note()
        .map(HolderNote::acquiredAt)
        .filter(at -> at != 0)
        .map(Instant::ofEpochSecond);
  }

  /** When the lease was taken, if that is known or can be reckoned. */
  Optional<Instant> since() {
    return noted().or(() -> host.flatMap(this::reckoned));
  }

  /** By the owner's clock, which its last renewal tells; off by as much as that is old. */
  private Optional<Instant> reckoned(SeenHost seen) {
    if (holder.acquired() == 0 // it is not known
        || seen.age().known() == Known.AT_LEAST
        || seen.timestamp() < holder.acquired()) {
      return Optional.empty();
    }
    return Optional.of(now.minusSeconds(seen.age().age() + seen.timestamp() - holder.acquired()));
  }

  /** What it says of itself. */
  Optional<HolderLabel> label() {
    return holder
        .note()
        .filter(note -> !note.holderName().isEmpty())
        .map(note -> new HolderLabel(note.holderName(), note.guest(), Optional.empty()));
  }

  /** What runs there, in the holder's own words; a command line or {@code guest NAME}. */
  Optional<String> who() {
    return label().map(HolderLabel::inWords);
  }

  /** Whether it is the guest of that name. */
  boolean isGuest(String name) {
    return label().filter(label -> label.guest() && label.name().equals(name)).isPresent();
  }

  /** The holder's process, if it has noted it down. */
  Optional<Long> pid() {
    return holder.note().map(HolderNote::pid).filter(pid -> pid != 0);
  }

  HoldMode mode() {
    return holder.shared() ? HoldMode.SHARED : HoldMode.EXCLUSIVE;
  }

  /** For sentences; in these the guest's name says more than its UUID. */
  LeaseHolder inWords() {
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
        noted().isPresent());
  }

  /** The name of its host for people, from the host's record and the note. */
  Optional<String> hostName() {
    return HostNames.best(
        host.filter(seen -> seen.generation() == holder.generation()).map(SeenHost::signed),
        holder.note().map(HolderNote::hostName));
  }

  /** The time of day, with the date if that is not today's; "-" if it is not known. */
  String sinceText() {
    String about = noted().isPresent() ? "" : "about ";
    return since().map(at -> about + ClockTime.of(at, now)).orElse("-");
  }

  /** Who has something, where and since when. */
  private String use(String subject) {
    return inWords().sentence(subject, now, ZoneId.systemDefault());
  }

  /** The same with what is known of the holder's host, unless that is this one. */
  String use(String subject, View view) {
    String ofHost = host.map(seen -> ofHost(seen, view)).orElse("its host id was never used");
    return use(subject) + (holder.isLocal() ? "" : "; " + ofHost);
  }

  private String ofHost(SeenHost seen, View view) {
    return switch (seen.state()) {
      case ALIVE -> "the host is alive (last renewal " + seen.renewed("") + ")";
      case SILENT, DEAD -> StatusVerdict.warning(silence(seen, view), remedy(seen, view)).line();
      case UNKNOWN -> "whether the host is alive was not looked at";
      case DAMAGED ->
          "the host's record is damaged (%s): nobody can take the lease"
              .formatted(Printable.line(seen.fault().orElse("")));
      case LEFT -> "the host has left";
    };
  }

  private String silence(SeenHost seen, View view) {
    return "the host " + seen.silence("its disks are free", view.hosts(), now);
  }

  /** What frees the disks of a silent host sooner; nothing does if it is here, or dead. */
  private static String remedy(SeenHost seen, View view) {
    boolean isHere = view.run(seen).isPresent() || view.host().isOwn(seen.member());
    boolean isBack = seen.successor(view.hosts()).isPresent();
    return isHere || isBack || seen.state() == State.DEAD ? "" : seen.fenced();
  }

  /**
   * Why somebody else cannot have a disk now, and what to do.
   *
   * @param start how to start what wants it
   */
  StatusVerdict inTheWay(String disk, String start, View view) {
    if (host.isEmpty() || !host.get().isSilent()) {
      boolean isGuest = label().filter(HolderLabel::guest).isPresent();
      return StatusVerdict.critical(
          use(disk), isGuest ? "shut that guest down first" : "end it first");
    }
    String words = use(disk) + "; " + silence(host.get(), view);
    if (host.get().state() != State.DEAD) {
      return StatusVerdict.critical(words, remedy(host.get(), view));
    }
    String then = host.get().afterDeath(start, view.hosts());
    return then.equals(start) ? StatusVerdict.ok(words, then) : StatusVerdict.warning(words, then);
  }
}

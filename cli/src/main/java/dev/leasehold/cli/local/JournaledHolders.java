// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.local;

import dev.leasehold.cluster.config.LastStart;
import dev.leasehold.console.ClockTime;
import dev.leasehold.console.HolderNames;
import dev.leasehold.console.HostPorts;
import dev.leasehold.console.disk.LeaseDirectory;
import dev.leasehold.daemon.files.NotedHolders;
import dev.leasehold.engine.holder.HolderSnapshot;
import dev.leasehold.engine.port.Processes.ProcessId;
import dev.leasehold.lease.Member;
import dev.leasehold.libvirt.RunningGuest;
import dev.leasehold.linux.ProcFile;
import dev.leasehold.report.hostdaemon.DaemonSocket;
import dev.leasehold.report.hostdaemon.DaemonSpace;
import java.io.IOException;
import java.time.Duration;
import java.time.Instant;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.stream.Stream;

/**
 * The holders of leases according to the daemon's journal. It is for the questions that need an
 * answer even if the daemon does not run; all others go to {@link DaemonInquiry}.
 *
 * @param noted empty if there is no journal of this boot, or this user may not read it
 */
public record JournaledHolders(Optional<NotedHolders> noted) {

  /** Reads the journal, which lies in this host's memory. */
  public static JournaledHolders read() {
    return new JournaledHolders(
        NotedHolders.read(DaemonSocket.of(System.getenv()), HostPorts.processes()));
  }

  private List<HolderSnapshot> liveHolders(String path) {
    return noted().map(known -> known.liveHolders(path, HostPorts.processes())).orElse(List.of());
  }

  private Stream<HolderSnapshot> liveHolders() {
    return notedPaths().flatMap(path -> liveHolders(path).stream());
  }

  /** The paths of the lockspaces in the daemon's journal. */
  private Stream<String> notedPaths() {
    return noted().stream().flatMap(known -> known.lockspacePaths().stream());
  }

  /** Returns all live holders with leases of this host's daemon, in any lockspace. */
  public HolderNames allHolders() {
    return HolderNames.of(liveHolders().toList());
  }

  /**
   * Returns the live holders with leases in another lease directory, which the hosts that use this
   * directory cannot see.
   */
  public HolderNames elsewhere(LeaseDirectory directory) {
    String here =
        DaemonInquiry.ask(directory)
            .here()
            .map(DaemonSpace::path)
            .orElse(directory.lockspacePath());
    return HolderNames.of(
        notedPaths()
            .filter(path -> path.endsWith("/" + LeaseDirectory.LOCKSPACE))
            .filter(path -> !path.equals(here))
            .flatMap(path -> liveHolders(path).stream())
            .toList());
  }

  /** Whether this host's daemon holds all leases of a guest. */
  public boolean hasLeases(RunningGuest guest) {
    RunningGuest shared = guest.withoutLocalDisks(LastStart.localDisks());
    return (shared.disks().isEmpty() && !guest.disks().isEmpty())
        || (liveHolders().anyMatch(holder -> holder.process().pid() == guest.pid())
            && noted()
                .filter(known -> shared.hasLeases(known.left().resources().leases()))
                .isPresent());
  }

  /**
   * Whether this host's daemon has written a record in this boot, so that its timestamps are of our
   * clock.
   */
  boolean hasWritten(Member member, String lockspacePath) {
    return noted().stream()
        .flatMap(known -> known.left().lockspaces().stream())
        .filter(space -> space.spec().path().equals(lockspacePath))
        .anyMatch(space -> space.renewed().member().equals(member));
  }

  /**
   * Leases that are still in use although the daemon no longer renews them.
   *
   * @param hangs true if the daemon hangs, false if it does not run
   * @param mayRenew whether the daemon may be merely slow, and so may still renew the leases
   * @param holders the holders that still run
   * @param lost when the leases expire
   * @param reset whether a watchdog resets this host after that
   */
  record Abandoned(
      boolean hangs, boolean mayRenew, HolderNames holders, Instant lost, boolean reset) {
    /** Says which guests run without a renewal of their leases, and when those leases expire. */
    String message(Instant now) {
      String first =
          hangs
              ? "the daemon hangs, but " + holders.describe("runs", "run")
              : "the daemon does not run, but " + holders.describe("does", "do");
      String then = ClockTime.of(lost, now);
      if (now.isBefore(lost)) {
        return first
            + (mayRenew
                ? ": their leases are lost at " + then + ", unless it renews them"
                : ": nobody renews their leases, which are lost at " + then);
      }
      // The journal lacks the watchdog's timeout, so the time of what follows is not known.
      return first
          + ": their leases were lost at "
          + then
          + ", and "
          + (reset
              ? "this host can be reset at any moment"
              : "other hosts can take the disks at any moment, which risks split brain");
    }

    /** Says what the administrator should do. */
    String remedy(Instant now) {
      if (mayRenew && now.isBefore(lost)) {
        return "relieve this host if it lacks processor time or memory; restart the daemon only if"
            + " it lacks neither, and that time no longer advances";
      }
      String start = hangs ? "restart" : "start";
      return start
          + (now.isBefore(lost) ? " it before that" : " it now, and it stops them")
          + ": systemctl "
          + start
          + " leasehold";
    }
  }

  /** Returns the holders of a daemon that does not answer, in the lockspace that expires first. */
  Optional<Abandoned> abandoned() {
    return notedPaths()
        .flatMap(path -> abandoned(path, noted().orElseThrow()).stream())
        .min(Comparator.comparing(Abandoned::lost));
  }

  private Optional<Abandoned> abandoned(String path, NotedHolders known) {
    long boot = HostPorts.clock().bootNanos();
    HolderNames holders = HolderNames.of(liveHolders(path));
    // A daemon that runs but does not answer may just be slow, if its last renewal is recent.
    if (holders.isEmpty() || (known.running() && !known.isOverdue(path, boot))) {
      return Optional.empty();
    }
    Instant lost = HostPorts.clock().wallTime().plus(known.good(path, boot).orElse(Duration.ZERO));
    boolean mayRenew = known.running() && !isStopped(known.left().program());
    return Optional.of(new Abandoned(known.running(), mayRenew, holders, lost, known.guarded()));
  }

  private static boolean isStopped(ProcessId process) {
    try {
      return ProcFile.Stat.of(ProcFile.of(process.pid())).isStopped();
    } catch (IOException e) {
      return true; // The process has just ended.
    }
  }
}

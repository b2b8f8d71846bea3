// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.run;

import dev.leasehold.console.ExitCode;
import dev.leasehold.console.Failure;
import dev.leasehold.console.HostPorts;
import dev.leasehold.console.Terminal;
import dev.leasehold.linux.Signals;
import dev.leasehold.run.RunLeases.Needs;
import dev.leasehold.run.local.MarkedProcesses;
import dev.leasehold.run.local.RunEntry;
import dev.leasehold.run.local.RunRecord.Peer;
import dev.leasehold.storage.Reason;
import java.io.IOException;
import java.time.Duration;
import java.util.Map;
import java.util.Optional;
import java.util.function.Function;

/**
 * The part of a run during which there are leases: it acquires them, lets the command start, waits
 * until the command has ended, and releases them.
 */
final class Supervision {
  /**
   * The descriptor at which the command inherits the connection to the daemon. It is above the
   * numbers that scripts use, and below those that shells take for themselves.
   */
  private static final int KEPT = 30;

  /** The descriptor at which the command inherits the run's lock. keeper.sh has this number too. */
  private static final int LOCK = 31;

  private static final int KILLED = ExitCode.SIGNALLED + 9;

  private final RunOptions options;
  private final Announcer announcer;
  private final RunEntry entry;
  private final RunningCommand command;
  private final RunLeases leases;
  private final LossWatch losses;
  private final StandstillDetector standstill = new StandstillDetector(HostPorts.clock());
  private final Interruption interruption = new Interruption();

  private Supervision(
      RunOptions options,
      Terminal terminal,
      Announcer announcer,
      RunEntry entry,
      RunningCommand command,
      Function<Needs, RunLeases> keeper) {
    this.options = options;
    this.announcer = announcer;
    this.entry = entry;
    this.command = command;
    Duration grace = Duration.ofSeconds(options.graceWhenLost(entry.run().peer() == Peer.DAEMON));
    this.losses =
        new LossWatch(announcer, standstill, this::updateGuard, () -> command.endForLoss(grace));
    Runnable killAtOnce = () -> command.endForLoss(Duration.ZERO);
    this.leases =
        keeper.apply(
            new Needs(options, terminal, announcer, entry, interruption, losses, killAtOnce));
  }

  /**
   * Runs the command under leases, and returns its exit code or one of {@link ExitCode}.
   *
   * @param entry the run's record on this machine
   * @param kept the connection that must stay open until the command has ended
   * @param withLeases checks a condition when the run has its leases, before its command starts
   * @param keeper creates the object that manages the leases, without acquiring any
   */
  static int run(
      RunOptions options,
      Terminal terminal,
      RunEntry entry,
      KeptConnection kept,
      Interruption.Step withLeases,
      Function<Needs, RunLeases> keeper)
      throws Failure {
    String mark = MarkedProcesses.newMark(entry.run().owner());
    int lock = entry.lock().descriptor();
    Map<Integer, Integer> inherited =
        kept.peer() == Peer.DAEMON
            ? Map.of(LOCK, lock, KEPT, kept.descriptor())
            : Map.of(LOCK, lock);
    try (Announcer announcer = new Announcer(terminal);
        RunningCommand command =
            new RunningCommand(
                mark,
                entry.lock().file(),
                options,
                kept,
                inherited,
                announcer,
                HostPorts.processes())) {
      entry.change(run -> run.running(command.id(), kept.peer()));
      return new Supervision(options, terminal, announcer, entry, command, keeper)
          .supervise(withLeases);
    }
  }

  private int supervise(Interruption.Step withLeases) throws Failure {
    Signals.handle(interruption::signal);
    standstill.watch(this::reportIfHeld);
    try {
      leases.take(command.id());
      withLeases.run();
      interruption.start(this::start, command::pass);
      return finish(command.awaitEnd());
    } catch (InterruptedException e) {
      return ExitCode.SIGNALLED + interruption.first();
    } finally {
      release();
    }
  }

  private void updateGuard() {
    leases.validUntil().ifPresent(command::leasesValidUntil);
  }

  /** The last check before the command touches a disk: this process may have been paused. */
  private void start() throws Failure {
    updateGuard();
    if (!leases.areGood()) {
      throw new Failure(ExitCode.LEASE_LOST, "the leases were lost before the command was started");
    }
    command.open();
    try {
      NewDisks.note(options, entry.lock(), command.id().pid());
    } catch (IOException e) {
      announcer.announce("other runs know the new disks by their names only: " + Reason.of(e));
    }
  }

  /** Reports a standstill if the leases survived it. {@link LossWatch} reports a loss. */
  private void reportIfHeld(String standstill) {
    if (!options.quiet() && command.wasOpened() && leases.areGood()) {
      losses.survived(standstill);
    }
  }

  private int finish(int code) {
    Optional<String> stoodStill = standstill.recent();
    command.awaitAllExitedAndWrites();
    if (leases.areGood()) {
      if (code == KILLED) {
        stoodStill.ifPresent(still -> announcer.announce(still + ": its guard killed the command"));
      }
      return code;
    }
    announcer.announce(
        "the command was ended because its leases were lost"
            + losses.lost().map(why -> ": " + why).orElse("")
            + "\nFind out why, then start it again.");
    return ExitCode.LEASE_LOST.number();
  }

  /**
   * Releases the leases. However the run ends, this first waits until a started command and all its
   * descendants are gone.
   */
  private void release() {
    if (command.wasOpened()) {
      command.awaitAllExitedAndWrites();
    }
    leases.release();
  }
}

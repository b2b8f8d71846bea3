// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.run;

import dev.leasehold.console.ExitCode;
import dev.leasehold.console.Failure;
import dev.leasehold.console.Faults;
import dev.leasehold.console.Terminal;
import dev.leasehold.console.disk.LeaseDirectory;
import dev.leasehold.engine.port.Processes.ProcessId;
import dev.leasehold.engine.resource.Refusal;
import dev.leasehold.ondisk.Name;
import dev.leasehold.run.local.RunEntry;
import java.util.OptionalLong;

/**
 * The leases of a run, whoever keeps them: an engine in this process, or the daemon of this host.
 */
interface RunLeases {
  Name LOCKSPACE = Name.of(LeaseDirectory.LOCKSPACE);
  String BUSY_REMEDY =
      "Stop it there first, or let this command wait for it with --wait TIME, such as 5m.";

  /**
   * Takes all of them or none.
   *
   * @param command the process that they are for
   * @throws Failure if they cannot be had
   * @throws InterruptedException if a signal calls it off
   */
  void take(ProcessId command) throws Failure, InterruptedException;

  /** Whether they are held, and good at this moment. */
  boolean areGood();

  /** Until when they are good without another renewal, by CLOCK_BOOTTIME; empty if not known. */
  OptionalLong goodUntil();

  /** Gives back what there is, as far as that can be done. No process of the run may live. */
  void giveBack();

  /**
   * What the leases of a run are taken with.
   *
   * @param entry the run in the journal
   * @param interruption calls off what takes long
   * @param losses is told how the leases fare
   * @param killAtOnce ends the command without grace, when it is known that others may have them
   */
  record Needs(
      RunOptions options,
      Terminal terminal,
      Announcer announcer,
      RunEntry entry,
      Interruption interruption,
      LossWatch losses,
      Runnable killAtOnce) {}

  /** A refusal as the end of the run. */
  static Failure failure(Refusal refusal) {
    ExitCode code = Faults.exitCode(refusal.code());
    String remedy = code == ExitCode.LEASE_BUSY ? BUSY_REMEDY : refusal.code().remedy();
    return new Failure(code, refusal.message() + "\n" + remedy);
  }
}

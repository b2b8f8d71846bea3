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
 * The leases of a run, which are held either by an engine in this process or by this host's daemon.
 */
interface RunLeases {
  Name LOCKSPACE = Name.of(LeaseDirectory.LOCKSPACE);
  String BUSY_REMEDY =
      "Stop it there first, or let this command wait for it with --wait TIME, such as 5m.";

  /**
   * Acquires all leases of the run, or none.
   *
   * @param command the process that the leases are for
   * @throws Failure if a lease cannot be acquired
   * @throws InterruptedException if a signal cancels the acquisition
   */
  void take(ProcessId command) throws Failure, InterruptedException;

  /** Whether the leases are held and valid at this moment. */
  boolean areGood();

  /**
   * When the leases expire without another renewal, in nanoseconds of CLOCK_BOOTTIME; empty if that
   * is not known.
   */
  OptionalLong validUntil();

  /** Releases the held leases, as far as possible. No process of the run may be alive. */
  void release();

  /**
   * What an implementation needs from the run.
   *
   * @param entry the run's record on this machine
   * @param interruption cancels long steps when a signal arrives
   * @param losses is told the state of the leases
   * @param killAtOnce kills the command without a grace period, when other hosts may already have
   *     the leases
   */
  record Needs(
      RunOptions options,
      Terminal terminal,
      Announcer announcer,
      RunEntry entry,
      Interruption interruption,
      LossWatch losses,
      Runnable killAtOnce) {}

  /** Converts a refusal into the failure with which the run exits. */
  static Failure failure(Refusal refusal) {
    ExitCode code = Faults.exitCode(refusal.code());
    String remedy = code == ExitCode.LEASE_BUSY ? BUSY_REMEDY : refusal.code().remedy();
    return new Failure(code, refusal.message() + "\n" + remedy);
  }
}

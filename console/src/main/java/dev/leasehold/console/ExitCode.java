// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.console;

/**
 * The exit codes of {@code leasehold} itself, taken from sysexits.h where that has a fitting code.
 * If {@code leasehold run} has run a command to its end, it exits with that command's code instead.
 * The list for users is in docs/reference/cli.md.
 */
public enum ExitCode {
  /** The command succeeded. */
  OK(0),
  /** The answer to the command's question is no, for example: the guests are not protected. */
  NO(1),
  /** The command line is wrong. */
  USAGE(64),
  /** A lease file or lockspace has invalid contents. */
  BAD_DATA(65),
  /** A file or directory that was named does not exist. */
  NO_INPUT(66),
  /** The launcher found no JDK 25, or no build of Leasehold. */
  UNAVAILABLE(69),
  /** A bug in Leasehold itself. */
  INTERNAL(70),
  /** A file or directory could not be made. */
  CANNOT_CREATE(73),
  /** The storage failed or did not answer in time. */
  IO_ERROR(74),
  /** Another holder has the lease, which may be free later. */
  LEASE_BUSY(75),
  /** The lockspace could not be joined. */
  JOIN_FAILED(76),
  /** A file may not be accessed. */
  NO_PERMISSION(77),
  /** The setup is wrong: lease directory, host id, environment. */
  BAD_CONFIGURATION(78),
  /** The leases were lost, so the command was stopped. */
  LEASE_LOST(79),
  /** {@code verify-storage}: leases are not safe on this storage. */
  UNSAFE_STORAGE(80),
  /** The command was found but could not be started. Shells use the same code. */
  CANNOT_EXECUTE(126),
  /** The command was not found. Shells use the same code. */
  COMMAND_NOT_FOUND(127);

  /** The offset that is added to the number of the signal that ended a command, as in shells. */
  public static final int SIGNALLED = 128;

  private final int number;

  ExitCode(int number) {
    this.number = number;
  }

  /** Returns the exit status of the process. */
  public int number() {
    return number;
  }
}

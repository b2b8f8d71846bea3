// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster.fault;

/**
 * The result of one check.
 *
 * @param level the severity
 * @param topic the subject of the finding
 * @param message what was found
 * @param remedy what to do; empty where nothing is to be done
 */
public record Finding(Level level, Topic topic, String message, String remedy) {

  /** The severity of a finding. */
  public enum Level {
    /** Nothing is wrong. */
    OK,
    /** Something will not work, or could be better, but no disk is in danger. */
    WARNING,
    /** Two hosts could write to one disk (split brain). */
    UNSAFE
  }

  /** The subject of a finding. The option {@code --accept} takes these names. */
  public enum Topic {
    CONFIGURATION,
    DIRECTORY,
    SHARED,
    REPLICATION,
    DIRECT_IO,
    PERMISSIONS,
    CLOCK,
    LOCKSPACE,
    HOST_ID,
    LEASES,
    WATCHDOG,
    DAEMON,
    LIBVIRT,
    FAILOVER,
    OUTAGE
  }

  /** Returns a finding that nothing is wrong. */
  public static Finding ok(Topic topic, String message) {
    return new Finding(Level.OK, topic, message, "");
  }

  /** Returns a finding that something does not work, or could be better. */
  public static Finding warning(Topic topic, String message, String remedy) {
    return new Finding(Level.WARNING, topic, message, remedy);
  }

  /** Returns a finding that two hosts could come to write to one disk. */
  public static Finding unsafe(Topic topic, String message, String remedy) {
    return new Finding(Level.UNSAFE, topic, message, remedy);
  }

  /**
   * Returns this finding with UNSAFE lowered to a warning, because the administrator accepts it.
   */
  public Finding accepted() {
    return level == Level.UNSAFE
        ? new Finding(Level.WARNING, topic, message + " (accepted)", remedy)
        : this;
  }
}

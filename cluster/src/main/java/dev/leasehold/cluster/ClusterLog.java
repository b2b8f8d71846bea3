// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster;

import dev.leasehold.cluster.config.Key;
import dev.leasehold.ondisk.Name;

/** The administrator's log of events in the cluster. Thread-safe. */
@FunctionalInterface
public interface ClusterLog {
  /** Logs one line. */
  void log(System.Logger.Level level, String line);

  /** Logs something that needs attention. */
  default void warn(String line) {
    log(System.Logger.Level.WARNING, line);
  }

  /** Logs something that has happened. */
  default void info(String line) {
    log(System.Logger.Level.INFO, line);
  }

  /** Logs a detail for debugging. */
  default void debug(String line) {
    log(System.Logger.Level.DEBUG, line);
  }

  /**
   * Reports that this host cannot join a store, so that guests which need the store cannot start.
   * The host keeps trying.
   */
  default void cannotJoin(Name lockspace, String why) {
    warn(why + "; retrying");
  }

  /** Reports that this host has taken a new value of one of the cluster's settings. */
  default void settingChanged(Key key, String message) {
    info(message);
  }

  /** Reports that the record of the cluster's settings is missing, unsealed or outdated. */
  default void settingsRefused(String message) {
    warn(message);
  }
}

// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.startup;

import dev.leasehold.cluster.config.LeaseholdConfig;
import dev.leasehold.daemon.config.BadOptionException;
import dev.leasehold.daemon.config.DaemonOptions;
import dev.leasehold.daemon.config.Environment;
import dev.leasehold.daemon.http.ListenAddress;
import java.nio.file.Path;
import java.util.Optional;
import java.util.function.UnaryOperator;

/**
 * Everything that a daemon is started with.
 *
 * @param environment the environment of this process
 * @param leastUrgent the highest priority number that is written to standard error
 * @param leases empty for {@code sanlock daemon}, which serves only the sanlock socket
 */
public record Settings(
    DaemonOptions options, Environment environment, int leastUrgent, Optional<Leases> leases) {

  /**
   * The settings of a daemon that reads leasehold.conf.
   *
   * @param http where metrics and the status page are served; empty if they are not
   * @param version the version of this program, which the host publishes
   */
  public record Leases(LeaseholdConfig config, Optional<ListenAddress> http, String version) {}

  /** Reads the settings from files. */
  @FunctionalInterface
  public interface Source {
    /**
     * Reads all files.
     *
     * @param place maps a file to the path that is read: the file itself, or a copy of it
     * @throws BadOptionException naming file, line and what is expected
     */
    Settings read(UnaryOperator<Path> place) throws BadOptionException;
  }
}

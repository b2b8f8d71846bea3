// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.journal;

import dev.leasehold.cluster.state.DamagedRecordException;
import dev.leasehold.cluster.state.Fields;
import dev.leasehold.cluster.state.RecordDirectory;
import dev.leasehold.cluster.state.RecordKind;
import dev.leasehold.cluster.state.Records;
import java.io.IOException;
import java.nio.file.Path;
import java.util.Optional;
import java.util.function.Consumer;

/**
 * The fire timeout with which this host's watchdog is armed. A daemon that takes over running
 * guests keeps that timeout, whatever is configured by now: wdmd continues with the old timeout
 * anyway, and a watchdog device that cannot take the new one would be left disarmed.
 */
public final class ArmedTimeout {
  private static final String FILE = "leasehold.watchdog";
  private static final RecordKind KIND = new RecordKind("armed-timeout", 1);
  private static final String SECONDS = "seconds";
  private static final int MOST_BYTES = 1024;

  private ArmedTimeout() {}

  /**
   * Returns the fire timeout that this daemon is to obey, and notes it for the next daemon.
   *
   * @param directory the directory of the daemon's run-time files
   * @param configured the configured timeout in seconds
   * @param resumes whether this daemon resumes lockspaces of the previous daemon
   * @param warning takes lines for the log
   */
  public static int choose(
      Path directory, int configured, boolean resumes, Consumer<String> warning) {
    Records records = RecordDirectory.runtime(directory, MOST_BYTES);
    try {
      Optional<Fields> before = resumes ? records.read(FILE, KIND) : Optional.empty();
      if (before.isEmpty()) {
        records.remove(FILE); // so that a failed write leaves no older timeout behind
        records.replace(FILE, KIND.encode(new Fields().put(SECONDS, configured)));
        return configured;
      }
      int armed = before.get().get(SECONDS, Integer::parseInt);
      if (armed < 0) {
        throw new DamagedRecordException("its timeout is negative");
      }
      if (armed != configured) {
        warning.accept(
            ("watchdog_fire_timeout stays %s s, because leases are in use; %s s take effect when"
                    + " the daemon is stopped and started while this host has no guests")
                .formatted(armed, configured));
      }
      return armed;
    } catch (IOException e) {
      warning.accept(
          "%s cannot be used: %s; do not change watchdog_fire_timeout while this host has guests"
              .formatted(records.describe(FILE), e.getMessage()));
      return configured;
    }
  }
}

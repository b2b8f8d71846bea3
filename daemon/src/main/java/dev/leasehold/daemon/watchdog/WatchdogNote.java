// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.watchdog;

import dev.leasehold.cluster.state.Fields;
import dev.leasehold.cluster.state.RecordKind;
import java.io.IOException;
import java.util.Optional;

/**
 * What a daemon leaves in the run directory about the watchdog, for the case that the next daemon
 * finds no guard.
 *
 * @param fireTimeout the timeout in seconds that the next daemon obeys if it resumes a lockspace
 * @param filesFireTimeout the timeout in seconds that the host's own files had when it joined
 * @param device the watchdog device whose timer runs
 */
record WatchdogNote(int fireTimeout, int filesFireTimeout, Optional<String> device) {
  private static final String FILE = "leasehold.watchdog";
  private static final RecordKind KIND = new RecordKind("armed-timeout", 1);

  /** Reads the previous daemon's note on the watchdog; empty if its file is missing or damaged. */
  static Optional<WatchdogNote> read(WatchdogPorts ports) {
    try {
      Optional<Fields> found = ports.runDirectory().read(FILE, KIND);
      if (found.isEmpty()) {
        return Optional.empty();
      }
      Fields fields = found.get();
      return Optional.of(
          new WatchdogNote(
              fields.get("seconds", WatchdogNote::timeout),
              fields.get("of_files", WatchdogNote::timeout),
              fields.find("device").filter(_ -> fields.all("running").contains("true"))));
    } catch (IOException e) {
      warn(ports, e);
      return Optional.empty();
    }
  }

  private static int timeout(String text) {
    int seconds = Integer.parseInt(text);
    if (seconds <= 0) {
      throw new IllegalArgumentException(text);
    }
    return seconds;
  }

  /** Replaces the note. If that fails, the outdated note is removed. */
  void write(WatchdogPorts ports) {
    Fields fields =
        new Fields()
            .put("seconds", fireTimeout)
            .put("of_files", filesFireTimeout)
            .put("running", device.isPresent());
    device.ifPresent(path -> fields.put("device", path));
    try {
      ports.runDirectory().replace(FILE, KIND.encode(fields));
    } catch (IOException e) {
      warn(ports, e);
      try {
        ports.runDirectory().remove(FILE);
      } catch (IOException again) {
        // The warning above has already said that the file cannot be used.
      }
    }
  }

  private static void warn(WatchdogPorts ports, IOException cause) {
    ports.warn(
        "%s cannot be used: %s; do not change the settings of the watchdog while this host has guests"
            .formatted(ports.runDirectory().describe(FILE), cause.getMessage()));
  }
}

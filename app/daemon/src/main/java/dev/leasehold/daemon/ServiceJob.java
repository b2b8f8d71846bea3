// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon;

import dev.leasehold.linux.SystemProgram;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Optional;

/**
 * Why systemd ends this service: a restart, a stop and a shutdown of the host begin with the same
 * signal, and only its list of jobs tells them apart.
 */
enum ServiceJob {
  /** It is to be stopped, or nobody knows. */
  STOP,
  /** It is to run again at once. */
  RESTART,
  /** The whole host ends. */
  SHUTDOWN;

  private static final String UNIT = ".service";
  private static final String HOST = "shutdown.target";

  /**
   * What is to become of it now.
   *
   * @param variables the environment of this process
   */
  static ServiceJob now(Map<String, String> variables) {
    return unit(variables).map(unit -> of(unit, jobs(unit))).orElse(STOP);
  }

  /**
   * The same by the list that systemd prints.
   *
   * @param jobs lines of a number, a unit, what is done with it, and how far that is
   */
  static ServiceJob of(String unit, List<String> jobs) {
    ServiceJob found = STOP;
    for (String line : jobs) {
      String[] words = line.strip().split("\\s+", -1);
      if (words.length > 2 && words[1].equals(HOST)) {
        return SHUTDOWN;
      }
      if (words.length > 2 && words[1].equals(unit) && !words[2].equals("stop")) {
        found = RESTART; // "start", if that was asked for while it ends
      }
    }
    return found;
  }

  /** Whether systemd has started this process by itself, since the one before it has failed. */
  static boolean isAgain(Map<String, String> variables) {
    return unit(variables)
        .flatMap(
            unit ->
                SystemProgram.REAL.run(
                    "systemctl", "show", "--property=NRestarts", "--value", unit))
        .filter(restarts -> !restarts.equals(List.of("0")))
        .isPresent();
  }

  /** By the control group that systemd puts each service in. */
  private static Optional<String> unit(Map<String, String> variables) {
    try {
      String group = Files.readString(Path.of("/proc/self/cgroup")).strip();
      String last = group.substring(group.lastIndexOf('/') + 1);
      return Optional.of(last)
          .filter(name -> name.endsWith(UNIT) && variables.containsKey("NOTIFY_SOCKET"));
    } catch (IOException e) {
      return Optional.empty();
    }
  }

  private static List<String> jobs(String unit) {
    return SystemProgram.REAL
        .run("systemctl", "list-jobs", "--no-legend", "--no-pager", unit, HOST)
        .orElse(List.of());
  }
}

// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.systemd;

import dev.leasehold.linux.SystemProgram;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;

/**
 * Why systemd is ending this service. A restart, a stop and a shutdown of the host begin with the
 * same signal, and only its list of jobs tells them apart.
 */
public enum ServiceJob {
  /** The service is being stopped, or the reason is not known. */
  STOP,
  /** The service is being restarted. */
  RESTART,
  /** The service is being restarted, but its start would wait for another job. */
  DELAYED_RESTART,
  /** The host is shutting down, and systemd is still stopping other units, perhaps with guests. */
  SHUTDOWN,
  /** The host is shutting down, and all remaining jobs wait for the end of this service. */
  LAST_OF_SHUTDOWN;

  private static final String UNIT = ".service";
  private static final String HOST = "shutdown.target";

  /** The targets of the unit's {@code After=}, which may take minutes to start. */
  private static final Set<String> AWAITED =
      Set.of("remote-fs.target", "local-fs.target", "time-sync.target");

  /**
   * What one listing of systemd's jobs says about this service.
   *
   * @param delay why a start of the service would wait, as a clause
   */
  public record Listing(ServiceJob job, Optional<String> delay) {}

  /**
   * Asks systemd what it is doing with this service now.
   *
   * @param variables the environment of this process
   */
  public static Listing now(Map<String, String> variables) {
    return unit(variables)
        .flatMap(unit -> jobs().map(jobs -> new Listing(of(unit, jobs), delayingJob(unit, jobs))))
        .orElse(new Listing(STOP, Optional.empty()));
  }

  /**
   * Interprets the list of jobs that systemctl prints.
   *
   * @param jobs lines with a job's number, unit, type and state
   */
  static ServiceJob of(String unit, List<String> jobs) {
    boolean isShutdown = false;
    boolean isRestart = false;
    boolean othersRun = false;
    for (Job job : Job.parse(jobs)) {
      boolean isOurs = job.unit().equals(unit);
      isShutdown |= job.unit().equals(HOST);
      // The type is "start" if a start was requested while the service stops.
      isRestart |= isOurs && !job.type().equals("stop");
      othersRun |= !isOurs && job.isRunning();
    }
    if (isShutdown) {
      return othersRun ? SHUTDOWN : LAST_OF_SHUTDOWN;
    }
    if (!isRestart) {
      return STOP;
    }
    return delayingJob(unit, jobs).isPresent() ? DELAYED_RESTART : RESTART;
  }

  /** Says why systemd might not start a successor at once, as a clause. */
  public static Optional<String> whyStartWouldWait(Map<String, String> variables) {
    return unit(variables)
        .flatMap(unit ->
            jobs()
                .map(jobs -> delayingJob(unit, jobs))
                .orElse(Optional.of("systemd does not answer")));
  }

  /**
   * Describes a job that may delay a start. systemd stops all units that are ordered before or
   * after a service, such as libvirt-guests, before it starts that service.
   */
  static Optional<String> delayingJob(String unit, List<String> jobs) {
    List<Job> rows = Job.parse(jobs);
    if (rows.stream().anyMatch(row -> row.unit().equals(HOST))) {
      return Optional.of("this host is shutting down");
    }
    for (Job row : rows) {
      if (AWAITED.contains(row.unit()) && row.type().equals("start")) {
        return Optional.of("systemd is starting " + row.unit());
      }
      // wdmd refuses to stop while a test is armed, and the start would wait for that stop.
      if (row.unit().equals("wdmd.service") && row.stopsUnit()) {
        return Optional.of(
            "wdmd cannot stop while leases are held; run: systemctl cancel " + row.id());
      }
      // Any other job that only waits may be waiting for the end of this service.
      if (row.stopsUnit() && row.isRunning() && !row.unit().equals(unit)) {
        return Optional.of("systemd is stopping " + row.unit());
      }
    }
    return Optional.empty();
  }

  /** Whether systemd has started this process automatically, because its predecessor failed. */
  public static boolean isAutomaticRestart(Map<String, String> variables) {
    return unit(variables)
        .flatMap(unit ->
            SystemProgram.REAL.run("systemctl", "show", "--property=NRestarts", "--value", unit))
        .filter(restarts -> !restarts.equals(List.of("0")))
        .isPresent();
  }

  /** Says why systemd would not start this service again after an orderly exit, as a clause. */
  public static Optional<String> noRestartReason(Map<String, String> variables) {
    return unit(variables)
        .filter(unit -> !isRestarted(unit))
        .map(unit ->
            "systemd would start no successor; "
                + unit
                + " must have Restart=always, and must not be masked");
  }

  private static boolean isRestarted(String unit) {
    return SystemProgram.within(10)
        .run("systemctl", "show", "--property=LoadState,Restart", unit)
        .filter(lines -> lines.containsAll(List.of("LoadState=loaded", "Restart=always")))
        .isPresent();
  }

  /** The systemd unit of this process, taken from its control group. */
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

  private static Optional<List<String>> jobs() {
    return SystemProgram.REAL.run("systemctl", "list-jobs", "--no-legend", "--no-pager", "--full");
  }

  /** One line of {@code systemctl list-jobs}. */
  private record Job(String id, String unit, String type, boolean isRunning) {
    static List<Job> parse(List<String> lines) {
      return lines.stream()
          .map(line -> line.strip().split("\\s+", -1))
          .filter(tokens -> tokens.length > 3)
          .map(tokens -> new Job(tokens[0], tokens[1], tokens[2], tokens[3].equals("running")))
          .toList();
    }

    boolean stopsUnit() {
      return type.equals("stop") || type.equals("restart");
    }
  }
}

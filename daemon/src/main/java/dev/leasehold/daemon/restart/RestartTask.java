// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.restart;

import dev.leasehold.cluster.config.Key;
import dev.leasehold.cluster.fault.Problem;
import dev.leasehold.cluster.fault.Problem.Field;
import dev.leasehold.cluster.fault.ProblemKind;
import dev.leasehold.cluster.state.RecordDirectory;
import dev.leasehold.daemon.config.DaemonOption;
import dev.leasehold.daemon.events.ProblemRegistry;
import dev.leasehold.daemon.service.DaemonContext;
import dev.leasehold.daemon.service.OpenServices;
import dev.leasehold.daemon.shutdown.GracefulShutdown;
import dev.leasehold.daemon.startup.ConfigurationFiles;
import dev.leasehold.linux.OwnName;
import dev.leasehold.ondisk.HostNames;
import dev.leasehold.ondisk.Name;
import java.time.Duration;
import java.util.Optional;
import java.util.function.BooleanSupplier;

/**
 * Lets the daemon restart itself when that is due, and reports the settings that are not in effect.
 */
public final class RestartTask {
  private static final String CONFIGURATION = "files";
  private static final Duration POLL_INTERVAL = Duration.ofSeconds(2);

  private final DaemonContext context;
  private final ConfigurationFiles files;
  private final ProblemRegistry problems;
  private final RestartSite site;

  /** Creates the task, and reports what is not in effect at the start. */
  public RestartTask(
      DaemonContext context,
      ConfigurationFiles files,
      GracefulShutdown end,
      OpenServices services,
      ProblemRegistry problems) {
    this.context = context;
    this.files = files;
    this.problems = problems;
    this.site = new RestartSite(context, files, end, services::all);
    files.error().ifPresent(this::reportIgnored);
    problems.note("settings", keptHostName().stream().toList());
    reportKeptWatchdog();
  }

  /**
   * Polls until the daemon has ended. This needs a platform thread, because file calls would block
   * the carrier of a virtual one.
   */
  public void run(BooleanSupplier hasEnded) {
    SelfRestart restart =
        new SelfRestart(site, RecordDirectory.runtime(context.environment().runDirectory(), 1024));
    boolean wasRepaired = false;
    while (!hasEnded.getAsBoolean()) {
      boolean isRepaired = site.areFilesFixed();
      if (isRepaired && !wasRepaired) {
        problems.over(CONFIGURATION);
      } else if (wasRepaired && !isRepaired) {
        files.currentError().ifPresent(this::reportIgnored);
      }
      wasRepaired = isRepaired;
      problems.note("restart", restart.poll());
      reportKeptWatchdog();
      context.tasks().sleep(POLL_INTERVAL);
    }
  }

  private void reportIgnored(String mistake) {
    problems.begin(
        CONFIGURATION,
        ProblemKind.CONFIGURATION_IGNORED
            .problem()
            .with(Field.SINCE, context.clock().wallTime())
            .because(mistake));
  }

  private void reportKeptWatchdog() {
    problems.note("fire timeout", site.keptFireTimeout().stream().toList());
    problems.note(
        "watchdog device",
        context.watchdog().keptSetting().stream()
            .map(kept -> ProblemRegistry.notApplied(kept.getKey(), kept.getValue()))
            .toList());
  }

  /** Returns a problem if this daemon has kept the host name of the previous daemon. */
  private Optional<Problem> keptHostName() {
    Name signature = context.manager().config().hostName();
    Optional<String> name = context.options().text(DaemonOption.OUR_HOST_NAME);
    return name.filter(_ -> !OwnName.of(name).sameName(signature))
        .map(_ -> ProblemRegistry.notApplied(Key.HOST_NAME, HostNames.displayName(signature)));
  }
}

// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.restart;

import dev.leasehold.daemon.service.DaemonContext;
import dev.leasehold.daemon.startup.Background;
import dev.leasehold.daemon.systemd.ServiceJob;
import dev.leasehold.linux.SystemProgram;
import java.time.Duration;
import java.util.Optional;
import java.util.stream.Stream;

/** Finds out whether another daemon would start if this one exited now. Not thread-safe. */
public final class SuccessorCheck {
  /**
   * The environment variable with which a daemon only reads its configuration and the journal, and
   * exits with 0 if it could start.
   */
  public static final String DRY_RUN = "LEASEHOLD_DRY_RUN";

  /** On a host that needs longer for a dry run, the next daemon would renew the leases too late. */
  private static final int TIMEOUT_SECONDS = 40;

  /** For how long a result is used, because each check starts a JVM. */
  private static final Duration VALIDITY = Duration.ofSeconds(20);

  private final DaemonContext context;
  private long validUntil = Long.MIN_VALUE;
  private Optional<String> obstacle = Optional.empty();

  SuccessorCheck(DaemonContext context) {
    this.context = context;
  }

  /** Says why no successor would start, as a clause. */
  Optional<String> obstacle() {
    if (context.clock().bootNanos() >= validUntil) {
      obstacle =
          ServiceJob.noRestartReason(context.environment().variables()).or(SuccessorCheck::dryRun);
      validUntil = context.clock().bootNanos() + VALIDITY.toNanos();
    }
    return obstacle;
  }

  private static Optional<String> dryRun() {
    String[] command =
        Stream.concat(Stream.of("env", DRY_RUN + "=1"), Background.commandLine().stream())
            .toArray(String[]::new);
    return SystemProgram.within(TIMEOUT_SECONDS).run(command).isPresent()
        ? Optional.empty()
        : Optional.of(
            "the next daemon would not start in time; to see why, run: "
                + DRY_RUN
                + "=1 leasehold daemon");
  }
}

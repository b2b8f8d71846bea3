// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.libvirt;

import dev.leasehold.cluster.fault.Problem;
import dev.leasehold.daemon.service.DaemonContext;
import dev.leasehold.daemon.service.Service;
import dev.leasehold.libvirt.LockRecovery;
import dev.leasehold.libvirt.check.SymbolicLinkCheck;
import dev.leasehold.report.Report;
import dev.leasehold.storage.Reason;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;

/**
 * Watches the mounts of the store and of the guests' images. It reports missing mount options, and
 * maintains the NFS client's {@link LockRecovery}. It never waits for shared storage.
 */
public final class MountService extends Service {
  private static final Path ROOT = Path.of("/");
  private static final Duration OPTIONS_INTERVAL = Duration.ofSeconds(30);

  /**
   * An NFS server keeps a lock for at least its lease time, which is 10 s or more. So a new lock is
   * seen before it can be lost.
   */
  private static final Duration LOCKS_INTERVAL = Duration.ofSeconds(5);

  private final String store;
  private volatile List<Problem> problems = List.of();
  private volatile boolean hasWarned;

  /** Creates the service for the lease store at a path. */
  public MountService(DaemonContext context, String store) {
    super(context, "mounts");
    this.store = store;
  }

  @Override
  public void start() {
    repeat("leasehold-options", OPTIONS_INTERVAL, this::pollOptions);
    if (context.environment().ownsState()) {
      repeat("leasehold-nfs-locks", LOCKS_INTERVAL, this::adjustLockRecovery);
    }
  }

  private void pollOptions() {
    problems = SymbolicLinkCheck.of(ROOT, store);
  }

  private void adjustLockRecovery() {
    try {
      new LockRecovery(ROOT).adjust(store);
    } catch (IOException e) {
      if (!hasWarned) {
        context.log().warn(LockRecovery.PARAMETER + " cannot be set: " + Reason.of(e));
      }
      hasWarned = true;
    }
  }

  @Override
  public void report(Report.Builder report) {
    problems.forEach(report::addProblem);
  }

  /** The last guest may have ended since the last poll, and then the recovery must not stay on. */
  @Override
  public void close() {
    super.close();
    if (context.environment().ownsState()) {
      adjustLockRecovery();
    }
  }
}

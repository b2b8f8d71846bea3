// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.run;

import dev.leasehold.cluster.RunPublisher;
import dev.leasehold.cluster.fault.LeaseFailure;
import dev.leasehold.console.ExitCode;
import dev.leasehold.console.Failure;
import dev.leasehold.console.HostPorts;
import dev.leasehold.console.Printable;
import dev.leasehold.console.Terminal;
import dev.leasehold.engine.EngineConfig;
import dev.leasehold.engine.EngineConfig.Setting;
import dev.leasehold.engine.JoinOptions;
import dev.leasehold.engine.LeaseManager;
import dev.leasehold.engine.LockspaceView;
import dev.leasehold.engine.port.Watchdog;
import dev.leasehold.linux.HostName;
import dev.leasehold.linux.Threads;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.ondisk.Name;
import dev.leasehold.run.local.HostRecords;
import dev.leasehold.run.local.RunEntry;
import dev.leasehold.run.local.RunRecord;
import dev.leasehold.run.local.RunRecord.Phase;
import dev.leasehold.storage.StorageException;
import java.time.Duration;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;

/**
 * An engine in this process, which joins the lease directory under a host id of its own.
 *
 * @param entry the record by which the other runs of this machine know the host id
 * @param interruption cancels the join when a signal arrives
 */
record OwnEngine(
    RunOptions options,
    Terminal terminal,
    RunEntry entry,
    Interruption interruption,
    LeaseManager manager,
    RunPublisher publisher,
    HostRecords records) {

  /**
   * Starts the engine, without waiting for the storage.
   *
   * @param fireTimeout the watchdog timeout in seconds that the engine obeys and publishes
   * @param grace the seconds from a loss of the leases until the engine kills their holders
   * @param unpublishedFire see {@link WatchdogFire#outsideTheCluster}
   */
  static OwnEngine start(
      RunOptions options,
      int fireTimeout,
      int grace,
      int unpublishedFire,
      Watchdog watchdog,
      Terminal terminal,
      RunEntry entry,
      Interruption interruption) {
    EngineConfig config =
        EngineConfig.of(Name.ofOwner(entry.run().owner()))
            .withNodeName(HostName.current())
            .withIoTimeout(options.ioTimeout())
            .withWatchdog(fireTimeout, grace)
            .with(Setting.UNPUBLISHED_FIRE_TIMEOUT, unpublishedFire);
    LeaseManager manager = HostPorts.engine(config, watchdog);
    RunPublisher publisher =
        new RunPublisher(
            manager, HostPorts.system(), HostPorts.tasks(), options.directory().store().address());
    HostRecords records = new HostRecords(options.directory(), options.watchdogFire());
    return new OwnEngine(options, terminal, entry, interruption, manager, publisher, records);
  }

  /**
   * Joins the lockspace, publishes the watchdog timeout, and records that this process may write to
   * leases from now on.
   *
   * @param warn receives a message if the records of other members cannot be read
   */
  LockspaceView join(JoinOptions.OnLoss onLoss, Consumer<String> warn)
      throws Failure, InterruptedException {
    LockspaceView view = new Joiner(this, onLoss).join();
    try {
      publisher.publish(view).map(Printable::line).ifPresent(warn);
    } catch (LeaseFailure e) {
      throw new Failure(
          ExitCode.JOIN_FAILED,
          "other hosts cannot be told to wait for this host's watchdog_fire_timeout of %d s\n%s"
              .formatted(
                  manager.config().get(Setting.WATCHDOG_FIRE_TIMEOUT), Printable.line(e.message())),
          e);
    }
    entry.change(record -> record.in(Phase.ACQUIRING));
    return view;
  }

  /**
   * Releases the leases and the host id, and ends the engine.
   *
   * @param isLost tells whether the leases were lost
   * @param say receives a message for each step that fails
   */
  void leave(BooleanSupplier isLost, Consumer<String> say) {
    publisher.close();
    RunRecord last = entry.run();
    try {
      if (last.phase() != Phase.JOINING) {
        entry.change(record -> record.in(Phase.RELEASING));
      }
    } catch (Failure e) {
      say.accept(e.message());
    }
    if (!close()) {
      say.accept(
          "the storage does not answer, so the leases are not released: other hosts can take"
              + " them when they have expired");
      return;
    }
    if (last.phase() == Phase.JOINING) {
      releaseClaim(last);
    }
    if (!isLost.getAsBoolean() && records.isClean(last)) {
      entry.noteFreedHostId();
    }
  }

  /**
   * Frees the host id after a cancelled join, which leaves its record on the disk
   * (docs/spec/algorithms.md 2.2).
   */
  private void releaseClaim(RunRecord last) {
    try {
      records.release(last);
    } catch (LeaseException | StorageException e) {
      // The run's record stays, and the host id stays taken until this host counts as dead.
    }
  }

  /**
   * Closes the engine, and returns whether that finished in the time that its I/O may take. On
   * storage that hangs it would never finish; the process then exits anyway, as far as the kernel
   * lets it.
   */
  private boolean close() {
    Thread closer = Threads.start("close", manager::close);
    try {
      return closer.join(Duration.ofSeconds(5L * options.ioTimeout() + 5));
    } catch (InterruptedException e) {
      return false;
    }
  }
}

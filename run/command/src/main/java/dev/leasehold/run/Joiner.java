// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.run;

import static dev.leasehold.run.RunLeases.LOCKSPACE;

import dev.leasehold.cluster.KnownStore;
import dev.leasehold.cluster.Recovery;
import dev.leasehold.cluster.fault.LeaseFailure;
import dev.leasehold.console.ExitCode;
import dev.leasehold.console.Failure;
import dev.leasehold.console.Faults;
import dev.leasehold.console.HostPorts;
import dev.leasehold.console.Printable;
import dev.leasehold.console.area.LockspaceAreaReader;
import dev.leasehold.console.area.LockspaceImage;
import dev.leasehold.console.disk.LeaseDirectory;
import dev.leasehold.console.disk.OwnDirectory;
import dev.leasehold.console.disk.StateDirectory;
import dev.leasehold.engine.AutoHostId;
import dev.leasehold.engine.JoinOptions;
import dev.leasehold.engine.LeaseManager;
import dev.leasehold.engine.LockspaceSpec;
import dev.leasehold.engine.LockspaceView;
import dev.leasehold.lease.Clock;
import dev.leasehold.lease.Timing;
import dev.leasehold.ondisk.ErrorCode;
import dev.leasehold.ondisk.HostNames;
import dev.leasehold.ondisk.LeaderRecord;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.ondisk.LockspaceIdentity;
import dev.leasehold.ondisk.Name;
import dev.leasehold.run.local.HostRecords;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.function.BooleanSupplier;

/**
 * Joins the lockspace of the lease directory, with the requested host id or with a free one. The id
 * is written to the run's record before the join is tried.
 */
final class Joiner {

  /**
   * The number of host ids that new leases have room for, so that an acquisition reads 256 sectors.
   * Each run needs one host id. A higher id is taken only if no lower one can be taken over.
   */
  static final int HOST_CAPACITY = 254;

  /**
   * The state directory of runs. It is not the daemon's, because the daemon may have a host id of
   * its own in the same lease directory.
   */
  private static final Path STATE = StateDirectory.path().resolve("run");

  /**
   * The longest io timeout, in seconds, that a machine may miss just because it is briefly busy.
   */
  private static final int SHORT_IO_TIMEOUT = 3;

  private final OwnEngine engine;
  private final RunOptions options;
  private final LeaseManager manager;
  private final HostRecords records;
  private final KnownStore known;
  private final JoinOptions how;
  private final Clock clock = HostPorts.clock();

  Joiner(OwnEngine engine, JoinOptions.OnLoss onLoss) {
    this.engine = engine;
    this.options = engine.options();
    this.manager = engine.manager();
    this.records = engine.records();
    this.known = KnownStore.at(HostPorts.system(STATE), options.directory().address());
    this.how = JoinOptions.DEFAULT.withIoTimeout(options.ioTimeout()).withOnLoss(onLoss);
  }

  /**
   * Checks that a directory without a lockspace may get one.
   *
   * @throws LeaseFailure if it had one when a run or the daemon of this host used it last, or its
   *     storage is not mounted
   */
  static void requireNew(LeaseDirectory directory) throws LeaseFailure {
    KnownStore.at(HostPorts.system(STATE), directory.address()).requireNew();
    KnownStore.at(HostPorts.system(), directory.address()).requireNew();
  }

  LockspaceView join() throws Failure, InterruptedException {
    try {
      Optional<LockspaceIdentity> found =
          manager.lockspaces().readLockspace(path(), 0, 0, Optional.of(LOCKSPACE)).identity();
      if (!isRecovered(found)) {
        known.requireSame(found);
      }
      OptionalLong id = options.hostId();
      LockspaceView joined = id.isPresent() ? joinAs(id.getAsLong()) : joinAsAny();
      engine.interruption().check();
      remember(joined);
      return joined;
    } catch (LeaseFailure e) {
      throw new Failure(ExitCode.BAD_CONFIGURATION, Printable.line(e.message()), e);
    } catch (LeaseException e) {
      engine.interruption().check();
      throw failed(e);
    }
  }

  /**
   * Whether the hosts have recovered the store since the last run. A run has nothing of its own to
   * recover.
   */
  private boolean isRecovered(Optional<LockspaceIdentity> found) throws LeaseFailure {
    try {
      Recovery.requireFinished(known.store());
      return known.clusterId().equals(found.map(LockspaceIdentity::id))
          && Recovery.of(known.store(), found).isPresent();
    } catch (IOException e) {
      return false; // This user may not read the records. The join reports any fault of the
      // storage.
    }
  }

  private void remember(LockspaceView joined) {
    try {
      OwnDirectory.make(STATE);
    } catch (Failure e) {
      return; // Nothing is remembered, so the next run may take another host id.
    }
    joined.identity().ifPresent(found -> known.rememberIdentity(found, List.of()));
    Optional<String> _ =
        known.rememberMember(
            joined.spec().hostId(),
            joined.generation(),
            Name.ofOwner(engine.entry().run().owner()),
            engine.entry().run().origin().bootId());
  }

  private LockspaceView joinAsAny() throws LeaseException, InterruptedException {
    AutoHostId any =
        AutoHostId.ANY.preferring(known.hostId()).withRoom(HOST_CAPACITY).claimedBy(this::claim);
    try {
      return joinAsAny(any.upTo(HOST_CAPACITY));
    } catch (LeaseException e) {
      requireBusy(e);
      return joinAsAny(any);
    }
  }

  /** Rethrows the exception, unless it says that the host id is in use. */
  private void requireBusy(LeaseException e) throws LeaseException, InterruptedException {
    engine.interruption().check();
    if (e.code() != ErrorCode.HOSTID_BUSY) {
      throw e;
    }
  }

  /** An operation that may fail because it missed the io timeout. */
  @FunctionalInterface
  interface Attempt<T> {
    T make() throws LeaseException, InterruptedException;
  }

  /**
   * Tries a second time if the io timeout is short and was missed.
   *
   * @param ioTimeout in seconds
   * @param isUndone whether nothing is left of the first attempt
   */
  static <T> T inTime(int ioTimeout, BooleanSupplier isUndone, Attempt<T> attempt)
      throws LeaseException, InterruptedException {
    try {
      return attempt.make();
    } catch (LeaseException e) {
      if (!isRetryable(ioTimeout, e.code()) || !isUndone.getAsBoolean()) {
        throw e;
      }
    }
    return attempt.make();
  }

  /** Whether an attempt may have failed only because the machine was briefly busy. */
  static boolean isRetryable(int ioTimeout, ErrorCode failure) {
    return ioTimeout <= SHORT_IO_TIMEOUT
        && switch (failure) {
          case AIO_TIMEOUT, DBLOCK_READ, DBLOCK_WRITE ->
              true; // a ballot reports a late I/O as a failed one
          default -> false;
        };
  }

  /**
   * Whether a failed join has written nothing and has no write in flight. Otherwise its record is
   * freed at the end of this run and nowhere else, with a single write.
   */
  private boolean isUndone() {
    return manager.lockspaces().all().isEmpty() && records.isClean(engine.entry().run());
  }

  private LockspaceView joinAsAny(AutoHostId choice) throws LeaseException, InterruptedException {
    String message = "joining " + options.directory().displayPath();
    return join(
        0,
        timing().renewal(),
        message,
        () -> manager.lockspaces().addLockspace(LOCKSPACE, path(), 0, choice, how));
  }

  private OptionalLong claim(AutoHostId.Choice choice) throws LeaseException {
    try {
      return engine.entry().claimHostId(choice);
    } catch (Failure e) {
      throw new LeaseException(ErrorCode.ERROR, e.message());
    }
  }

  private LockspaceView joinAs(long id) throws Failure, LeaseException, InterruptedException {
    AutoHostId.Choice only =
        others -> others.contains(id) ? OptionalLong.empty() : OptionalLong.of(id);
    if (engine.entry().claimHostId(only).isEmpty()) {
      throw new Failure(
          ExitCode.JOIN_FAILED,
          "host id %s is in use by another run on this machine\n".formatted(id)
              + "Leave --host-id out: a free one is found then.");
    }
    LeaderRecord before = record(id);
    Duration wait = timing().renewal();
    String message = "joining " + options.directory().displayPath() + " as host id " + id;
    if (!before.isFree()) {
      wait = wait.plus(timing().hostDead(before.ioTimeout()));
      message =
          "host id " + id + " belongs to host " + host(before) + ": making sure that it is gone";
    }
    try {
      return join(id, wait, message, () -> manager.lockspaces().addLockspace(spec(id), how));
    } catch (LeaseException e) {
      requireBusy(e);
      throw new Failure(
          ExitCode.JOIN_FAILED,
          "host id %s in %s is in use by host %s"
                  .formatted(id, options.directory().displayPath(), host(record(id)))
              + "\nGive another one, or leave --host-id out: a free one is found then.",
          e);
    }
  }

  private static String host(LeaderRecord record) {
    return Printable.line(HostNames.displayName(record.resourceName()));
  }

  /**
   * Reads the current record of a host id.
   *
   * @throws Failure if it cannot be read, or the lockspace has no room for the id
   */
  private LeaderRecord record(long id) throws Failure {
    LockspaceImage image = LockspaceAreaReader.readOnce(options.directory());
    if (id > image.maxHosts()) {
      throw new Failure(
          ExitCode.BAD_CONFIGURATION,
          "--host-id %s: the lockspace in %s has room for host ids 1 to %s only"
              .formatted(id, options.directory().displayPath(), image.maxHosts()));
    }
    return image.slot(id).record();
  }

  /**
   * Joins while showing a progress line. A signal cancels the join.
   *
   * @param id the host id, or 0 if the engine chooses it
   * @param wait how long the join is expected to take
   */
  private LockspaceView join(long id, Duration wait, String message, Attempt<LockspaceView> join)
      throws LeaseException, InterruptedException {
    long end = clock.bootNanos() + wait.toNanos();
    return inTime(
        options.ioTimeout(),
        this::isUndone,
        () -> {
          engine.interruption().abortWith(() -> leave(id));
          try (Ticker _ =
              Ticker.start(engine.terminal(), options.quiet(), () -> line(end, message))) {
            return join.make();
          }
        });
  }

  private Optional<String> line(long endNanos, String message) {
    long seconds = Clocks.secondsUntil(clock, endNanos);
    return Optional.of(seconds > 0 ? seconds + " s left: " + message : message);
  }

  private LockspaceSpec spec(long id) {
    return new LockspaceSpec(LOCKSPACE, id, path(), 0);
  }

  private void leave(long id) {
    try {
      manager.lockspaces().startRemoveLockspace(spec(id), false);
    } catch (LeaseException e) {
      // The lockspace has not been added yet, or is already removed.
    }
  }

  private Timing timing() {
    return new Timing(options.ioTimeout(), options.watchdogFire());
  }

  private String path() {
    return options.directory().lockspacePath();
  }

  private Failure failed(LeaseException e) {
    ExitCode code = Faults.exitCode(e.code());
    String why = Faults.message(Printable.line(path()), e.code(), e.detail());
    return new Failure(
        code == ExitCode.LEASE_BUSY ? ExitCode.JOIN_FAILED : code,
        "lease directory " + options.directory().displayPath() + " cannot be joined\n" + why,
        e);
  }
}

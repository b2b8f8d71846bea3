// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.run;

import dev.leasehold.cluster.store.LeaseStore;
import dev.leasehold.console.ExitCode;
import dev.leasehold.console.Failure;
import dev.leasehold.console.HostPorts;
import dev.leasehold.console.Printable;
import dev.leasehold.console.Terminal;
import dev.leasehold.console.disk.Disk;
import dev.leasehold.console.disk.DiskMode;
import dev.leasehold.console.disk.LeaseDirectories;
import dev.leasehold.console.disk.LeaseDirectory;
import dev.leasehold.engine.resource.Refusal;
import dev.leasehold.ondisk.ErrorCode;
import dev.leasehold.run.LeaseSource.Denial;
import dev.leasehold.run.LeaseSource.Grant;
import dev.leasehold.run.LeaseSource.Outcome;
import java.io.OutputStream;
import java.io.PrintStream;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.time.ZoneId;
import java.util.Collections;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.locks.ReadWriteLock;
import java.util.concurrent.locks.ReentrantReadWriteLock;

/**
 * The named leases that this process holds for itself in one lease directory. The module {@code
 * run/library} presents this class to applications, and states its contract. Like a run, it uses
 * this host's daemon if that has joined the directory, and otherwise joins by itself. Thread-safe.
 */
public final class ProcessLeases {
  static final System.Logger LOG = System.getLogger("dev.leasehold");

  private static final Duration RETRY_DELAY = Duration.ofMillis(300);

  /** How often a lease is tried that another host is acquiring or releasing at this moment. */
  private static final int TRIES = 3;

  private final RunOptions options;
  private final LeaseSource source;
  private final Set<ProcessLease> held = ConcurrentHashMap.newKeySet();

  /** Each attempt holds the read lock, so that {@link #close} waits for it and finds its lease. */
  private final ReadWriteLock lock = new ReentrantReadWriteLock();

  private boolean closed;

  private ProcessLeases(RunOptions options, LeaseSource source) {
    this.options = options;
    this.source = source;
  }

  /** The result of an acquisition. */
  public sealed interface Answer {}

  /** The lease is held now. */
  public record Acquired(ProcessLease lease) implements Answer {}

  /**
   * Somebody else holds the lease.
   *
   * @param message a sentence that names the lease and its holder
   * @param holder the holder alone; empty if it could not be found out
   */
  public record Busy(String message, Optional<String> holder) implements Answer {}

  /**
   * Opens a lease directory, and creates its lockspace if it has none.
   *
   * @param program the name by which other holders are told of this process
   * @param ioTimeout in seconds; it counts only if this process joins by itself
   */
  public static ProcessLeases open(Path path, String program, int ioTimeout) throws Failure {
    LeaseDirectory directory = new LeaseDirectory(path.toAbsolutePath().toString(), false);
    return Uninterrupted.get(() -> {
      RunOptions options =
          RunOptions.ofProgram(directory, program, ioTimeout, WatchdogFire.ofThisHost());
      return new ProcessLeases(options, source(options));
    });
  }

  private static LeaseSource source(RunOptions options) throws Failure {
    LeaseDirectory directory = options.directory();
    List<String> files = LeaseDirectories.list(directory, HostPorts.storage());
    if (!directory.store().supports(LeaseStore.Use.WITHOUT_DAEMON)) {
      throw new Failure(
          ExitCode.USAGE,
          directory.displayPath() + " is a device, but named leases need a directory");
    }
    PrintStream nowhere = new PrintStream(OutputStream.nullOutputStream());
    Terminal quiet = new Terminal(nowhere, nowhere, /* showsProgress= */ false);
    if (!files.contains(LeaseDirectory.LOCKSPACE)) {
      RunSession.makeLockspace(options);
    }
    Optional<LeaseSource> daemon =
        ServingDaemon.find(options, System.getenv(), quiet)
            .flatMap(found -> DaemonSource.of(options, found));
    return daemon.isPresent() ? daemon.get() : EngineSource.join(options, quiet);
  }

  /** Whether this host's daemon holds the leases. */
  public boolean usesDaemon() {
    return source instanceof DaemonSource;
  }

  /**
   * Acquires a lease.
   *
   * @param timeout how long to wait for any holder. If it is empty, a live holder is not waited
   *     for, and an unresponsive host is waited for until it renews its lease or counts as dead
   * @throws IllegalArgumentException if the name is not valid
   * @throws IllegalStateException if this object is closed
   */
  public Answer acquire(String name, boolean shared, Optional<Duration> timeout)
      throws Failure, InterruptedException {
    Disk wanted = named(name, shared);
    long begin = HostPorts.clock().bootNanos();
    for (int tries = 1; ; tries++) {
      Denial denial;
      lock.readLock().lockInterruptibly();
      try {
        switch (attempt(wanted)) {
          case Grant grant -> {
            return new Acquired(hold(name, grant));
          }
          case Denial refused -> denial = refused;
        }
      } finally {
        lock.readLock().unlock();
      }
      Duration waited = Duration.ofNanos(HostPorts.clock().bootNanos() - begin);
      if (isTransient(denial.code(), tries)) {
        Thread.sleep(RETRY_DELAY);
      } else if (!denial.code().isInUse()) {
        throw RunLeases.failure(explain(denial));
      } else if (timeout.isPresent() && waited.compareTo(timeout.get()) < 0) {
        Thread.sleep(Collections.min(List.of(pause(), timeout.get().minus(waited))));
      } else if (timeout.isEmpty() && denial.code() == ErrorCode.ACQUIRE_OWNED_RETRY) {
        Thread.sleep(pause());
      } else {
        return busy(name, explain(denial));
      }
    }
  }

  private static Disk named(String name, boolean shared) {
    try {
      return Disk.named(name, shared ? DiskMode.SHARED : DiskMode.EXCLUSIVE);
    } catch (IllegalArgumentException e) {
      throw new IllegalArgumentException(
          "\"%s\" is not valid: %s".formatted(Printable.line(name), e.getMessage()), e);
    }
  }

  private Outcome attempt(Disk wanted) throws Failure {
    if (closed) {
      throw new IllegalStateException(
          "lease directory " + options.directory().displayPath() + " was closed");
    }
    return Uninterrupted.get(() -> source.attempt(wanted));
  }

  /** Starts to monitor a new lease. A pause of this process may have cost the lease already. */
  private ProcessLease hold(String name, Grant grant) throws Failure {
    ProcessLease lease = new ProcessLease(name, grant, options, held::remove);
    boolean isHeld = false;
    try {
      Optional<String> invalid = lease.invalidReason();
      if (invalid.isPresent()) {
        throw new Failure(ExitCode.LEASE_LOST, invalid.get());
      }
      held.add(lease);
      lease.startMonitor();
      isHeld = true;
      return lease;
    } finally {
      if (!isHeld) {
        lease.release();
      }
    }
  }

  /** Whether a refusal may be over in a moment, although no holder gives the lease up. */
  private boolean isTransient(ErrorCode code, int tries) {
    return switch (code) {
      // Another thread or process of this host is acquiring the lease, perhaps to share it.
      case EBUSY -> tries < DaemonHolder.LONG_RETRIES;
      case EAGAIN, ACQUIRE_OWNED, ACQUIRE_OTHER, ACQUIRE_SHRETRY, ESTALE -> tries < TRIES;
      default -> tries == 1 && Joiner.isRetryable(options.ioTimeout(), code);
    };
  }

  /** About a second, with jitter, so that the waiters for one lease do not collide. */
  private static Duration pause() {
    return Duration.ofMillis(ThreadLocalRandom.current().nextLong(500, 1500));
  }

  private static Refusal explain(Denial denial) throws Failure {
    return Uninterrupted.get(denial.explanation()::get);
  }

  /** A refusal has no culprit if, for example, the holder has released the lease since. */
  static Busy busy(String name, Refusal refusal) {
    Instant now = HostPorts.clock().wallTime();
    ZoneId zone = ZoneId.systemDefault();
    return new Busy(
        refusal
            .culprit()
            .map(it -> it.sentence("lease " + name, now, zone))
            .orElse("lease " + name + " was in use, and its holder could not be found out"),
        refusal.culprit().map(it -> it.describe(now, zone)));
  }

  /** Releases all leases, and gives up the host id if this process has one. Idempotent. */
  public void close() {
    lock.writeLock().lock();
    try {
      if (!closed) {
        closed = true;
        List.copyOf(held).forEach(ProcessLease::release);
        Uninterrupted.run(source::close);
      }
    } finally {
      lock.writeLock().unlock();
    }
  }
}

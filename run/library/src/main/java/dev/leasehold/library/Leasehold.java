// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.library;

import dev.leasehold.console.Failure;
import dev.leasehold.run.ProcessLeases;
import dev.leasehold.run.ProcessLeases.Acquired;
import dev.leasehold.run.ProcessLeases.Answer;
import dev.leasehold.run.ProcessLeases.Busy;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Objects;
import java.util.Optional;
import java.util.stream.Collectors;

/**
 * A lease directory on shared storage, in which this process acquires leases by name.
 *
 * {@snippet :
 * try (var leases = Leasehold.open(Path.of("/mnt/share/leases"));
 *      var lease = leases.acquire("nightly-billing")) {
 *   work(lease.fencingToken());
 * }
 * }
 *
 * <p>A lease excludes all others who use the same directory and name: other hosts, other processes,
 * {@code leasehold run --lease NAME}, and other threads of this process. Leases are not reentrant,
 * and waiters are served in no particular order. <b>A process that keeps a lost lease open is
 * killed</b>; see {@link HeldLease}.
 *
 * <p>Whoever holds leases must first <em>join</em> the directory, and then writes a heartbeat
 * there. This process can do that by itself. If Leasehold's <em>daemon</em>, the service {@code
 * leasehold}, runs on this host and has joined the directory, it can hold the leases instead.
 *
 * <p>Thread-safe. Open a directory once, and use the object for all leases in it. The library needs
 * Linux, and the JVM option {@code --enable-native-access=dev.leasehold.library}, or {@code
 * =ALL-UNNAMED} on the class path. It logs to the {@link System.Logger} {@code dev.leasehold}.
 */
public final class Leasehold implements AutoCloseable {
  private static final Duration IO_TIMEOUT = Duration.ofSeconds(10);
  private static final int MAX_IO_TIMEOUT = 255;

  private final ProcessLeases leases;

  private Leasehold(ProcessLeases leases) {
    this.leases = leases;
  }

  /**
   * Opens a lease directory. If this host's daemon has joined the directory and accepts this user,
   * it will hold the leases, and this method returns at once. Otherwise this process joins by
   * itself, which takes 20 s and cannot be interrupted.
   *
   * @param directory an existing directory that all hosts share; it may be empty
   * @return the open directory, which the caller must close
   * @throws LeaseholdException if the directory is missing, or cannot be written to or joined
   */
  public static Leasehold open(Path directory) throws LeaseholdException {
    return open(directory, IO_TIMEOUT);
  }

  /**
   * Opens a lease directory like {@link #open(Path)}, with another io timeout than 10 s. A join
   * takes two io timeouts, and a lease is lost after eight without a renewal. If the daemon holds
   * the leases, its own io timeout counts instead.
   *
   * @param directory an existing directory that all hosts share; it may be empty
   * @param ioTimeout how long one access to the storage may take: whole seconds, from 1 to 255
   * @return the open directory, which the caller must close
   * @throws LeaseholdException if the directory is missing, or cannot be written to or joined
   * @throws IllegalArgumentException if the io timeout is not valid
   */
  public static Leasehold open(Path directory, Duration ioTimeout) throws LeaseholdException {
    long seconds = ioTimeout.toSeconds();
    if (seconds < 1 || seconds > MAX_IO_TIMEOUT || ioTimeout.toNanosPart() != 0) {
      throw new IllegalArgumentException(
          "the io timeout must be 1 to 255 whole seconds, but is " + ioTimeout);
    }
    try {
      return new Leasehold(ProcessLeases.open(directory, programName(), (int) seconds));
    } catch (Failure e) {
      throw translate(e);
    }
  }

  /**
   * Returns the main class or jar. The arguments are left out, because they may contain secrets.
   */
  private static String programName() {
    String main = System.getProperty("sun.java.command", "").split(" ", 2)[0];
    return main.isEmpty() ? "java" : main.substring(main.lastIndexOf('/') + 1);
  }

  /**
   * Acquires an exclusive lease, or fails if somebody else holds it. The lease is created if it
   * does not exist yet.
   *
   * <p>A live holder is not waited for; {@link #tryAcquire} does that. But if the holder's host is
   * unresponsive, this method waits until that host writes a heartbeat again or counts as dead.
   * That takes up to 140 s by default, and longer in a directory that was converted with {@code
   * leasehold stores convert}.
   *
   * @param name 1 to 40 ASCII letters, digits, dots, underscores and hyphens
   * @return the lease, which the caller must close
   * @throws LeaseBusyException if the lease is held, exclusively or shared
   * @throws LeaseholdException if the storage or the daemon fails
   * @throws InterruptedException if the thread is interrupted before or between two attempts; the
   *     lease is then not held
   * @throws IllegalArgumentException if the name is not valid
   * @throws IllegalStateException if this object is closed
   */
  public HeldLease acquire(String name) throws LeaseholdException, InterruptedException {
    return acquire(name, /* shared= */ false, Optional.empty());
  }

  /**
   * Acquires a lease that others may share, but nobody may hold exclusively. In all else this is
   * like {@link #acquire}.
   *
   * @param name 1 to 40 ASCII letters, digits, dots, underscores and hyphens
   * @return the lease, which the caller must close
   * @throws LeaseBusyException if the lease is held exclusively
   * @throws LeaseholdException if the storage or the daemon fails
   * @throws InterruptedException if the thread is interrupted before or between two attempts; the
   *     lease is then not held
   * @throws IllegalArgumentException if the name is not valid
   * @throws IllegalStateException if this object is closed
   */
  public HeldLease acquireShared(String name) throws LeaseholdException, InterruptedException {
    return acquire(name, /* shared= */ true, Optional.empty());
  }

  /**
   * Acquires an exclusive lease, and waits for it if somebody else holds it. The lease is tried
   * about once a second. An attempt that has begun is finished, so the call can outlast the
   * timeout.
   *
   * <p>Without a daemon, a host counts as dead only after this process has watched it for 140 s. A
   * short-lived program that always gives up earlier would never take over the lease of a host that
   * has crashed. Such a program should call {@link #acquire}.
   *
   * @param name 1 to 40 ASCII letters, digits, dots, underscores and hyphens
   * @param timeout how long to wait; zero or less for not at all
   * @return the lease, which the caller must close, or nothing if it was not free in time
   * @throws LeaseholdException if the storage or the daemon fails
   * @throws InterruptedException if the thread is interrupted before or between two attempts; the
   *     lease is then not held
   * @throws IllegalArgumentException if the name is not valid
   * @throws IllegalStateException if this object is closed
   */
  public Optional<HeldLease> tryAcquire(String name, Duration timeout)
      throws LeaseholdException, InterruptedException {
    return tryAcquire(name, /* shared= */ false, timeout);
  }

  /**
   * Acquires a shared lease, and waits as {@link #tryAcquire} does if somebody holds it
   * exclusively.
   *
   * @param name 1 to 40 ASCII letters, digits, dots, underscores and hyphens
   * @param timeout how long to wait; zero or less for not at all
   * @return the lease, which the caller must close, or nothing if it was not free in time
   * @throws LeaseholdException if the storage or the daemon fails
   * @throws InterruptedException if the thread is interrupted before or between two attempts; the
   *     lease is then not held
   * @throws IllegalArgumentException if the name is not valid
   * @throws IllegalStateException if this object is closed
   */
  public Optional<HeldLease> tryAcquireShared(String name, Duration timeout)
      throws LeaseholdException, InterruptedException {
    return tryAcquire(name, /* shared= */ true, timeout);
  }

  private Optional<HeldLease> tryAcquire(String name, boolean shared, Duration timeout)
      throws LeaseholdException, InterruptedException {
    try {
      return Optional.of(acquire(name, shared, Optional.of(timeout)));
    } catch (LeaseBusyException e) {
      return Optional.empty();
    }
  }

  private HeldLease acquire(String name, boolean shared, Optional<Duration> timeout)
      throws LeaseholdException, InterruptedException {
    Answer answer;
    try {
      answer = leases.acquire(Objects.requireNonNull(name, "name"), shared, timeout);
    } catch (Failure e) {
      throw translate(e);
    }
    return switch (answer) {
      case Acquired acquired -> new HeldLease(name, shared, acquired.lease());
      case Busy busy ->
          throw new LeaseBusyException(busy.message(), busy.holder().orElse("an unknown holder"));
    };
  }

  /** Leaves out advice about command-line options, which a program does not have. */
  private static LeaseholdException translate(Failure failure) {
    String advice =
        failure
            .message()
            .lines()
            .skip(1)
            .filter(line -> !line.contains(" --"))
            .map(line -> ". " + line)
            .collect(Collectors.joining());
    return new LeaseholdException(failure.firstLine() + advice, failure);
  }

  /**
   * Tells who renews the leases. A daemon releases them as soon as this process dies, and its
   * watchdog can fence this host. Without a daemon, the leases of a dead process must expire first.
   *
   * @return true if this host's daemon holds the leases, and false if this process does so itself
   */
  public boolean usesDaemon() {
    return leases.usesDaemon();
  }

  /**
   * Closes all leases that were acquired through this object, and leaves the directory. A thread
   * that is waiting for a lease gets an {@link IllegalStateException}. A second call does nothing.
   *
   * <p>The library installs no shutdown hook, because it cannot know when your work has stopped.
   * Without a daemon, leases that are open when the JVM exits stay taken for 140 s.
   */
  @Override
  public void close() {
    leases.close();
  }
}

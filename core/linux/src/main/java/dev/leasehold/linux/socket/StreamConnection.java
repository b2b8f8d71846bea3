// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.linux.socket;

import dev.leasehold.linux.Alarms;
import dev.leasehold.linux.ProcFile;
import dev.leasehold.linux.Readiness;
import dev.leasehold.linux.ffi.Descriptor;
import dev.leasehold.linux.ffi.Errno;
import dev.leasehold.linux.ffi.FileSystemCalls;
import dev.leasehold.linux.ffi.PollCalls;
import dev.leasehold.linux.ffi.ScopedFd;
import dev.leasehold.linux.ffi.SocketCalls;
import java.io.IOException;
import java.io.InterruptedIOException;
import java.net.SocketTimeoutException;
import java.nio.channels.ClosedChannelException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.OptionalInt;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.locks.LockSupport;
import java.util.function.IntUnaryOperator;

/**
 * One end of a connected stream. One thread may read while another one writes; otherwise the caller
 * must keep calls from overlapping. {@link #close} may be called by any thread at any time and ends
 * every wait.
 *
 * <p>Before Linux 6.16 the other end can send descriptors along, which the kernel closes on the
 * thread that reads or closes this end. That takes as long as the sender likes (SO_LINGER): an
 * untrusted client must not be served on a virtual thread, whose carrier thread all other virtual
 * threads need.
 *
 * <p>Time limits use CLOCK_MONOTONIC: they only limit the wait for the other end, and never decide
 * about a lease. Every method throws {@link java.nio.channels.ClosedChannelException} when this end
 * is closed.
 */
public class StreamConnection implements AutoCloseable {

  /** What the reads return at the end of the stream. */
  public static final int END = -1;

  private static final int ENOTCONN = 107;
  private static final int ECONNRESET = 104;

  /** The most that one system call moves, so that no buffer gets large. */
  private static final int CHUNK = 64 * 1024;

  static final Duration FOREVER = Duration.ofDays(36_500);

  private final Descriptor descriptor;
  private final Readiness readiness;
  private final Set<StreamConnection> all;
  private final Set<Thread> waiters = ConcurrentHashMap.newKeySet();

  /** The conditions being waited for, as a mask of the constants of {@link Readiness}. */
  private int wanted;

  /** Incremented whenever waiters should check again. */
  private volatile int changes;

  /**
   * @param descriptor an open socket, owned by this object from now on
   * @param all the set that contains this connection until it is closed
   */
  StreamConnection(int descriptor, Set<StreamConnection> all) {
    this.descriptor = new Descriptor(descriptor, FileSystemCalls::close);
    this.readiness = new Readiness(this.descriptor, this::changed);
    this.all = all;
    all.add(this);
  }

  /** Takes over the socket of another connection, and closes that connection. */
  @SuppressWarnings("this-escape") // it escapes only to waiters, and there are none yet
  protected StreamConnection(StreamConnection former) {
    this(SocketCalls.duplicate(former.descriptor()), former.all);
    former.close();
  }

  /** Makes a system call, and repeats it if a signal has interrupted it. */
  int call(IntUnaryOperator systemCall) throws ClosedChannelException {
    int result = descriptor.use(systemCall);
    while (result == -Errno.EINTR) {
      result = descriptor.use(systemCall);
    }
    if (result == -Errno.EBADF) {
      throw new ClosedChannelException();
    }
    return result;
  }

  /**
   * Waits until the socket may be readable or writable. An interrupt ends the wait, and the
   * interrupt flag is kept, so that a signal can end a command's wait for the daemon's answer.
   *
   * @param what {@link Readiness#READABLE} or {@link Readiness#WRITABLE}
   * @param end the deadline, by {@link System#nanoTime}
   */
  void await(int what, long end) throws ClosedChannelException, InterruptedIOException {
    waiters.add(Thread.currentThread());
    try {
      int seen;
      synchronized (this) {
        seen = changes;
        wanted |= what; // Another thread may wait for the other direction.
        if (!readiness.await(wanted)) {
          throw new ClosedChannelException();
        }
      }
      if (!Alarms.parkInterruptibly(this, () -> end - System.nanoTime(), () -> changes != seen)) {
        throw new SocketTimeoutException("the other end did not answer in time");
      }
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      throw new InterruptedIOException("interrupted while waiting for a socket");
    } finally {
      waiters.remove(Thread.currentThread());
    }
  }

  /** Wakes all waiters. A waiter whose own condition does not hold waits again. */
  private void changed() {
    synchronized (this) {
      wanted = 0;
      changes++;
    }
    waiters.forEach(LockSupport::unpark);
  }

  /**
   * The process that connected.
   *
   * @throws IOException if the kernel does not tell
   */
  public PeerProcess peer() throws IOException {
    List<Integer> ids = new ArrayList<>();
    succeeded(call(fd -> SocketCalls.peer(fd, ids)), "ask who is at the other end of");
    return new PeerProcess(ids.get(0), ids.get(1), ids.get(2), ids.subList(3, ids.size()));
  }

  /**
   * Whether the very process that connected has ended. A child of it may still use the connection.
   * On kernels before Linux 6.5 this cannot be detected, and the result is false.
   */
  public boolean peerEnded() {
    int pidfd;
    try {
      pidfd = call(SocketCalls::peerPidfd);
    } catch (ClosedChannelException e) {
      return false;
    }
    if (pidfd == -Errno.ENOPROTOOPT) {
      return !isUsersOwn();
    }
    if (pidfd < 0) {
      // A process that was reaped has no pidfd any more (ESRCH, before Linux 6.16 EINVAL too).
      return pidfd == -Errno.ESRCH || pidfd == -Errno.EINVAL;
    }
    try (ScopedFd _ = new ScopedFd(pidfd)) {
      return PollCalls.readable(pidfd) > 0;
    }
  }

  /**
   * Whether the peer's pid still belongs to the same user. Before Linux 6.5 reuse of the pid cannot
   * be detected, but this check keeps a user from having another user's process killed.
   */
  private boolean isUsersOwn() {
    try {
      PeerProcess peer = peer();
      return peer.uid() == 0
          || ProcFile.id(ProcFile.of(peer.pid()), "Uid:", ProcFile.EFFECTIVE)
              .equals(OptionalInt.of(peer.uid()));
    } catch (IOException e) {
      return false;
    }
  }

  /**
   * Reads the available bytes, and waits without a timeout for at least one.
   *
   * @return how many bytes, or {@link #END}, also when the other end has reset the connection
   */
  public int read(byte[] into, int offset, int length) throws IOException {
    return read(into, offset, length, FOREVER);
  }

  /**
   * As {@link #read(byte[], int, int)}, but waits no longer than {@code limit}.
   *
   * @throws java.net.SocketTimeoutException if nothing came in time
   */
  public int read(byte[] into, int offset, int length, Duration limit) throws IOException {
    long end = System.nanoTime() + limit.toNanos();
    int count = readNow(into, offset, length);
    while (count == 0) {
      await(Readiness.READABLE, end);
      count = readNow(into, offset, length);
    }
    return count;
  }

  /**
   * Reads the available bytes without waiting.
   *
   * @return how many bytes, 0 if there is nothing, or {@link #END}
   */
  public int readNow(byte[] into, int offset, int length) throws IOException {
    if (length == 0) {
      return 0;
    }
    int wanted = Math.min(length, CHUNK);
    int result = call(fd -> SocketCalls.receive(fd, into, offset, wanted));
    return switch (-result) {
      case 0, ECONNRESET, ENOTCONN -> END;
      case Errno.EAGAIN -> 0;
      default -> succeeded(result, "read from");
    };
  }

  /** Writes everything; waits as long as it takes. */
  public void write(byte[] from, int offset, int length) throws IOException {
    write(from, offset, length, FOREVER);
  }

  /**
   * Writes everything, or as much as can be written within {@code limit}.
   *
   * @throws java.net.SocketTimeoutException if there was no room in time; some of it may be written
   */
  public void write(byte[] from, int offset, int length, Duration limit) throws IOException {
    long end = System.nanoTime() + limit.toNanos();
    int done = 0;
    while (done < length) {
      int count = writeNow(from, offset + done, length - done);
      done += count;
      if (count == 0) {
        await(Readiness.WRITABLE, end);
      }
    }
  }

  /**
   * Writes without waiting.
   *
   * @return how many bytes there was room for
   */
  public int writeNow(byte[] from, int offset, int length) throws IOException {
    if (length == 0) {
      return 0;
    }
    int wanted = Math.min(length, CHUNK);
    int result = call(fd -> SocketCalls.send(fd, from, offset, wanted));
    return result == -Errno.EAGAIN ? 0 : succeeded(result, "write to");
  }

  /** Says that nothing more will be written; the other end sees the end of the stream. */
  public void shutdownOutput() throws IOException {
    succeeded(call(SocketCalls::shutdownOutput), "end the output of");
  }

  /**
   * Sets whether a program that replaces this process by exec(3) inherits the connection. By
   * default it does not.
   */
  public void keepOnExec(boolean keep) throws IOException {
    succeeded(call(fd -> SocketCalls.keepOnExec(fd, keep)), "change");
  }

  /** The descriptor's number in this process, for messages and for programs that inherit it. */
  public int descriptor() {
    return descriptor.number();
  }

  private static int succeeded(int result, String what) throws IOException {
    return Errno.check(result, "cannot " + what + " the socket");
  }

  /** Closes this end, and ends every wait, now and later. Idempotent. */
  @Override
  public void close() {
    readiness.close();
    descriptor.close();
    all.remove(this);
    changed();
  }
}

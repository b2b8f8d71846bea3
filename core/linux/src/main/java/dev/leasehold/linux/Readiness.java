// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.linux;

import dev.leasehold.linux.ffi.Descriptor;
import dev.leasehold.linux.ffi.Errno;
import dev.leasehold.linux.ffi.PollCalls;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicLong;

/**
 * Tells when one descriptor can be read or written. One thread waits for all descriptors of this
 * program with epoll(7); it starts at the first use, and runs until the program ends. Thread-safe.
 */
public final class Readiness implements AutoCloseable {

  /** Something can be read; or the process of a pidfd has ended. */
  public static final int READABLE = PollCalls.READABLE;

  /** Something can be written. */
  public static final int WRITABLE = PollCalls.WRITABLE;

  private static final int EVENTS = 128;
  private static final AtomicLong LAST_KEY = new AtomicLong();

  /** The key of the event that ends the epoll thread. No waiter has this key. */
  private static final long END = 0;

  /**
   * The waiters by key, not by descriptor, whose number may belong to another file when an event
   * arrives.
   */
  private static final Map<Long, Readiness> AWAITED = new ConcurrentHashMap<>();

  private static volatile boolean hasThread;

  private final long key = LAST_KEY.incrementAndGet();
  private final Descriptor descriptor;
  private final Runnable ready;
  private boolean known;
  private boolean closed;

  /**
   * @param ready called on the epoll thread each time an {@link #await} is satisfied; must not
   *     block
   */
  public Readiness(Descriptor descriptor, Runnable ready) {
    this.descriptor = descriptor;
    this.ready = ready;
  }

  /**
   * Arranges one call of the callback as soon as one of these conditions holds, or the descriptor
   * is broken. Replaces any earlier request.
   *
   * @param mask {@link #READABLE}, {@link #WRITABLE} or both
   * @return false if this object is closed
   */
  public synchronized boolean await(int mask) {
    if (!closed) {
      AWAITED.put(key, this);
      checked(descriptor.use(fd -> PollCalls.epollArm(Loop.EPOLL, !known, fd, mask, key)));
      known = true;
    }
    return !closed;
  }

  /** Stops watching. Call this before the descriptor is closed. */
  @Override
  public synchronized void close() {
    closed = true;
    AWAITED.remove(key);
    if (known) { // Otherwise a copy of the descriptor in another process would stay watched.
      int _ = descriptor.use(fd -> PollCalls.epollRemove(Loop.EPOLL, fd));
    }
  }

  /**
   * Ends the epoll thread, after which no waiter is woken any more. Call this only just before the
   * JVM is halted: the JVM delays its end by 0.3 s while a thread is inside a native call
   * (docs/spec/jvm-notes.md, 3a). If this fails, that delay is the only harm.
   */
  public static void endBeforeHalt() {
    if (hasThread) {
      int _ = PollCalls.epollArm(Loop.EPOLL, true, PollCalls.readableDescriptor(), READABLE, END);
    }
  }

  private static int checked(int result) {
    if (result < 0) {
      throw new IllegalStateException("cannot wait for descriptors: " + Errno.describe(-result));
    }
    return result;
  }

  /** The epoll thread, which starts when this class is first used. */
  private static final class Loop {
    static final int EPOLL = checked(PollCalls.epollCreate());

    static {
      Thread.ofPlatform().daemon().name("leasehold-readiness").start(Loop::run);
      hasThread = true;
    }

    private static void run() {
      long[] keys = new long[EVENTS];
      while (true) {
        RealTime.enter();
        int count = PollCalls.epollWait(EPOLL, keys);
        if (count != -Errno.EINTR) {
          checked(count);
        }
        for (int i = 0; i < count; i++) {
          if (keys[i] == END) {
            return;
          }
          Readiness awaited = AWAITED.remove(keys[i]);
          if (awaited != null) {
            awaited.ready.run();
          }
        }
      }
    }
  }
}

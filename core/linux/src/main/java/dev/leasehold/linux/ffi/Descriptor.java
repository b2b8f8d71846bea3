// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.linux.ffi;

import java.util.function.IntConsumer;
import java.util.function.IntUnaryOperator;

/**
 * A file descriptor with an owner and users: it is closed when the owner has given it up and no
 * call uses it any more. So a number is never closed, and given to another file by the kernel,
 * while a call still refers to the old file. Thread-safe.
 */
public final class Descriptor {

  private final int fd;
  private final IntConsumer closer;
  private int users;

  /** Whether the owner has called {@link #close}. */
  private boolean closed;

  /**
   * @param fd open descriptor, from now on owned by this object
   * @param closer closes it, exactly once
   */
  public Descriptor(int fd, IntConsumer closer) {
    this.fd = fd;
    this.closer = closer;
  }

  /**
   * Begins a use, to be ended with {@link #release}.
   *
   * @return false if the owner has closed the descriptor
   */
  public synchronized boolean acquire() {
    users += closed ? 0 : 1;
    return !closed;
  }

  /** The descriptor's number; only valid between {@link #acquire} and {@link #release}. */
  public int number() {
    return fd;
  }

  /**
   * Ends a use. Closes the descriptor if this was the last use and the owner has called {@link
   * #close}.
   */
  public void release() {
    boolean last;
    synchronized (this) {
      users--;
      last = closed && users == 0;
    }
    if (last) {
      closer.accept(fd);
    }
  }

  /**
   * Makes a system call with the number.
   *
   * @return its result; the negative EBADF if the owner has closed the descriptor
   */
  public int use(IntUnaryOperator call) {
    if (!acquire()) {
      return -Errno.EBADF;
    }
    try {
      return call.applyAsInt(fd);
    } finally {
      release();
    }
  }

  /** Gives up ownership. The descriptor is closed now, or when its last use ends. Idempotent. */
  public void close() {
    boolean last;
    synchronized (this) {
      last = !closed && users == 0;
      closed = true;
    }
    if (last) {
      closer.accept(fd);
    }
  }
}

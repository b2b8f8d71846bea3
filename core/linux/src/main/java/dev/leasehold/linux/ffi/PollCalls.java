// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.linux.ffi;

import static dev.leasehold.linux.ffi.NativeFunction.callInt;
import static dev.leasehold.linux.ffi.NativeFunction.struct;

import java.nio.ByteBuffer;

/**
 * System calls that wait for descriptors. Every result is zero or positive, or the negative errno.
 */
public final class PollCalls {

  /** Something can be read, or the other end has stopped sending. */
  public static final int READABLE = 0x1 | 0x2000;

  /** Something can be written. */
  public static final int WRITABLE = 0x4;

  private static final short POLLIN = 1;
  private static final int EPOLLONESHOT = 1 << 30;
  private static final int EPOLL_CTL_ADD = 1;
  private static final int EPOLL_CTL_DEL = 2;
  private static final int EPOLL_CTL_MOD = 3;

  // struct epoll_event is packed on x86_64 only.
  private static final int EVENT_KEY = Architecture.CURRENT.choose(4, 8);
  private static final int EVENT_SIZE = Architecture.CURRENT.choose(12, 16);

  private PollCalls() {}

  /** poll(2) of one descriptor without waiting: 1 if it is readable, 0 if not. */
  public static int readable(int fd) {
    ByteBuffer pollfd = struct(8).putInt(0, fd).putShort(4, POLLIN);
    int result;
    do {
      // A signal can interrupt the call although it does not wait.
      result = callInt("poll", pollfd, 1, 0);
    } while (result == -Errno.EINTR);
    return result <= 0 ? result : pollfd.getShort(6) & POLLIN;
  }

  /** epoll_create1(2). Returns a descriptor, closed on exec. */
  public static int epollCreate() {
    return callInt("epoll_create1", OpenFlags.CLOSE_ON_EXEC);
  }

  /** eventfd(2). Returns a descriptor that is readable from the start, and closed on exec. */
  public static int readableDescriptor() {
    return callInt("eventfd", 1, OpenFlags.CLOSE_ON_EXEC);
  }

  /**
   * epoll_ctl(2): report {@code key} once when {@code mask} holds, which may be so already, or when
   * the descriptor is broken.
   *
   * @param first whether the descriptor is new to this epoll instance
   */
  public static int epollArm(int epoll, boolean first, int fd, int mask, long key) {
    int operation = first ? EPOLL_CTL_ADD : EPOLL_CTL_MOD;
    return epollControl(epoll, operation, fd, mask | EPOLLONESHOT, key);
  }

  /** epoll_ctl(2): stops watching a descriptor. */
  public static int epollRemove(int epoll, int fd) {
    return epollControl(epoll, EPOLL_CTL_DEL, fd, 0, 0);
  }

  private static int epollControl(int epoll, int operation, int fd, int mask, long key) {
    ByteBuffer event = struct(EVENT_SIZE).putInt(0, mask).putLong(EVENT_KEY, key);
    return callInt("epoll_ctl", epoll, operation, fd, event);
  }

  /**
   * epoll_wait(2) without a time limit.
   *
   * @param keys filled with the keys of what is ready
   * @return how many keys
   */
  public static int epollWait(int epoll, long[] keys) {
    ByteBuffer events = struct(EVENT_SIZE * keys.length);
    int result = callInt("epoll_wait", epoll, events, keys.length, -1);
    for (int i = 0; i < result; i++) {
      keys[i] = events.getLong(i * EVENT_SIZE + EVENT_KEY);
    }
    return result;
  }
}

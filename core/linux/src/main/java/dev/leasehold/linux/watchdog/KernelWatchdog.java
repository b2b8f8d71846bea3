// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.linux.watchdog;

import dev.leasehold.linux.ffi.Errno;
import dev.leasehold.linux.ffi.FileSystemCalls;
import dev.leasehold.linux.ffi.OpenFlags;
import java.io.IOException;

/**
 * A watchdog device of the kernel, by its ioctls (linux/watchdog.h).
 *
 * @param countsTwice whether the chip may reset the host only when its timer runs out for the
 *     second time. It then gets half of each timeout
 */
public record KernelWatchdog(String path, int fd, boolean stoppable, boolean countsTwice)
    implements WatchdogDevice {
  private static final int WRITE_ONLY = 1;

  private static final long WDIOC_KEEPALIVE = 0x80045705L;
  private static final long WDIOC_SETTIMEOUT = 0xC0045706L;
  private static final long WDIOC_GETTIMEOUT = 0x80045707L;

  /** The magic character that lets the timer be stopped by closing. */
  private static final byte MAGIC = 'V';

  /**
   * Opens the device, which starts the timer.
   *
   * @throws IOException if the device cannot be opened, e.g. because another program has it
   */
  static WatchdogDevice open(String path, WatchdogFacts facts) throws IOException {
    int fd = FileSystemCalls.open(path, WRITE_ONLY | OpenFlags.CLOSE_ON_EXEC, 0);
    Errno.check(fd, path + " cannot be opened");

    return new KernelWatchdog(
        path, fd, facts.stoppable(), KernelWatchdogs.countsTwice(facts.identity()));
  }

  @Override
  public void setFireTimeout(int fireTimeout) throws IOException {
    int seconds = countsTwice ? fireTimeout / 2 : fireTimeout;
    String what = "set to " + seconds + " s";
    int result = FileSystemCalls.ioctlInt(fd, WDIOC_SETTIMEOUT, seconds);
    if (result == -Errno.EINVAL || result == -Errno.EOPNOTSUPP || result == -Errno.ENOTTY) {
      throw new RefusedException(path + " cannot be " + what + ": " + Errno.describe(-result));
    }
    succeeded(result, what);
    int taken = succeeded(FileSystemCalls.ioctlInt(fd, WDIOC_GETTIMEOUT, 0), "asked");
    if (taken != seconds) {
      throw new RefusedException(path + " cannot be " + what + ": it has taken " + taken + " s");
    }
  }

  @Override
  public void ping() throws IOException {
    succeeded(FileSystemCalls.ioctlInt(fd, WDIOC_KEEPALIVE, 0), "pinged");
  }

  private int succeeded(int result, String what) throws IOException {
    return Errno.check(result, path + " cannot be " + what);
  }

  @Override
  public void disarm() {
    long _ = FileSystemCalls.write(fd, MAGIC);
    int _ = FileSystemCalls.close(fd);
  }

  @Override
  public void abandon() {
    int _ = FileSystemCalls.close(fd);
  }
}

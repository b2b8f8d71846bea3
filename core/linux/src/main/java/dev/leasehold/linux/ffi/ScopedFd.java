// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.linux.ffi;

import java.nio.file.Path;

/**
 * A file descriptor that one thread uses in one {@code try} block, which closes it. A descriptor
 * that lives longer, or that threads share, is a {@link Descriptor}.
 */
public record ScopedFd(int number) implements AutoCloseable {
  /** The name below {@code /proc} that leads to the very file of this descriptor. */
  public Path handle() {
    return handleOf(number);
  }

  /** Like {@link #handle}, for any descriptor of this process. */
  public static Path handleOf(int descriptor) {
    return Path.of("/proc/self/fd", Integer.toString(descriptor));
  }

  @Override
  public void close() {
    FileSystemCalls.close(number);
  }
}

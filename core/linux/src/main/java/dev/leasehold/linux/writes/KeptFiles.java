// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.linux.writes;

import dev.leasehold.linux.ffi.Descriptor;
import dev.leasehold.linux.ffi.Errno;
import dev.leasehold.linux.ffi.FileSystemCalls;
import dev.leasehold.linux.ffi.SocketCalls;
import java.io.IOException;
import java.util.Arrays;

/**
 * Lets another process keep the NFS files of this process open. The descriptors wait in a socket as
 * unread messages. So a process that has the socket keeps the files open, but can start programs
 * without hanging on the server (docs/spec/late-writes.md 7). Thread-safe.
 */
public final class KeptFiles implements AutoCloseable {
  /** The most descriptors that one message can carry (SCM_MAX_FD). */
  private static final int BATCH = 253;

  private final Descriptor entrance;
  private final Descriptor exit;

  /** Creates the socket, with no files in it yet. */
  public KeptFiles() throws IOException {
    int[] ends = new int[2];
    int result = SocketCalls.socketPair(ends);
    if (result < 0) {
      throw new IOException(Errno.describe(-result));
    }
    this.entrance = new Descriptor(ends[0], FileSystemCalls::close);
    this.exit = new Descriptor(ends[1], FileSystemCalls::close);
  }

  /** The socket, to be inherited. */
  public int descriptor() {
    return exit.number();
  }

  /**
   * Keeps all NFS files that this process has open, without touching their server. The last close
   * of a file on NFS 4 waits for the server, and nothing interrupts that wait in a process that
   * exits (docs/spec/late-writes.md 8). While another process has the socket, no close of this
   * process is the last one.
   */
  public void keepOwn() throws IOException {
    keepAll(Arrays.stream(OpenFiles.ownOnNfs()).filter(number -> number != descriptor()).toArray());
  }

  void keepAll(int... numbers) {
    for (int from = 0; from < numbers.length; from += BATCH) {
      int[] batch = Arrays.copyOfRange(numbers, from, Math.min(from + BATCH, numbers.length));
      if (send(batch) == -Errno.EBADF) { // One of these files has been closed meanwhile.
        for (int number : batch) {
          int _ = send(number);
        }
      }
    }
  }

  private int send(int... numbers) {
    return entrance.use(socket -> SocketCalls.sendDescriptor(socket, numbers));
  }

  /** Closes all kept files. This may hang if a file's server does. */
  public void release() {
    int dropped;
    do {
      dropped = exit.use(SocketCalls::discardDescriptors);
    } while (dropped > 0);
  }

  /**
   * Closes the socket. This hangs if a file's server does, unless another process still has the
   * socket.
   */
  @Override
  public void close() {
    entrance.close();
    exit.close();
  }
}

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
  public static KeptFiles create() throws IOException {
    int[] ends = new int[2];
    Errno.check(SocketCalls.socketPair(ends), "a socket cannot be created");
    return new KeptFiles(ends[0], ends[1]);
  }

  /** Takes over both ends of a socket, with the files that are in it. */
  public KeptFiles(int entrance, int exit) {
    this.entrance = new Descriptor(entrance, FileSystemCalls::close);
    this.exit = new Descriptor(exit, FileSystemCalls::close);
  }

  /** The end of the socket through which files are put in. */
  public int entrance() {
    return entrance.number();
  }

  /** The end of the socket at which the files wait. */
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

// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.linux.writes;

import dev.leasehold.linux.Mounts.Mount;
import dev.leasehold.linux.ffi.Descriptor;
import dev.leasehold.linux.ffi.Errno;
import dev.leasehold.linux.ffi.FileSystemCalls;
import dev.leasehold.linux.ffi.SocketCalls;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.List;

/**
 * Keeps NFS files open for another process, which may have to cut their server off ({@link
 * LateWrites#kept}). The files are opened while the server answers, because that is impossible
 * later. The descriptors wait in a socket as unread messages. So a process that has the socket
 * keeps the files open, but can start programs without hanging on the server
 * (docs/spec/late-writes.md 7). Thread-safe.
 */
public final class KeptFiles implements AutoCloseable {
  /** The most descriptors that one message can carry (SCM_MAX_FD). */
  private static final int BATCH = 253;

  private final Descriptor entrance;
  private final Descriptor exit;

  /** One kept file, as seen by the process that it was kept for. */
  public interface Watch {
    /**
     * Whether the file's writers have exited and no write can land any more. Poll until it is true.
     */
    boolean settled();

    /**
     * Keeps pending writes from landing, because the leases are lost. Returns at once; may be
     * repeated.
     */
    void cutOff();

    /** Whether the pending requests were ended by force, and not answered by the server. */
    boolean wasCutOff();
  }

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
   * Keeps a file, if it is on NFS and may be read. May hang.
   *
   * @return false if it does not exist yet
   */
  public boolean keep(String path) {
    if (Files.notExists(Path.of(path))) {
      return false;
    }
    OpenFiles.named(List.of(path)).distinct().stream()
        .filter(file -> file.mount().filter(Mount::isNfs).isPresent())
        .forEach(this::keep);
    return true;
  }

  void keep(OpenFile file) {
    int opened = Writer.open(file.path(), file);
    if (opened >= 0) {
      int _ = send(opened);
      FileSystemCalls.close(opened);
    }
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

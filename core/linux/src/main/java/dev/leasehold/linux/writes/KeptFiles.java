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
import java.util.List;

/**
 * Files on NFS, opened while their server answers, for another process that may have to cut it off
 * when it does not ({@link LateWrites#kept}): then no file can be opened. They wait in a socket, as
 * a message that is not read yet. So whoever has the socket keeps them open, but can start programs
 * without hanging on the server (docs/spec/late-writes.md 7). Thread-safe.
 */
public final class KeptFiles implements AutoCloseable {
  private final Descriptor entrance;
  private final Descriptor exit;

  /** One of them, in the process that it was kept for. */
  public interface Watch {
    /** Whether its writers have ended and nothing can land any more; to be asked until it is so. */
    boolean settled();

    /** The leases are lost: see to it that nothing lands. Returns at once; may be repeated. */
    void cutOff();

    /** Whether what was under way was ended by force, and not answered by the server. */
    boolean wasCutOff();
  }

  /** None so far. */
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
      int _ = entrance.use(socket -> SocketCalls.sendDescriptor(socket, opened));
      FileSystemCalls.close(opened);
    }
  }

  /** Hangs with their server, unless another process still has the socket. */
  @Override
  public void close() {
    entrance.close();
    exit.close();
  }
}

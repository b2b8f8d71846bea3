// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.linux;

import dev.leasehold.linux.ffi.Errno;
import dev.leasehold.linux.ffi.FileSystemCalls;
import dev.leasehold.linux.ffi.Statx;
import java.io.IOException;
import java.nio.file.Path;
import java.util.HexFormat;

/**
 * The handles by which a file system knows its files (name_to_handle_at(2)). A handle stays the
 * same when its file is renamed or linked. Unlike an inode number, it is not given to a new file
 * after the old one was removed. On NFS the server makes it, so all clients see the same one.
 */
public final class FileHandles {
  private FileHandles() {}

  /**
   * Returns the handle of a file in hexadecimal digits. Blocks while its file system hangs.
   *
   * @param file an absolute path without symbolic links
   * @throws IOException if the file cannot be reached, or its file system has no handles
   */
  public static String of(Path file) throws IOException {
    // An NFS client remembers which file had a name, even after another host has replaced it,
    // until the client sees that the directory has changed (docs/spec/nfs.md 5).
    long _ = Statx.refresh(file.resolveSibling(".").toString());
    byte[] handle = new byte[FileSystemCalls.MAX_HANDLE_SIZE];
    int size = Errno.check(FileSystemCalls.fileHandle(file.toString(), handle), file.toString());
    return HexFormat.of().formatHex(handle, 0, size);
  }
}

// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.linux.io;

import dev.leasehold.linux.ffi.FileStatus;
import dev.leasehold.linux.ffi.FileSystemCalls;
import dev.leasehold.linux.ffi.StatResult;
import dev.leasehold.linux.ffi.Statx.Freshness;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;

/**
 * Lets several hosts keep a lease file open across a restart of the NFS server. Thread-safe.
 *
 * <p>After a restart each host opens its files again. The Linux server gives the first host a write
 * delegation, although the client asked for none when it opened the file for direct I/O. The other
 * hosts then wait until the first has given the delegation back, which the server allows only when
 * its grace period is over: for 90 s none of them reads or writes anything on that server, and all
 * lose their leases. The server never delegates a file that is open for writing and has the
 * set-group-ID bit. That bit means nothing on a file that cannot be executed.
 */
final class NfsSharing {

  private final FileCalls calls;

  /** Whether a device is NFS, cached because asking costs a round trip to the server. */
  private final Map<Long, Boolean> nfs = new ConcurrentHashMap<>();

  NfsSharing(FileCalls calls) {
    this.calls = calls;
  }

  /**
   * Sets the set-group-ID bit if it is missing. Only the file's owner may do that: for others the
   * file works as well, until the server is restarted.
   *
   * @param fd open for reading and writing
   */
  void prepare(int fd, FileStatus file) {
    if (file.isRegularFile() && !file.setsGroupId() && onNfs(fd, file.device())) {
      LeaseFile.changeable(calls, fd)
          .ifPresent(lease -> calls.setMode(fd, lease.permissions() | FileStatus.SET_GROUP_ID));
    }
  }

  /**
   * Sets the mode of a file that this process has just created, on NFS with the set-group-ID bit.
   */
  int setModeOfNew(int fd, int mode) {
    boolean shared =
        calls.status(fd, Freshness.CACHED) instanceof StatResult.Ok(FileStatus file)
            && onNfs(fd, file.device())
            && calls.setMode(fd, mode | FileStatus.SET_GROUP_ID) == 0;
    return shared ? 0 : calls.setMode(fd, mode);
  }

  private boolean onNfs(int fd, long device) {
    Boolean known = nfs.get(device);
    if (known == null) {
      known = calls.fileSystemType(fd) == FileSystemCalls.NFS;
      nfs.put(device, known);
    }
    return known;
  }
}

// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.linux.io;

import static java.lang.foreign.ValueLayout.JAVA_SHORT_UNALIGNED;

import dev.leasehold.linux.ffi.Errno;
import dev.leasehold.linux.ffi.FileStatus;
import dev.leasehold.linux.ffi.OpenFlags;
import dev.leasehold.linux.ffi.StatResult;
import dev.leasehold.linux.ffi.Statx.Freshness;
import dev.leasehold.storage.BlockStore;
import dev.leasehold.storage.NewFile;
import dev.leasehold.storage.Publication;
import dev.leasehold.storage.Storage;
import dev.leasehold.storage.StorageException;
import java.lang.foreign.MemorySegment;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;

/**
 * Files and block devices of this host. Thread-safe.
 *
 * <p>Uses threads of its own, which end when nothing is in flight, and gives its memory back then.
 * Paths are absolute.
 */
public final class LinuxStorage implements Storage {

  /** Memory kept for reuse while there is work. */
  private static final long MAX_IDLE_BYTES = 16L << 20;

  private static final String INSPECTING = "cannot be inspected";
  private static final String REMOVING = "cannot be removed";
  private static final String LISTING = "cannot be listed";

  /** The size of the buffer for directory entries. */
  private static final int BUFFER = 32 * 1024;

  /**
   * The heap that one listing may use, because other hosts write the names: some 170,000 leases.
   */
  private static final int MAX_LISTED_BYTES = 16 << 20;

  private static final int BYTES_PER_NAME = 64;

  // struct linux_dirent64, see getdents64(2).
  private static final long RECORD_LENGTH = 16;
  private static final long NAME = 19;

  private final Opener opener;
  private final NfsSharing sharing;
  private final FileTasks tasks;
  private final IoContext io;

  /** Creates the storage for the real files of this host. */
  public LinuxStorage() {
    this(new FileCalls());
  }

  /**
   * @param calls the system calls, or a test double
   */
  LinuxStorage(FileCalls calls) {
    BlockPool pool = new BlockPool(MAX_IDLE_BYTES);
    IoThreads threads = new IoThreads(IoThreads.KEEP_ALIVE, pool::trim);
    this.io = new IoContext(calls, threads, pool, new IoCounts());
    this.sharing = new NfsSharing(calls);
    this.opener = new Opener(io, sharing);
    this.tasks = new FileTasks(threads);
  }

  /** The counters of this storage's reads and writes. */
  public IoCounts counts() {
    return io.counts();
  }

  @Override
  public BlockStore open(String path, Duration timeout) throws StorageException {
    return open(path, Opener.Access.READ_WRITE, timeout);
  }

  @Override
  public BlockStore openReadOnly(String path, Duration timeout) throws StorageException {
    return open(path, Opener.Access.READ_ONLY, timeout);
  }

  private BlockStore open(String path, Opener.Access access, Duration timeout)
      throws StorageException {
    return tasks.run(
        path,
        _ -> opener.open(path, access),
        LinuxBlockStore::close,
        FileTasks.Late.fault(path, access.messagePrefix()),
        timeout);
  }

  @Override
  public Publication publish(String path, NewFile file, Duration timeout) {
    try {
      return tasks.runSeries(
          path,
          abandoned -> new Publisher(io, opener, sharing, path, file, abandoned).publish(),
          LinuxStorage::closeCreated,
          Publication.Unknown::new,
          timeout);
    } catch (StorageException e) {
      return new Publication.Failed(e);
    }
  }

  private static void closeCreated(Publication publication) {
    if (publication instanceof Publication.Created(BlockStore store)) {
      store.close();
    }
  }

  /**
   * {@inheritDoc}
   *
   * <p>Linux cannot compare and remove in one step: a name that another host gives to a new file in
   * between is removed too. So a cleanup takes the lease first, which keeps other hosts from
   * replacing the file.
   */
  @Override
  public boolean unlink(String path, BlockStore expected, Duration timeout)
      throws StorageException {
    LinuxBlockStore store = own(expected);
    return tasks.get(
        path,
        REMOVING,
        abandoned -> sameFile(path, store) && !abandoned.getAsBoolean() && remove(path),
        timeout);
  }

  private boolean remove(String path) throws StorageException {
    int result = io.calls().unlink(path);
    if (result < 0 && result != -Errno.ENOENT) {
      throw FileErrors.failed(path, REMOVING, -result);
    }
    return result == 0;
  }

  @Override
  public boolean leadsTo(String path, BlockStore store, Duration timeout) throws StorageException {
    LinuxBlockStore expected = own(store);
    return tasks.get(path, INSPECTING, _ -> sameFile(path, expected), timeout);
  }

  private static LinuxBlockStore own(BlockStore store) {
    if (store instanceof LinuxBlockStore linux) {
      return linux;
    }
    throw new IllegalArgumentException("a store of another storage: " + store.path());
  }

  /** The directory of an absolute path. */
  static String directory(String path) {
    return path.substring(0, Math.max(1, path.lastIndexOf('/')));
  }

  private boolean sameFile(String path, LinuxBlockStore store) throws StorageException {
    FileStatus open = FileErrors.statusOrThrow(store.status(Freshness.FRESH), path, INSPECTING);
    // NFS caches names until it sees that their directory has changed.
    StatResult _ = io.calls().statusOf(directory(path), Freshness.FRESH);
    return switch (io.calls().statusOf(path, Freshness.FRESH)) {
      // A link count of 0 means that the server has removed the file, although the NFS client's
      // cached name still leads to it.
      case StatResult.Ok(FileStatus named) -> named.sameFile(open) && open.links() > 0;
      case StatResult.Failed(int errno) when errno == Errno.ENOENT || errno == Errno.ENOTDIR ->
          false;
      case StatResult.Failed(int errno) -> throw FileErrors.failed(path, INSPECTING, errno);
    };
  }

  @Override
  public List<String> list(String directory, Duration timeout) throws StorageException {
    return tasks.runSeries(
        directory,
        _ -> entries(directory),
        _ -> {},
        FileTasks.Late.fault(directory, LISTING),
        timeout);
  }

  private List<String> entries(String directory) throws StorageException {
    int flags = OpenFlags.READ_ONLY | OpenFlags.DIRECTORY | OpenFlags.CLOSE_ON_EXEC;
    int fd = io.calls().open(directory, flags, 0);
    if (fd < 0) {
      throw FileErrors.failed(directory, LISTING, -fd);
    }
    List<String> names = new ArrayList<>();
    long memory = 0;
    try (PooledBlock block = io.pool().lend(BUFFER)) {
      MemorySegment buffer = block.bytes();
      long filled = io.calls().entries(fd, buffer);
      while (filled > 0) {
        for (long at = 0; at < filled; ) {
          String name = buffer.getString(at + NAME, StandardCharsets.UTF_8);
          if (!name.equals(".") && !name.equals("..")) {
            names.add(name);
          }
          memory += name.length() + BYTES_PER_NAME;
          if (memory > MAX_LISTED_BYTES) {
            throw FileErrors.of(
                Errno.EFBIG,
                directory,
                "has more than %d files, too many to be listed; remove what does not belong there"
                    .formatted(names.size() - 1));
          }
          at += Short.toUnsignedInt(buffer.get(JAVA_SHORT_UNALIGNED, at + RECORD_LENGTH));
        }
        filled = io.calls().entries(fd, buffer);
      }
      if (filled < 0) {
        throw FileErrors.failed(directory, LISTING, (int) -filled);
      }
    } finally {
      io.calls().close(fd);
    }
    return names;
  }

  /** The shared state of this storage, for tests. */
  IoContext io() {
    return io;
  }
}

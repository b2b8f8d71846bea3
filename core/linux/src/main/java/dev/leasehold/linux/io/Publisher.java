// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.linux.io;

import dev.leasehold.linux.ffi.Errno;
import dev.leasehold.linux.ffi.FileStatus;
import dev.leasehold.linux.ffi.OpenFlags;
import dev.leasehold.linux.ffi.StatResult;
import dev.leasehold.linux.ffi.Statx.Freshness;
import dev.leasehold.storage.BlockStore;
import dev.leasehold.storage.NewFile;
import dev.leasehold.storage.Publication;
import dev.leasehold.storage.StorageException;
import dev.leasehold.storage.TemporaryName;
import java.lang.foreign.MemorySegment;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.SortedMap;
import java.util.concurrent.ThreadLocalRandom;
import java.util.function.BooleanSupplier;

/**
 * Creates one file under a temporary name, and gives it its final name when it is complete
 * (docs/internals/design.md, "Lease files are created and removed without races"). Every method may
 * hang.
 *
 * @param abandoned whether the caller has stopped waiting; the file then does not get its final
 *     name
 */
record Publisher(
    IoContext io,
    Opener opener,
    NfsSharing sharing,
    String path,
    NewFile file,
    BooleanSupplier abandoned) {
  private static final String CREATE = "cannot be created";
  private static final int NAME_TRIES = 8;
  private static final int CHUNK = 1 << 20;

  /**
   * A file under its temporary name, open for reading and writing, direct but not synchronous.
   *
   * @param finalName the path that the file is to get. It stays in the directory of the draft, even
   *     if the original path leads elsewhere by then
   */
  private record Draft(String name, String finalName, int fd) {}

  Publication publish() throws StorageException {
    try (TargetDirectory directory = TargetDirectory.of(path)) {
      return publish(create(directory));
    }
  }

  private Publication publish(Draft draft) throws StorageException {
    Publication publication;
    try {
      fill(draft.fd);
      publication = abandoned.getAsBoolean() ? Publication.Unknown.ended() : giveName(draft);
    } finally {
      io.calls().close(draft.fd);
      io.calls().unlink(draft.name);
    }
    if (publication instanceof Publication.Created(BlockStore store) && !syncDirectory()) {
      store.close();
      return Publication.Unknown.ended();
    }
    return publication;
  }

  private Draft create(TargetDirectory directory) throws StorageException {
    int flags =
        OpenFlags.READ_WRITE
            | OpenFlags.CREATE
            | OpenFlags.EXCLUSIVE
            | OpenFlags.DIRECT
            | OpenFlags.CLOSE_ON_EXEC;
    int fd = -Errno.EEXIST;
    String name = path;
    for (int tries = 0; fd == -Errno.EEXIST && tries < NAME_TRIES; tries++) {
      name = directory.at(TemporaryName.of(ThreadLocalRandom.current().nextLong()));
      fd = io.calls().open(name, flags, 0600);
    }
    if (fd == -Errno.EINVAL) {
      io.calls().unlink(name); // The file was created before direct I/O was refused.
      throw FileErrors.noDirectIo(path);
    }
    if (fd < 0) {
      throw notCreated(path, -fd);
    }
    return new Draft(name, directory.at(path.substring(path.lastIndexOf('/') + 1)), fd);
  }

  static StorageException notCreated(String path, int errno) {
    return errno == Errno.ENOENT
        ? FileErrors.of(errno, path, "its directory does not exist: create it first")
        : FileErrors.failed(path, CREATE, errno);
  }

  private void check(int result) throws StorageException {
    if (result < 0) {
      throw FileErrors.failed(path, CREATE, -result);
    }
  }

  // ---- content ----

  /** Gives the new file its space, its content and its owner. */
  private void fill(int fd) throws StorageException {
    requireUnit(opener.ioUnit(path, fd));
    boolean isAllocated = allocate(fd);
    for (long start = 0; start < file.size(); start += CHUNK) {
      writeChunk(fd, start, Math.min(start + CHUNK, file.size()), isAllocated);
    }
    if (file.uid().isPresent() || file.gid().isPresent()) {
      check(io.calls().setOwner(fd, file.uid().orElse(-1), file.gid().orElse(-1)));
    }
    check(sharing.setModeOfNew(fd, file.mode()));
    check(io.calls().sync(fd));
  }

  /**
   * @param unit the smallest transfer that the file takes, in bytes
   */
  private void requireUnit(int unit) throws StorageException {
    boolean fits =
        file.size() % unit == 0
            && file.pieces().entrySet().stream()
                .allMatch(p -> p.getKey() % unit == 0 && p.getValue().length % unit == 0);
    if (!fits) {
      throw FileErrors.of(
          Errno.EINVAL,
          path,
          "its file system takes transfers of " + unit + " bytes only: use that sector size");
    }
  }

  /** Returns false if the file system allocates space only when that space is written. */
  private boolean allocate(int fd) throws StorageException {
    int result = io.calls().fallocate(fd, file.size());
    if (result == -Errno.EOPNOTSUPP || result == -Errno.ENOSYS) {
      return false;
    }
    checkSpace(result);
    return true;
  }

  /**
   * Writes a range of the file with one transfer, because each transfer may take seconds. In an
   * allocated file, the zeros behind the range's last piece are left out.
   */
  private void writeChunk(int fd, long start, long limit, boolean isAllocated)
      throws StorageException {
    SortedMap<Long, byte[]> pieces = file.pieces().headMap(limit);
    long used = pieces.isEmpty() ? 0 : pieces.lastKey() + pieces.lastEntry().getValue().length;
    long end = isAllocated ? Math.clamp(used, start, limit) : limit;
    byte[] chunk = new byte[(int) (end - start)];
    pieces.forEach((offset, piece) -> {
      long from = Math.max(offset, start);
      long length = Math.min(offset + piece.length, end) - from;
      if (length > 0) {
        System.arraycopy(piece, (int) (from - offset), chunk, (int) (from - start), (int) length);
      }
    });
    write(fd, start, MemorySegment.ofArray(chunk));
  }

  private void write(int fd, long offset, MemorySegment piece) throws StorageException {
    long done = 0;
    while (done < piece.byteSize()) {
      int length = (int) (piece.byteSize() - done);
      try (PooledBlock block = io.pool().lend(length)) {
        block.bytes().copyFrom(piece.asSlice(done, length));
        int written = (int) io.calls().pwrite(fd, block.bytes(), offset + done);
        checkSpace(written == 0 || written % BlockPool.UNIT > 0 ? -Errno.EIO : written);
        done += written;
      }
    }
  }

  private void checkSpace(int result) throws StorageException {
    if (result == -Errno.ENOSPC || result == -Errno.EDQUOT) {
      throw FileErrors.of(
          -result,
          path,
          "no space left on its file system (%s): it needs %d bytes; free some space"
              .formatted(Errno.describe(-result), file.size()));
    }
    check(result);
  }

  // ---- name ----

  private Publication giveName(Draft draft) throws StorageException {
    int linked = io.calls().link(draft.name, draft.finalName);
    if (linked == 0) {
      return openNamed(draft);
    }
    // On NFS, the reply to a successful link can get lost. The retransmitted request then finds the
    // name taken, so check the link count.
    return switch (io.calls().status(draft.fd, Freshness.FRESH)) {
      case StatResult.Ok(FileStatus status) when status.links() > 1 -> openNamed(draft);
      case StatResult.Ok _ -> withoutLink(draft, -linked);
      case StatResult.Failed _ -> Publication.Unknown.ended();
    };
  }

  private Publication withoutLink(Draft draft, int errno) throws StorageException {
    return switch (errno) {
      case Errno.EEXIST -> taken();
      // File systems without hard links return these errors.
      case Errno.EPERM, Errno.EOPNOTSUPP, Errno.ENOSYS -> rename(draft);
      default -> failed(errno);
    };
  }

  private Publication rename(Draft draft) throws StorageException {
    int renamed = io.calls().renameNoReplace(draft.name, draft.finalName);
    return switch (-renamed) {
      case 0 -> openNamed(draft);
      case Errno.EEXIST -> taken();
      case Errno.EINVAL, Errno.ENOSYS, Errno.EOPNOTSUPP ->
          throw FileErrors.of(
              -renamed,
              path,
              "its file system can neither link a file nor rename one without replacing another,"
                  + " so two hosts could create it at once; use another file system");
      default -> failed(-renamed);
    };
  }

  /**
   * Reports that the name is taken. A dangling symbolic link is an error, because it would block
   * the name for ever.
   */
  private Publication taken() throws StorageException {
    if (io.calls().statusOf(path, Freshness.CACHED) instanceof StatResult.Failed(int errno)
        && errno == Errno.ENOENT
        && Files.isSymbolicLink(Path.of(path))) {
      throw FileErrors.of(
          Errno.ELOOP, path, "is a link that leads nowhere: remove it, or make what it leads to");
    }
    return new Publication.NameTaken();
  }

  private Publication failed(int errno) throws StorageException {
    return switch (errno) {
      // The server may have received the request, and may still carry it out.
      case Errno.EIO, Errno.ETIMEDOUT, Errno.ESTALE, Errno.EINTR -> Publication.Unknown.ended();
      default -> throw FileErrors.failed(path, CREATE, errno);
    };
  }

  /**
   * Opens the file again by its final name. On NFS, a file that is open by its temporary name would
   * keep a hidden second name when that name is removed.
   */
  private Publication openNamed(Draft draft) {
    try {
      LinuxBlockStore store = opener.open(path, Opener.Access.READ_WRITE);
      if (isOpenIn(store, draft)) {
        return new Publication.Created(store);
      }
      store.close();
      return Publication.Unknown.ended();
    } catch (StorageException e) {
      return Publication.Unknown.ended();
    }
  }

  private boolean isOpenIn(LinuxBlockStore store, Draft draft) {
    return store.status(Freshness.CACHED) instanceof StatResult.Ok(FileStatus opened)
        && io.calls().status(draft.fd, Freshness.CACHED) instanceof StatResult.Ok(FileStatus own)
        && opened.sameFile(own);
  }

  /** Flushes the directory, so that the new name is on stable storage. */
  private boolean syncDirectory() {
    int flags = OpenFlags.READ_ONLY | OpenFlags.DIRECTORY | OpenFlags.CLOSE_ON_EXEC;
    int directory = io.calls().open(LinuxStorage.directory(path), flags, 0);
    if (directory < 0) {
      return false;
    }
    int result = io.calls().sync(directory);
    io.calls().close(directory);
    // EINVAL: the file system does not sync directories, so there is nothing to wait for.
    return result == 0 || result == -Errno.EINVAL || result == -Errno.EOPNOTSUPP;
  }
}

// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.startup;

import static java.util.stream.Collectors.joining;

import dev.leasehold.console.FailureMessages;
import dev.leasehold.daemon.guard.GuardClient;
import dev.leasehold.linux.Account;
import dev.leasehold.linux.ffi.FileSystemCalls;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.channels.OverlappingFileLockException;
import java.nio.charset.StandardCharsets;
import java.nio.file.FileAlreadyExistsException;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.nio.file.attribute.PosixFilePermission;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.HashSet;
import java.util.List;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.Set;
import java.util.concurrent.locks.LockSupport;
import java.util.stream.Stream;

/**
 * The daemon's run directory, and the lock that makes it the only daemon there: the same lock as
 * that of sanlock's daemon, so that the two cannot serve one directory (docs/spec/wire.md 1.1). The
 * next daemon trusts the files there, so only this process's user may write to it.
 */
public final class RunDirectory implements AutoCloseable {
  private static final String LOCK_FILE = "sanlock.pid";

  /**
   * The lock file's mode. sanlock's daemon uses 0644, but any user who can read the file can lock
   * it, and so keep a daemon from starting.
   */
  private static final Set<PosixFilePermission> LOCK_FILE_MODE =
      PosixFilePermissions.fromString("rw-------");

  /**
   * A file that exists while the daemon with the lock is willing to end. Another daemon takes over
   * by writing into it.
   */
  private static final String ENDING = "leasehold.ending";

  private static final long TIMEOUT_NANOS = 10_000_000_000L;
  private static final long POLL_NANOS = 50_000_000L;
  private static final String WANTED = "another daemon waits\n";

  private static final Set<PosixFilePermission> OF_OTHERS =
      Set.of(PosixFilePermission.GROUP_WRITE, PosixFilePermission.OTHERS_WRITE);

  private static final int TYPE = 0170000;
  private static final int SOCKET = 0140000;
  private static final int REGULAR = 0100000;
  private static final int DIRECTORY = 0040000;
  private static final int WRITABLE_BY_OTHERS = 0022;

  private final Path path;
  private final FileChannel lockFile;
  private final Optional<String> foreignFilesWarning;

  private RunDirectory(Path path, FileChannel lockFile, Optional<String> foreignFilesWarning) {
    this.path = path;
    this.lockFile = lockFile;
    this.foreignFilesWarning = foreignFilesWarning;
  }

  /**
   * Creates the directory if it is missing, locks it, and makes sure that only this user can write
   * it.
   *
   * @throws IOException with a message for an administrator
   */
  public static RunDirectory lock(Path path) throws IOException {
    make(path);
    Path file = path.resolve(LOCK_FILE);
    if (!isOurs(file)) {
      Files.deleteIfExists(file); // Remove the file, because its creator could keep it locked.
    }
    closeToOthers(file);
    if (Files.notExists(file)) {
      OptionalInt other = GuardClient.daemonOf(path);
      if (other.isPresent()) {
        throw new IOException(
            "another daemon runs on "
                + path
                + ", process "
                + other.getAsInt()
                + ", though somebody has removed its files there. Guests may have leases of it:"
                + " restart that daemon, which keeps them (systemctl restart leasehold)");
      }
    }
    FileChannel channel =
        FileChannel.open(
            file,
            Set.of(
                StandardOpenOption.CREATE,
                StandardOpenOption.WRITE,
                StandardOpenOption.READ,
                LinkOption.NOFOLLOW_LINKS), // the directory may still belong to another user
            PosixFilePermissions.asFileAttribute(LOCK_FILE_MODE));
    try {
      if (!acquireLock(channel, path.resolve(ENDING))) {
        if (isLockedByReader(channel)) {
          Files.delete(file); // no other user can read the new file
          channel.close();
          return lock(path);
        }
        throw new IOException("another daemon runs on " + path + ": it has the lock of " + file);
      }
      // This comes only after the lock, because sanlock's daemon may be running, and writes to the
      // directory as another user.
      Optional<String> foreignFilesWarning = provide(path);
      if (Files.notExists(file)) {
        throw new IOException(path + " belonged to another user until now: start the daemon again");
      }
      writePid(channel, file);
      return new RunDirectory(path, channel, foreignFilesWarning);
    } catch (IOException | RuntimeException e) {
      channel.close();
      throw e;
    }
  }

  /**
   * Whether only a read lock is in the way. A daemon has a write lock on the whole file. The file
   * of sanlock's daemon is readable by all, so any user can take a read lock once that daemon ends.
   * Only a write lock refuses another read lock. /proc/locks would tell the same, but any user can
   * make that file too long to read by taking many locks.
   */
  private static boolean isLockedByReader(FileChannel channel) throws IOException {
    return tryLock(channel, /* isShared= */ true);
  }

  /** Takes the lock, and waits for it if its holder is willing to end for another daemon. */
  private static boolean acquireLock(FileChannel channel, Path ending) throws IOException {
    boolean locked = tryLock(channel, /* isShared= */ false);
    if (!locked && Files.isRegularFile(ending, LinkOption.NOFOLLOW_LINKS)) {
      Files.writeString(ending, WANTED, StandardOpenOption.WRITE, LinkOption.NOFOLLOW_LINKS);
      long end = System.nanoTime() + TIMEOUT_NANOS;
      while (!locked && System.nanoTime() < end) {
        LockSupport.parkNanos(POLL_NANOS);
        locked = tryLock(channel, /* isShared= */ false);
      }
      if (!locked) {
        // The other daemon must not exit later for a successor that has given up.
        Files.writeString(
            ending, "", StandardOpenOption.TRUNCATE_EXISTING, LinkOption.NOFOLLOW_LINKS);
      }
    }
    if (locked) {
      Files.deleteIfExists(ending);
    }
    return locked;
  }

  /**
   * Allows a takeover of the directory: from now on this daemon runs only until another daemon
   * wants it.
   *
   * @return why no takeover is possible; empty on success
   */
  public Optional<String> allowTakeover() {
    try {
      if (Files.notExists(path.resolve(ENDING))) { // keeps a file that another daemon has answered
        Files.createFile(path.resolve(ENDING));
      }
      return Optional.empty();
    } catch (IOException e) {
      return Optional.of("no other daemon can take over: " + FailureMessages.describe(e));
    }
  }

  /** Whether another daemon waits for the directory, since {@link #allowTakeover}. */
  public boolean isWanted() {
    try {
      return Files.size(path.resolve(ENDING)) > 0;
    } catch (IOException e) {
      return false; // the file was removed, which is no reason to exit
    }
  }

  /** A warning about files that were set aside because other users may have written them. */
  public Optional<String> foreignFilesWarning() {
    return foreignFilesWarning;
  }

  /**
   * Creates a directory if it is missing, and makes sure that no other user can write there. Files
   * that others may have written are set aside, because the daemon trusts what it finds.
   *
   * @return what was set aside, in words for an administrator
   */
  public static Optional<String> provide(Path path) throws IOException {
    make(path);
    own(path);
    List<Path> foreign;
    try (Stream<Path> files = Files.list(path)) {
      foreign = files.filter(file -> !isOurs(file)).toList();
    }
    if (foreign.isEmpty()) {
      return Optional.empty();
    }
    Path aside = Files.createTempDirectory(path, "aside-");
    for (Path file : foreign) {
      Files.move(file, aside.resolve(file.getFileName()));
    }
    String names = foreign.stream().map(file -> "" + file.getFileName()).collect(joining(", "));
    return Optional.of(
        ("files in %s were not this daemon's, and are not trusted: %s; they are in %s now. Find out"
                + " who has written them, then remove them")
            .formatted(path, names, aside));
  }

  /** Whether no other user can have written a file, or it is a socket, which is never read. */
  private static boolean isOurs(Path file) {
    try {
      int mode = (int) attribute(file, "mode");
      boolean own = attribute(file, "uid").equals(Account.current().uid());
      return switch (mode & TYPE) {
        case SOCKET -> true;
        case DIRECTORY -> own;
        case REGULAR ->
            own && (mode & WRITABLE_BY_OTHERS) == 0 && attribute(file, "nlink").equals(1);
        default -> false;
      };
    } catch (IOException e) {
      return true; // the file is gone
    }
  }

  /**
   * Restricts the lock file, which an earlier daemon may have left open to all. This must come
   * before the lock: the change of the mode opens and closes the file, and closing any descriptor
   * of a file ends all locks that the process has on it (fcntl(2)).
   */
  private static void closeToOthers(Path file) throws IOException {
    if (Files.isRegularFile(file, LinkOption.NOFOLLOW_LINKS)) {
      Files.setAttribute(file, "posix:permissions", LOCK_FILE_MODE, LinkOption.NOFOLLOW_LINKS);
    }
  }

  private static void writePid(FileChannel channel, Path file) throws IOException {
    byte[] pid = (ProcessHandle.current().pid() + "\n").getBytes(StandardCharsets.US_ASCII);
    try {
      channel.truncate(0);
      channel.write(ByteBuffer.wrap(pid), 0);
    } catch (IOException e) {
      throw new IOException(file + " cannot be written: " + e.getMessage(), e);
    }
  }

  private static void make(Path path) throws IOException {
    try {
      Files.createDirectory(path);
      Files.setPosixFilePermissions(path, PosixFilePermissions.fromString("rwxr-xr-x"));
    } catch (FileAlreadyExistsException e) {
      if (!Files.isDirectory(path)) {
        throw new IOException(path + " is not a directory", e);
      }
    } catch (NoSuchFileException e) {
      throw new IOException(
          "the run directory "
              + path
              + " cannot be created: "
              + path.getParent()
              + " does not exist",
          e);
    }
  }

  private static Object attribute(Path file, String name) throws IOException {
    return Files.getAttribute(file, "unix:" + name, LinkOption.NOFOLLOW_LINKS);
  }

  private static void own(Path path) throws IOException {
    try {
      Files.setAttribute(path, "unix:uid", Account.current().uid());
      FileSystemCalls.removeAccessLists(path.toString());
      Set<PosixFilePermission> mode = new HashSet<>(Files.getPosixFilePermissions(path));
      if (mode.removeAll(OF_OTHERS)) {
        Files.setPosixFilePermissions(path, mode);
      }
    } catch (IOException e) {
      throw new IOException(
          path
              + " belongs to another user ("
              + e.getMessage()
              + "); start the daemon as that one, or name another directory with SANLOCK_RUN_DIR",
          e);
    }
  }

  private static boolean tryLock(FileChannel channel, boolean isShared) throws IOException {
    try {
      return channel.tryLock(0, Long.MAX_VALUE, isShared) != null;
    } catch (OverlappingFileLockException e) {
      return false; // this very process has the write lock
    }
  }

  /** Releases the lock. The files stay, as with sanlock's daemon. */
  @Override
  public void close() {
    try {
      lockFile.close();
    } catch (IOException e) {
      // The kernel releases the lock when the process exits.
    }
  }
}

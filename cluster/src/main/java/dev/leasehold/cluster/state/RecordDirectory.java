// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster.state;

import dev.leasehold.ondisk.ShellWord;
import dev.leasehold.storage.Reason;
import java.io.IOException;
import java.io.InputStream;
import java.io.UncheckedIOException;
import java.nio.file.FileAlreadyExistsException;
import java.nio.file.FileSystemException;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.NoSuchFileException;
import java.nio.file.NotDirectoryException;
import java.nio.file.Path;
import java.nio.file.attribute.BasicFileAttributes;
import java.nio.file.attribute.PosixFileAttributeView;
import java.nio.file.attribute.PosixFileAttributes;
import java.nio.file.attribute.PosixFilePermission;
import java.util.HashSet;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Stream;

/**
 * Records as the files of one directory, each replaced through {@link AtomicFile}. Symbolic links
 * in the place of records are not followed. Thread-safe.
 *
 * @param directory is made at the first write, with the owner and the mode of the one above it
 * @param permissions of the files, such as {@code rw-r--r--}, whatever the umask is
 * @param mostBytes a longer file counts as damaged, and is not read
 * @param isRuntime whether the records matter only until the next boot, as in {@code /run}. Then
 *     writes are not flushed, and the directory must exist already
 */
public record RecordDirectory(Path directory, String permissions, int mostBytes, boolean isRuntime)
    implements Records {
  private static final int STICKY = 01000;

  /** A directory whose records survive a power cut. */
  public RecordDirectory(Path directory, String permissions, int mostBytes) {
    this(directory, permissions, mostBytes, false);
  }

  /** An existing run-time directory, whose records only their owner may read. */
  public static RecordDirectory runtime(Path directory, int mostBytes) {
    return new RecordDirectory(directory, "rw-------", mostBytes, true);
  }

  /** A directory whose records every user may read, and that are at most 64 KiB long. */
  public static RecordDirectory readableByAll(Path directory) {
    return new RecordDirectory(directory, "rw-r--r--", 64 << 10);
  }

  @Override
  public Optional<byte[]> read(String name) throws IOException {
    Path file = directory.resolve(name);
    try {
      // To open a FIFO or a device could block, or have effects.
      if (!Files.readAttributes(file, BasicFileAttributes.class, LinkOption.NOFOLLOW_LINKS)
          .isRegularFile()) {
        throw new DamagedRecordException("it is no regular file");
      }
      try (InputStream in = Files.newInputStream(file, LinkOption.NOFOLLOW_LINKS)) {
        return Optional.of(readAtMost(in, mostBytes));
      }
    } catch (NoSuchFileException e) {
      return Optional.empty();
    }
  }

  static byte[] readAtMost(InputStream in, int mostBytes) throws IOException {
    byte[] content = in.readNBytes(mostBytes + 1);
    if (content.length > mostBytes) {
      throw new DamagedRecordException("it has more than " + mostBytes + " bytes");
    }
    return content;
  }

  @Override
  public void replace(String name, byte[] content) throws IOException {
    if (isRuntime) {
      AtomicFile.replaceWithoutFlush(directory.resolve(name), content, permissions).close();
    } else {
      makeDirectory();
      AtomicFile.replace(directory.resolve(name), content, permissions);
    }
  }

  /** The daemons of several hosts may run as different users, and share the directory above. */
  private void makeDirectory() throws IOException {
    if (Files.isDirectory(directory, LinkOption.NOFOLLOW_LINKS)) {
      return;
    }
    PosixFileAttributes above =
        Files.readAttributes(
            Files.createDirectories(directory.resolveSibling(".").normalize()),
            PosixFileAttributes.class);
    try {
      Files.createDirectory(directory);
    } catch (FileAlreadyExistsException e) {
      if (!Files.isDirectory(directory, LinkOption.NOFOLLOW_LINKS)) {
        throw new NotDirectoryException(directory.toString());
      }
      return; // another writer was faster
    }
    Set<PosixFilePermission> mode = new HashSet<>(above.permissions());
    // Below a directory that all may write, such as /tmp, the sticky bit is what protects files.
    if (((int) Files.getAttribute(directory.resolveSibling("."), "unix:mode") & STICKY) != 0) {
      mode.remove(PosixFilePermission.OTHERS_WRITE);
    }
    PosixFileAttributeView made = attributes(directory);
    made.setPermissions(mode);
    try {
      made.setGroup(above.group());
      made.setOwner(above.owner());
    } catch (FileSystemException e) {
      // Only root may give a directory away. It stays this user's.
    }
  }

  private static PosixFileAttributeView attributes(Path file) {
    return Files.getFileAttributeView(
        file, PosixFileAttributeView.class, LinkOption.NOFOLLOW_LINKS);
  }

  @Override
  public void remove(String name) throws IOException {
    Files.deleteIfExists(directory.resolve(name));
  }

  @Override
  public List<String> names(String prefix) throws IOException {
    try (Stream<Path> files = Files.list(directory)) {
      return files
          .map(file -> String.valueOf(file.getFileName()))
          .filter(name -> name.startsWith(prefix) && !name.startsWith("."))
          .sorted()
          .toList();
    } catch (NoSuchFileException e) {
      return List.of();
    } catch (UncheckedIOException e) {
      throw new IOException(Reason.of(e), e);
    }
  }

  @Override
  public String describe(String name) {
    return directory.resolve(name).toString();
  }

  @Override
  public String removalCommand(String name) {
    return "rm " + ShellWord.of(describe(name));
  }
}

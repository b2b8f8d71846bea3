// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster.state;

import dev.leasehold.ondisk.ShellWord;
import java.io.Closeable;
import java.io.IOException;
import java.io.InputStream;
import java.nio.channels.Channels;
import java.nio.file.DirectoryIteratorException;
import java.nio.file.DirectoryStream;
import java.nio.file.FileAlreadyExistsException;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.nio.file.SecureDirectoryStream;
import java.nio.file.StandardOpenOption;
import java.nio.file.attribute.BasicFileAttributes;
import java.nio.file.attribute.PosixFileAttributeView;
import java.nio.file.attribute.PosixFileAttributes;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.Set;

/**
 * Records in a directory that is trusted only while nobody but this user can write to it, though
 * other users may write to its parent. Those users can rename the directory at any moment. So the
 * directory is opened, its owner and its mode are checked, and all files are reached through that
 * handle.
 */
public final class PrivateDirectory implements Records, Closeable {
  private static final int MOST_BYTES = 16 << 20;

  private final Path path;
  private final SecureDirectoryStream<Path> directory;

  private PrivateDirectory(Path path, SecureDirectoryStream<Path> directory) {
    this.path = path;
    this.directory = directory;
  }

  /** Creates the directory with mode 700, unless its name is taken. Its parent must exist. */
  public static void create(Path path) throws IOException {
    try {
      if (!Files.exists(path, LinkOption.NOFOLLOW_LINKS)) {
        Files.createDirectory(
            path,
            PosixFilePermissions.asFileAttribute(PosixFilePermissions.fromString("rwx------")));
      }
    } catch (FileAlreadyExistsException e) {
      // Another host was faster.
    }
  }

  /**
   * Opens the directory, and checks it.
   *
   * @throws NoSuchFileException if it is missing
   * @throws UntrustedDirectoryException if it is not this user's alone
   */
  public static PrivateDirectory open(Path path) throws IOException {
    if (!Files.readAttributes(path, BasicFileAttributes.class, LinkOption.NOFOLLOW_LINKS)
        .isDirectory()) {
      throw new UntrustedDirectoryException(path);
    }
    try (SecureDirectoryStream<Path> above = AtomicFile.directoryOf(path)) {
      SecureDirectoryStream<Path> directory =
          above.newDirectoryStream(
              path.getName(path.getNameCount() - 1), LinkOption.NOFOLLOW_LINKS);
      try {
        PosixFileAttributes found =
            directory.getFileAttributeView(PosixFileAttributeView.class).readAttributes();
        if (!found.owner().equals(Files.getOwner(Path.of("/proc/self")))
            || !PosixFilePermissions.toString(found.permissions()).endsWith("------")) {
          throw new UntrustedDirectoryException(path);
        }
        return new PrivateDirectory(path, directory);
      } catch (IOException e) {
        directory.close();
        throw e;
      }
    }
  }

  /**
   * Opens a file that may be too large to be read as a whole.
   *
   * @throws NoSuchFileException if it is missing
   */
  public InputStream newInputStream(String name) throws IOException {
    return Channels.newInputStream(
        directory.newByteChannel(Path.of(name), Set.of(StandardOpenOption.READ)));
  }

  @Override
  public Optional<byte[]> read(String name) throws IOException {
    try (InputStream in = newInputStream(name)) {
      return Optional.of(RecordDirectory.readAtMost(in, MOST_BYTES));
    } catch (NoSuchFileException e) {
      return Optional.empty();
    }
  }

  @Override
  public void replace(String name, byte[] content) throws IOException {
    AtomicFile.replace(directory, Path.of(name), content, "rw-------");
  }

  @Override
  public void remove(String name) throws IOException {
    try {
      directory.deleteFile(Path.of(name));
    } catch (NoSuchFileException e) {
      // There is nothing to remove.
    }
  }

  @Override
  public List<String> names(String prefix) throws IOException {
    List<String> names = new ArrayList<>();
    // A directory stream can be iterated only once.
    try (DirectoryStream<Path> files = directory.newDirectoryStream(Path.of("."))) {
      files.forEach(file -> names.add(String.valueOf(file.getFileName())));
    } catch (DirectoryIteratorException e) {
      throw new IOException(path + " cannot be listed", e);
    }
    return names.stream()
        .filter(name -> name.startsWith(prefix) && !name.startsWith("."))
        .sorted()
        .toList();
  }

  @Override
  public String describe(String name) {
    return path.resolve(name).toString();
  }

  @Override
  public String removalCommand(String name) {
    return "rm " + ShellWord.of(describe(name));
  }

  @Override
  public void close() throws IOException {
    directory.close();
  }
}

// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster.state;

import java.io.IOException;
import java.io.InputStream;
import java.io.Serial;
import java.nio.channels.Channels;
import java.nio.file.DirectoryIteratorException;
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
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.Optional;
import java.util.Set;

/**
 * A directory whose files are trusted only while nobody but this user can have written them, though
 * other users may write to its parent. Those users can rename the directory at any moment. So each
 * method opens the directory, checks its owner and its mode, and reaches the files through that
 * handle. Thread-safe; all methods block for as long as the storage does.
 *
 * @param parent must exist
 * @param name of the directory, which is created at the first write
 */
public record PrivateDirectory(Path parent, String name) {

  /** The directory belongs to another user, is open to other users, or is no directory. */
  public static final class Untrusted extends IOException {
    @Serial private static final long serialVersionUID = 1L;

    Untrusted(Path directory) {
      super(
          directory
              + " is not for root alone: it must be a directory, belong to root and have mode 700"
              + " (on NFS: no_root_squash). Remove it if others have written there");
    }
  }

  /** Makes a value of the content of a file. It need not read to the end. */
  @FunctionalInterface
  public interface Parser<T> {
    /**
     * Reads the value.
     *
     * @throws DamagedRecordException if the content is damaged
     * @throws IOException if the storage fails
     */
    T parse(InputStream content) throws IOException;
  }

  /** The path of the directory. */
  public Path path() {
    return parent.resolve(name);
  }

  /** Reads one file; empty if it is missing or damaged. */
  public <T> Optional<T> read(String file, Parser<T> parser) throws IOException {
    try (SecureDirectoryStream<Path> directory = open()) {
      return read(directory, file, parser);
    } catch (NoSuchFileException e) {
      return Optional.empty();
    }
  }

  private static <T> Optional<T> read(
      SecureDirectoryStream<Path> directory, String file, Parser<T> parser) throws IOException {
    try (InputStream content =
        Channels.newInputStream(
            directory.newByteChannel(Path.of(file), Set.of(StandardOpenOption.READ)))) {
      return Optional.of(parser.parse(content));
    } catch (NoSuchFileException | DamagedRecordException e) {
      return Optional.empty();
    }
  }

  /**
   * Reads all files whose names begin with a prefix.
   *
   * @return the values by the names of their files; a damaged file has an empty value
   */
  public <T> Map<String, Optional<T>> readAll(String prefix, Parser<T> parser) throws IOException {
    Map<String, Optional<T>> all = new LinkedHashMap<>();
    try (SecureDirectoryStream<Path> directory = open()) {
      for (Path entry : directory) {
        String file = String.valueOf(entry.getFileName());
        if (file.startsWith(prefix)) {
          all.put(file, read(directory, file, parser));
        }
      }
    } catch (NoSuchFileException e) {
      // Nothing was written yet.
    } catch (DirectoryIteratorException e) {
      throw new IOException(path() + " cannot be listed", e);
    }
    return all;
  }

  /** Creates or replaces a file as a whole, and returns when it would survive a power cut. */
  public void replace(String file, byte[] content) throws IOException {
    try {
      if (!Files.exists(path(), LinkOption.NOFOLLOW_LINKS)) {
        Files.createDirectory(
            path(),
            PosixFilePermissions.asFileAttribute(PosixFilePermissions.fromString("rwx------")));
      }
    } catch (FileAlreadyExistsException e) {
      // Another host was faster.
    }
    try (SecureDirectoryStream<Path> directory = open()) {
      WholeFile.replace(directory, Path.of(file), content, WholeFile.PRIVATE);
    }
  }

  /** Removes a file, if there is one. */
  public void remove(String file) throws IOException {
    try (SecureDirectoryStream<Path> directory = open()) {
      directory.deleteFile(Path.of(file));
    } catch (NoSuchFileException e) {
      // There is nothing to remove.
    }
  }

  private SecureDirectoryStream<Path> open() throws IOException {
    if (!Files.readAttributes(path(), BasicFileAttributes.class, LinkOption.NOFOLLOW_LINKS)
        .isDirectory()) {
      throw new Untrusted(path());
    }
    try (SecureDirectoryStream<Path> above = WholeFile.openDirectory(parent)) {
      SecureDirectoryStream<Path> directory =
          above.newDirectoryStream(Path.of(name), LinkOption.NOFOLLOW_LINKS);
      try {
        PosixFileAttributes found =
            directory.getFileAttributeView(PosixFileAttributeView.class).readAttributes();
        if (!found.owner().equals(Files.getOwner(Path.of("/proc/self")))
            || !PosixFilePermissions.toString(found.permissions()).endsWith("------")) {
          throw new Untrusted(path());
        }
        return directory;
      } catch (IOException e) {
        directory.close();
        throw e;
      }
    }
  }
}

// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster.state;

import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.nio.file.SecureDirectoryStream;
import java.nio.file.StandardCopyOption;
import java.nio.file.StandardOpenOption;
import java.nio.file.attribute.PosixFileAttributeView;
import java.nio.file.attribute.PosixFilePermission;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.ThreadLocalRandom;

/**
 * Replaces a file as a whole: the content is written under a temporary name in the same directory,
 * and then renamed. A reader sees the old content or the new one. A writer that is killed may leave
 * a temporary file, whose name begins with {@code .new-}.
 *
 * <p>State belongs into {@link Records}, which add a version and a checksum. Use this class
 * directly only for a file whose format is given: a log, or a file that a person has written.
 */
public final class AtomicFile {
  private static final String TEMPORARY = ".new-";

  /** Creates the temporary file with its final attributes, and opens it for writing. */
  @FunctionalInterface
  private interface Creator {
    FileChannel create(SecureDirectoryStream<Path> directory, Path temporary) throws IOException;
  }

  private AtomicFile() {}

  /**
   * Creates or replaces a file, and returns when it is on stable storage. A symbolic link in its
   * place is replaced, not followed.
   *
   * @param permissions such as {@code rw-r--r--}, whatever the umask is
   * @throws IOException if that has failed; the file may be replaced all the same
   */
  public static void replace(Path file, byte[] content, String permissions) throws IOException {
    try (SecureDirectoryStream<Path> directory = directoryOf(file)) {
      replace(directory, file.toAbsolutePath(), content, permissions);
    }
  }

  /** Like {@link #replace(Path, byte[], String)}, for a file in a directory that is open. */
  static void replace(
      SecureDirectoryStream<Path> directory, Path file, byte[] content, String permissions)
      throws IOException {
    write(directory, file, content, withPermissions(permissions), true).close();
    flush(directory);
  }

  /**
   * Like {@link #replace(Path, byte[], String)}, but does not wait for the disk. After a power cut
   * the file may be empty.
   *
   * @return the new file, open for writing at its end; the caller closes it
   * @throws IOException if that has failed; the old file is still in place then
   */
  public static FileChannel replaceWithoutFlush(Path file, byte[] content, String permissions)
      throws IOException {
    try (SecureDirectoryStream<Path> directory = directoryOf(file)) {
      return write(directory, file.toAbsolutePath(), content, withPermissions(permissions), false);
    }
  }

  /**
   * Replaces the content of a file that belongs to a person or to another program, and returns when
   * it is on stable storage. The file keeps its owner, its mode and its extended attributes, such
   * as an SELinux label. A symbolic link is followed. A missing file is created under the umask.
   */
  public static void replaceKeepingAttributes(Path file, byte[] content) throws IOException {
    Path real = Files.exists(file) ? file.toRealPath() : file.toAbsolutePath();
    Creator copy =
        (_, temporary) -> {
          if (Files.exists(real)) {
            Files.copy(real, temporary, StandardCopyOption.COPY_ATTRIBUTES);
          }
          return FileChannel.open(
              temporary,
              StandardOpenOption.CREATE,
              StandardOpenOption.TRUNCATE_EXISTING,
              StandardOpenOption.WRITE,
              LinkOption.NOFOLLOW_LINKS);
        };
    try (SecureDirectoryStream<Path> directory = directoryOf(real)) {
      write(directory, real, content, copy, true).close();
      flush(directory);
    }
  }

  /**
   * @param file an absolute path, or a name in the directory
   */
  private static FileChannel write(
      SecureDirectoryStream<Path> directory,
      Path file,
      byte[] content,
      Creator creator,
      boolean flushes)
      throws IOException {
    Path temporary =
        file.resolveSibling(TEMPORARY + Long.toHexString(ThreadLocalRandom.current().nextLong()));
    try {
      FileChannel channel = creator.create(directory, temporary);
      try {
        ByteBuffer bytes = ByteBuffer.wrap(content);
        while (bytes.hasRemaining()) {
          channel.write(bytes);
        }
        if (flushes) {
          channel.force(true);
        }
        directory.move(temporary, directory, file);
        return channel;
      } catch (IOException e) {
        channel.close();
        throw e;
      }
    } catch (IOException e) {
      try {
        directory.deleteFile(temporary);
      } catch (IOException notRemoved) {
        e.addSuppressed(notRemoved); // usually it was never created
      }
      throw e;
    }
  }

  private static Creator withPermissions(String permissions) {
    Set<PosixFilePermission> mode = PosixFilePermissions.fromString(permissions);
    return (directory, temporary) -> {
      FileChannel channel =
          (FileChannel)
              directory.newByteChannel(
                  temporary,
                  Set.of(StandardOpenOption.CREATE_NEW, StandardOpenOption.WRITE),
                  PosixFilePermissions.asFileAttribute(mode));
      try {
        directory
            .getFileAttributeView(
                temporary, PosixFileAttributeView.class, LinkOption.NOFOLLOW_LINKS)
            .setPermissions(mode); // the umask may have removed some
        return channel;
      } catch (IOException e) {
        channel.close();
        throw e;
      }
    };
  }

  /** A rename is on stable storage only when its directory is. */
  private static void flush(SecureDirectoryStream<Path> directory) throws IOException {
    try (FileChannel names =
        (FileChannel) directory.newByteChannel(Path.of("."), Set.of(StandardOpenOption.READ))) {
      names.force(true);
    }
  }

  /** Opens the directory that contains a file. On Linux every directory stream is a secure one. */
  @SuppressWarnings("StreamResourceLeak") // the caller closes it
  static SecureDirectoryStream<Path> directoryOf(Path file) throws IOException {
    Path parent = Objects.requireNonNullElse(file.getParent(), Path.of("."));
    return (SecureDirectoryStream<Path>) Files.newDirectoryStream(parent);
  }
}

// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster.state;

import dev.leasehold.linux.IoProgress;
import dev.leasehold.linux.OpenDirectory;
import java.io.IOException;
import java.io.OutputStream;
import java.nio.channels.Channels;
import java.nio.channels.FileChannel;
import java.nio.channels.WritableByteChannel;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.nio.file.StandardOpenOption;
import java.util.Objects;
import java.util.concurrent.ThreadLocalRandom;

/**
 * Replaces a file as a whole: the content is written under a temporary name in the same directory,
 * and then renamed. A reader sees the old content or the new one. A writer that is killed may leave
 * a temporary file, whose name begins with {@code .new-}.
 *
 * <p>State belongs in {@link Records}, which add a version and a checksum. Use this class directly
 * only for a file whose format is fixed elsewhere, such as a log or a configuration file.
 */
public final class AtomicFile {
  private static final String TEMPORARY = ".new-";

  /** Writes the content of a file, which may be too large to be held in memory. */
  @FunctionalInterface
  public interface FileContent {
    /** Writes all bytes, and leaves the stream open. */
    void writeTo(OutputStream out) throws IOException;
  }

  /** Creates the temporary file with its final attributes, and opens it for writing. */
  @FunctionalInterface
  private interface Creator<C extends WritableByteChannel> {
    C create(String temporary) throws IOException;
  }

  private AtomicFile() {}

  /**
   * Creates or replaces a file, and returns when it is on stable storage. A symbolic link in its
   * place is replaced, not followed.
   *
   * @param permissions such as 0644, whatever the umask is
   * @throws IOException if that has failed; the file may have been replaced anyway
   */
  public static void replace(Path file, byte[] content, int permissions) throws IOException {
    try (OpenDirectory directory = directoryOf(file)) {
      replace(directory, nameOf(file), out -> out.write(content), permissions);
    }
  }

  /** Like {@link #replace(Path, byte[], int)}, for a file in a directory that is open. */
  public static void replace(
      OpenDirectory directory, String name, FileContent content, int permissions)
      throws IOException {
    write(directory, name, content, it -> directory.createShared(it, permissions), true).close();
    directory.flush();
  }

  /**
   * Like {@link #replace(Path, byte[], int)}, but does not wait for the disk. After a power cut the
   * file may be empty.
   *
   * @return the new file, open for writing at its end; the caller closes it
   * @throws IOException if that has failed; the old file is still in place then
   */
  public static FileChannel replaceWithoutFlush(Path file, byte[] content, int permissions)
      throws IOException {
    try (OpenDirectory directory = directoryOf(file)) {
      Creator<FileChannel> creator = temporary -> directory.create(temporary, permissions);
      return write(directory, nameOf(file), out -> out.write(content), creator, false);
    }
  }

  /**
   * Replaces the content of a configuration file, in a directory that only root can write, and
   * returns when it is on stable storage. The file keeps its owner, its mode and its extended
   * attributes, such as an SELinux label. A symbolic link is followed. A missing file is created
   * under the umask.
   */
  public static void replaceKeepingAttributes(Path file, byte[] content) throws IOException {
    Path real = Files.exists(file) ? file.toRealPath() : file.toAbsolutePath();
    Creator<FileChannel> copy =
        name -> {
          Path temporary = real.resolveSibling(name);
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
    try (OpenDirectory directory = directoryOf(real)) {
      write(directory, nameOf(real), out -> out.write(content), copy, true).close();
      directory.flush();
    }
  }

  private static <C extends WritableByteChannel> C write(
      OpenDirectory directory,
      String name,
      FileContent content,
      Creator<C> creator,
      boolean flushes)
      throws IOException {
    String temporary = temporaryName();
    try {
      C channel = creator.create(temporary);
      try {
        content.writeTo(Channels.newOutputStream(channel));
        IoProgress.noteAnswer();
        if (flushes && channel instanceof FileChannel cached) {
          cached.force(true);
          IoProgress.noteAnswer();
        }
        directory.rename(temporary, name);
        return channel;
      } catch (IOException e) {
        channel.close();
        throw e;
      }
    } catch (IOException e) {
      try {
        directory.remove(temporary);
      } catch (IOException notRemoved) {
        e.addSuppressed(notRemoved);
      }
      throw e;
    }
  }

  /** Returns a new name for a file that is being written. */
  static String temporaryName() {
    return TEMPORARY + Long.toHexString(ThreadLocalRandom.current().nextLong());
  }

  private static OpenDirectory directoryOf(Path file) throws IOException {
    return OpenDirectory.open(Objects.requireNonNullElse(file.getParent(), Path.of(".")));
  }

  private static String nameOf(Path file) {
    return String.valueOf(file.getFileName());
  }
}

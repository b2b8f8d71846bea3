// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.journal;

import dev.leasehold.cluster.state.AtomicFile;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.Optional;

/**
 * A log of lines to which one daemon appends. It is flushed only on request: the journal of holders
 * need not outlive the host, because the holders end with it. Not thread-safe.
 */
final class JournalFile {
  private final Path path;
  private Optional<FileChannel> open = Optional.empty();

  JournalFile(Path path) {
    this.path = path;
  }

  Path path() {
    return path;
  }

  /**
   * Replaces the whole file atomically, so that readers find either the old lines or the new lines.
   */
  void replace(String lines) throws IOException {
    FileChannel made =
        AtomicFile.replaceWithoutFlush(path, lines.getBytes(StandardCharsets.UTF_8), 0600);
    close();
    open = Optional.of(made);
  }

  /** Adds lines, all or none: half a line would make the next one useless. */
  void add(String lines) throws IOException {
    if (open.isEmpty()) {
      FileChannel found = FileChannel.open(path, StandardOpenOption.READ, StandardOpenOption.WRITE);
      found.truncate(text(path).lastIndexOf('\n') + 1L);
      open = Optional.of(found.position(found.size()));
    }
    FileChannel channel = open.get();
    long end = channel.position();
    boolean done = false;
    try {
      write(channel, lines);
      done = true;
    } finally {
      if (!done) {
        channel.truncate(end).position(end);
      }
    }
  }

  private static void write(FileChannel channel, String lines) throws IOException {
    ByteBuffer bytes = ByteBuffer.wrap(lines.getBytes(StandardCharsets.UTF_8));
    while (bytes.hasRemaining()) {
      channel.write(bytes);
    }
  }

  /** Flushes all lines to the disk, so that they survive a reset of the host. */
  void force() throws IOException {
    if (open.isPresent()) {
      open.get().force(false);
    }
  }

  private void close() throws IOException {
    if (open.isPresent()) {
      open.get().close();
    }
  }

  /** Whether this is a journal of format 1 that was closed in order without any leases. */
  private static boolean isOldAndEmpty(String text) {
    return text.startsWith("leasehold-holders 1\n")
        && text.endsWith("\nend\n")
        && !text.contains("\nheld ");
  }

  /** Reads a whole regular file. A pipe, which may never end, and a symbolic link are refused. */
  static String text(Path path) throws IOException {
    if (!Files.isRegularFile(path, LinkOption.NOFOLLOW_LINKS) && Files.exists(path)) {
      throw new IOException(path + " is not a file");
    }
    return new String(Files.readAllBytes(path), StandardCharsets.UTF_8);
  }

  /**
   * Reads the journal; empty if there is none.
   *
   * @throws IOException if it cannot be read, or is malformed
   */
  Optional<JournalText.Content> read() throws IOException {
    try {
      String text = text(path);
      return isOldAndEmpty(text) ? Optional.empty() : Optional.of(JournalText.decode(text));
    } catch (NoSuchFileException e) {
      return Optional.empty();
    } catch (IllegalArgumentException e) {
      throw new IOException(path + " cannot be understood (" + e.getMessage() + ")", e);
    }
  }
}

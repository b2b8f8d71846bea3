// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.files;

import dev.leasehold.cluster.state.AtomicFile;
import dev.leasehold.cluster.state.RecordDirectory;
import dev.leasehold.cluster.state.Records;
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
public final class JournalFile implements JournalStore {
  /** The name of the journal of holders in the daemon's run directory. */
  public static final String HOLDERS = "leasehold.holders";

  private static final int MAX_RECORD_BYTES = 64 << 20;

  private final Path path;
  private Optional<FileChannel> open = Optional.empty();

  /** Names the file, without opening it yet. */
  public JournalFile(Path path) {
    this.path = path;
  }

  @Override
  public Path path() {
    return path;
  }

  @Override
  public void replace(String lines) throws IOException {
    FileChannel made =
        AtomicFile.replaceWithoutFlush(path, lines.getBytes(StandardCharsets.UTF_8), 0600);
    close();
    open = Optional.of(made);
  }

  @Override
  public void add(String lines) throws IOException {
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

  /** Reads a whole regular file. A pipe, which may never end, and a symbolic link are refused. */
  static String text(Path path) throws IOException {
    if (!Files.isRegularFile(path, LinkOption.NOFOLLOW_LINKS) && Files.exists(path)) {
      throw new IOException(path + " is not a file");
    }
    return new String(Files.readAllBytes(path), StandardCharsets.UTF_8);
  }

  @Override
  public Optional<String> lines() throws IOException {
    try {
      return Optional.of(text(path));
    } catch (NoSuchFileException e) {
      return Optional.empty();
    }
  }

  /** Reads this file as a journal, see {@link #read(JournalStore)}. */
  public Optional<JournalText.Content> read() throws IOException {
    return read(this);
  }

  /**
   * Reads a journal; empty if there is none.
   *
   * @throws IOException if it cannot be read, or is malformed
   */
  public static Optional<JournalText.Content> read(JournalStore store) throws IOException {
    try {
      return store.lines().map(JournalText::decode);
    } catch (IllegalArgumentException e) {
      throw new IOException(store.path() + " cannot be understood (" + e.getMessage() + ")", e);
    }
  }

  /** Returns the records in a daemon's run directory. */
  public static Records recordsIn(Path runDirectory) {
    return RecordDirectory.runtime(runDirectory, MAX_RECORD_BYTES);
  }
}

// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster.state;

import dev.leasehold.linux.IoProgress;
import dev.leasehold.linux.OpenDirectory;
import dev.leasehold.linux.OpenDirectory.Tail;
import dev.leasehold.linux.Threads;
import dev.leasehold.storage.Reason;
import java.io.BufferedInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.Serial;
import java.nio.channels.Channels;
import java.nio.file.NoSuchFileException;
import java.nio.file.NotDirectoryException;
import java.nio.file.Path;
import java.util.List;
import java.util.Locale;
import java.util.Objects;
import java.util.Optional;
import java.util.SortedMap;
import java.util.TreeMap;

/**
 * Records as the files of one directory, each replaced through {@link AtomicFile}. Other users may
 * write to that directory and to its parent, so all work goes through an {@link OpenDirectory}. On
 * a full share, records are written into {@link SpareFiles}. Thread-safe.
 */
public final class RecordDirectory implements Records {
  /** The mode of each file that is not in a runtime directory. */
  static final int PERMISSIONS = 0644;

  /** The most files in a directory of records. A directory with more files is not listed. */
  private static final int MAX_FILES = 20_000;

  /** A stale file handle is retried for longer than the second for which GlusterFS caches names. */
  private static final int MAX_STALE_READS = 15;

  private static final long STALE_PAUSE_MILLIS = 100;

  /** Where the directory is. */
  private enum Location {
    /**
     * The directory exists, and its records need not survive a power cut, so writes are not
     * flushed.
     */
    RUNTIME,
    /**
     * The directory is on this host's own disk, and is created with its parents at the first write.
     */
    LOCAL,
    /** The directory is in a lease directory, and is created there at the first write. */
    SHARED
  }

  /**
   * Thrown if a link or a file has the name of the records' directory, so that no host can read a
   * record there.
   */
  public static final class NoDirectoryException extends IOException {
    @Serial private static final long serialVersionUID = 1L;

    private NoDirectoryException(Path directory, NotDirectoryException cause) {
      super(directory + " is a link, or no directory; remove it", cause);
    }
  }

  private final Path directory;
  private final Location location;
  private final int maxBytes;

  private RecordDirectory(Path directory, Location location, int maxBytes) {
    this.directory = directory;
    this.location = location;
    this.maxBytes = maxBytes;
  }

  /**
   * Returns the records in an existing local directory. Only their owner may read them. A power cut
   * may damage them.
   *
   * @param maxBytes a longer file counts as damaged, and is not read
   */
  public static RecordDirectory runtime(Path directory, int maxBytes) {
    return new RecordDirectory(directory, Location.RUNTIME, maxBytes);
  }

  /** Returns the records in a local directory. Each is world-readable, and has at most 64 KiB. */
  public static RecordDirectory readableByAll(Path directory) {
    return new RecordDirectory(directory, Location.LOCAL, 64 << 10);
  }

  /**
   * Returns the records in a subdirectory of a lease directory. Every user who may enter it can
   * read them.
   *
   * @param maxBytes a longer file counts as damaged, and is not read
   */
  public static RecordDirectory onStorage(Path directory, int maxBytes) {
    return new RecordDirectory(directory, Location.SHARED, maxBytes);
  }

  @Override
  public Optional<byte[]> read(String name) throws IOException {
    return readPart(
        name,
        in -> {
          byte[] content = in.readNBytes(maxBytes + 1);
          if (content.length > maxBytes) {
            throw new DamagedRecordException("it has more than " + maxBytes + " bytes");
          }
          return content;
        });
  }

  @Override
  public <T> Optional<T> readPart(String name, PartReader<T> reader) throws IOException {
    for (int reads = 1; ; reads++) {
      try {
        return readOnce(name, reader);
      } catch (DamagedRecordException e) {
        // The first read may have overlapped with a renewal in place.
        if (reads > 1 || location != Location.SHARED) {
          throw e;
        }
      } catch (IOException e) {
        if (reads == MAX_STALE_READS || !isStaleHandle(e)) {
          throw e;
        }
        open(false).close(); // If the whole mount is stale, this throws: waiting would not help.
        Threads.sleep(STALE_PAUSE_MILLIS);
      }
    }
  }

  /**
   * Whether a fault is ESTALE: another host has replaced the file, but its name still leads to the
   * old file on this host. The JDK reports that errno only as a text.
   */
  private static boolean isStaleHandle(IOException e) {
    return String.valueOf(e.getMessage()).toLowerCase(Locale.ROOT).endsWith("stale file handle");
  }

  private <T> Optional<T> readOnce(String name, PartReader<T> reader) throws IOException {
    try (OpenDirectory records = open(false);
        InputStream in =
            new BufferedInputStream(Channels.newInputStream(records.readShared(name)))) {
      T content = reader.read(in);
      IoProgress.noteAnswer();
      return Optional.of(content);
    } catch (NoSuchFileException e) {
      return Optional.empty();
    } catch (OpenDirectory.NotRegularFileException e) {
      throw new DamagedRecordException("it is not a regular file");
    }
  }

  @Override
  public void replace(String name, byte[] content) throws IOException {
    write(name, content, Tail.CUT);
  }

  @Override
  public void renew(String name, byte[] content) throws IOException {
    write(name, content, Tail.KEEP);
  }

  /**
   * Writes a record.
   *
   * @param tail whether the file may be longer than its content if the share is full. Only such a
   *     file is overwritten in place
   */
  private void write(String name, byte[] content, Tail tail) throws IOException {
    if (location == Location.RUNTIME) {
      AtomicFile.replaceWithoutFlush(directory.resolve(name), content, 0600).close();
      return;
    }
    try (OpenDirectory records = open(true)) {
      try {
        AtomicFile.replace(records, name, out -> out.write(content), PERMISSIONS);
      } catch (IOException e) {
        // After any other fault the first write may still land, so the caller must learn of it.
        if (location != Location.SHARED || !isOutOfSpace(e)) {
          throw e;
        }
        boolean isOverwritten = tail == Tail.KEEP && records.overwrite(name, content, tail);
        if (!isOverwritten && !SpareFiles.replace(records, name, content, tail)) {
          throw e;
        }
      }
    }
  }

  /** Whether a fault is ENOSPC or EDQUOT. The JDK reports those only as a text. */
  private static boolean isOutOfSpace(IOException e) {
    String reason = Reason.of(e);
    return reason.equals("No space left on device") || reason.equals("Disk quota exceeded");
  }

  @Override
  public void reserveSpace() throws IOException {
    if (location == Location.SHARED) {
      try (OpenDirectory records = open(true)) {
        SpareFiles.refill(records);
      }
    }
  }

  @Override
  public boolean rename(String from, String to) throws IOException {
    try (OpenDirectory records = open(false)) {
      records.rename(from, to);
      records.flush();
      return true;
    } catch (NoSuchFileException e) {
      return false;
    }
  }

  @Override
  public void remove(String name) throws IOException {
    try (OpenDirectory records = open(false)) {
      records.remove(name);
    } catch (NoSuchFileException e) {
      // There is nothing to remove.
    }
  }

  @Override
  public List<String> names(String prefix) throws IOException {
    try (OpenDirectory records = open(false)) {
      return names(records, prefix);
    } catch (NoSuchFileException e) {
      return List.of();
    }
  }

  private static List<String> names(OpenDirectory records, String prefix) throws IOException {
    return records.names(
        name -> name.startsWith(prefix) && NAME.matcher(name).matches(), MAX_FILES);
  }

  /**
   * Each write gives a new file or a new time, so the attributes of the file serve as its stamp.
   */
  @Override
  public SortedMap<String, String> stamps(String prefix) throws IOException {
    SortedMap<String, String> stamps = new TreeMap<>();
    try (OpenDirectory records = open(false)) {
      for (String name : names(records, prefix)) {
        records
            .find(name)
            .ifPresent(
                file -> stamps.put(name, file.inode() + " " + file.size() + " " + file.modified()));
      }
    } catch (NoSuchFileException e) {
      // No record was written yet.
    }
    return stamps;
  }

  private OpenDirectory open(boolean creates) throws IOException {
    if (location == Location.RUNTIME) {
      return OpenDirectory.open(directory);
    }
    String name = String.valueOf(directory.getFileName());
    try (OpenDirectory parent = openParent(creates).asOwner()) {
      if (location == Location.SHARED) {
        parent.refreshIfMissing(name);
      }
      try {
        return (creates ? parent.createChild(name) : parent.child(name)).asOwner();
      } catch (NotDirectoryException e) {
        throw new NoDirectoryException(directory, e);
      }
    }
  }

  private OpenDirectory openParent(boolean creates) throws IOException {
    Path parent = Objects.requireNonNullElse(directory.getParent(), Path.of("."));
    if (location == Location.SHARED) {
      return OpenDirectory.onStorage(parent);
    }
    return creates ? OpenDirectory.createWithParents(parent) : OpenDirectory.open(parent);
  }

  @Override
  public String describe(String name) {
    return directory.resolve(name).toString();
  }
}

// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.domain;

import dev.leasehold.cluster.config.ConfigFiles;
import dev.leasehold.linux.OpenDirectory;
import dev.leasehold.linux.OpenDirectory.DirectoryEntry;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.Channels;
import java.nio.channels.FileChannel;
import java.nio.charset.StandardCharsets;
import java.nio.file.AccessDeniedException;
import java.nio.file.InvalidPathException;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.LongPredicate;
import java.util.function.Predicate;

/**
 * libvirt's directories that have a file {@code NAME.xml} for each guest, network, pool or
 * snapshot. This class is the one reader of those files.
 *
 * <p>Only libvirt's configuration is root's alone. The directories of status files and of snapshots
 * belong to QEMU's user, who can put anything in the place of a file or of a subdirectory. So
 * outside the configuration a file counts as missing unless it is a regular file of root's with a
 * single name, and no link of another user is followed on the way to it.
 *
 * <p>That does not make the text trustworthy: when libvirtd restarts, it accepts a forged file and
 * writes it again as root, and QEMU's user can keep the file open that libvirt is about to write.
 * So the sizes are limited too, for each file and for each directory.
 */
public final class LibvirtFiles {
  /** The size of the largest file that is read. A backing chain of 200 images needs about 1 MiB. */
  static final int MAX_BYTES = 4 << 20;

  /**
   * How many bytes the files of one directory may have together, since the daemon keeps what it has
   * parsed. The largest files are left out first.
   */
  public static final int MAX_BYTES_TOGETHER = 16 << 20;

  /** A file of at most this size is read without adding up the sizes of its directory. */
  private static final int ORDINARY_BYTES = 64 << 10;

  private static final int MAX_PID_BYTES = 32;
  private static final int MAX_ENTRIES = 20_000;
  private static final String SUFFIX = ".xml";
  private static final String PID_SUFFIX = ".pid";

  private LibvirtFiles() {}

  /** Whether a directory is part of libvirt's configuration, which only root can write. */
  private static boolean isConfiguration(Path directory) {
    return directory.startsWith(ConfigFiles.LIBVIRT)
        && !directory.startsWith(ConfigFiles.RUNNING_GUESTS);
  }

  /** The names in a directory, sorted; none if the directory is missing or cannot be read. */
  public static List<String> names(Path directory) {
    return names(directory, SUFFIX);
  }

  private static List<String> names(Path directory, String suffix) {
    boolean isTrusted = isConfiguration(directory);
    try (OpenDirectory open =
        isTrusted ? OpenDirectory.open(directory) : OpenDirectory.byRootsLinks(directory)) {
      List<String> files =
          open.names(
              file -> nameOf(file, suffix).isPresent(),
              isTrusted ? Integer.MAX_VALUE : MAX_ENTRIES);
      return (isTrusted ? files : admitted(open, files))
          .stream().flatMap(file -> nameOf(file, suffix).stream()).sorted().toList();
    } catch (IOException e) {
      return List.of(); // libvirt has not run yet, or only root may read the directory.
    }
  }

  /**
   * Counts the XML files in a directory of QEMU's user, including those that {@link #names} leaves
   * out. A directory that is missing, or that only root may read, has none.
   *
   * @throws IOException if the directory is refused
   */
  public static int count(Path directory) throws IOException {
    try (OpenDirectory open = OpenDirectory.byRootsLinks(directory)) {
      return open.names(file -> file.endsWith(SUFFIX), MAX_ENTRIES).size();
    } catch (NoSuchFileException | AccessDeniedException e) {
      return 0;
    }
  }

  /** Selects the smallest files of trusted owners, up to {@link #MAX_BYTES_TOGETHER}. */
  private static List<String> admitted(OpenDirectory directory, List<String> files)
      throws IOException {
    List<Map.Entry<String, Long>> sizes = new ArrayList<>();
    for (String file : files) {
      directory
          .find(file)
          .filter(entry -> entry.hasTrustedOwner() && entry.size() <= MAX_BYTES)
          .ifPresent(entry -> sizes.add(Map.entry(file, entry.size())));
    }
    sizes.sort(Map.Entry.comparingByValue());
    List<String> admitted = new ArrayList<>();
    long sum = 0;
    for (Map.Entry<String, Long> file : sizes) {
      sum += file.getValue();
      if (sum <= MAX_BYTES_TOGETHER) {
        admitted.add(file.getKey());
      }
    }
    return admitted;
  }

  /** The name of the guest, network or pool that an XML file describes; empty for other files. */
  public static Optional<String> nameOf(Path file) {
    return nameOf(String.valueOf(file.getFileName()), SUFFIX);
  }

  private static Optional<String> nameOf(String file, String suffix) {
    return Optional.of(file)
        .filter(name -> name.endsWith(suffix))
        .filter(name -> name.indexOf('\uFFFD') < 0) // this locale cannot make a path of the name
        .map(name -> name.substring(0, name.length() - suffix.length()));
  }

  /** The text of the file for a name; empty if it is missing, refused, or cannot be read. */
  public static Optional<String> read(Path directory, String name) {
    return text(
        directory,
        name + SUFFIX,
        size ->
            size <= ORDINARY_BYTES
                || (size <= MAX_BYTES
                    && (isConfiguration(directory) || names(directory).contains(name))));
  }

  private static Optional<String> text(Path directory, String file, LongPredicate fits) {
    boolean isTrusted = isConfiguration(directory);
    Predicate<DirectoryEntry> isWanted =
        it -> (isTrusted || it.hasTrustedOwner()) && fits.test(it.size());
    return inDirectoryOf(
        directory,
        file,
        (open, name) -> {
          try (FileChannel channel = open.readIf(name, isWanted)) {
            byte[] bytes = Channels.newInputStream(channel).readNBytes(MAX_BYTES);
            return Optional.of(
                StandardCharsets.UTF_8.newDecoder().decode(ByteBuffer.wrap(bytes)).toString());
          }
        });
  }

  /**
   * The last 64 KiB of a file of root's, such as a log, with one character for each byte; empty if
   * the file is missing, refused, or cannot be read.
   */
  public static Optional<String> tail(Path directory, String file) {
    return inDirectoryOf(
        directory,
        file,
        (open, name) -> {
          try (FileChannel channel = open.readIf(name, DirectoryEntry::hasTrustedOwner)) {
            channel.position(Math.max(0, channel.size() - ORDINARY_BYTES));
            byte[] bytes = Channels.newInputStream(channel).readNBytes(ORDINARY_BYTES);
            return Optional.of(new String(bytes, StandardCharsets.ISO_8859_1));
          }
        });
  }

  @FunctionalInterface
  private interface FileAccess<T> {
    Optional<T> to(OpenDirectory directory, String file) throws IOException;
  }

  /** Accesses a file in its open directory. The result is empty after any failure. */
  private static <T> Optional<T> inDirectoryOf(Path directory, String file, FileAccess<T> access) {
    try {
      if (!isConfiguration(directory)) {
        try (OpenDirectory open = OpenDirectory.byRootsLinks(directory)) {
          return access.to(open, file);
        }
      }
      if (file.contains("/")) {
        return Optional.empty(); // The name may come from a forged file.
      }
      // An administrator may have replaced a definition by a link.
      Path real = directory.resolve(file).toRealPath();
      try (OpenDirectory open = OpenDirectory.open(real.resolveSibling("."))) {
        return access.to(open, String.valueOf(real.getFileName()));
      }
    } catch (IOException | InvalidPathException e) {
      return Optional.empty();
    }
  }

  /**
   * The bridge of the host on which an active network relies; empty if libvirt makes its bridge.
   *
   * @param networks libvirt's directory of active networks
   */
  public static Optional<String> hostBridgeOf(Path networks, String name) {
    return bridgeOf(networks, name, it -> it.attributeOf("forward", "mode").equals("bridge"));
  }

  /** The bridge of an active network, whether libvirt has made it or not. */
  public static Optional<String> bridgeOf(Path networks, String name) {
    return bridgeOf(networks, name, _ -> true);
  }

  private static Optional<String> bridgeOf(
      Path networks, String name, Predicate<XmlElement> isWanted) {
    return read(networks, name)
        .flatMap(XmlElement::parse)
        .map(root -> root.first("network").orElse(root))
        .filter(isWanted)
        .flatMap(network -> network.first("bridge"))
        .map(bridge -> bridge.attribute("name"));
  }

  /** The name of the guest whose pid file names a process, if there is one. */
  public static Optional<String> guestOf(Path guests, int pid) {
    return names(guests, PID_SUFFIX).stream().filter(name -> hasPid(guests, name, pid)).findFirst();
  }

  /** Whether the pid file of a guest names this process. The file may be stale. */
  public static boolean hasPid(Path guests, String name, int pid) {
    return text(guests, name + PID_SUFFIX, size -> size <= MAX_PID_BYTES)
        .filter(text -> text.strip().equals(Integer.toString(pid)))
        .isPresent();
  }

  /** When the file for a name was written; empty if it is missing. */
  public static Optional<Instant> written(Path directory, String name) {
    return changed(directory, name + SUFFIX);
  }

  /** When a file or a subdirectory with any name was changed; empty if it is missing. */
  public static Optional<Instant> changed(Path directory, String file) {
    return inDirectoryOf(directory, file, OpenDirectory::find).map(DirectoryEntry::modified);
  }
}

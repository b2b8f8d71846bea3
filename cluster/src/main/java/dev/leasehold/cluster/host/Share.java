// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster.host;

import dev.leasehold.cluster.config.LeaseholdConfig;
import dev.leasehold.cluster.naming.DiskFacts;
import dev.leasehold.cluster.naming.LocalDisks;
import dev.leasehold.cluster.naming.Sharing;
import dev.leasehold.linux.Mounts;
import dev.leasehold.linux.Mounts.Mount;
import dev.leasehold.linux.OpenDirectory;
import dev.leasehold.storage.Reason;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.InvalidPathException;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.nio.file.attribute.BasicFileAttributes;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashSet;
import java.util.List;
import java.util.Locale;
import java.util.Optional;
import java.util.PriorityQueue;
import java.util.Queue;
import java.util.Set;
import java.util.function.Predicate;

/**
 * The shared file system around a directory, as far as this host has mounted or exports it. A share
 * may have millions of files, so a search is limited, and looks at the likely places first.
 *
 * <p>The methods block for as long as the storage hangs.
 */
public final class Share {
  private static final Duration SEARCH_TIME = Duration.ofSeconds(5);

  /** The most names that a search keeps of one directory, and for later visits. */
  private static final int MAX_NAMES = 20_000;

  /** The most names that a search reads of one directory. */
  private static final int MAX_LISTED = 200_000;

  /** The directories in which file servers show snapshots and deleted files. */
  private static final Set<String> FORMER_FILES =
      Set.of(
          ".snap",
          ".snaps",
          ".snapshot",
          ".snapshots",
          ".zfs",
          "#recycle",
          "#snapshot",
          "@Recently-Snapshot",
          "@Recycle");

  /** Where a search begins: the directory, those above it, and the other mounts of the share. */
  private final List<Path> starts;

  /** The mount points of this host, which a search does not cross. */
  private final Set<String> mountPoints = new HashSet<>();

  /**
   * A file or a directory of the share.
   *
   * @param names the content of a directory that this host may read; otherwise empty
   */
  public record Entry(String path, boolean isLink, List<String> names) {}

  /**
   * The result of a search.
   *
   * @param isCutShort whether the search has reached a limit before it found anything
   */
  public record Search(Optional<Entry> found, boolean isCutShort) {}

  /** A path that is yet to be visited. Paths with a lower cost are visited first. */
  private record Pending(Path path, int cost) {}

  private Share(List<Path> starts, Mounts mounts) {
    this.starts = starts;
    mounts.byId().values().forEach(mount -> mountPoints.add(mount.point()));
  }

  /**
   * Returns the share of a directory, which need not exist yet. The result is empty if nothing
   * suggests that other hosts see the directory.
   *
   * @param root the parent of {@code /etc} and {@code /proc}
   */
  public static Optional<Share> around(Path root, String directory) throws IOException {
    Path existing = Path.of(directory);
    while (!Files.isDirectory(existing)) {
      existing = existing.resolve("..").normalize();
    }
    Path real = existing.toRealPath();
    Mounts mounts = Mounts.below(root);
    Optional<Mount> mount = mounts.above(real.toString());
    if (mount.isEmpty()) {
      return Optional.empty();
    }
    List<Path> tops =
        isShared(mount.get())
            ? mounts.byId().values().stream()
                .filter(other -> isSameShare(mount.get(), other))
                .filter(other -> mounts.at(other.point()).equals(Optional.of(other)))
                .map(other -> Path.of(other.point()))
                .toList()
            : List.copyOf(LocalDisks.exportsOf(real, new DiskFacts(root)));
    List<Path> starts = new ArrayList<>();
    for (Path above = real; above != null; above = above.getParent()) {
      if (tops.stream().anyMatch(above::startsWith)) {
        starts.add(above);
      }
    }
    starts.addAll(tops);
    return starts.isEmpty() ? Optional.empty() : Optional.of(new Share(starts, mounts));
  }

  /** A type such as FUSE may be shared, unless it is that of the host's own root. */
  private static boolean isShared(Mount mount) {
    return switch (Sharing.of(mount.type())) {
      case SHARED -> true;
      case UNKNOWN -> !mount.point().equals("/");
      case LOCAL -> false;
    };
  }

  /** Two mounts of one export have different device numbers if their options differ. */
  private static boolean isSameShare(Mount one, Mount other) {
    return one.device().equals(other.device())
        || isPartOf(one.source(), other.source())
        || isPartOf(other.source(), one.source());
  }

  /** Whether a source of the form {@code SERVER:/PATH} is another source, or lies below it. */
  private static boolean isPartOf(String source, String other) {
    return other.contains(":/") && (source + "/").startsWith(other.replaceFirst("/*$", "/"));
  }

  /**
   * Finds an entry. The search follows no link, and skips what this host may not read.
   *
   * @throws IOException if the storage fails
   */
  public Search find(Predicate<Entry> isWanted) throws IOException {
    return find(isWanted, SEARCH_TIME);
  }

  Search find(Predicate<Entry> isWanted, Duration limit) throws IOException {
    long end = System.nanoTime() + limit.toNanos();
    Queue<Pending> queue = new PriorityQueue<>(Comparator.comparingInt(Pending::cost));
    starts.stream().distinct().forEach(start -> queue.add(new Pending(start, 0)));
    boolean isCutShort = false;
    while (!queue.isEmpty() && System.nanoTime() - end < 0) {
      Pending next = queue.remove();
      Entry entry = read(next.path());
      if (isWanted.test(entry)) {
        return new Search(Optional.of(entry), false);
      }
      List<String> names = likelyFirst(entry.names());
      // Even a full queue takes the likeliest names of each directory.
      int room = Math.min(names.size(), Math.max(MAX_NAMES - queue.size(), 16));
      isCutShort |= room < names.size() || entry.names().size() >= MAX_NAMES;
      for (int rank = 0; rank < room; rank++) {
        // The cost grows with the rank, so that one huge directory does not use up the time.
        int cost = next.cost() + Integer.SIZE - Integer.numberOfLeadingZeros(rank + 1);
        child(next.path(), names.get(rank)).ifPresent(it -> queue.add(new Pending(it, cost)));
      }
    }
    return new Search(Optional.empty(), isCutShort || !queue.isEmpty());
  }

  private Optional<Path> child(Path directory, String name) {
    try {
      Path child = directory.resolve(name);
      boolean isSkipped =
          FORMER_FILES.contains(name)
              || starts.contains(child)
              || mountPoints.contains(child.toString());
      return isSkipped ? Optional.empty() : Optional.of(child);
    } catch (InvalidPathException e) {
      return Optional.empty(); // The name is in another character set.
    }
  }

  /** Puts the usual names of lease directories first, and names with an extension last. */
  private static List<String> likelyFirst(List<String> names) {
    List<String> usual = new ArrayList<>();
    List<String> plain = new ArrayList<>();
    List<String> others = new ArrayList<>();
    for (String name : names) {
      (name.lastIndexOf('.') > 0 ? others : isUsual(name) ? usual : plain).add(name);
    }
    usual.addAll(plain);
    usual.addAll(others);
    return usual;
  }

  private static boolean isUsual(String name) {
    String lower = name.toLowerCase(Locale.ROOT);
    return lower.contains("lease")
        || lower.contains("lock")
        || name.equals(LeaseholdConfig.LOCKSPACE);
  }

  /** Beyond the limit, a huge directory keeps only the usual names. */
  private static boolean keep(String name, List<String> names) {
    return names.size() < (isUsual(name) ? 2 * MAX_NAMES : MAX_NAMES) && names.add(name);
  }

  private static Entry read(Path path) throws IOException {
    List<String> names = new ArrayList<>();
    try {
      BasicFileAttributes file =
          Files.readAttributes(path, BasicFileAttributes.class, LinkOption.NOFOLLOW_LINKS);
      if (!file.isDirectory()) {
        return new Entry(path.toString(), file.isSymbolicLink(), List.of());
      }
      // If the server squashes root, perhaps only the owner may read the directory.
      try (OpenDirectory directory = OpenDirectory.onStorage(path).asOwner()) {
        var _ = directory.names(name -> keep(name, names), MAX_LISTED);
      }
    } catch (IOException e) {
      if (Reason.isNoAnswer(e)) {
        throw e;
      }
      // The entry is gone, closed to this host, or a directory whose first names must do.
    }
    return new Entry(path.toString(), false, names);
  }

  /**
   * Creates an empty file, and its directory if that is missing.
   *
   * @return removes the file
   */
  public Mark mark(String directory, String name) throws IOException {
    Path path = Path.of(directory);
    OpenDirectory.createWithParents(path).close();
    try (OpenDirectory open = OpenDirectory.onStorage(path)) {
      open.create(name, 0644).close();
    }
    return () -> {
      try (OpenDirectory open = OpenDirectory.onStorage(path)) {
        boolean _ = open.remove(name);
      } catch (IOException e) {
        // Whoever finds the file is told to remove it.
      }
    };
  }

  /** A file of {@link #mark}. */
  public interface Mark extends AutoCloseable {
    @Override
    void close();
  }
}

// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.local;

import dev.leasehold.console.TimedFileAccess;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Optional;

/** Finds the daemon's path of a store that a command line names through symbolic links. */
final class StoreLinks {
  /** The most links that are followed in one path, because links may form a loop. */
  private static final int MAX_STEPS = 100;

  private StoreLinks() {}

  /**
   * Returns the store to which a path leads, or else that path without links. Links that lie
   * outside the storage are followed without touching the storage.
   *
   * @param store the path of the daemon's store, if it has one
   * @return empty if the path lies on storage that does not answer
   */
  static Optional<String> storeAt(String path, Optional<String> store) {
    Optional<String> real =
        TimedFileAccess.call(() -> Optional.of(follow(path, store)), Optional.empty());
    if (real.isEmpty() || store.equals(real)) {
      return real;
    }
    // The daemon's own path of the store may have a link, too.
    return TimedFileAccess.call(() -> store.filter(it -> follow(it, real).equals(real.get())), real)
        .or(() -> real);
  }

  /** Follows one link after the other, and stops as soon as the path is the goal. */
  private static String follow(String start, Optional<String> goal) {
    Path path = Path.of(start);
    for (int step = 0; step < MAX_STEPS && !goal.equals(Optional.of(path.toString())); step++) {
      Optional<Path> next = resolveFirstIndirection(path);
      if (next.isEmpty()) {
        break;
      }
      path = next.get();
    }
    return path.toString();
  }

  /** Resolves the first link, "." or ".." of an absolute path; empty if the path has none. */
  private static Optional<Path> resolveFirstIndirection(Path path) {
    Path directory = Path.of("/");
    int count = path.getNameCount();
    for (int i = 0; i < count; i++) {
      Path next = directory.resolve(path.getName(i));
      Path rest = i + 1 < count ? path.subpath(i + 1, count) : Path.of("");
      if (!next.equals(next.normalize())) {
        return Optional.of(next.normalize().resolve(rest));
      }
      try {
        return Optional.of(directory.resolve(Files.readSymbolicLink(next)).resolve(rest));
      } catch (IOException e) {
        directory = next; // This name is no link.
      }
    }
    return Optional.empty();
  }
}

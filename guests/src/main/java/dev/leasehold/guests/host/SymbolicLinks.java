// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.guests.host;

import dev.leasehold.cluster.naming.Sharing;
import dev.leasehold.guests.domain.Domain;
import dev.leasehold.guests.record.PathLinks;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.InvalidPathException;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.function.IntPredicate;
import java.util.stream.Stream;

/**
 * Finds the {@link PathLinks} of a guest's paths on this host. The methods block for as long as the
 * storage of the paths does.
 */
public final class SymbolicLinks {
  private static final Path ROOT = Path.of("/");

  /** The most links that the kernel follows in one path. */
  private static final int MOST_LINKS = 40;

  private SymbolicLinks() {}

  /**
   * The links of all paths of a definition. A path that is known keeps the links that it had, so a
   * link that is planted under a running guest never gets into its record.
   *
   * @param leases the lease directory
   */
  public static List<PathLinks> of(Domain domain, List<PathLinks> known, Path leases) {
    return domain.paths().stream()
        .map(path -> find(path, known).orElseGet(() -> trace(path, leases)))
        .toList();
  }

  /**
   * Like {@link #of}, for a guest that runs. QEMU's user can add any path to its status file, so a
   * link that he has made is not recorded.
   */
  public static List<PathLinks> ofRunning(
      Domain domain, List<PathLinks> known, Path leases, Optional<QemuUser> user) {
    IntPredicate isRecorded = owner -> user.filter(it -> it.uid() == owner).isEmpty();
    return domain.paths().stream()
        .map(path -> find(path, known).orElseGet(() -> trace(path, leases, isRecorded)))
        .toList();
  }

  /**
   * Like {@link #of}, for a guest whose start this host has not seen. Its paths may have been
   * changed since that start, so only the links that are known count.
   */
  public static List<PathLinks> onlyKnown(Domain domain, List<PathLinks> known) {
    return domain.paths().stream()
        .map(path -> find(path, known).orElseGet(() -> new PathLinks(path, List.of())))
        .toList();
  }

  /**
   * Why a failover must not start a definition; empty if each of its paths has no links, or exactly
   * the recorded ones.
   */
  public static Optional<String> refusal(Domain domain, List<PathLinks> recorded, Path leases) {
    return domain.paths().stream()
        .map(path -> trace(path, leases))
        .filter(now -> !now.links().isEmpty() && !recorded.contains(now))
        .findFirst()
        .map(
            now ->
                ("%s leads through a link that the guest is not known to have been started with"
                        + " (%s); if that link is right, start the guest by hand, else find out who"
                        + " has made it")
                    .formatted(now.path(), String.join(", ", now.links())));
  }

  /** The links in a path that do not belong to root, in the form of {@link PathLinks#links}. */
  static List<String> notRootsIn(String path) {
    return trace(path, ROOT, owner -> owner != 0).links();
  }

  private static Optional<PathLinks> find(String path, List<PathLinks> known) {
    return known.stream().filter(it -> it.path().equals(path)).findFirst();
  }

  private static PathLinks trace(String path, Path leases) {
    return trace(path, leases, _ -> true);
  }

  /**
   * Follows the links in a path.
   *
   * @param isListed says by the user id of its owner whether a link is listed
   */
  private static PathLinks trace(String path, Path leases, IntPredicate isListed) {
    List<String> links = new ArrayList<>();
    try {
      List<Path> rest = namesOf(Path.of(path));
      Path reached = ROOT; // This path has no links, so ".." in it can be resolved as text.
      for (int followed = 0; !rest.isEmpty() && followed < MOST_LINKS; ) {
        Path next = reached.resolve(rest.removeFirst()).normalize();
        if (Files.isSymbolicLink(next)) {
          Path target = Files.readSymbolicLink(next);
          int owner = (int) Files.getAttribute(next, "unix:uid", LinkOption.NOFOLLOW_LINKS);
          if (isListed.test(owner) && (owner != 0 || !isHostsOwn(reached, leases))) {
            links.add(next + " -> " + target);
          }
          rest.addAll(0, namesOf(target));
          reached = target.isAbsolute() ? ROOT : reached;
          followed++;
        } else if (Files.notExists(next)) {
          break; // The kernel stops here too, however long the rest of the path is.
        } else {
          reached = next;
        }
      }
    } catch (IOException e) {
      links.add("a link that cannot be read");
    } catch (InvalidPathException e) {
      // The text only looks like a path.
    }
    return new PathLinks(path, links);
  }

  private static List<Path> namesOf(Path path) {
    List<Path> names = new ArrayList<>();
    path.forEach(names::add);
    return names;
  }

  /**
   * Whether only this host's root can have made a link of root's in a directory. The file system of
   * the leases counts as shared whatever its type, because this host may be its file server.
   */
  private static boolean isHostsOwn(Path directory, Path leases) throws IOException {
    return Stream.of("/dev", "/proc", "/sys").anyMatch(directory::startsWith)
        || (Sharing.ofFile(directory.toString()) == Sharing.LOCAL
            && (isOfTheSystem(directory)
                || !Files.getAttribute(directory, "unix:dev")
                    .equals(Files.getAttribute(leases, "unix:dev"))));
  }

  /**
   * Whether a directory belongs to the operating system. Such directories have links like {@code
   * /usr/bin/kvm}, and only root can write them.
   */
  private static boolean isOfTheSystem(Path directory) {
    return Stream.of("/usr", "/etc").anyMatch(directory::startsWith)
        || List.of(ROOT, Path.of("/var")).contains(directory);
  }
}

// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.guests.host;

import dev.leasehold.cluster.naming.LocalDisks;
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
import java.util.OptionalInt;
import java.util.function.BiPredicate;
import java.util.function.Predicate;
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
   * Like {@link #of}, for a guest that runs. A link that QEMU's user has put in the place of a new
   * disk is not recorded.
   */
  public static List<PathLinks> ofRunning(
      Domain domain, List<PathLinks> known, Path leases, OptionalInt user) {
    BiPredicate<Path, Integer> isRecorded = (_, owner) -> !user.equals(OptionalInt.of(owner));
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
   * Says why a start that no person has typed must not open the paths of a definition. A recorded
   * path must have no links, or exactly the recorded ones. Any other path may have links that give
   * their maker nothing of this host.
   */
  public static Optional<String> refusal(Domain domain, List<PathLinks> recorded, Path leases) {
    return refusal(of(domain, List.of(), leases), recorded, leases, QemuUid.ofThisHost());
  }

  static Optional<String> refusal(
      List<PathLinks> found, List<PathLinks> recorded, Path leases, OptionalInt qemu) {
    return found.stream()
        .filter(now -> !now.links().isEmpty() && !recorded.contains(now))
        .filter(
            now ->
                find(now.path(), recorded).isPresent()
                    || !trace(
                            now.path(),
                            leases,
                            (link, owner) -> isHarmless(link, owner, now.path(), leases, qemu))
                        .equals(now))
        .findFirst()
        .map(
            now ->
                "%s leads through a link that the guest is not known to have been started with (%s); if that link is right, start the guest by hand, else find out who has made it"
                    .formatted(now.path(), String.join(", ", now.links())));
  }

  /**
   * Whether a link in a path gives its maker nothing. That holds on the host's own disks and within
   * one share, unless a confined QEMU may have put the link in the place of a file.
   */
  private static boolean isHarmless(
      Path link, int owner, String path, Path leases, OptionalInt qemu) {
    Path directory = link.resolveSibling(".").normalize();
    try {
      if (qemu.equals(OptionalInt.of(owner))
          && (!Files.isDirectory(link) || Files.isDirectory(Path.of(path)))) {
        return false;
      }
      return isHostsOwn(directory, leases)
          || (Sharing.ofFile(directory.toString()) == Sharing.SHARED
              && isSameFileSystem(directory, Path.of(path)));
    } catch (IOException e) {
      return false;
    }
  }

  private static boolean isSameFileSystem(Path one, Path other) throws IOException {
    return Files.getAttribute(one, "unix:dev").equals(Files.getAttribute(other, "unix:dev"));
  }

  /** Whether a file lies where no writer of shared storage reaches it. A device may be on a SAN. */
  static boolean isOnOwnDisk(String file, Path leases) {
    Predicate<Path> isForeign =
        place -> {
          try {
            return place.startsWith("/dev") || !isHostsOwn(place, leases);
          } catch (IOException e) {
            return true;
          }
        };
    return endOf(file, isForeign).filter(isForeign.negate()).isPresent();
  }

  /** Whether a path leads onto shared storage, and stays there by its text. */
  static boolean isShared(String file) {
    Predicate<Path> isShare = place -> Sharing.ofFile(place.toString()) == Sharing.SHARED;
    return endOf(file, isShare).filter(isShare).isPresent();
  }

  /** Whether two files lie in one directory that this host exports. */
  static boolean areInOneExport(String file, String other) {
    Optional<Path> export =
        endOf(file, SymbolicLinks::isExported).filter(SymbolicLinks::isExported);
    return export.isPresent() && export.equals(endOf(other, SymbolicLinks::isExported));
  }

  /**
   * Whether this host exports a path. The answer is always no on a host that exports its root
   * directory.
   */
  private static boolean isExported(Path place) {
    return LocalDisks.isExported(place.toString()) && !LocalDisks.isExported("/");
  }

  /**
   * Follows a path to its file, or to its first foreign directory. Nothing below that directory is
   * looked at, because a file server can show Leasehold a link that libvirt does not see.
   *
   * @return empty if ".." leaves that directory again, or if the path leads through /proc, which
   *     differs for each process
   */
  private static Optional<Path> endOf(String file, Predicate<Path> isForeign) {
    List<Path> rest = namesOf(pathOf(file));
    Path reached = ROOT;
    try {
      for (int followed = 0; !rest.isEmpty(); ) {
        Path next = reached.resolve(rest.removeFirst()).normalize();
        if (!file.startsWith("/") || next.startsWith("/proc") || followed > MOST_LINKS) {
          return Optional.empty();
        }
        if (Files.isSymbolicLink(next)) {
          Path target = Files.readSymbolicLink(next);
          rest.addAll(0, namesOf(target));
          reached = target.isAbsolute() ? ROOT : reached;
          followed++;
        } else if (isForeign.test(next)) {
          Path below = rest.stream().reduce(Path.of(""), Path::resolve).normalize();
          return Optional.of(next).filter(_ -> !below.startsWith(".."));
        } else {
          reached = next;
        }
      }
      return Optional.of(reached);
    } catch (IOException e) {
      return Optional.empty();
    }
  }

  /** Resolves the links in a path, as far as the daemon can. */
  static Path withoutLinks(String path) {
    try {
      return pathOf(path).toRealPath();
    } catch (IOException e) {
      // The file server denies root the access, or the daemon does not see the file.
      return pathOf(path).normalize();
    }
  }

  /** A text that this locale cannot encode stands for a path that leads to no image. */
  static Path pathOf(String text) {
    try {
      return Path.of(text);
    } catch (InvalidPathException e) {
      return Path.of("/proc/self");
    }
  }

  private static Optional<PathLinks> find(String path, List<PathLinks> known) {
    return known.stream().filter(it -> it.path().equals(path)).findFirst();
  }

  private static PathLinks trace(String path, Path leases) {
    return trace(path, leases, (_, _) -> true);
  }

  /**
   * Follows the links in a path.
   *
   * @param isListed says by its path and the user id of its owner whether a link is listed
   */
  private static PathLinks trace(String path, Path leases, BiPredicate<Path, Integer> isListed) {
    List<String> links = new ArrayList<>();
    try {
      List<Path> rest = namesOf(Path.of(path));
      Path reached = ROOT; // This path has no links, so ".." in it can be resolved as text.
      for (int followed = 0; !rest.isEmpty() && followed < MOST_LINKS; ) {
        Path next = reached.resolve(rest.removeFirst()).normalize();
        if (Files.isSymbolicLink(next)) {
          Path target = Files.readSymbolicLink(next);
          int owner = (int) Files.getAttribute(next, "unix:uid", LinkOption.NOFOLLOW_LINKS);
          if (isListed.test(next, owner) && (owner != 0 || !isHostsOwn(reached, leases))) {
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
                || (!isSameFileSystem(directory, leases) && !isExported(directory))));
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

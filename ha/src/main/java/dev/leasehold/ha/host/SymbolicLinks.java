// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.host;

import dev.leasehold.cluster.naming.DiskFacts;
import dev.leasehold.cluster.naming.LocalDisks;
import dev.leasehold.cluster.naming.Sharing;
import dev.leasehold.ha.record.PathLinks;
import dev.leasehold.libvirt.ImageHeader;
import dev.leasehold.libvirt.QemuUid;
import dev.leasehold.libvirt.domain.Domain;
import dev.leasehold.libvirt.domain.DomainXml.Image;
import dev.leasehold.linux.Mounts;
import dev.leasehold.linux.Mounts.Mount;
import dev.leasehold.linux.PathWalk;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.InvalidPathException;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.Set;
import java.util.function.BiPredicate;
import java.util.function.Predicate;
import java.util.stream.Stream;

/**
 * Finds the {@link PathLinks} of a guest's paths on this host. The methods block for as long as the
 * storage of the paths does.
 */
record SymbolicLinks(Path leases, DiskFacts facts) {
  private static final Path ROOT = Path.of("/");

  /** The root directory as the host sees it, without the private directories of the daemon. */
  static final String HOST_ROOT = "/proc/1/root";

  /** The most links that the kernel follows in one path. */
  private static final int MAX_LINKS = 40;

  /** The length in bytes from which system calls refuse a path. */
  private static final int PATH_MAX = 4096;

  private static final String UNREADABLE = "a link that cannot be read";

  /** The directories with the host's own files. No mount above or below them counts as a share. */
  private static final List<Path> HOST_DIRECTORIES =
      Stream.of(
              "/dev",
              "/etc",
              "/home",
              "/proc",
              "/root",
              "/run",
              "/sys",
              "/usr",
              "/var/lib/libvirt/qemu")
          .map(Path::of)
          .toList();

  /** Examines the real host, whose lease directory is given. */
  SymbolicLinks(Path leases) {
    this(leases, new DiskFacts());
  }

  /**
   * The links of all paths of a definition. A path that is known keeps the links that it had, so a
   * link that is planted under a running guest never gets into its record.
   */
  List<PathLinks> of(Domain domain, List<PathLinks> known) {
    return domain.paths().stream()
        .map(path -> find(path, known).orElseGet(() -> trace(path)))
        .toList();
  }

  /** The links of the backing files and data files of a chain. */
  List<PathLinks> below(List<Image> chain) {
    return ImageHeader.filesBelow(chain)
        .map(Image::name)
        .filter(name -> name.startsWith("/"))
        .map(this::trace)
        .toList();
  }

  /**
   * Like {@link #of}, for a guest that runs. A link that QEMU's user has put in the place of a new
   * disk is not recorded.
   */
  List<PathLinks> ofRunning(Domain domain, List<PathLinks> known, OptionalInt user) {
    BiPredicate<Path, Integer> isRecorded = (_, owner) -> !user.equals(OptionalInt.of(owner));
    return domain.paths().stream()
        .map(path -> find(path, known).orElseGet(() -> trace(path, isRecorded)))
        .toList();
  }

  /**
   * Like {@link #of}, for a guest whose start this host has not seen. Its paths may have been
   * changed since that start, so only the links that are known count.
   */
  static List<PathLinks> onlyKnown(Domain domain, List<PathLinks> known) {
    return domain.paths().stream()
        .map(path -> find(path, known).orElseGet(() -> new PathLinks(path, List.of())))
        .toList();
  }

  /**
   * Says why a new process must not open its paths, whoever has started it. A path may have the
   * recorded links, or links that give their maker nothing of this host.
   */
  Optional<String> refusalOfStart(
      List<PathLinks> found, List<PathLinks> recorded, OptionalInt qemu) {
    List<PathLinks> harmful =
        found.stream()
            .filter(it -> !it.links().isEmpty() && !isAllowed(it, Optional.empty(), qemu))
            .toList();
    return refusal(harmful, recorded, qemu);
  }

  /**
   * Says why a guest must not be started as it ran, as in a failover. A recorded path must have no
   * links, or exactly the recorded ones, apart from links of root's within an export. Any other
   * path may have links that give their maker nothing of this host.
   */
  Optional<String> refusal(Domain domain, List<PathLinks> recorded) throws IOException {
    return refusal(of(domain, List.of()), recorded, QemuUid.ofThisHost());
  }

  Optional<String> refusal(List<PathLinks> found, List<PathLinks> recorded, OptionalInt qemu) {
    return found.stream()
        .filter(now -> !now.links().isEmpty() && !recorded.contains(now))
        .filter(now -> !isAllowed(now, find(now.path(), recorded), qemu))
        .findFirst()
        .map(now ->
            ("%s leads through a link that the guest is not known to have been started with"
                    + " (%s), and the guest would get the file behind it. If you have made that"
                    + " link, put the real path into the guest's definition; else put the"
                    + " original file back, and find out who has made the link")
                .formatted(now.path(), String.join(", ", now.links())));
  }

  /**
   * Whether a path may have links that its record lacks. A record may lack root's links in this
   * host's exports.
   */
  private boolean isAllowed(PathLinks now, Optional<PathLinks> recorded, OptionalInt qemu) {
    BiPredicate<Path, Integer> needsNoRecord =
        (link, owner) ->
            (recorded.isEmpty() || (PathWalk.isRootOrSelf(owner) && isExported(directoryOf(link))))
                && isHarmless(link, owner, now.path(), qemu);
    List<String> others = new ArrayList<>(now.links());
    others.removeAll(
        trace(now.path(), needsNoRecord).links().stream()
            .filter(it -> !it.equals(UNREADABLE))
            .toList());
    return others.isEmpty() || recorded.filter(it -> it.links().equals(others)).isPresent();
  }

  /**
   * Whether a link in a path gives its maker nothing. That holds on the host's own disks, and if
   * the path ends at a file that the maker has anyway. It does not hold if a confined QEMU may have
   * put the link in the place of a file.
   */
  private boolean isHarmless(Path link, int owner, String path, OptionalInt qemu) {
    if (qemu.equals(OptionalInt.of(owner))
        && (!Files.isDirectory(link) || Files.isDirectory(Path.of(path)))) {
      return false;
    }
    Path directory = directoryOf(link);
    try {
      Optional<Path> end = endOf(path, _ -> false);
      return isHostPrivate(directory) || (end.isPresent() && mayLead(directory, end.get()));
    } catch (IOException e) {
      return false;
    }
  }

  /** Whether every writer of shared storage who reaches a directory also reaches a file. */
  private boolean mayLead(Path directory, Path file) throws IOException {
    if (isOnMountOf(file.toString(), directory.toString())) {
      return true;
    }
    Sharing sharing = Sharing.ofFile(directory.toString());
    if (sharing != Sharing.LOCAL) {
      return sharing == Sharing.SHARED && isSameFileSystem(directory, file);
    }
    Set<Path> exports = LocalDisks.exportsOf(directory, facts);
    if (!exports.isEmpty()) {
      return isSameFileSystem(directory, file)
          && LocalDisks.exportsOf(file, facts).containsAll(exports);
    }
    // The directory is on the file system of the leases. Unless their export is known, an unknown
    // file server may export any part of that file system.
    return LocalDisks.isInListedExport(leases, facts)
        || (file.startsWith(directory) && isSameFileSystem(directory, file));
  }

  private static Path directoryOf(Path link) {
    return link.resolveSibling(".").normalize();
  }

  private static boolean isSameFileSystem(Path one, Path other) throws IOException {
    return Files.getAttribute(one, "unix:dev").equals(Files.getAttribute(other, "unix:dev"));
  }

  /** Whether a file lies where no writer of shared storage reaches it. A device may be on a SAN. */
  boolean isOnOwnDisk(String file) {
    if (isInHiddenTmp(file)) {
      return true;
    }
    return endOf(file, this::isForeign).filter(it -> !isForeign(it)).isPresent();
  }

  /** Whether a writer of shared storage may decide what this host sees at a path. */
  private boolean isForeign(Path place) {
    try {
      return place.startsWith("/dev") || !isHostPrivate(place);
    } catch (IOException e) {
      return true;
    }
  }

  /**
   * Whether a file lies on the file system of the host's /tmp or /var/tmp. The daemon sees those
   * only through process 1, because systemd gives it private directories.
   */
  private static boolean isInHiddenTmp(String file) {
    Path path = pathOf(file);
    Optional<String> tmp = Stream.of("/tmp", "/var/tmp").filter(path::startsWith).findFirst();
    try {
      return tmp.isPresent()
          && Files.notExists(path)
          && isSameFileSystem(Path.of(HOST_ROOT + file), Path.of(HOST_ROOT + tmp.get()));
    } catch (IOException e) {
      return false;
    }
  }

  /**
   * Whether each writer of an image has a file anyway, because both are on the same storage. The
   * links that this daemon sees on that storage can only make the answer "no", because a file
   * server can show it links that libvirt does not see.
   */
  boolean isOnStorageOf(String file, String image) {
    return isOnServerOf(file, image) || isOnMountOf(file, image) || isInExportsOf(file, image);
  }

  /** Whether a file and an image are on one shared file system, or come from one NFS server. */
  private boolean isOnServerOf(String file, String image) {
    Optional<String> server = mountOf(image).flatMap(SymbolicLinks::serverOf);
    return server.isPresent() && mountOf(file).flatMap(SymbolicLinks::serverOf).equals(server);
  }

  private static Optional<String> serverOf(Mount mount) {
    if (Sharing.of(mount.type()) != Sharing.SHARED) {
      return Optional.empty();
    }
    Optional<String> address = mount.isNfs() ? mount.option("addr") : Optional.empty();
    return Optional.of(address.orElse(mount.device()));
  }

  /**
   * Whether a file lies on the mount of an image, and that mount has nothing of the host itself.
   * Such a mount counts as one share even if its type does not say so, as with CIFS or FUSE. The
   * host's own exports have their own rule, {@link #isInExportsOf}.
   */
  private boolean isOnMountOf(String file, String image) {
    Optional<Mount> mount = mountOf(image);
    if (mount.isEmpty() || !exportsOf(image).isEmpty()) {
      return false;
    }
    Path point = Path.of(mount.get().point());
    return HOST_DIRECTORIES.stream().noneMatch(it -> it.startsWith(point) || point.startsWith(it))
        && mountOf(file).equals(mount);
  }

  /**
   * Whether this host exports an image, and each of those exports has a file too. The writer of an
   * inner export may have no access to the outer one.
   */
  private boolean isInExportsOf(String file, String image) {
    Set<Path> exports = exportsOf(image);
    Predicate<Path> isInAll = place -> LocalDisks.exportsOf(place, facts).containsAll(exports);
    return !exports.isEmpty() && endOf(file, isInAll).filter(isInAll).isPresent();
  }

  /** Returns this host's exports that have a file, wherever a link in one of them leads. */
  private Set<Path> exportsOf(String file) {
    return withoutOwnLinks(file).map(it -> LocalDisks.exportsByText(it, facts)).orElse(Set.of());
  }

  /** Returns the mount of a file; empty if libvirt may reach another mount by that path. */
  private Optional<Mount> mountOf(String file) {
    Optional<String> path = withoutOwnLinks(file).map(Path::toString);
    if (path.isEmpty()) {
      return Optional.empty();
    }
    Mounts mounts = Mounts.below(facts.root());
    Optional<Mount> mount = mounts.above(path.get());
    if (mount.isEmpty() || !mounts.above(withoutLinks(path.get()).toString()).equals(mount)) {
      return Optional.empty();
    }
    // libvirt drops control characters from the paths in a status file. So ".." may undo another
    // name than it seems to, and the real path may end in a mount within the share.
    boolean goesUp = namesOf(pathOf(file)).contains(Path.of(".."));
    return goesUp && hasOtherStorageWithin(mount.get(), mounts) ? Optional.empty() : mount;
  }

  private static boolean hasOtherStorageWithin(Mount outer, Mounts mounts) {
    Optional<String> server = serverOf(outer);
    return mounts.byId().values().stream()
        .filter(it -> it.point().startsWith(outer.point() + "/"))
        .anyMatch(it -> server.isEmpty() || !serverOf(it).equals(server));
  }

  /** Resolves the links on the host's own disks, and takes the rest of a path by its text. */
  private Optional<Path> withoutOwnLinks(String file) {
    return walk(file, this::isForeign).map(it -> it.place().resolve(it.rest()));
  }

  private boolean isExported(Path place) {
    return !LocalDisks.exportsOf(place, facts).isEmpty();
  }

  /**
   * Where a {@link #walk} has ended.
   *
   * @param rest the remainder of the path below that place, without "." and ".."
   */
  private record WalkEnd(Path place, Path rest) {}

  private static Optional<Path> endOf(String file, Predicate<Path> isForeign) {
    return walk(file, isForeign).map(WalkEnd::place);
  }

  /**
   * Follows a path to its file, or to its first foreign directory. Nothing below that directory is
   * looked at, because a file server can show Leasehold a link that libvirt does not see.
   *
   * @return empty if ".." leaves that directory again, if a part of the path cannot be examined, or
   *     if the path leads through /proc, which differs for each process
   */
  private static Optional<WalkEnd> walk(String file, Predicate<Path> isForeign) {
    List<Path> rest = namesOf(pathOf(file));
    Path reached = ROOT;
    try {
      for (int followed = 0; !rest.isEmpty(); ) {
        Path next = reached.resolve(rest.removeFirst()).normalize();
        if (!file.startsWith("/") || next.startsWith("/proc") || followed > MAX_LINKS) {
          return Optional.empty();
        }
        if (PathWalk.isLink(next)) {
          Path target = Files.readSymbolicLink(next);
          rest.addAll(0, namesOf(target));
          reached = target.isAbsolute() ? ROOT : reached;
          followed++;
        } else if (isForeign.test(next)) {
          Path below = rest.stream().reduce(Path.of(""), Path::resolve).normalize();
          return below.startsWith("..") ? Optional.empty() : Optional.of(new WalkEnd(next, below));
        } else {
          reached = next;
        }
      }
      return Optional.of(new WalkEnd(reached, Path.of("")));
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

  private PathLinks trace(String path) {
    return trace(path, (_, _) -> true);
  }

  /**
   * Follows the links in a path.
   *
   * @param isListed says by its path and the user id of its owner whether a link is listed
   */
  private PathLinks trace(String path, BiPredicate<Path, Integer> isListed) {
    List<String> links = new ArrayList<>();
    try {
      List<Path> rest = namesOf(Path.of(path));
      Path reached = ROOT; // This path has no links, so ".." in it can be resolved as text.
      for (int followed = 0; !rest.isEmpty() && followed < MAX_LINKS; ) {
        Path next = reached.resolve(rest.removeFirst()).normalize();
        if (Files.isSymbolicLink(next)) {
          Path target = Files.readSymbolicLink(next);
          int owner = (int) Files.getAttribute(next, "unix:uid", LinkOption.NOFOLLOW_LINKS);
          if (isListed.test(next, owner) && (owner != 0 || !isHostPrivate(reached))) {
            links.add(next + " -> " + target);
          }
          rest.addAll(0, namesOf(target));
          reached = target.isAbsolute() ? ROOT : reached;
          followed++;
        } else if (next.toString().getBytes(StandardCharsets.UTF_8).length >= PATH_MAX
            && followed > 0) {
          throw new IOException("the kernel may follow a link that is too deep to be named");
        } else if (Files.notExists(next)) {
          break; // The kernel stops here too, however long the rest of the path is.
        } else {
          reached = next;
        }
      }
    } catch (IOException e) {
      links.add(UNREADABLE);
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
  private boolean isHostPrivate(Path directory) throws IOException {
    if (Stream.of("/dev", "/proc", "/sys").anyMatch(directory::startsWith)) {
      return true;
    }
    if (Sharing.ofFile(directory.toString()) != Sharing.LOCAL) {
      // The root file system may be of a type that is not known.
      return isSystemDirectory(directory) && isSameFileSystem(directory, ROOT);
    }
    return !isExported(directory)
        && (isSystemDirectory(directory) || !isSameFileSystem(directory, leases));
  }

  /**
   * Whether a directory belongs to the operating system. Such directories have links like {@code
   * /usr/bin/kvm}, and only root can write them.
   */
  private static boolean isSystemDirectory(Path directory) {
    return Stream.of("/usr", "/etc").anyMatch(directory::startsWith)
        || List.of(ROOT, Path.of("/var")).contains(directory);
  }
}

// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.guests.host;

import dev.leasehold.cluster.config.ConfigFiles;
import dev.leasehold.guests.domain.ImageRights;
import dev.leasehold.guests.domain.ImageRights.Right;
import dev.leasehold.guests.domain.LibvirtFiles;
import dev.leasehold.linux.PathWalk;
import dev.leasehold.linux.ProcFile;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.InvalidPathException;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Stream;

/**
 * The user who owns libvirt's directory of status files, and his access to a guest's images. He can
 * forge a status file, and after a restart libvirt repeats the forgery in its calls. But he cannot
 * forge the owner of a file, which libvirt changes when it gives an image to a guest.
 *
 * <p>This class changes nothing, and opens no image. Its methods block for as long as the storage
 * of the images does.
 *
 * @param uid his user id
 */
public record QemuUser(int uid) {
  private static final Path SELF = Path.of("/proc/self");

  /** The directory that libvirt gives to QEMU's user for what outlasts a boot. */
  private static final Path HOME = Path.of("/var/lib/libvirt/qemu");

  /** The most descriptors of a process that are examined. A process can have millions. */
  private static final int MOST_DESCRIPTORS = 20_000;

  /** A longer path is ignored, which limits the memory that the open files of a process take. */
  private static final int LONGEST_PATH = 1024;

  private static final int OWNER_READS = 0400;
  private static final int OWNER_WRITES = 0200;
  private static final int TYPE = 0170000;
  private static final int REGULAR_FILE = 0100000;
  private static final int BLOCK_DEVICE = 0060000;

  /**
   * Returns the owner of one of the directories that libvirt gives to QEMU's user. The result is
   * empty if that is root or the daemon's own user, as where QEMU runs as root. Nobody else can
   * forge a file there then.
   */
  public static Optional<QemuUser> owning(Path directory) throws IOException {
    int owner = (int) Files.getAttribute(directory, "unix:uid");
    return PathWalk.isRootOrSelf(owner) ? Optional.empty() : Optional.of(new QemuUser(owner));
  }

  /**
   * Like {@link #owning}, for the directory with snapshots and UEFI variables, which outlasts a
   * boot.
   */
  public static Optional<QemuUser> ofThisHost() throws IOException {
    return Files.exists(HOME) ? owning(HOME) : Optional.empty();
  }

  /**
   * Fails if QEMU's user may have planted a link in libvirt's directories that a start of this
   * guest would follow. libvirt creates files and directories there under names that he can guess,
   * follows a link of that name, and gives him what it finds. A process of his that is still alive
   * can plant the link after this check, so only AppArmor or SELinux rule that out (SECURITY.md).
   *
   * <p>Of the paths that a definition names, only those in the persistent definition on this host
   * are checked. {@link PathLinks#refusal} checks those in the guest's record.
   *
   * @param guest the name of the guest
   */
  public static void requireNoPlantedLink(String guest) throws IOException {
    requireNoPlantedLink(Optional.of(guest));
  }

  /** Like {@link #requireNoPlantedLink(String)}, for the start of any guest. */
  public static void requireNoPlantedLink() throws IOException {
    requireNoPlantedLink(Optional.empty());
  }

  private static void requireNoPlantedLink(Optional<String> guest) throws IOException {
    Optional<QemuUser> user = ofThisHost();
    if (user.isPresent()) {
      new PlantedLinks(user.get(), guest, () -> definedPaths(guest))
          .requireNone(HOME, ConfigFiles.RUNNING_GUESTS);
    }
  }

  private static List<String> definedPaths(Optional<String> guest) {
    return guest.map(List::of).orElseGet(() -> LibvirtFiles.names(GuestFiles.DEFINITIONS)).stream()
        .flatMap(name -> GuestFiles.definitionOf(name).stream())
        .flatMap(domain -> domain.paths().stream())
        .toList();
  }

  /** The rights to the images of a guest that need not run, and so has no image open. */
  public ImageRights rights() {
    return path -> owns(Path.of("/"), uid, path) ? Right.OWNERSHIP : Right.USE;
  }

  /** The rights to the images of a running guest, whose process must have each of them open. */
  public Running of(int pid) {
    return new Running(ProcFile.of(pid));
  }

  /** The process that a status file names. It may be any process. Not thread-safe. */
  public final class Running implements ImageRights {
    private final Path process;

    /** Whether the process may write to each file that it has open. It is read when needed. */
    private Optional<Map<Path, Boolean>> open = Optional.empty();

    private Running(Path process) {
      this.process = process;
    }

    @Override
    public Right to(String path) {
      if (!openFiles().containsKey(withoutLinks(path))) {
        return Right.NONE;
      }
      // libvirt gives QEMU a /dev of its own, and changes the owner of a device only there.
      int user = ProcFile.id(process, "Uid:", ProcFile.EFFECTIVE).orElse(uid);
      return owns(process.resolve("root"), user, path) && seesRealFiles()
          ? Right.OWNERSHIP
          : Right.USE;
    }

    /** Whether the process has an image open that it could also write to. */
    public boolean hasWritable(String path) {
      return openFiles().getOrDefault(withoutLinks(path), false) || to(path) == Right.OWNERSHIP;
    }

    /**
     * The real paths of the files that the process has open for writing; none unless it runs as
     * QEMU's user. Does not touch the storage of those files.
     */
    List<String> writtenFiles() {
      boolean isHis = ProcFile.id(process, "Uid:", ProcFile.EFFECTIVE).orElse(0) == uid;
      return openFiles().entrySet().stream()
          .filter(it -> isHis && it.getValue() && it.getKey().isAbsolute())
          .map(it -> it.getKey().toString())
          .sorted()
          .toList();
    }

    private Map<Path, Boolean> openFiles() {
      if (open.isEmpty()) {
        Map<Path, Boolean> files = new HashMap<>();
        try (Stream<Path> descriptors = Files.list(process.resolve("fd"))) {
          descriptors.limit(MOST_DESCRIPTORS).forEach(it -> note(it, files));
        } catch (IOException | UncheckedIOException e) {
          // The process has ended.
        }
        open = Optional.of(seesRealFiles() ? files : Map.of());
      }
      return open.orElseThrow();
    }

    /**
     * Adds the file behind a descriptor to the map. The permissions of its link in /proc show the
     * access mode. A descriptor with O_PATH is ignored, because opening one needs no right to the
     * file.
     */
    private void note(Path descriptor, Map<Path, Boolean> files) {
      try {
        Path file = Files.readSymbolicLink(descriptor);
        int mode = (int) Files.getAttribute(descriptor, "unix:mode", LinkOption.NOFOLLOW_LINKS);
        if ((mode & (OWNER_READS | OWNER_WRITES)) != 0
            && file.toString().length() <= LONGEST_PATH) {
          files.merge(file, (mode & OWNER_WRITES) != 0, Boolean::logicalOr);
        }
      } catch (IOException e) {
        // The descriptor was closed meanwhile.
      }
    }

    /**
     * Whether the process is in this user namespace. In another one it can give any file any path,
     * and it cannot come back. So ask this after the question that depends on it.
     */
    private boolean seesRealFiles() {
      try {
        return Files.readSymbolicLink(process.resolve("ns/user"))
            .equals(Files.readSymbolicLink(SELF.resolve("ns/user")));
      } catch (IOException e) {
        return !Files.exists(SELF.resolve("ns/user")); // A kernel need not have such namespaces.
      }
    }
  }

  /**
   * Whether an image belongs to this user or to the guest's own user. {@link PathLinks} sees to it
   * that its path still leads there at a restart.
   *
   * @param root the root directory of the process whose view counts
   */
  private boolean owns(Path root, int guestsUser, String path) {
    try {
      // This fails in the host's /tmp, where the daemon would not see a link at the restart either.
      Path real = pathOf(path).toRealPath();
      Map<String, Object> file =
          Files.readAttributes(
              root.resolve(Path.of("/").relativize(real)),
              "unix:uid,mode",
              LinkOption.NOFOLLOW_LINKS);
      int owner = number(file, "uid");
      int type = number(file, "mode") & TYPE;
      return owner != 0
          && (owner == uid || owner == guestsUser)
          && (type == REGULAR_FILE || type == BLOCK_DEVICE)
          && !leadsThroughProc(path);
    } catch (IOException e) {
      return false; // The image is missing, or the file server denies root the access.
    }
  }

  private static int number(Map<String, Object> attributes, String name) {
    return attributes.get(name) instanceof Integer number ? number : 0;
  }

  /** A path through /proc, such as /dev/fd/3, leads somewhere else for each process. */
  static boolean leadsThroughProc(String path) {
    return Stream.iterate(pathOf(path), it -> it.getParent() != null, Path::getParent)
        .anyMatch(it -> withoutLinks(it.toString()).startsWith("/proc"));
  }

  /** Resolves the links in a path, as far as the daemon can. */
  static Path withoutLinks(String path) {
    try {
      return pathOf(path).toRealPath();
    } catch (IOException e) {
      // The file server denies root the access, or the file is in the host's /tmp, which the
      // daemon does not see.
      return pathOf(path).normalize();
    }
  }

  /** A text that this locale cannot encode stands for a path that leads to no image. */
  static Path pathOf(String text) {
    try {
      return Path.of(text);
    } catch (InvalidPathException e) {
      return SELF;
    }
  }
}

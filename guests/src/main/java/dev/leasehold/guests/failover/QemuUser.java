// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.guests.failover;

import dev.leasehold.cluster.config.ConfigFiles;
import dev.leasehold.guests.domain.ImageRights;
import dev.leasehold.guests.domain.ImageRights.Right;
import dev.leasehold.linux.OpenDirectory;
import dev.leasehold.linux.ProcFile;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.AccessDeniedException;
import java.nio.file.Files;
import java.nio.file.InvalidPathException;
import java.nio.file.LinkOption;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.HashMap;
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

  /** How far below its directories libvirt creates files, as in channel/target/domain-1-web. */
  private static final int LINK_DEPTH = 3;

  /** A start is refused if a directory that is searched for links has more entries. */
  private static final int MOST_ENTRIES = 20_000;

  /** The most descriptors of a process that are examined. A process can have millions. */
  private static final int MOST_DESCRIPTORS = 20_000;

  /** A longer path is ignored, which limits the memory that the open files of a process take. */
  private static final int LONGEST_PATH = 1024;

  private static final int OWNER_READS = 0400;
  private static final int OWNER_WRITES = 0200;
  private static final int TYPE = 0170000;
  private static final int REGULAR_FILE = 0100000;
  private static final int LINK = 0120000;
  private static final int BLOCK_DEVICE = 0060000;

  /**
   * Returns the owner of one of the directories that libvirt gives to QEMU's user. The result is
   * empty if that is root or the daemon's own user, as where QEMU runs as root. Nobody else can
   * forge a file there then.
   */
  public static Optional<QemuUser> owning(Path directory) throws IOException {
    int owner = (int) Files.getAttribute(directory, "unix:uid");
    boolean isRoot = owner == 0 || ProcFile.id(SELF, "Uid:", ProcFile.EFFECTIVE).orElse(0) == owner;
    return isRoot ? Optional.empty() : Optional.of(new QemuUser(owner));
  }

  /**
   * Like {@link #owning}, for the directory with snapshots and UEFI variables, which outlasts a
   * boot.
   */
  public static Optional<QemuUser> ofThisHost() throws IOException {
    return Files.exists(HOME) ? owning(HOME) : Optional.empty();
  }

  /**
   * Fails if QEMU's user has planted a link in libvirt's directories. At a start libvirt creates
   * files and directories there under names that he can guess, follows a link of that name, and
   * gives him what it finds. A process of his that is still alive can plant the link after this
   * check, so only AppArmor or SELinux rule that out (SECURITY.md).
   */
  public static void requireNoPlantedLink() throws IOException {
    if (ofThisHost().isPresent()) {
      requireNoPlantedLink(HOME, LINK_DEPTH);
      requireNoPlantedLink(ConfigFiles.RUNNING_GUESTS, LINK_DEPTH);
    }
  }

  static void requireNoPlantedLink(Path directory, int depth) throws IOException {
    try (OpenDirectory open = OpenDirectory.open(directory)) {
      requireNoPlantedLink(open, depth);
    } catch (NoSuchFileException e) {
      // libvirt has not run since the boot.
    }
  }

  private static void requireNoPlantedLink(OpenDirectory directory, int depth) throws IOException {
    for (String name : directory.names(_ -> true, MOST_ENTRIES)) {
      Optional<OpenDirectory.DirectoryEntry> entry = directory.find(name);
      if (entry.filter(it -> (it.mode() & TYPE) == LINK && it.uid() != 0).isPresent()) {
        throw new IOException(
            ("%s is a symbolic link that root has not made, and libvirt may follow it at a start;"
                 + " find out who has made it, and remove it, or give it to root with \"chown -h\"")
                .formatted(directory.path().resolve(name)));
      }
      if (depth > 1 && entry.filter(OpenDirectory.DirectoryEntry::isDirectory).isPresent()) {
        try (OpenDirectory child = directory.child(name)) {
          requireNoPlantedLink(child, depth - 1);
        } catch (NoSuchFileException | AccessDeniedException e) {
          // A guest has just ended, or this is a file server on which root can follow no link.
        }
      }
    }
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
  private static boolean leadsThroughProc(String path) {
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

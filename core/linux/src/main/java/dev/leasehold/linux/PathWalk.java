// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.linux;

import dev.leasehold.linux.ffi.AccountCalls;
import dev.leasehold.linux.ffi.Errno;
import dev.leasehold.linux.ffi.FileSystemCalls;
import dev.leasehold.linux.ffi.OpenFlags;
import dev.leasehold.linux.ffi.ScopedFd;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.FileSystemException;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.nio.file.attribute.BasicFileAttributes;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.stream.Stream;

/**
 * Opens a storage directory safely as root. Anyone who can write to a directory on the path can put
 * a symbolic link there at any moment. Root would then create a file in {@code /etc}, and might
 * give it to that very user. So a link that others can replace may lead only to shared storage, or
 * to a directory of the one user who can replace it.
 *
 * <p>The kernel follows no link and no "..": a path that has one is opened name by name. To compare
 * paths afterwards would prove nothing: through {@code /proc/PID/root} a user can lead the walk
 * into a private mount namespace, in which any directory has any path.
 */
public final class PathWalk {
  private static final int MAX_LINKS = 40;
  private static final int MAX_PATH_LENGTH = 4096;
  private static final int OTHERS_WRITE = 0022;
  private static final int STICKY = 01000;

  /**
   * A pseudo user id that stands for the members of a group and for other machines. No file has
   * this owner.
   */
  private static final int ANYBODY = -1;

  /** The type of {@code /proc}, by statfs(2). Each process decides where its links there lead. */
  private static final long PROC = 0x9fa0;

  /** The types of file systems on which another machine can forge root's links, by statfs(2). */
  private static final Set<Long> SHARED =
      Set.of(
          0x6969L, // NFS
          0x00c36400L, // CephFS
          0x65735546L, // FUSE, such as GlusterFS
          0x01161970L, // GFS2
          0x7461636fL, // OCFS2
          0xff534d42L, // CIFS
          0xfe534d42L, // SMB2
          0x0bd00bd0L, // Lustre
          0x47504653L, // GPFS
          0x19830326L, // BeeGFS
          0x01021997L); // 9p

  /** A directory that is held open, and its name in the directory above. */
  private record Step(String name, int fd) {
    Path handle() {
      return ScopedFd.handleOf(fd);
    }
  }

  /** The directories from "/" down to the one that the walk has reached. */
  private final List<Step> steps = new ArrayList<>();

  /** The users other than root who could have replaced a link that was followed. */
  private final Set<Integer> leaders = new HashSet<>();

  /** Whether a link must also belong to root, or to the user of this process. */
  private final boolean wantsRootsLinks;

  private PathWalk(boolean wantsRootsLinks) {
    this.wantsRootsLinks = wantsRootsLinks;
  }

  /**
   * Opens a directory with {@code O_PATH}. Blocks for as long as its storage does.
   *
   * @return the descriptor, or the negative errno
   * @throws IOException if another user may have redirected root to that directory
   */
  public static int open(String directory) throws IOException {
    return open(directory, new PathWalk(false));
  }

  /** Like {@link #open}, but also refuses every link that another user has made. */
  static int openByRootsLinks(String directory) throws IOException {
    return open(directory, new PathWalk(true));
  }

  private static int open(String directory, PathWalk walk) throws IOException {
    // Most paths have neither a link nor "..", and then one system call does the whole walk.
    if (directory.startsWith("/") && !directory.contains("..")) {
      int flags = OpenFlags.PATH | OpenFlags.DIRECTORY | OpenFlags.CLOSE_ON_EXEC;
      int fd = FileSystemCalls.openWithoutLinks(directory, flags);
      if (fd >= 0) {
        return fd;
      }
    }
    try {
      int result = walk.follow(directory);
      if (result < 0) {
        return result;
      }
      if (!walk.mayEndHere(directory)) {
        throw new FileSystemException(
            directory,
            null,
            "%s leads to %s through a link that others than root can replace; name that directory itself"
                .formatted(directory, walk.reached()));
      }
      return walk.steps.removeLast().fd();
    } finally {
      walk.backTo(0);
    }
  }

  private int follow(String directory) throws IOException {
    List<String> rest = new ArrayList<>(namesOf(Path.of(directory).toAbsolutePath()));
    int result = enter("", "/");
    int links = 0;
    while (result >= 0 && !rest.isEmpty()) {
      String name = rest.removeFirst();
      if (name.equals("..")) {
        backTo(Math.max(1, steps.size() - 1));
        continue;
      }
      Path next = steps.getLast().handle().resolve(name);
      result = enter(name, next.toString());
      if (result == -Errno.ENOTDIR && Files.isSymbolicLink(next)) {
        noteWhoCanReplace(name);
        Path target = wantsRootsLinks ? targetOfRootsLink(next) : Files.readSymbolicLink(next);
        backTo(target.isAbsolute() ? 1 : steps.size());
        rest.addAll(0, namesOf(target));
        result = ++links > MAX_LINKS ? -Errno.ELOOP : 0;
      }
    }
    return result;
  }

  /** Takes the owner and the target from one descriptor, because the link may be swapped. */
  private static Path targetOfRootsLink(Path link) throws IOException {
    int flags = OpenFlags.PATH | OpenFlags.NO_FOLLOW | OpenFlags.CLOSE_ON_EXEC;
    try (ScopedFd fd =
        new ScopedFd(
            Errno.check(FileSystemCalls.open(link.toString(), flags, 0), "a link is gone"))) {
      if (!isRootOrSelf((int) Files.getAttribute(fd.handle(), "unix:uid"))) {
        throw new IOException(link.getFileName() + " is a link that root has not made");
      }
      byte[] target = new byte[MAX_PATH_LENGTH];
      int length =
          Errno.check(FileSystemCalls.readLink(fd.number(), target), "a link was replaced");
      return Path.of(new String(target, 0, length, StandardCharsets.UTF_8));
    }
  }

  /** Whether a user is root or the user of this process, and so can do all that the process can. */
  public static boolean isRootOrSelf(int uid) {
    return uid == 0 || uid == AccountCalls.effectiveUser();
  }

  /**
   * Whether a path is a symbolic link. Unlike {@link Files#isSymbolicLink}, this method fails if
   * the path cannot be examined. A missing file is no link.
   */
  public static boolean isLink(Path path) throws IOException {
    try {
      return Files.readAttributes(path, BasicFileAttributes.class, LinkOption.NOFOLLOW_LINKS)
          .isSymbolicLink();
    } catch (NoSuchFileException e) {
      return false;
    }
  }

  private static List<String> namesOf(Path path) {
    return Stream.of(path.toString().split("/", -1))
        .filter(name -> !name.isEmpty() && !name.equals("."))
        .toList();
  }

  private int enter(String name, String path) {
    int flags =
        OpenFlags.PATH | OpenFlags.DIRECTORY | OpenFlags.NO_FOLLOW | OpenFlags.CLOSE_ON_EXEC;
    int fd = FileSystemCalls.open(path, flags, 0);
    if (fd >= 0) {
      steps.add(new Step(name, fd));
    }
    return fd;
  }

  private void backTo(int depth) {
    while (steps.size() > depth) {
      FileSystemCalls.close(steps.removeLast().fd());
    }
  }

  /**
   * Records the users who can replace a link. A user who can replace a directory above the link can
   * also replace the link.
   */
  private void noteWhoCanReplace(String link) throws IOException {
    for (int i = 0; i < steps.size(); i++) {
      Step step = steps.get(i);
      long type = FileSystemCalls.fileSystemType(step.fd());
      int mode = (int) Files.getAttribute(step.handle(), "unix:mode");
      leaders.add((int) Files.getAttribute(step.handle(), "unix:uid"));
      if (type < 0 || type == PROC || SHARED.contains(type)) {
        leaders.add(ANYBODY);
      } else if ((mode & OTHERS_WRITE) != 0 && (mode & STICKY) == 0) {
        leaders.add(ANYBODY);
      } else if ((mode & OTHERS_WRITE) != 0) {
        Path below = step.handle().resolve(i + 1 < steps.size() ? steps.get(i + 1).name() : link);
        leaders.add((int) Files.getAttribute(below, "unix:uid", LinkOption.NOFOLLOW_LINKS));
      }
    }
    leaders.remove(0);
  }

  private boolean mayEndHere(String directory) throws IOException {
    if (leaders.isEmpty()) {
      return true;
    }
    Step last = steps.getLast();
    boolean isHarmless =
        leaders.equals(Set.of((int) Files.getAttribute(last.handle(), "unix:uid")))
            || SHARED.contains(FileSystemCalls.fileSystemType(last.fd()));
    // The kernel must allow the links as well. It does not on a mount with nosymfollow.
    return isHarmless && Files.isSameFile(Path.of(directory), last.handle());
  }

  private String reached() {
    return "/" + String.join("/", steps.stream().skip(1).map(Step::name).toList());
  }
}

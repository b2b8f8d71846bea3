// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.linux.io;

import dev.leasehold.linux.Mounts;
import dev.leasehold.linux.ffi.Errno;
import dev.leasehold.linux.ffi.FileSystemCalls;
import dev.leasehold.linux.ffi.OpenFlags;
import dev.leasehold.storage.Reason;
import dev.leasehold.storage.StorageException;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;

/**
 * The directory in which a file is to be created, held open. Whoever can write a directory on the
 * way can put a link there at any moment. Root would then create a file in {@code /etc}, and might
 * give it to that very user. So root creates a file in one of its own directories only if nobody
 * else can have led it there.
 */
final class TargetDirectory implements AutoCloseable {
  private static final int MOST_LINKS = 40;
  private static final int OTHERS_WRITE = 0022;
  private static final int STICKY = 01000;

  private final String prefix;
  private final int fd;

  private TargetDirectory(String prefix, int fd) {
    this.prefix = prefix;
    this.fd = fd;
  }

  /** Opens the directory of a file. Work that has another user's rights just goes by the path. */
  static TargetDirectory of(String file) throws StorageException {
    if (!Opener.mayOpenMore()) {
      return new TargetDirectory(file.substring(0, file.lastIndexOf('/') + 1), -1);
    }
    String named = LinuxStorage.directory(file);
    int flags = OpenFlags.PATH | OpenFlags.DIRECTORY | OpenFlags.CLOSE_ON_EXEC;
    int fd = FileSystemCalls.open(named, flags, 0);
    if (fd < 0) {
      throw Publisher.notCreated(file, -fd);
    }
    Path handle = Path.of("/proc/self/fd/" + fd);
    String why;
    try {
      Path real = Files.readSymbolicLink(handle);
      if (real.equals(Path.of(named))
          || (int) Files.getAttribute(handle, "unix:uid") != 0
          || real.equals(withOwnLinksResolved(Path.of(named)))
          || isOnNfs(real)) {
        return new TargetDirectory(handle + "/", fd);
      }
      why =
          "%s leads to %s through a link that others than root can replace; name that directory itself"
              .formatted(named, real);
    } catch (IOException e) {
      why = Reason.of(e);
    }
    FileSystemCalls.close(fd);
    throw Words.of(Errno.EPERM, file, "is not created: " + why);
  }

  /** Resolves a path for as long as only this host's root can change it, and appends the rest. */
  private static Path withOwnLinksResolved(Path path) throws IOException {
    Path done = Path.of("/");
    Path rest = path.toAbsolutePath();
    for (int links = 0; rest.getNameCount() > 0 && links < MOST_LINKS; ) {
      Path next = done.resolve(rest.getName(0));
      int mode = (int) Files.getAttribute(done, "unix:mode");
      if (((mode & OTHERS_WRITE) != 0 && (mode & STICKY) == 0)
          || (int) Files.getAttribute(next, "unix:uid", LinkOption.NOFOLLOW_LINKS) != 0
          || isOnNfs(done)) {
        break;
      }
      String after = rest.getNameCount() == 1 ? "" : "" + rest.subpath(1, rest.getNameCount());
      if (Files.isSymbolicLink(next)) {
        Path target = Files.readSymbolicLink(next);
        done = target.isAbsolute() ? Path.of("/") : done;
        rest = Path.of("/" + target, after);
        links++;
      } else {
        done = next.normalize();
        rest = Path.of("/", after);
      }
    }
    // A ".." in the rest is kept: whoever moves a directory decides where that leads.
    for (Path name : rest) {
      done = name.toString().equals(".") ? done : done.resolve(name);
    }
    return done;
  }

  /** A file server, and any machine whose root it does not squash, can forge root's links. */
  private static boolean isOnNfs(Path directory) {
    return Mounts.own().above(directory.toString()).filter(Mounts.Mount::isNfs).isPresent();
  }

  /** A path that leads to a name in this directory, until it is closed. */
  String at(String name) {
    return prefix + name;
  }

  @Override
  public void close() {
    if (fd >= 0) {
      FileSystemCalls.close(fd);
    }
  }
}

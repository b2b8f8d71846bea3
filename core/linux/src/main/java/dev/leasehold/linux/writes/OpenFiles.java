// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.linux.writes;

import dev.leasehold.linux.Mounts;
import dev.leasehold.linux.Mounts.Mount;
import dev.leasehold.linux.Target;
import dev.leasehold.linux.Target.Device;
import dev.leasehold.linux.ffi.OpenFlags;
import java.io.IOException;
import java.io.InputStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.DirectoryIteratorException;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.IntStream;
import java.util.zip.CRC32C;

/**
 * The files that a process can write to, according to /proc/PID/fd, fdinfo and mountinfo. None of
 * these touches the storage, so they can be read while it hangs.
 *
 * @param files by the number of the descriptor
 * @param fileSystems that the process sees, {@code major:minor}
 * @param asynchronous whether the process uses io_uring, whose requests may outlive it
 * @param complete whether the list is complete; the process may have more files, descriptors or
 *     mounts than are read
 */
record OpenFiles(
    Map<Integer, OpenFile> files, Set<String> fileSystems, boolean asynchronous, boolean complete) {

  /** The types of file systems that only this host writes to. Any other type may be shared. */
  private static final Set<String> LOCAL =
      Set.of(
          """
          autofs bcachefs bpf btrfs cgroup cgroup2 configfs debugfs devpts devtmpfs ecryptfs \
          efivarfs erofs exfat ext2 ext3 ext4 f2fs fusectl hugetlbfs iso9660 jfs mqueue msdos \
          nilfs2 nsfs ntfs ntfs3 overlay proc pstore ramfs reiserfs rootfs securityfs selinuxfs \
          squashfs sysfs tmpfs tracefs udf vfat xfs zfs\
          """
              .split(" ", -1));

  /** At most this many descriptors are examined for each file that is wanted. */
  private static final int DESCRIPTORS = 16;

  /**
   * The most bytes read of mountinfo: a process can create as many mounts of its own as it likes.
   */
  private static final int MOUNT_BYTES = 2 << 20;

  /** The most characters in the paths of all files together. One path can have 4096. */
  private static final int PATH_CHARACTERS = 2 << 20;

  /**
   * The most bytes read of fdinfo, which has the wanted fields first, and then every lock on the
   * file.
   */
  private static final int INFO_BYTES = 1024;

  private static final int ACCESS_MODE = 3;

  /** The link of a socket's descriptor is {@code socket:[INODE]}. */
  private static final String SOCKET = "socket:[";

  /**
   * Scans one process repeatedly. Its mount table is read only when the descriptors through which
   * it can write have changed, because any local user can make each reading take minutes.
   * Thread-safe.
   */
  static final class Scanner {
    private final Path proc;
    private final int max;
    private volatile Optional<Result> last = Optional.empty();

    private volatile Set<Long> sockets = Set.of();

    /** What a scan has found, and the checksum of the descriptors that it has seen. */
    private record Result(OpenFiles found, long checksum) {}

    /** Takes a descriptor that is open for writing, and returns whether more are wanted. */
    @FunctionalInterface
    private interface Visitor {
      boolean visit(int number, String path, List<String> info) throws IOException;
    }

    /** The result of one pass over the descriptors. */
    private record Pass(long checksum, boolean asynchronous, boolean complete) {}

    /**
     * @param max the most files to report
     */
    Scanner(Path proc, int max) {
      this.proc = proc;
      this.max = max;
    }

    /**
     * Scans the open files of the process.
     *
     * @throws IOException if that is not permitted, or the process has ended
     */
    OpenFiles scan() throws IOException {
      Optional<Result> before = last;
      long checksum = pass((_, _, _) -> true).checksum();
      if (before.isPresent() && before.get().checksum() == checksum) {
        return before.get().found();
      }
      List<String> mountinfo = Mounts.lines(proc.resolve("mountinfo"), MOUNT_BYTES);
      boolean hasAllMounts = mountinfo.stream().mapToInt(String::length).sum() < MOUNT_BYTES;
      Mounts mounts = Mounts.parse(mountinfo);
      Map<Integer, OpenFile> files = new HashMap<>();
      AtomicInteger characters = new AtomicInteger();
      Pass pass =
          pass((number, path, info) -> {
            Optional<OpenFile> file = inspect(proc, number, path, info, mounts);
            if (file.isPresent()) {
              if (files.size() == max || characters.get() > PATH_CHARACTERS) {
                return false;
              }
              files.put(number, file.get());
              characters.addAndGet(path.length());
            }
            return true;
          });
      OpenFiles found =
          new OpenFiles(
              files, mounts.devices(), pass.asynchronous(), hasAllMounts && pass.complete());
      // A file that was opened meanwhile may be on a mount that the table did not have yet.
      boolean isLasting = found.complete() && pass.checksum() == checksum;
      last = isLasting ? Optional.of(new Result(found, checksum)) : Optional.empty();
      return found;
    }

    /** The inodes of the sockets that the process had open at the last scan. */
    Set<Long> sockets() {
      return sockets;
    }

    private Pass pass(Visitor visitor) throws IOException {
      Set<Long> inodes = new HashSet<>();
      CRC32C checksum = new CRC32C();
      boolean asynchronous = false;
      boolean complete = true;
      int seen = 0;
      try (DirectoryStream<Path> descriptors = Files.newDirectoryStream(proc.resolve("fd"))) {
        for (Path descriptor : descriptors) {
          if (!complete || seen++ == max * DESCRIPTORS) {
            complete = false;
            break;
          }
          try {
            String target = Files.readSymbolicLink(descriptor).toString();
            asynchronous |= target.contains("io_uring");
            if (target.startsWith(SOCKET)) {
              inodes.add(Long.parseLong(target, SOCKET.length(), target.length() - 1, 10));
            }
            if (target.startsWith("/") && !target.startsWith("/dev/null")) {
              int number = Integer.parseInt(descriptor.getFileName().toString());
              List<String> info = info(proc, number);
              if ((flags(info) & ACCESS_MODE) != 0) {
                complete = visitor.visit(number, target, info);
                add(
                    checksum,
                    number,
                    target,
                    flags(info),
                    value(info, "mnt_id:"),
                    value(info, "ino:"));
              }
            }
          } catch (NoSuchFileException e) {
            // The descriptor was closed meanwhile.
          }
        }
      } catch (DirectoryIteratorException e) {
        throw e.getCause();
      }
      add(checksum, asynchronous, complete);
      sockets = inodes;
      return new Pass(checksum.getValue(), asynchronous, complete);
    }

    private static void add(CRC32C checksum, Object... facts) {
      checksum.update(Arrays.toString(facts).getBytes(StandardCharsets.UTF_8));
    }
  }

  /**
   * Looks up files by their paths, as this process sees them. May hang as long as their storage
   * does.
   */
  static OpenFiles named(List<String> paths) {
    Map<Integer, OpenFile> files = new HashMap<>();
    try {
      Mounts mounts = Mounts.parse(Mounts.lines(Path.of("/proc/self/mountinfo")));
      for (String path : paths) {
        named(path, mounts).ifPresent(file -> files.put(files.size(), file));
      }
      return new OpenFiles(files, mounts.devices(), true, true);
    } catch (IOException e) {
      return new OpenFiles(files, Set.of(), true, false);
    }
  }

  private static Optional<OpenFile> named(String name, Mounts mounts) throws IOException {
    String path = name;
    try {
      path = Path.of(name).toRealPath().toString();
      if (path.startsWith("/dev/")) {
        return blockDevice(Path.of(path))
            .map(device -> new OpenFile(name, Optional.empty(), device, false));
      }
    } catch (NoSuchFileException e) {
      return Optional.empty(); // No write can reach a file that has no name any more.
    } catch (IOException e) {
      // This process may not resolve the path, so use the name as it is.
    }
    String real = path;
    return mounts
        .above(real)
        .filter(mount -> !LOCAL.contains(mount.type()))
        .map(mount -> new OpenFile(real, Optional.of(mount), mount.device(), false));
  }

  /**
   * The numbers of all descriptors of this process that are on NFS, or are sockets in which a
   * descriptor waits, as {@link Writer} keeps its files. Touches no storage.
   */
  static int[] ownOnNfs() throws IOException {
    Path proc = Path.of("/proc/self");
    Mounts mounts = Mounts.own();
    IntStream.Builder numbers = IntStream.builder();
    try (DirectoryStream<Path> descriptors = Files.newDirectoryStream(proc.resolve("fd"))) {
      for (Path descriptor : descriptors) {
        int number = Integer.parseInt(descriptor.getFileName().toString());
        try {
          List<String> info = info(proc, number);
          if (mount(info, mounts).filter(Mount::isNfs).isPresent()
              || value(info, "scm_fds:").filter("1"::equals).isPresent()) {
            numbers.add(number);
          }
        } catch (IOException e) {
          // The descriptor was closed meanwhile.
        }
      }
    } catch (DirectoryIteratorException e) {
      throw e.getCause();
    }
    return numbers.build().toArray();
  }

  private static List<String> info(Path proc, int number) throws IOException {
    try (InputStream in = Files.newInputStream(proc.resolve("fdinfo/" + number))) {
      return new String(in.readNBytes(INFO_BYTES), StandardCharsets.US_ASCII).lines().toList();
    }
  }

  private static Optional<Mount> mount(List<String> info, Mounts mounts) {
    return mounts.get(Integer.parseInt(value(info, "mnt_id:").orElse("-1")));
  }

  private static int flags(List<String> info) {
    return Integer.parseInt(value(info, "flags:").orElse("0"), 8);
  }

  private static Optional<OpenFile> inspect(
      Path proc, int number, String path, List<String> info, Mounts mounts) throws IOException {
    boolean direct = (flags(info) & OpenFlags.DIRECT) != 0;
    Optional<Mount> mount = mount(info, mounts);
    if (mount.isPresent() && !LOCAL.contains(mount.get().type())) {
      return Optional.of(new OpenFile(path, mount, mount.get().device(), direct));
    }
    // Nodes of devices are on a file system in memory, which never hangs.
    return path.startsWith("/dev/")
        ? blockDevice(proc.resolve("fd/" + number))
            .map(device -> new OpenFile(path, Optional.empty(), device, direct))
        : Optional.empty();
  }

  private static Optional<String> value(List<String> info, String key) {
    return info.stream()
        .filter(line -> line.startsWith(key))
        .map(line -> line.substring(key.length()).strip())
        .findFirst();
  }

  private static Optional<String> blockDevice(Path path) throws IOException {
    return Target.of(path) instanceof Target.Block(Device device)
        ? Optional.of(device.toString())
        : Optional.empty();
  }

  /**
   * Whether this scan would list the file if the process had it open. After "umount -l" its mount
   * cannot be seen any more, though it is still written to.
   */
  boolean wouldShow(OpenFile file) {
    return file.mount().isEmpty() || fileSystems.contains(file.device());
  }
}

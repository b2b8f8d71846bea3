// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.console.disk;

import dev.leasehold.cluster.config.Nearest;
import dev.leasehold.cluster.naming.DiskFacts;
import dev.leasehold.console.ExitCode;
import dev.leasehold.console.Failure;
import dev.leasehold.console.Printable;
import dev.leasehold.linux.Target;
import dev.leasehold.storage.Reason;
import java.io.IOException;
import java.nio.file.AccessDeniedException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import java.util.stream.Stream;

/**
 * Finds the name from which a disk's lease is derived, and refuses names under which the lease
 * would not protect the disk.
 *
 * @param create whether a disk that does not exist is accepted
 */
record DiskNames(Identity identity, boolean create) {
  private static final DiskFacts FACTS = new DiskFacts();
  private static final Path DEVICES = Path.of("/dev");
  private static final Path MAPPER = Path.of("/dev/mapper");

  /**
   * Directories of names that differ between hosts, because they depend on a disk's port or on the
   * order in which disks were found.
   */
  private static final List<Path> OF_ONE_HOST =
      List.of(Path.of("/dev/disk/by-path"), Path.of("/dev/disk/by-diskseq"));

  private static final String SHARED =
      "\n"
          + "Some hosts know a disk only by its path, as those with sanlock do, so a"
          + " host that uses another path could write to the disk, too.\n";

  /** Returns the disk to which an absolute path leads. */
  Disk disk(String path, DiskMode mode) throws Failure {
    try {
      Optional<Target> target = target(path);
      String name = mode == DiskMode.READ_ONLY ? path : lease(path, target);
      return new Disk(name, mode, target.map(Disk::text));
    } catch (IOException e) {
      throw unseen(path, e);
    }
  }

  /**
   * Like {@link #disk}, for a relative path that was resolved against {@code directory}. If that
   * directory's path has no links, a detour that the user typed (such as "..") is resolved instead
   * of refused, because nobody knows the disk by that name.
   */
  Disk diskBelow(Path directory, String path, DiskMode mode) throws Failure {
    try {
      if (identity != Identity.ONLY || !directory.equals(directory.toRealPath())) {
        return disk(path, mode);
      }
      var _ = target(path); // throws if the disk is missing
      return disk(inRealDirectory(path), mode);
    } catch (IOException e) {
      throw unseen(path, e);
    }
  }

  /** The file or device at a path; empty if it is missing and the command may create it. */
  private Optional<Target> target(String path) throws IOException, Failure {
    try {
      return Optional.of(Target.of(Path.of(path)));
    } catch (NoSuchFileException e) {
      Path parent = Path.of(path).getParent();
      boolean canBeMade =
          !Files.isSymbolicLink(Path.of(path))
              && withoutEnding(path).isEmpty()
              && parent != null
              && Files.isDirectory(parent);
      if (create && canBeMade) {
        return Optional.empty();
      }
      throw new Failure(
          ExitCode.NO_INPUT, "disk " + Printable.line(path) + " does not exist" + advice(path), e);
    }
  }

  private String lease(String path, Optional<Target> target) throws IOException, Failure {
    Optional<Target.Block> block =
        target.filter(Target.Block.class::isInstance).map(Target.Block.class::cast);
    boolean device = block.isPresent();
    return switch (identity) {
      case PATH -> path;
      case CANONICAL -> device ? path : FACTS.canonical(path);
      case ONLY -> {
        if (device) {
          refuseChangingName(path, FACTS.multipathId(block.get().device()));
        } else {
          refuseDirectory(path);
          refuseOtherNames(path);
        }
        yield path;
      }
    };
  }

  /** The path and, if it differs, the path without symbolic links. */
  List<String> all(String path) {
    try {
      return Stream.of(path, FACTS.canonical(path)).distinct().toList();
    } catch (IOException e) {
      return List.of(path);
    }
  }

  private static String inRealDirectory(String path) throws IOException {
    Path given = Path.of(path);
    Path parent = given.getParent();
    Path name = given.getFileName();
    return parent == null || name == null || name.toString().equals("..")
        ? given.toRealPath().toString()
        : parent.toRealPath().resolve(name).toString();
  }

  private static void refuseDirectory(String path) throws Failure {
    if (Files.isDirectory(Path.of(path))) {
      throw new Failure(
          ExitCode.USAGE,
          ("%s is a directory, and its lease would protect none of the images in it\nGive --disk"
                  + " for each image; or, if the directory itself is the disk, add --identity"
                  + " path.")
              .formatted(Printable.line(path)));
    }
  }

  private void refuseOtherNames(String path) throws IOException, Failure {
    String real = FACTS.canonical(path);
    if (!real.equals(path)) {
      throw new Failure(
          ExitCode.USAGE,
          ("disk %s is also called %s%sUse that name on every host; or, if all of them and libvirt"
                  + " use the one that you gave, add --identity path.")
              .formatted(Printable.line(path), Printable.line(real), SHARED));
    }
    Path file = Path.of(path);
    if (Files.isRegularFile(file) && (int) Files.getAttribute(file, "unix:nlink") > 1) {
      throw new Failure(
          ExitCode.USAGE,
          ("disk %s has other names, too (hard links)%sRemove the others (\"find DIR -samefile %s\""
                  + " shows them); or, if nobody writes to the disk by them, add --identity path.")
              .formatted(
                  Printable.line(path),
                  SHARED,
                  Printable.line(String.valueOf(file.getFileName()))));
    }
  }

  /**
   * Refuses a device name that may change. Links below /dev are meant to be the same on all hosts,
   * but the device nodes directly in /dev have no fixed names.
   */
  private static void refuseChangingName(String path, Optional<String> multipathId) throws Failure {
    Path device = Path.of(path);
    boolean stays =
        device.startsWith(DEVICES)
            && device.normalize().toString().equals(path)
            && (!DEVICES.equals(device.getParent()) || Files.isSymbolicLink(device))
            && !isHostSpecific(device, multipathId);
    if (!stays) {
      throw new Failure(
          ExitCode.USAGE,
          ("disk %s may have another name on another host, or after a restart%sUse a"
                  + " name that stays, such as those in /dev/disk/by-id or /dev/VOLUME_GROUP; or,"
                  + " if this one is the same on all hosts, add --identity path.")
              .formatted(Printable.line(path), SHARED));
    }
  }

  /**
   * Whether another host may use this name for a different disk. By default multipath numbers the
   * disks (mpatha, mpathb) in the order in which each host finds them.
   */
  static boolean isHostSpecific(Path device, Optional<String> multipathId) {
    return OF_ONE_HOST.stream().anyMatch(device::startsWith)
        || (MAPPER.equals(device.getParent())
            && multipathId.filter(id -> !device.toString().contains(id)).isPresent());
  }

  /**
   * Returns the part of a path before its last colon, if such a file exists. The rest was then
   * probably meant as a mode.
   */
  private static Optional<String> withoutEnding(String path) {
    int colon = path.lastIndexOf(':');
    return colon > path.lastIndexOf('/') + 1 && Files.exists(Path.of(path.substring(0, colon)))
        ? Optional.of(path.substring(0, colon))
        : Optional.empty();
  }

  private static String advice(String path) {
    Optional<String> disk = withoutEnding(path);
    if (disk.isPresent()) {
      return (", but %s does\nLeave \"%s\" out for a disk that the command alone writes to; the"
              + " only endings are :shared and :ro.")
          .formatted(
              Printable.line(disk.get()), Printable.line(path.substring(disk.get().length())));
    }
    if (Files.isSymbolicLink(Path.of(path))) {
      return ": it is a symbolic link that leads to nothing\nName the disk itself, and check that"
          + " its storage is mounted.";
    }
    return neighbour(path).map(name -> "; did you mean " + Printable.line(name) + "?").orElse("")
        + "\n"
        + "Check its name, and that its storage is mounted. If the command creates the disk, add"
        + " --create; its directory must exist.";
  }

  private static Optional<String> neighbour(String path) {
    Path missing = Path.of(path);
    Path directory = missing.getParent();
    Path name = missing.getFileName();
    if (directory == null || name == null) {
      return Optional.empty();
    }
    try (Stream<Path> files = Files.list(directory)) {
      List<String> names = files.map(file -> String.valueOf(file.getFileName())).sorted().toList();
      return Nearest.of(name.toString(), names);
    } catch (IOException e) {
      return Optional.empty();
    }
  }

  static Failure unseen(String path, IOException e) {
    boolean denied = e instanceof AccessDeniedException;
    String remedy =
        denied
            ? "Run the command as a user who may use the disk."
            : "Check the path and its storage.";
    String message = Printable.line("disk " + path + " cannot be inspected: " + Reason.of(e));
    return new Failure(
        denied ? ExitCode.NO_PERMISSION : ExitCode.NO_INPUT, message + "\n" + remedy, e);
  }
}

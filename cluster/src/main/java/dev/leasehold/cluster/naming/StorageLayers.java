// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster.naming;

import dev.leasehold.cluster.fault.Problem;
import dev.leasehold.cluster.fault.Problem.Field;
import dev.leasehold.cluster.fault.ProblemKind;
import dev.leasehold.cluster.fault.Topic;
import dev.leasehold.linux.ProcFile;
import dev.leasehold.linux.SystemProgram;
import dev.leasehold.linux.Target;
import dev.leasehold.linux.Target.Device;
import java.io.IOException;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.InvalidPathException;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.regex.Pattern;

/**
 * Looks below a device or a cluster file system for block devices that hosts cannot safely share:
 * DRBD that can split, and RBD images with exclusive-lock. The search leads through partitions, the
 * device mapper, MD and loop devices. It ends at a local file system, which only one host mounts,
 * and at a file server, whose devices this host cannot see.
 *
 * <p>An instance asks DRBD once, so it serves one check. The methods block for as long as the
 * storage of their path does. Not thread-safe.
 */
public final class StorageLayers {
  private static final int DRBD_MAJOR = 147;
  private static final long RBD_EXCLUSIVE_LOCK = 1 << 2;
  private static final String RBD_DEVICES = "sys/bus/rbd/devices";

  /**
   * Matches the sysfs path of a disk on iSCSI, Fibre Channel or another network, and that of a loop
   * device, whose file may be anywhere.
   */
  private static final Pattern REMOTE =
      Pattern.compile(
          "/(session[0-9]+|rport-[^/]+|nvme-fabrics|(drbd|rbd|nbd|loop)[0-9]+|etherd[^/]+)(/|$)");

  private final DiskFacts facts;
  private final SystemProgram programs;
  private Optional<List<DrbdResource>> resources = Optional.empty();

  /** Examines the real host. */
  public StorageLayers() {
    this(new DiskFacts(), SystemProgram.within(20));
  }

  StorageLayers(DiskFacts facts, SystemProgram programs) {
    this.facts = facts;
    this.programs = programs;
  }

  /** Whether this host has loaded DRBD. Without it, {@link #ofDisk} finds nothing. */
  public boolean hasDrbd() {
    return Files.exists(facts.root().resolve("proc/drbd"));
  }

  /** Returns what is unsafe below a lease store, which need not exist yet. */
  public List<Problem> ofStore(String path) {
    if (!hasDrbd() && !Files.exists(facts.root().resolve(RBD_DEVICES))) {
      return List.of();
    }
    String subject = "the lease store " + path;
    return below(path).stream()
        .flatMap(device -> drbd(subject, device).or(() -> rbd(subject, device)).stream())
        .map(problem -> problem.with(Field.FILE, path))
        .distinct()
        .toList();
  }

  /** Returns what is unsafe below a disk to which a guest writes. */
  public List<Problem> ofDisk(String guest, String path) {
    if (!hasDrbd() || !path.startsWith("/")) {
      return List.of();
    }
    String subject = "disk %s of guest %s".formatted(path, guest);
    return below(path).stream()
        .flatMap(device -> drbd(subject, device).stream())
        .map(problem -> problem.with(Field.FILE, path))
        .distinct()
        .toList();
  }

  /**
   * Names the replicated or networked device that a block device is made of; empty if it has none.
   */
  Optional<String> remoteBelow(Device device) {
    Set<Device> layers = new LinkedHashSet<>();
    descend(device, layers);
    for (Device layer : layers) {
      try {
        Path real = inSysfs(layer).toRealPath();
        if (REMOTE.matcher(real.toString()).find()
            || facts.multipathId(layer).isPresent()
            || isOnNvmeFabric(real)) {
          return Optional.of("/dev/" + real.getFileName());
        }
      } catch (IOException e) {
        // A file system such as tmpfs or ZFS has no block device.
      }
    }
    return Optional.empty();
  }

  /** With NVMe multipath, the controllers of a disk lie beside that disk in sysfs. */
  private static boolean isOnNvmeFabric(Path disk) throws IOException {
    try (DirectoryStream<Path> siblings = Files.newDirectoryStream(disk.resolve(".."), "nvme*")) {
      for (Path sibling : siblings) {
        if (Files.exists(sibling.resolve("transport"))
            && !read(sibling, "transport").equals("pcie")) {
          return true;
        }
      }
      return false;
    }
  }

  private Optional<Problem> drbd(String subject, Device device) {
    if (device.major() != DRBD_MAJOR) {
      return Optional.empty();
    }
    if (resources.isEmpty()) {
      List<String> shown = programs.run("drbdsetup", "show", "all").orElse(List.of());
      resources = Optional.of(DrbdResource.parse(shown));
    }
    Optional<DrbdResource> resource =
        resources.orElseThrow().stream().filter(it -> it.hasMinor(device.minor())).findFirst();
    if (resource.isEmpty()) {
      return Optional.of(
          Topic.REPLICATION.unsafe(
              ProblemKind.STORAGE_UNSUITABLE,
              "%s is on /dev/drbd%d, whose fencing and quorum settings cannot be read"
                  .formatted(subject, device.minor()),
              "see why \"drbdsetup show all\" does not list that device"));
    }
    return resource
        .get()
        .splitRisk(programs)
        .map(risk ->
            Topic.REPLICATION.unsafe(
                ProblemKind.STORAGE_UNSUITABLE,
                ("%s is on the DRBD resource %s, which %s: if the replication link fails, each"
                        + " host writes to a copy of its own (split brain)")
                    .formatted(subject, resource.get().name(), risk),
                "set \"quorum majority\" with a third node (DRBD 9), or \"fencing"
                    + " resource-and-stonith\" with a fence-peer handler that powers the other"
                    + " host off"));
  }

  private Optional<Problem> rbd(String subject, Device device) {
    try {
      String name = String.valueOf(inSysfs(device).toRealPath().getFileName());
      if (!name.matches("rbd[0-9]+")) {
        return Optional.empty();
      }
      Path image = facts.root().resolve(RBD_DEVICES).resolve(name.substring("rbd".length()));
      if ((Long.decode(read(image, "features")) & RBD_EXCLUSIVE_LOCK) == 0) {
        return Optional.empty();
      }
      String spec =
          String.join("/", read(image, "pool"), read(image, "pool_ns"), read(image, "name"))
              .replace("//", "/");
      return Optional.of(
          Topic.DIRECTORY.unsafe(
              ProblemKind.STORAGE_UNSUITABLE,
              ("%s is on the RBD image %s, which has the feature exclusive-lock: only one host at a"
                      + " time can write to it, so a host that dies stalls the renewals of all"
                      + " others")
                  .formatted(subject, spec),
              "unmap the image on all hosts, and use one that was made with: rbd create"
                  + " --image-feature layering"));
    } catch (IOException e) {
      return Optional.empty(); // The device has just been removed.
    }
  }

  /** The block device of a path, and all devices that it is made of. */
  private Set<Device> below(String path) {
    Set<Device> found = new LinkedHashSet<>();
    deviceOf(path).ifPresent(device -> descend(device, found));
    return found;
  }

  private void descend(Device device, Set<Device> found) {
    // The devices below DRBD are this host's own copy.
    if (!found.add(device) || device.major() == DRBD_MAJOR) {
      return;
    }
    List<Device> lower = new ArrayList<>(slavesOf(device));
    // In sysfs, the directory of a partition lies below that of its disk.
    facts.ofBlock(device, "partition").flatMap(_ -> numberIn(device, "..")).ifPresent(lower::add);
    facts.ofBlock(device, "loop/backing_file").flatMap(this::deviceOf).ifPresent(lower::add);
    lower.forEach(next -> descend(next, found));
  }

  /** A partition has no directory of slaves, and NFS has no block device at all. */
  private List<Device> slavesOf(Device device) {
    return ProcFile.entries(inSysfs(device).resolve("slaves"), "*").stream()
        .flatMap(it -> numberIn(device, "slaves/" + it.getFileName()).stream())
        .toList();
  }

  private Optional<Device> numberIn(Device device, String directory) {
    return facts.ofBlock(device, directory + "/dev").map(Device::parse);
  }

  /** The device at a path, or that of the path's file system unless that is a local one. */
  private Optional<Device> deviceOf(String path) {
    try {
      return switch (Target.of(Path.of(path))) {
        case Target.Block(Device device) -> Optional.of(device);
        case Target.Regular file -> unlessLocal(file.fileSystem());
        case Target.Other other -> unlessLocal(other.fileSystem());
      };
    } catch (NoSuchFileException e) {
      return Optional.ofNullable(Path.of(path).getParent()).flatMap(it -> deviceOf(it.toString()));
    } catch (IOException | InvalidPathException e) {
      return Optional.empty(); // Other checks report a path that cannot be used.
    }
  }

  private Optional<Device> unlessLocal(Device fileSystem) {
    return facts
        .fileSystemType(fileSystem)
        .filter(type -> Sharing.of(type) != Sharing.LOCAL)
        .map(_ -> fileSystem);
  }

  private Path inSysfs(Device device) {
    return facts.root().resolve("sys/dev/block/" + device);
  }

  private static String read(Path directory, String file) throws IOException {
    return Files.readString(directory.resolve(file)).strip();
  }
}

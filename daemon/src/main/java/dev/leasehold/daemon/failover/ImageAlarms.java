// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.failover;

import dev.leasehold.cluster.fault.Problem;
import dev.leasehold.cluster.fault.Problem.Field;
import dev.leasehold.cluster.fault.ProblemKind;
import dev.leasehold.cluster.naming.Sharing;
import dev.leasehold.libvirt.GuestDisks;
import dev.leasehold.libvirt.RunningGuest;
import dev.leasehold.libvirt.domain.DirectoryScan;
import dev.leasehold.libvirt.domain.Domain;
import dev.leasehold.libvirt.domain.DomainDisk;
import dev.leasehold.libvirt.domain.DomainStatus;
import dev.leasehold.libvirt.domain.DomainXml;
import dev.leasehold.libvirt.domain.StatusFile;
import dev.leasehold.linux.Account;
import dev.leasehold.linux.FileCredentials;
import dev.leasehold.linux.ImageProbe;
import dev.leasehold.ondisk.ShellWord;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.function.Predicate;
import java.util.stream.IntStream;
import java.util.stream.Stream;

/**
 * Raises an alarm for each image that was removed or replaced under its QEMU on this host, and for
 * each shared image that its QEMU may no longer write. The usual cause of the latter is a libvirt
 * on the guest's former host that cleans up late, and gives the image back to root. A file server
 * checks permissions at each write, so the guest then gets I/O errors.
 *
 * <p>Backing files and read-only disks count as images. CDs and kernels do not: they hold none of
 * the guest's data, and are routinely deleted or updated.
 *
 * <p>One platform thread polls, and any thread may ask for the problems.
 */
final class ImageAlarms {
  private static final int MAX_COPIES = 20;

  private final Path directory;
  private final DirectoryScan<List<DomainStatus>> guests;
  private final String host;
  private final Predicate<Problem> isOpen;
  private volatile List<Problem> problems = List.of();

  /** The inode number with which each image was last found open in its QEMU. */
  private final Map<Image, Long> inodes = new HashMap<>();

  /**
   * The images that the last poll has missed. One miss proves nothing, because QEMU closes an image
   * a moment before libvirt removes it from the status file.
   */
  private Set<Image> missed = Set.of();

  private record Image(String guest, int pid, String path) {
    Problem named(ProblemKind kind) {
      return kind.problem().with(Field.GUEST, guest).with(Field.FILE, path);
    }
  }

  /**
   * @param directory where libvirt keeps the status files of running guests
   * @param host the name of this host
   * @param isOpen whether a problem has begun, perhaps under an earlier daemon, and has not ended
   */
  ImageAlarms(Path directory, String host, Predicate<Problem> isOpen) {
    this.directory = directory;
    this.host = host;
    this.isOpen = isOpen;
    Map<String, StatusFile> files = new HashMap<>();
    this.guests = new DirectoryScan<>(directory, () -> RunningGuest.statuses(directory, files));
  }

  List<Problem> problems() {
    return problems;
  }

  /** Checks the images of each QEMU. Blocks while their storage hangs. */
  void poll() {
    Map<Image, Problem> found = new LinkedHashMap<>();
    Set<Image> all = new HashSet<>();
    Set<Image> missedNow = new HashSet<>();
    for (DomainStatus guest : guests.current()) {
      Optional<FileCredentials> user = FileCredentials.ofProcess(guest.pid());
      // libvirt may not have given a starting guest its images yet.
      if (user.isEmpty() || guest.isStarting()) {
        continue;
      }
      Domain domain = guest.domain();
      for (DomainDisk disk :
          Stream.concat(domain.disks().stream(), domain.mirrors().stream()).toList()) {
        for (String path : filesOf(disk, domain)) {
          Image image = new Image(domain.name(), guest.pid(), path);
          all.add(image);
          ImageProbe.ImageAccess access = ImageProbe.access(path, user.get());
          if (isRemoved(image, access.inode())) {
            missedNow.add(image);
            Problem problem = image.named(ProblemKind.IMAGE_REMOVED);
            if (missed.contains(image) || isOpen.test(problem)) {
              found.putIfAbsent(image, problem.with(Field.REMEDY, rescue(guest, disk, path)));
            }
          } else if (access.isDenied() && needsWriteAccess(disk, path)) {
            String remedy = "chown -h " + Account.name(user.get().uid()) + " " + ShellWord.of(path);
            found.put(image, image.named(ProblemKind.IMAGE_DENIED).with(Field.REMEDY, remedy));
          }
        }
      }
    }
    inodes.keySet().retainAll(all);
    missed = missedNow;
    problems = List.copyOf(found.values());
  }

  private static List<String> filesOf(DomainDisk disk, Domain domain) {
    return Stream.concat(Stream.of(disk.path()), disk.below().stream())
        .filter(it -> GuestDisks.isFile(it) && !domain.media().contains(disk.path()))
        .toList();
  }

  /** A local file stays writable through an open descriptor. */
  private static boolean needsWriteAccess(DomainDisk disk, String path) {
    return path.equals(disk.path())
        && disk.access() != DomainDisk.Access.READ_ONLY
        && Sharing.ofFile(path) != Sharing.LOCAL;
  }

  /** Judges an image by its present {@link ImageProbe.ImageAccess#inode}. */
  private boolean isRemoved(Image image, long inode) {
    if (inode < 0) {
      // A local file that was never seen may lie in the host's /tmp, which the daemon cannot see.
      return inode == ImageProbe.MISSING
          && (inodes.containsKey(image)
              || isOpen.test(image.named(ProblemKind.IMAGE_REMOVED))
              || Sharing.ofFile(image.path().substring(0, image.path().lastIndexOf('/') + 1))
                  == Sharing.SHARED);
    }
    if (!Long.valueOf(inode).equals(inodes.get(image))
        && ImageProbe.isOtherFile(image.path(), inode, image.pid())) {
      return true;
    }
    inodes.put(image, inode);
    return false;
  }

  /**
   * Returns the remedy, with the command by which QEMU copies a whole disk from the files that it
   * has open. libvirt refuses a target that has data (docs/spec/libvirt-api.md).
   */
  private String rescue(DomainStatus guest, DomainDisk disk, String removed) {
    String drive =
        DomainXml.parse(guest.domainXml().getBytes(StandardCharsets.UTF_8))
            .flatMap(it -> it.driveOf(disk.path(), directory))
            .orElse(disk.path());
    String name = guest.domain().name();
    // Other guests may need to save the same file, unless the disk is this guest's alone.
    String saved =
        (GuestDisks.isFile(disk.path()) && !disk.shared()
                ? disk.path()
                : removed + "." + name + "." + drive)
            + ".saved";
    // An earlier rescue may have left a copy, which libvirt would refuse to overwrite.
    String copy =
        IntStream.rangeClosed(1, MAX_COPIES)
            .mapToObj(number -> number == 1 ? saved : saved + number)
            .filter(it -> !Files.exists(Path.of(it), LinkOption.NOFOLLOW_LINKS))
            .findFirst()
            .orElse(saved);
    // A switch to the copy would part the guest from the other writers of a shareable disk.
    boolean switches = disk.access() != DomainDisk.Access.SHAREABLE;
    return ("do not stop it; unless you can rename the original back, %ssave the disk, without its"
            + " snapshots, on host %s: virsh blockcopy %s %s %s --transient-job --wait %s")
        .formatted(
            switches
                ? ""
                : "unmount the disk in all its guests, because later writes are lost, and ",
            host,
            ShellWord.of(name),
            ShellWord.of(drive),
            ShellWord.of(copy),
            switches ? "--pivot" : "--finish");
  }
}

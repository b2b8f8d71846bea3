// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.failover;

import dev.leasehold.cluster.fault.Problem;
import dev.leasehold.cluster.fault.Problem.Field;
import dev.leasehold.cluster.fault.ProblemKind;
import dev.leasehold.cluster.naming.Sharing;
import dev.leasehold.libvirt.RunningGuest;
import dev.leasehold.libvirt.domain.DirectoryScan;
import dev.leasehold.libvirt.domain.StatusFile;
import dev.leasehold.linux.Account;
import dev.leasehold.linux.FileCredentials;
import dev.leasehold.linux.ImageProbe;
import dev.leasehold.ondisk.ShellWord;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.function.Predicate;

/**
 * Raises an alarm for each image that was removed or replaced under its QEMU on this host, and for
 * each shared image that its QEMU may no longer write. The usual cause of the latter is a libvirt
 * on the guest's former host that cleans up late, and gives the image back to root. A file server
 * checks permissions at each write, so the guest then gets I/O errors.
 *
 * <p>One platform thread polls, and any thread may ask for the problems.
 */
final class ImageAlarms {
  private final DirectoryScan<List<RunningGuest>> guests;
  private final Predicate<Problem> isOpen;
  private volatile List<Problem> problems = List.of();

  /** The inode number of each image, as it was when its QEMU was first seen with it. */
  private final Map<Image, Long> inodes = new HashMap<>();

  record Image(String guest, int pid, String path) {
    Problem named(Problem problem) {
      return problem.with(Field.GUEST, guest).with(Field.FILE, path);
    }
  }

  /**
   * @param directory where libvirt keeps the status files of running guests
   * @param isOpen whether a problem has begun, perhaps under an earlier daemon, and has not ended
   */
  ImageAlarms(Path directory, Predicate<Problem> isOpen) {
    this.isOpen = isOpen;
    Map<String, StatusFile> files = new HashMap<>();
    this.guests =
        new DirectoryScan<>(directory, () -> RunningGuest.startedWriters(directory, files));
  }

  List<Problem> problems() {
    return problems;
  }

  /** Checks whether each QEMU may still write its images. Blocks while their storage hangs. */
  void poll() {
    problems = find();
  }

  private List<Problem> find() {
    List<Image> images =
        guests.current().stream()
            .flatMap(it -> it.disks().stream().map(disk -> new Image(it.name(), it.pid(), disk)))
            .filter(it -> it.path().startsWith("/") && !it.path().startsWith("/dev/"))
            .toList();
    inodes.keySet().retainAll(Set.copyOf(images));
    List<Problem> found = new ArrayList<>();
    for (Image image : images) {
      FileCredentials.ofProcess(image.pid())
          .flatMap(user -> problemOf(image, user))
          .map(image::named)
          .ifPresent(found::add);
    }
    return found;
  }

  /** Judges an image by its present {@link ImageProbe.ImageAccess#inode}. */
  boolean isRemoved(Image image, long inode) {
    // If an earlier daemon has reported the image as removed, the file at its path may be a
    // replacement. So that file's inode must not be taken for the original's.
    if (!inodes.containsKey(image)
        && isOpen.test(image.named(ProblemKind.IMAGE_REMOVED.problem()))) {
      inodes.put(image, ImageProbe.MISSING);
    }
    if (inode < 0) {
      // A local file that was never seen may lie in the host's /tmp, which the daemon cannot see.
      return inode == ImageProbe.MISSING
          && (inodes.containsKey(image)
              || Sharing.ofFile(image.path().substring(0, image.path().lastIndexOf('/') + 1))
                  == Sharing.SHARED);
    }
    // The disk may have been detached, replaced and attached again since the last poll.
    if (inodes.getOrDefault(image, inode) != inode && !ImageProbe.isOpenIn(image.pid(), inode)) {
      return true;
    }
    inodes.put(image, inode);
    return false;
  }

  private Optional<Problem> problemOf(Image image, FileCredentials user) {
    ImageProbe.ImageAccess access = ImageProbe.access(image.path(), user);
    if (isRemoved(image, access.inode())) {
      return Optional.of(ProblemKind.IMAGE_REMOVED.problem());
    }
    return Optional.of(image.path())
        .filter(_ -> access.isDenied())
        // A local file stays writable through an open descriptor.
        .filter(disk -> Sharing.ofFile(disk) != Sharing.LOCAL)
        .map(disk -> "chown -h " + Account.name(user.uid()) + " " + ShellWord.of(disk))
        .map(remedy -> ProblemKind.IMAGE_DENIED.problem().with(Field.REMEDY, remedy));
  }
}

// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.packaging.walk;

import static dev.leasehold.packaging.walk.Guest.State.RUNNING;

import java.util.List;
import java.util.function.Predicate;
import java.util.stream.Stream;

/** The operations that change the images of a live guest: block jobs and hotplug. */
final class DiskChanges {
  private static final int MAX_DISKS = 3;

  static final List<Operation> OPERATIONS =
      List.of(
          new Operation("commit-active", 7, hasChainOf(2), DiskChanges::commitActive),
          new Operation("commit-backing", 7, hasChainOf(3), DiskChanges::commitBacking),
          new Operation("pull", 4, hasChainOf(2), DiskChanges::pull),
          new Operation("copy", 5, Guest::hasActiveImages, DiskChanges::copy),
          new Operation(
              "attach",
              3,
              guest -> guest.hasActiveImages() && guest.disks.size() < MAX_DISKS,
              DiskChanges::attach),
          new Operation(
              "detach",
              5,
              guest -> guest.hasActiveImages() && guest.disks.size() > 1,
              DiskChanges::detach));

  private DiskChanges() {}

  private static Predicate<Guest> hasChainOf(int images) {
    return guest -> guest.hasActiveImages() && !disksWithChainOf(guest, images).isEmpty();
  }

  private static List<Disk> disksWithChainOf(Guest guest, int images) {
    return guest.disks.stream().filter(disk -> disk.chain.size() >= images).toList();
  }

  private static Disk chooseDisk(Step step, int images) {
    step.guest.beforeImagesChange();
    Disk disk = step.guest.anyOf(disksWithChainOf(step.guest, images));
    step.remark(disk.target);
    return disk;
  }

  private static void commitActive(Step step) {
    Disk disk = chooseDisk(step, 2);
    step.race();
    step.guest.virsh("blockcommit", disk.target + " --active --shallow");
    String base = disk.chain.get(1);
    step.guest.abortedCommitBases.remove(base);
    if (abortOrPivot(step, disk, base)) {
      disk.chain.removeFirst();
    } else {
      step.guest.abortedCommitBases.add(base);
    }
  }

  private static void commitBacking(Step step) {
    Disk disk = chooseDisk(step, 3);
    step.race();
    step.guest.virsh("blockcommit", disk.target + " --shallow --top " + disk.chain.get(1));
    awaitEndOfJob(step.guest, disk);
    disk.chain.remove(1);
  }

  private static void pull(Step step) {
    Disk disk = chooseDisk(step, 2);
    step.race();
    step.guest.virsh("blockpull", disk.target);
    awaitEndOfJob(step.guest, disk);
    disk.replaceChain(disk.top());
    // QEMU 7.2 drops the backing file before it has written its tables of the pulled data.
    step.guest.monitor(step.guest.host, "qemu-io -d %s flush".formatted(disk.device()));
  }

  private static void copy(Step step) {
    Guest guest = step.guest;
    Disk disk = chooseDisk(step, 1);
    String copy = guest.newPath(disk.target);
    String shallow = disk.chain.size() > 1 ? step.anyOption("", "--shallow") : "";
    String reuse = step.anyOption("", "--reuse-external");
    if (!reuse.isEmpty()) {
      guest.createImage(guest.host, copy, shallow.isEmpty() ? "" : disk.chain.get(1));
    }
    step.race();
    guest.virsh(
        "blockcopy",
        String.join(" ", disk.target, copy, "--format qcow2 --transient-job", shallow, reuse));
    if (abortOrPivot(step, disk, copy)) {
      if (shallow.isEmpty()) {
        disk.replaceChain(copy);
      } else {
        disk.chain.set(0, copy);
      }
      guest.define(); // A transient job leaves the persistent definition as it was.
    }
  }

  /** Checks the guest while its job mirrors, and ends the job. Returns true after a pivot. */
  private static boolean abortOrPivot(Step step, Disk disk, String mirror) {
    Guest guest = step.guest;
    step.cluster.await("the job is ready", () -> guest.virsh("dumpxml").contains("ready='yes'"));
    step.finishRace();
    step.checks.awaitLeasesOn(guest.host, guest);
    if (step.hasRivals) {
      String onMirror = Rivals.definitionWith(guest, mirror);
      step.rivals.assertRefused(guest, step.otherHost, Rivals.startCommand(guest, onMirror));
    }
    // This comes after the refused start, because the job copies the write in the background.
    if (guest.state == RUNNING) {
      guest.writePattern();
    }
    String end = step.anyOption("--abort", "--pivot", "--pivot");
    step.raceForFreedImages();
    guest.virsh("blockjob", disk.target + " " + end);
    awaitEndOfJob(guest, disk);
    return end.equals("--pivot");
  }

  /** The option {@code --wait} of virsh would poll only twice a second. */
  private static void awaitEndOfJob(Guest guest, Disk disk) {
    guest.cluster.await(
        "the block job has ended",
        () -> !guest.virsh("blockjob", disk.target + " --info --raw").contains("type="));
  }

  private static void attach(Step step) {
    Guest guest = step.guest;
    guest.beforeImagesChange();
    String target =
        Stream.of("sda", "sdb")
            .filter(name -> guest.disks.stream().noneMatch(disk -> disk.target.equals(name)))
            .findFirst()
            .orElseThrow();
    Disk disk = new Disk(target, guest.newPath(target));
    guest.createImage(guest.host, disk.top(), "");
    if (guest.random.nextInt(3) == 0) {
      step.remark("with a backing file");
      String overlay = guest.newPath(target);
      guest.createImage(guest.host, overlay, disk.top());
      disk.chain.addFirst(overlay);
    }
    step.race();
    guest.virsh("attach-device", step.cluster.xmlFile(disk.xml(disk.top())) + " --persistent");
    guest.disks.add(disk);
  }

  private static void detach(Step step) {
    Guest guest = step.guest;
    guest.beforeImagesChange();
    Disk disk = guest.anyOf(guest.disks.subList(1, guest.disks.size()));
    step.race();
    guest.virsh("detach-disk", disk.target + " --persistent");
    step.cluster.await("the disk is gone", () -> !guest.virsh("domblklist").contains(disk.top()));
    guest.disks.remove(disk);
    step.checks.assertData(guest.host, disk);
  }
}

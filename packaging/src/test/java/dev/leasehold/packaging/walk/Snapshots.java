// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.packaging.walk;

import static dev.leasehold.packaging.walk.Guest.State.OFF;
import static dev.leasehold.packaging.walk.Guest.State.PAUSED;
import static dev.leasehold.packaging.walk.Guest.State.RUNNING;
import static dev.leasehold.packaging.walk.Operation.in;

import dev.leasehold.packaging.walk.Guest.Snapshot;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;

/** The operations with snapshots, checkpoints and backups. */
final class Snapshots {
  private static final int MAX_CHAIN = 4;

  static final List<Operation> OPERATIONS =
      List.of(
          new Operation(
              "snapshot-internal",
              5,
              in(OFF).or(Guest::hasActiveImages).and(guest -> guest.variables.isEmpty()),
              Snapshots::internal),
          new Operation("snapshot-disks", 5, Snapshots::canGrow, step -> external(step, false)),
          new Operation("snapshot-memory", 3, Snapshots::canGrow, step -> external(step, true)),
          new Operation(
              "revert", 25, in(RUNNING, PAUSED, OFF).and(Snapshots::canRevert), Snapshots::revert),
          new Operation("checkpoint", 5, Guest::hasActiveImages, Snapshots::checkpoint),
          new Operation("backup-push", 2, Guest::hasActiveImages, Snapshots::pushBackup),
          new Operation("backup-pull", 2, Guest::hasActiveImages, Snapshots::pullBackup));

  private Snapshots() {}

  private static boolean canGrow(Guest guest) {
    return guest.hasActiveImages()
        && guest.disks.stream().allMatch(disk -> disk.chain.size() < MAX_CHAIN);
  }

  /** QEMU loads no internal snapshot of an image that has bitmaps. */
  private static boolean canRevert(Guest guest) {
    return guest.snapshot.filter(snapshot -> snapshot.external() || !guest.hasBitmaps).isPresent();
  }

  private static void remember(Guest guest, String name, boolean external, Set<Integer> variables) {
    Map<Disk, Map<Integer, Integer>> patterns = new HashMap<>();
    guest.disks.forEach(disk -> patterns.put(disk, Map.copyOf(disk.patterns)));
    guest.snapshot = Optional.of(new Snapshot(name, external, patterns, variables));
  }

  private static void internal(Step step) {
    Guest guest = step.guest;
    guest.forgetSnapshot();
    String name = guest.newName("snapshot");
    if (guest.isLive()) {
      step.race();
    }
    guest.virsh("snapshot-create-as", name);
    remember(guest, name, false, Set.of());
  }

  private static void external(Step step, boolean withMemory) {
    Guest guest = step.guest;
    guest.beforeImagesChange();
    String name = guest.newName("snapshot");
    StringBuilder options = new StringBuilder(name);
    options.append(
        withMemory
            ? " --memspec %s.%s %s"
                .formatted(
                    guest.directory,
                    name,
                    guest.state == RUNNING ? step.anyOption("", "--live") : "")
            : " --disk-only");
    // The overlays that libvirt creates itself have no lazy refcounts.
    String reuse = step.anyOption("", "--reuse-external");
    Map<Disk, String> overlays = new HashMap<>();
    for (Disk disk : guest.disks) {
      overlays.put(disk, guest.newPath(disk.target));
      options.append(" --diskspec %s,file=%s".formatted(disk.target, overlays.get(disk)));
      if (!reuse.isEmpty()) {
        guest.createImage(guest.host, overlays.get(disk), disk.top());
      }
    }
    step.race();
    guest.virsh("snapshot-create-as", options + " " + reuse);
    guest.inactiveUntilResumed = withMemory; // QEMU saves the memory as it does in a migration.
    guest.leftImage = Optional.of(guest.bootDisk().top());
    overlays.forEach((disk, overlay) -> disk.chain.addFirst(overlay));
    remember(guest, name, true, withMemory ? guest.patternsOfVariables() : Set.of());
    if (!step.cluster.revertsExternalSnapshots()) {
      guest.forgetSnapshot();
    }
  }

  private static void revert(Step step) {
    Guest guest = step.guest;
    Snapshot snapshot = guest.snapshot.orElseThrow();
    step.remark(snapshot.external() ? "external" : "internal");
    String option = step.anyOption("--running", "--running", "--paused");
    // If a fault interrupts the revert, only what both states have in common is certain.
    snapshot.patterns().forEach((disk, old) -> disk.patterns.entrySet().retainAll(old.entrySet()));
    // QEMU writes the variables of a memory state back into their file once the guest runs.
    guest.variables.ifPresent(it -> it.allow(snapshot.variables()));
    if (guest.isLive() && !snapshot.external()) {
      step.race();
    }
    guest.virsh("snapshot-revert", snapshot.name() + " --force " + option);
    guest.state = option.equals("--running") ? RUNNING : PAUSED;
    snapshot.patterns().forEach((disk, old) -> disk.patterns.putAll(old));
    if (snapshot.external()) {
      guest.inactiveUntilResumed = true; // libvirt loads the memory as it does in a restore.
      guest.readTopImages();
      // libvirt names the new overlays after the current second, so a second revert might fail.
      guest.beforeImagesChange();
    }
  }

  /** Gives each disk a persistent bitmap, which QEMU writes into the image when it closes that. */
  private static void checkpoint(Step step) {
    Guest guest = step.guest;
    String name = guest.newName("checkpoint");
    step.race();
    guest.hasBitmaps = true;
    guest.virsh("checkpoint-create-as", name);
    // libvirt's record would forbid many other operations.
    guest.virsh("checkpoint-delete", name + " --metadata");
  }

  private static void pushBackup(Step step) {
    Guest guest = step.guest;
    Disk backup = new Disk("vda", guest.newPath("backup"));
    backup.patterns.putAll(guest.bootDisk().patterns);
    beginBackup(step, "mode='push'>", "<target file='%s'/>".formatted(backup.top()));
    awaitEndOfBackup(guest);
    step.checks.assertData(guest.host, backup);
  }

  private static void pullBackup(Step step) {
    Guest guest = step.guest;
    String scratch = guest.newPath("scratch");
    beginBackup(
        step,
        "mode='pull'><server transport='unix' socket='%s'/>".formatted(step.cluster.newSocket()),
        "<scratch file='%s'/>".formatted(scratch));
    if (guest.state == RUNNING) {
      guest.writePattern();
    }
    step.checks.awaitLeasesOn(guest.host, guest);
    guest.virsh("domjobabort");
    awaitEndOfBackup(guest);
  }

  private static void beginBackup(Step step, String mode, String file) {
    String xml =
        """
        <domainbackup %s<disks>
        <disk name='vda' backup='yes' type='file'>%s<driver type='qcow2'/></disk>
        </disks></domainbackup>
        """
            .formatted(mode, file);
    step.race();
    step.guest.virsh("backup-begin", step.cluster.xmlFile(xml));
  }

  private static void awaitEndOfBackup(Guest guest) {
    guest.cluster.await(
        "the backup has ended",
        () ->
            guest.host.tryVirsh("domjobinfo " + guest.name).out().matches("(?s)Job type: +None.*"));
  }
}

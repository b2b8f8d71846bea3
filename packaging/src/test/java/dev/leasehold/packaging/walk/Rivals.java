// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.packaging.walk;

import dev.leasehold.packaging.walk.Guest.State;
import dev.leasehold.packaging.walk.Session.Result;
import java.util.List;

/** Starts of a guest that would harm its disks, and that Leasehold must refuse without a trace. */
final class Rivals {
  private final Cluster cluster;
  private final Checks checks;

  Rivals(Cluster cluster, Checks checks) {
    this.cluster = cluster;
    this.checks = checks;
  }

  /** Starts a live guest on another host: mostly as it is defined, else with one of its images. */
  void assertSecondStartIsRefused(Guest guest) {
    Disk disk = guest.anyOf(guest.disks);
    String definition =
        guest.random.nextInt(4) == 0
            ? definitionWith(guest, guest.anyOf(disk.chain))
            : guest.definition();
    assertRefused(guest, guest.anyOf(guest.otherHosts()), startCommand(guest, definition));
  }

  /** A definition of the guest whose only disk is this image. */
  static String definitionWith(Guest guest, String image) {
    return guest.definition(List.of(guest.bootDisk()), disk -> image);
  }

  /** The command of virsh that starts a definition, sometimes paused. */
  static String startCommand(Guest guest, String definition) {
    return "create " + definition + (guest.random.nextInt(4) == 0 ? " --paused" : "");
  }

  /** Runs a command of virsh that must be refused, and must change no byte of any image. */
  void assertRefused(Guest guest, Host host, String command) {
    if (!cluster.settings().withLeasehold()) {
      return;
    }
    awaitRemovalOfBrokenBitmaps(guest);
    String before = checks.checksums(guest);
    Result result = host.tryVirsh(command);
    if (result.ok()) {
      throw notRefused(guest, host, command);
    }
    String after = checks.checksums(guest);
    if (!after.equals(before)) {
      throw new Finding(
          "a refused command has changed an image: %s# virsh %s\nbefore:\n%s\nafter:\n%s"
              .formatted(host, command, before, after));
    }
    // Otherwise a mistake in the walk's own command would pass for a refusal.
    // On a busy host libvirt may read the guest's log before virtlogd has written the reason to it.
    boolean lostItsReason = result.out().strip().endsWith("Process exited prior to exec");
    if (!lostItsReason && !result.out().contains(guest.directory)) {
      throw new Finding(
          "the refusal names no disk: %s# virsh %s\n%s".formatted(host, command, result.out()));
    }
  }

  /**
   * After a crash or a power cut, the daemon has the guest's own QEMU remove the bitmaps that are
   * broken. That writes to the image, and must not be blamed on a refused command.
   */
  private void awaitRemovalOfBrokenBitmaps(Guest guest) {
    if (guest.state == State.RUNNING) {
      String query = "qemu-monitor-command %s query-block".formatted(guest.name);
      cluster.await(
          "the daemon removes the broken bitmaps",
          () -> !guest.host.tryVirsh(query).out().contains("\"inconsistent\":true"));
    }
  }

  /** Describes a second QEMU, with the damage that is left when it has written and both ended. */
  Finding notRefused(Guest guest, Host host, String command) {
    String state = guest.host.tryVirsh("domstate --reason " + guest.name).out();
    for (int i = 0; i < 3 && !command.contains("--paused"); i++) {
      try {
        guest.writePatternOn(host);
      } catch (Finding e) {
        break; // The second QEMU has died, or has fewer disks.
      }
    }
    host.tryVirsh("destroy " + guest.name);
    guest.host.tryVirsh("destroy " + guest.name);
    guest.state = State.OFF;
    return new Finding(
        "%s# virsh %s was not refused, while the guest was %s on %s\nAfter the end of both: %s"
            .formatted(host, command, state, guest.host, checks.damage(guest).orElse("no damage")));
  }
}

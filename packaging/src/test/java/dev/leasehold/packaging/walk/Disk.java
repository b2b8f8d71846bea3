// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.packaging.walk;

import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;

/** What the walk knows about a disk of a guest: its images, and what the guest has flushed. */
final class Disk {
  static final String SIZE = "64M";

  /** A pattern fills the first 4 KiB of a slot. Slot 0 has the boot sector. */
  static final int SLOTS = 256;

  private static final int SLOT_BYTES = 256 * 1024;

  /** The name of the disk in libvirt, such as {@code vda}. */
  final String target;

  /** The paths of the images: first the one that the guest writes to, then its backing files. */
  final List<String> chain = new ArrayList<>();

  /** The byte that each slot must be filled with. Slots that are not listed are not checked. */
  final Map<Integer, Integer> patterns = new TreeMap<>();

  Disk(String target, String image) {
    this.target = target;
    chain.add(image);
  }

  String top() {
    return chain.getFirst();
  }

  /** The disk now consists of this image alone. */
  void replaceChain(String image) {
    chain.clear();
    chain.add(image);
  }

  boolean isBootDisk() {
    return target.equals("vda");
  }

  /** The arguments of qemu-io's {@code read} and {@code write} for a pattern in a slot. */
  static String range(int slot, int pattern) {
    return "-q -P %d %d 4k".formatted(pattern, slot * SLOT_BYTES);
  }

  /** The path of the disk's device in QEMU. */
  String device() {
    return "/machine/peripheral/ua-" + target + (isBootDisk() ? "/virtio-backend" : "");
  }

  /** The disk's element with this image. Further disks are SCSI: they unplug without a driver. */
  String xml(String image) {
    return """
    <disk type='file' device='disk'><driver name='qemu' type='qcow2'/><source file='%s'/>
    <target dev='%s' bus='%s'/><alias name='ua-%s'/>%s</disk>
    """
        .formatted(
            image,
            target,
            isBootDisk() ? "virtio" : "scsi",
            target,
            isBootDisk() ? "<boot order='1'/>" : "");
  }
}

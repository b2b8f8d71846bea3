// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster.naming;

import dev.leasehold.linux.Target.Device;
import java.util.Locale;
import java.util.Optional;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * Finds a key that identifies a block device alike on every host. If hosts could come to different
 * answers there is no key.
 */
record DeviceKey(DiskFacts facts) {
  private static final Pattern LVM = Pattern.compile("LVM-([0-9A-Za-z]{32})([0-9A-Za-z]{32})");
  private static final Pattern MULTIPATH =
      Pattern.compile("(?:part([0-9]+)-)?mpath-([23])(\\p{XDigit}+)");
  private static final Pattern WORLD_WIDE = Pattern.compile("(naa|eui|uuid)\\.([0-9A-Fa-f-]+)");

  /**
   * The names that no vendor has made unique: those that are assigned locally (NAA 3), and those
   * whose vendor id is zero. The iSCSI target tgt gives the first LUN of every server the same one.
   */
  private static final Pattern MADE_UP =
      Pattern.compile(
          "wwn:(naa\\.(3|[56]0{6})|eui\\.(0{6}.{10}|.{16}0{6}.{10})(:|$)|uuid\\.[0-]+(:|$))");

  /** Returns the WWN or the LVM UUID of a device. */
  Optional<String> of(Device device) {
    Optional<String> mapped = facts.ofBlock(device, "dm/uuid");
    if (mapped.isPresent()) {
      return deviceMapper(mapped.get());
    }
    Optional<String> partition = facts.ofBlock(device, "partition");
    // In sysfs, the directory of a partition lies below that of its disk.
    String disk = partition.isPresent() ? "../" : "";
    return facts
        .ofBlock(device, disk + "wwid")
        .or(() -> facts.ofBlock(device, disk + "device/wwid"))
        .map(WORLD_WIDE::matcher)
        .filter(Matcher::matches)
        .map(name -> wwn(name.group(1), name.group(2), partition));
  }

  /** Returns a key that no other disk has, so that a lease may be named after it. */
  Optional<String> unique(Device device) {
    return of(device).filter(key -> !MADE_UP.matcher(key).lookingAt()).or(() -> rbd(device));
  }

  /** Returns the name that a mapped RBD image has for a QEMU that reaches it by itself. */
  private Optional<String> rbd(Device device) {
    Optional<String> pool = facts.ofBlock(device, "device/pool");
    Optional<String> image = facts.ofBlock(device, "device/name");
    if (pool.isEmpty() || image.isEmpty()) {
      return Optional.empty();
    }
    String namespace = facts.ofBlock(device, "device/pool_ns").orElse("");
    String snapshot =
        facts.ofBlock(device, "device/current_snap").filter(it -> !it.equals("-")).orElse("");
    return Optional.of(
        NetworkDisks.rbd(pool.get() + "/" + namespace + "/" + image.get(), snapshot));
  }

  private static String wwn(String kind, String digits, Optional<String> partition) {
    return "wwn:"
        + kind
        + "."
        + digits.toLowerCase(Locale.ROOT)
        + partition.map(number -> ":" + number).orElse("");
  }

  /**
   * The key of an LVM volume or a multipath device. The latter gets the same key as each of its
   * paths, once the type digit that scsi_id prepends is removed.
   */
  private static Optional<String> deviceMapper(String uuid) {
    Matcher lvm = LVM.matcher(uuid);
    if (lvm.matches()) {
      return Optional.of("lvm:" + lvm.group(1) + ":" + lvm.group(2));
    }
    Matcher multipath = MULTIPATH.matcher(uuid);
    if (!multipath.matches()) {
      return Optional.empty();
    }
    return Optional.of(
        wwn(
            multipath.group(2).equals("3") ? "naa" : "eui",
            multipath.group(3),
            Optional.ofNullable(multipath.group(1))));
  }
}

// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.check;

import dev.leasehold.cluster.config.ConfigFiles;
import dev.leasehold.cluster.config.LeaseholdConfig;
import dev.leasehold.cluster.fault.CheckResult;
import dev.leasehold.cluster.fault.Topic;
import dev.leasehold.libvirt.client.LibvirtException;
import dev.leasehold.libvirt.client.Virsh;
import dev.leasehold.libvirt.domain.RbdDisk;
import dev.leasehold.linux.Ceph;
import dev.leasehold.ondisk.ShellWord;
import java.io.IOException;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.Function;
import java.util.stream.Collectors;

/**
 * Checks that Ceph itself rejects the late writes of a dead QEMU. The next QEMU of the guest breaks
 * the image's exclusive lock, and puts its former owner on the blocklist. That takes the feature
 * exclusive-lock, and a client that may blocklist (docs/spec/late-writes.md 9).
 *
 * @param keys gives the value of one of libvirt's secrets
 */
record RbdCheck(Ceph.Connector ceph, Function<String, Optional<String>> keys) {

  /**
   * Checks the guests that this host defines. Status files do not count, because QEMU's user could
   * name a configuration of Ceph there, which this process would then obey as root.
   */
  static List<CheckResult> of(HostEnvironment host, LeaseholdConfig config) {
    return new RbdCheck(Ceph.Connector.REAL, secret -> key(config, secret))
        .of(RbdDisk.allIn(host.file(ConfigFiles.LIBVIRT.resolve("qemu").toString())));
  }

  private static Optional<String> key(LeaseholdConfig config, String secret) {
    try {
      return Virsh.at(config.libvirtUri()).secretValue(secret);
    } catch (LibvirtException e) {
      return Optional.empty(); // A keyring in /etc/ceph may have the key.
    }
  }

  List<CheckResult> of(List<RbdDisk> disks) {
    Map<RbdDisk.Client, List<RbdDisk>> byClient =
        disks.stream()
            .collect(
                Collectors.groupingBy(RbdDisk::client, LinkedHashMap::new, Collectors.toList()));
    List<CheckResult> found = new ArrayList<>();
    byClient.forEach((client, its) -> found.addAll(ofClient(client, its)));
    if (found.isEmpty() && !disks.isEmpty()) {
      found.add(
          Topic.LEASES.ok(
              "the RBD images of this host's guests have exclusive-lock, and their clients may"
                  + " blocklist"));
    }
    return found;
  }

  private List<CheckResult> ofClient(RbdDisk.Client client, List<RbdDisk> disks) {
    Ceph.Login login =
        new Ceph.Login(
            client.user(),
            client.monitors(),
            client.configuration(),
            client.secret().flatMap(keys));
    String guest = disks.getFirst().guest();
    List<CheckResult> found = new ArrayList<>();
    try (Ceph cluster = ceph.connect(login)) {
      if (!cluster.mayBlocklist()) {
        found.add(
            Topic.LEASES.warning(
                "Ceph's %s may not blocklist, so after a failover guest %s cannot break the lock of its dead QEMU, and cannot write"
                    .formatted(login, guest),
                "give that client the capability mon 'profile rbd' (ceph auth caps)"));
      } else if (!cluster.blocklistsOnBreakingALock()) {
        found.add(
            Topic.LEASES.warning(
                "Ceph's %s has rbd_blocklist_on_break_lock = false, so Ceph would accept a late write of a dead QEMU of guest %s"
                    .formatted(login, guest),
                "remove that setting from Ceph's configuration"));
      }
      disks.forEach(disk -> ofImage(cluster, disk).ifPresent(found::add));
    } catch (IOException e) {
      found.add(
          Topic.LEASES.warning(
              "the RBD images of guest %s cannot be checked, because Ceph cannot be asked as %s: %s"
                  .formatted(guest, login, e.getMessage()),
              "check that this host reaches Ceph; if libvirt's secret is private, put the client's"
                  + " keyring into /etc/ceph"));
    }
    return found;
  }

  private static Optional<CheckResult> ofImage(Ceph cluster, RbdDisk disk) {
    String image = "RBD image %s of guest %s".formatted(disk.image(), disk.guest());
    try {
      return cluster.hasExclusiveLock(disk.image())
          ? Optional.empty()
          : Optional.of(
              Topic.LEASES.warning(
                  image + " lacks exclusive-lock, so Ceph would accept a late write of a dead QEMU",
                  "rbd feature enable %s exclusive-lock".formatted(ShellWord.of(disk.image()))));
    } catch (IOException e) {
      return Optional.of(
          Topic.LEASES.warning(
              image + " cannot be opened: " + e.getMessage(),
              "check the image's name, and the capabilities of its client"));
    }
  }
}

// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.disklease;

import dev.leasehold.engine.resource.DiskLocation;
import dev.leasehold.engine.resource.ResourceId;
import dev.leasehold.engine.resource.ResourceLocation;
import dev.leasehold.lease.HoldMode;
import dev.leasehold.libvirt.conf.LeaseholdConfig;
import dev.leasehold.libvirt.naming.GuestLease;
import dev.leasehold.libvirt.naming.LeaseName;
import dev.leasehold.libvirt.naming.LeaseNaming;
import dev.leasehold.libvirt.naming.UnsafeIdentityException;
import java.io.File;
import java.nio.charset.StandardCharsets;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;

/**
 * Which leases a wanted thing needs (docs/spec/libvirt-sanlock.md 4; docs/libvirt.md). Looks at the
 * disk unless {@code lease_identity} is its path, so it may take as long as its storage does.
 * Thread-safe.
 */
final class Planner {
  private static final int LONGEST_NAME = 47;
  private static final int LONGEST_PATH = 1023;

  private final LeaseholdConfig config;
  private final LeaseNaming naming;

  Planner(LeaseholdConfig config, LeaseNaming naming) {
    this.config = config;
    this.naming = naming;
  }

  /**
   * The leases, the thing's own first; each once, in the strongest mode that is needed.
   *
   * @param status what libvirt has noted of the guest: the images below a disk must not be written
   *     to by others
   */
  List<Need> needs(Wanted wanted, Optional<GuestStatus> status) throws LeaseFailure {
    Map<ResourceId, Need> needs = new LinkedHashMap<>();
    switch (wanted) {
      case Wanted.Disk disk -> {
        if (config.autoDiskLeases() || GuestLease.is(disk.path())) {
          disk(needs, disk.path(), disk.shared() ? HoldMode.SHARED : HoldMode.EXCLUSIVE);
          if (config.protectBackingFiles()) {
            status.flatMap(known -> known.disk(disk.path())).stream()
                .flatMap(known -> known.below().stream())
                .forEach(below -> below(needs, below));
          }
        }
      }
      case Wanted.Element element -> add(needs, element(element));
    }
    return List.copyOf(needs.values());
  }

  private void disk(Map<ResourceId, Need> needs, String path, HoldMode mode) throws LeaseFailure {
    checkPath(path);
    for (String name : names(path)) {
      add(needs, need(name, path, mode));
    }
  }

  /** Whatever is based on it runs without an identity for it, as it does without a lease. */
  private void below(Map<ResourceId, Need> needs, String path) {
    try {
      disk(needs, path, HoldMode.SHARED);
    } catch (LeaseFailure e) {
      add(needs, need(LeaseName.ofPath(path), path, HoldMode.SHARED));
    }
  }

  private Need need(String lease, String disk, HoldMode mode) {
    return new Need(
        ResourceLocation.of(
            ResourceId.of(LeaseholdConfig.LOCKSPACE, lease),
            DiskLocation.of(config.leasePath(lease))),
        mode,
        Optional.of(config.creation()),
        Optional.of(disk));
  }

  private static void add(Map<ResourceId, Need> needs, Need need) {
    needs.merge(need.id(), need, (one, two) -> one.mode() == HoldMode.EXCLUSIVE ? one : two);
  }

  private List<String> names(String path) throws LeaseFailure {
    try {
      return naming.keys(path).stream().map(LeaseName::ofPath).toList();
    } catch (UnsafeIdentityException e) {
      throw LeaseFailure.unavailable(String.valueOf(e.getMessage()));
    }
  }

  private static void checkPath(String path) throws LeaseFailure {
    if (!(path.startsWith("/") || GuestLease.is(path)) || path.indexOf('\0') >= 0) {
      throw LeaseFailure.unavailable("a disk has an absolute path, not \"" + path + "\"");
    }
  }

  private static Need element(Wanted.Element element) throws LeaseFailure {
    for (String name : List.of(element.lockspace(), element.name())) {
      if (name.isEmpty() || bytes(name) > LONGEST_NAME || name.indexOf('\0') >= 0) {
        throw LeaseFailure.unavailable(
            element.described() + ": <lockspace> and <key> have 1 to " + LONGEST_NAME + " bytes");
      }
    }
    if (bytes(element.file()) > LONGEST_PATH) {
      throw LeaseFailure.unavailable(
          element.described() + ": the <target path> is longer than " + LONGEST_PATH + " bytes");
    }
    File file = new File(element.file());
    if (file.isDirectory() || !file.exists()) {
      throw LeaseFailure.unavailable(
          ("%s: its <target path> %s%s; name the file or device with the lease, made by \"sanlock"
                  + " direct init -r LOCKSPACE:KEY:PATH:0\"")
              .formatted(
                  element.described(),
                  file,
                  file.isDirectory() ? " is a directory" : " does not exist"));
    }
    return new Need(
        ResourceLocation.of(
            ResourceId.of(element.lockspace(), element.name()), DiskLocation.of(element.file())),
        element.shared() ? HoldMode.SHARED : HoldMode.EXCLUSIVE,
        Optional.empty(),
        Optional.empty());
  }

  private static int bytes(String text) {
    return text.getBytes(StandardCharsets.UTF_8).length;
  }
}

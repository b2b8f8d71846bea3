// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.leases;

import dev.leasehold.cluster.config.LeaseholdConfig;
import dev.leasehold.cluster.fault.LeaseFailure;
import dev.leasehold.cluster.host.TimedCalls;
import dev.leasehold.cluster.naming.LeaseNaming;
import dev.leasehold.cluster.naming.LocalDisks;
import dev.leasehold.cluster.naming.NetworkDisks;
import dev.leasehold.engine.resource.DiskLocation;
import dev.leasehold.engine.resource.ResourceId;
import dev.leasehold.engine.resource.ResourceLocation;
import dev.leasehold.lease.HoldMode;
import dev.leasehold.libvirt.GuestDisks;
import dev.leasehold.libvirt.domain.Domain;
import dev.leasehold.libvirt.domain.DomainDisk;
import dev.leasehold.libvirt.domain.DomainStatus;
import dev.leasehold.ondisk.SafeText;
import dev.leasehold.storage.Reason;
import java.io.File;
import java.io.IOException;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Stream;

/**
 * Finds the images and lease elements in a guest's status file, and the leases that each of them
 * needs (docs/spec/libvirt-sanlock.md 4; docs/guide/libvirt.md). Thread-safe.
 */
record Planner(LeaseholdConfig config, LeaseNaming naming, TimedCalls files) {
  private static final int MAX_NAME_LENGTH = 47;
  private static final int MAX_PATH_LENGTH = 1023;

  /**
   * The images and lease elements that a status file lists, each once and with its strongest use.
   */
  Map<Wanted.Key, Wanted> wanted(DomainStatus status) {
    Domain domain = status.domain();
    Map<Wanted.Key, Wanted> wanted = new LinkedHashMap<>();
    for (Domain.LeaseElement lease : domain.leases()) {
      add(wanted, new Wanted.Element(lease.file(), lease.lockspace(), lease.key(), false));
    }
    if (config.autoDiskLeases()) {
      Stream.of(domain.writableDisks(), domain.mirrors(), status.blockJobImages())
          .flatMap(List::stream)
          .forEach(disk -> addImages(wanted, disk));
      status.sharedFirmware().forEach(file -> add(wanted, new Wanted.Disk(file, false)));
      if (needsStandIn(domain)) {
        add(wanted, new Wanted.Disk(NetworkDisks.standIn(domain.uuid()), false));
      }
    }
    return wanted;
  }

  /**
   * Whether a guest writes to storage that can have no lease, and has no other lease that would
   * keep it from starting on a second host. The lease of a local disk is each host's own.
   */
  private boolean needsStandIn(Domain domain) {
    LocalDisks local = config.localDisks();
    return !GuestDisks.unprotected(domain, local::declares).isEmpty()
        && GuestDisks.exclusive(domain).stream().allMatch(local::isLocal);
  }

  private void addImages(Map<Wanted.Key, Wanted> wanted, DomainDisk disk) {
    Wanted.Disk top = new Wanted.Disk(disk.path(), disk.shared());
    add(wanted, top);
    disk.dataFiles().forEach(file -> add(wanted, new Wanted.Disk(file, disk.shared())));
    if (!Domain.isReadersOverlay(disk.path())) {
      disk.backing().forEach(image -> add(wanted, new Wanted.Backing(image, top)));
    }
  }

  /**
   * Adds an image or lease element, unless it is there already in a use that is at least as strong.
   */
  static void add(Map<Wanted.Key, Wanted> wanted, Wanted thing) {
    wanted.merge(
        thing.key(), thing, (known, next) -> known.shared() && !next.shared() ? next : known);
  }

  /** Whether this is a real disk, and not a backing file or a lease element. */
  static boolean isImage(Wanted wanted) {
    return wanted instanceof Wanted.Disk;
  }

  /**
   * Whether this is a disk that libvirt neither asks for nor gives up, such as one on the network
   * or in QEMU's extra arguments.
   */
  static boolean isUnannounced(Wanted wanted, DomainStatus status) {
    return wanted instanceof Wanted.Disk disk && !status.domain().isAnnounced(disk.path());
  }

  /**
   * Whether a disk belongs to this guest alone and outlasts its process: it is neither shareable
   * nor a transient overlay.
   */
  static boolean isLasting(Wanted.Disk disk) {
    return !disk.shared() && !Domain.isTransientOverlay(disk.path());
  }

  /**
   * The leases of an image or lease element in the lease store, beginning with the lease that is
   * named after its path; none if it needs none. May access the disk, and fails if the disk's
   * storage does not answer in time.
   */
  List<Need> needs(Wanted wanted) throws LeaseFailure {
    return files.get(wanted.described(), () -> needsNow(wanted));
  }

  private List<Need> needsNow(Wanted wanted) throws LeaseFailure {
    return switch (wanted) {
      case Wanted.Disk(String path, boolean shared) ->
          config.autoDiskLeases()
              ? disk(path, shared ? HoldMode.SHARED : HoldMode.EXCLUSIVE)
              : List.of();
      case Wanted.Backing image -> leasesOf(image.path(), HoldMode.SHARED);
      case Wanted.Element element -> List.of(element(element));
    };
  }

  private List<Need> disk(String path, HoldMode mode) throws LeaseFailure {
    checkPath(path);
    return leasesOf(path, mode);
  }

  private List<Need> leasesOf(String path, HoldMode mode) throws LeaseFailure {
    try {
      return naming.names(path).stream().map(name -> need(name, path, mode)).toList();
    } catch (IOException e) {
      throw new LeaseFailure(
          LeaseFailure.Kind.HANGS,
          "disk %s cannot be identified: %s; check its storage".formatted(path, Reason.of(e)));
    }
  }

  /** Whether a lease is the one that is named after the path of its disk. Does not block. */
  boolean isOfPath(Need lease) {
    return lease
        .disk()
        .map(naming.localDisks()::leaseName)
        .filter(lease.name()::equals)
        .isPresent();
  }

  /** The advice to set {@code local_directories}; empty if it does not apply to this disk. */
  Optional<String> localDirectoryHint(String disk) {
    try {
      return files.get("disk " + disk, () -> naming.localDirectoryHint(disk));
    } catch (LeaseFailure e) {
      return Optional.empty();
    }
  }

  private Need need(String lease, String disk, HoldMode mode) {
    return new Need(
        config.store().lease(lease), mode, Optional.of(config.creation()), Optional.of(disk));
  }

  private static void checkPath(String path) throws LeaseFailure {
    if (!(path.startsWith("/") || NetworkDisks.is(path)) || path.indexOf('\0') >= 0) {
      throw LeaseFailure.unavailable("a disk has an absolute path, not \"" + path + "\"");
    }
  }

  private static Need element(Wanted.Element element) throws LeaseFailure {
    for (String name : List.of(element.lockspace(), element.name())) {
      if (name.isEmpty() || SafeText.size(name) > MAX_NAME_LENGTH || name.indexOf('\0') >= 0) {
        throw LeaseFailure.unavailable(
            element.described()
                + ": <lockspace> and <key> have 1 to "
                + MAX_NAME_LENGTH
                + " bytes");
      }
    }
    if (SafeText.size(element.file()) > MAX_PATH_LENGTH) {
      throw LeaseFailure.unavailable(
          element.described() + ": the <target path> is longer than " + MAX_PATH_LENGTH + " bytes");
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
}

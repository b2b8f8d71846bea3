// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.sanlock.server;

import dev.leasehold.engine.holder.HolderLabel;
import dev.leasehold.engine.resource.AcquireOptions;
import dev.leasehold.engine.resource.AcquireOptions.Choice;
import dev.leasehold.engine.resource.AcquireRequest;
import dev.leasehold.engine.resource.DiskLocation;
import dev.leasehold.engine.resource.LeaseRequest;
import dev.leasehold.engine.resource.ResourceId;
import dev.leasehold.engine.resource.ResourceLocation;
import dev.leasehold.lease.HoldMode;
import dev.leasehold.ondisk.ErrorCode;
import dev.leasehold.ondisk.Geometry;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.sanlock.wire.Flags;
import dev.leasehold.sanlock.wire.Octets;
import dev.leasehold.sanlock.wire.WireDisk;
import dev.leasehold.sanlock.wire.WireLockspace;
import dev.leasehold.sanlock.wire.WireResource;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;

/**
 * Converts the structures of a request to the engine's types, and refuses invalid ones
 * (docs/spec/wire.md 4.4).
 */
final class LeaseTerms {
  /**
   * The prefix for a relative path. Its dot marks where that path begins, so that it can be shown
   * as given.
   */
  private static final String HERE = Path.of(".").toAbsolutePath() + "/";

  private LeaseTerms() {}

  static ResourceId id(WireResource resource) {
    return new ResourceId(resource.lockspace(), resource.name());
  }

  static HoldMode mode(WireResource resource) {
    return Flags.has(resource.flags(), Flags.RES_SHARED) ? HoldMode.SHARED : HoldMode.EXCLUSIVE;
  }

  /**
   * Returns the location of a lease.
   *
   * @throws LeaseException with ERANGE if it has no disks, EINVAL if a path cannot be used, or
   *     ENOENT if a path is empty
   */
  static ResourceLocation location(WireResource resource) throws LeaseException {
    List<DiskLocation> disks = new ArrayList<>();
    for (WireDisk disk : resource.disks()) {
      disks.add(new DiskLocation(pathSomewhere(disk), disk.offset()));
    }
    return new ResourceLocation(id(resource), disks);
  }

  /** Converts a lease to its wire form, without its version. */
  static WireResource wire(ResourceLocation where, HoldMode mode, int sectorSize) {
    List<WireDisk> disks = new ArrayList<>();
    for (DiskLocation disk : where.disks()) {
      Octets path = WireDisk.of(given(disk.path()), 0).path();
      disks.add(new WireDisk(path, disk.offset(), sectorSize, 0));
    }
    int flags = mode == HoldMode.SHARED ? Flags.RES_SHARED : 0;
    return WireResource.of(where.id().lockspace(), where.id().resource(), disks).withFlags(flags);
  }

  static AcquireRequest request(List<WireResource> resources, int flags, HolderLabel label)
      throws LeaseException {
    List<LeaseRequest> leases = new ArrayList<>();
    for (WireResource resource : resources) {
      leases.add(lease(resource));
    }
    return new AcquireRequest(leases, options(flags).named(label));
  }

  private static AcquireOptions options(int flags) {
    AcquireOptions options = AcquireOptions.DEFAULT.with(Choice.UNEXPLAINED);
    options = Flags.has(flags, Flags.ACQUIRE_LVB) ? options.with(Choice.LVB) : options;
    options = Flags.has(flags, Flags.ACQUIRE_ORPHAN) ? options.with(Choice.ORPHAN) : options;
    options =
        Flags.has(flags, Flags.ACQUIRE_ORPHAN_ONLY) ? options.with(Choice.ORPHAN_ONLY) : options;
    return Flags.has(flags, Flags.OWNER_NOWAIT) ? options.withoutWaiting() : options;
  }

  private static LeaseRequest lease(WireResource resource) throws LeaseException {
    requireKnownFlags(resource);
    int flags = resource.flags();
    LeaseRequest request = LeaseRequest.of(location(resource), mode(resource));
    if (Flags.has(flags, Flags.RES_LVER) && resource.lver() != 0) {
      request = request.wantingLver(resource.lver());
    }
    if (Flags.has(flags, Flags.RES_NUM_HOSTS) && resource.data32() != 0) {
      // An unsigned count beyond the range of an int is too large for any lease anyway.
      int hosts = resource.data32() < 0 ? Integer.MAX_VALUE : resource.data32();
      request = request.settingNumHosts(hosts);
    }
    return Flags.has(flags, Flags.RES_PERSISTENT) ? request.asPersistent() : request;
  }

  /** Flags with their size bits replaced. */
  static int withSizes(int flags, Geometry geometry) {
    return (flags & ~Flags.SIZE_BITS) | Flags.ofSizes(geometry.sectorSize(), geometry.alignSize());
  }

  /**
   * Returns the sector and align size that the flags ask for.
   *
   * @return empty if the flags have no sizes, so that the device's defaults apply
   * @throws LeaseException with EPERM if only one size is given, or the combination does not exist
   */
  static Optional<Geometry> wantedSizes(int flags) throws LeaseException {
    if ((flags & Flags.SIZE_BITS) == 0) {
      return Optional.empty();
    }
    Optional<Geometry> geometry = Geometry.of(Flags.sectorSize(flags), Flags.alignSize(flags));
    if (geometry.isEmpty()) {
      throw ErrorCode.EPERM.fault(
          "there are no lease areas with sectors of %s bytes aligned to %s"
              .formatted(Flags.sectorSize(flags), Flags.alignSize(flags)));
    }
    return geometry;
  }

  /** Whether the sizes in the flags, as far as any are given, match the geometry. */
  static boolean haveSizes(int flags, Geometry geometry) {
    return (Flags.sectorSize(flags) == 0 || Flags.sectorSize(flags) == geometry.sectorSize())
        && (Flags.alignSize(flags) == 0 || Flags.alignSize(flags) == geometry.alignSize());
  }

  /**
   * Refuses unknown flags. A newer client means something by them, and ignoring that could cost a
   * lease.
   *
   * @param unknown the bits that are not known; 0 passes
   * @param kind the kind of thing that has the flags, for the message
   * @param name the name of that thing
   * @throws LeaseException EINVAL
   */
  static void requireKnown(int unknown, String kind, Object name) throws LeaseException {
    if (unknown != 0) {
      throw ErrorCode.EINVAL.fault(
          "flags 0x%s of %s %s are not supported, so nothing was done; ask without them"
              .formatted(Integer.toHexString(unknown), kind, name));
    }
  }

  /** Refuses unknown flags of a lockspace that is to be initialised or joined. */
  static void requireKnownFlags(WireLockspace lockspace) throws LeaseException {
    requireKnown(lockspace.flags() & ~Flags.LS_BITS, "lockspace", lockspace.name());
  }

  /** Refuses unknown flags of a resource that is to be initialised or acquired. */
  static void requireKnownFlags(WireResource resource) throws LeaseException {
    requireKnown(resource.flags() & ~Flags.RES_BITS, "resource", resource.name());
  }

  /** Refuses an io timeout below {@code min} seconds, or above the 255 that a record can hold. */
  static void requireIoTimeout(int seconds, int min) throws LeaseException {
    if (seconds < min || seconds > 255) {
      throw ErrorCode.EINVAL.fault(
          "an io timeout of " + seconds + " s, expected " + min + " to 255");
    }
  }

  /**
   * The absolute path of a disk. As in sanlock, a relative path starts at the daemon's working
   * directory.
   *
   * @throws LeaseException EINVAL if the path has no terminator or is not UTF-8
   */
  static String path(WireDisk disk) throws LeaseException {
    Optional<String> path = disk.usablePath();
    if (path.isEmpty()) {
      throw ErrorCode.EINVAL.fault("a path of more than 1023 bytes, or not in UTF-8");
    }
    return path.get().isEmpty() || path.get().startsWith("/") ? path.get() : HERE + path.get();
  }

  /** Restores a path to the form in which the client gave it, because clients compare the two. */
  static String given(String path) {
    return path.startsWith(HERE) ? path.substring(HERE.length()) : path;
  }

  /** Like {@link #path}, but refuses an empty path with ENOENT. */
  static String pathSomewhere(WireDisk disk) throws LeaseException {
    String path = path(disk);
    if (path.isEmpty()) {
      throw ErrorCode.ENOENT.fault("an empty path leads nowhere");
    }
    return path;
  }
}

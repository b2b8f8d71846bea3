// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.engine.resource;

import dev.leasehold.lease.HoldMode;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.OptionalLong;

/**
 * One resource of an acquire command.
 *
 * @param where the resource and its disks
 * @param mode how to hold it
 * @param wantLver refuse (ACQUIRE_LVER) unless the lease has this version now; 0 is no condition
 * @param numHosts the num_hosts to set with the acquisition, if any
 * @param persistent whether the lease becomes an orphan when its holder ends, instead of being
 *     released
 * @param create how to make the lease file if it is missing; only for a single disk at offset 0
 * @param diskPath the disk that the lease protects, if any; used for messages and holder notes
 */
public record LeaseRequest(
    ResourceLocation where,
    HoldMode mode,
    OptionalLong wantLver,
    OptionalInt numHosts,
    boolean persistent,
    Optional<CreatePolicy> create,
    Optional<String> diskPath) {

  /** The prefix of the resource name of a lease that users know by a name and not by a disk. */
  public static final String NAMED = "named-";

  /** An existing lease, without conditions. */
  public static LeaseRequest of(ResourceLocation where, HoldMode mode) {
    return new LeaseRequest(
        where,
        mode,
        OptionalLong.empty(),
        OptionalInt.empty(),
        false,
        Optional.empty(),
        Optional.empty());
  }

  /** Returns a copy that is refused unless the lease has this version. */
  public LeaseRequest wantingLver(long lver) {
    return new LeaseRequest(
        where, mode, OptionalLong.of(lver), numHosts, persistent, create, diskPath);
  }

  /** Returns a copy that sets the lease's num_hosts with the acquisition. */
  public LeaseRequest settingNumHosts(int hosts) {
    return new LeaseRequest(
        where, mode, wantLver, OptionalInt.of(hosts), persistent, create, diskPath);
  }

  /** Returns a copy whose lease survives its holder as an orphan. */
  public LeaseRequest asPersistent() {
    return new LeaseRequest(where, mode, wantLver, numHosts, true, create, diskPath);
  }

  /** Returns a copy that creates the lease if it is missing. */
  public LeaseRequest creating(CreatePolicy policy) {
    return new LeaseRequest(
        where, mode, wantLver, numHosts, persistent, Optional.of(policy), diskPath);
  }

  /** Returns a copy that names the disk which the lease protects. */
  public LeaseRequest forDisk(String path) {
    return new LeaseRequest(where, mode, wantLver, numHosts, persistent, create, Optional.of(path));
  }

  /**
   * Names the lease in a message, for example {@code disk /srv/a.qcow2} or {@code lease billing},
   * or else by the resource's names.
   */
  public String described() {
    if (diskPath.isPresent()) {
      return "disk " + diskPath.get();
    }
    String resource = where.id().resource().toString();
    return resource.startsWith(NAMED)
        ? "lease " + resource.substring(NAMED.length())
        : "resource " + where.id();
  }
}

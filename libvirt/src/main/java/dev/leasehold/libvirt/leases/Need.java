// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.leases;

import dev.leasehold.engine.resource.CreatePolicy;
import dev.leasehold.engine.resource.LeaseRequest;
import dev.leasehold.engine.resource.ResourceId;
import dev.leasehold.engine.resource.ResourceLocation;
import dev.leasehold.lease.HoldMode;
import java.util.Optional;

/**
 * One lease that a disk, a backing file or a lease element needs.
 *
 * @param where the lease
 * @param mode the weakest mode that is enough
 * @param create how to create the lease if it is missing; empty if it must exist
 * @param disk the disk that it protects
 */
record Need(
    ResourceLocation where, HoldMode mode, Optional<CreatePolicy> create, Optional<String> disk) {

  ResourceId id() {
    return where.id();
  }

  /** The name of the lease and of its file. */
  String name() {
    return id().resource().toString();
  }

  /** What the lease protects, for messages. */
  String described() {
    return disk.map(path -> "disk " + path).orElse("lease " + id());
  }

  /** Of two needs for one lease, the one that satisfies both. */
  Need stronger(Need other) {
    return mode == HoldMode.EXCLUSIVE ? this : other;
  }

  Need at(ResourceLocation other) {
    return new Need(other, mode, create, disk);
  }

  /** The same lease in shared mode. */
  Need shared() {
    return new Need(where, HoldMode.SHARED, create, disk);
  }

  /** The engine's request for this lease in the mode {@code as}. */
  LeaseRequest request(HoldMode as) {
    LeaseRequest request = LeaseRequest.of(where, as);
    if (create.isPresent()) {
      request = request.creating(create.get());
    }
    return disk.isPresent() ? request.forDisk(disk.get()) : request;
  }
}

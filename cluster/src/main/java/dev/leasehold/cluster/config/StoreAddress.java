// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster.config;

import dev.leasehold.engine.resource.DiskLocation;
import dev.leasehold.engine.resource.ResourceId;
import dev.leasehold.engine.resource.ResourceLocation;
import dev.leasehold.ondisk.Name;

/**
 * Where a lease store is.
 *
 * @param path the absolute path of a directory or a device
 */
public record StoreAddress(String path) {
  /** The name of the lockspace of every store, in the form that the engine needs. */
  public static final Name LOCKSPACE = Name.of(LeaseholdConfig.LOCKSPACE);

  /** The store of the lockspace that has this path. */
  public static StoreAddress ofLockspace(String lockspacePath) {
    return new StoreAddress(lockspacePath.replaceFirst("/[^/]*$", ""));
  }

  /** Whether a lockspace of this name belongs to a lease store, and not to a client of sanlock. */
  public static boolean isStore(String lockspace) {
    return lockspace.equals(LeaseholdConfig.LOCKSPACE);
  }

  /** The path of the lockspace. */
  public String lockspacePath() {
    return leasePath(LeaseholdConfig.LOCKSPACE);
  }

  /** The path of the lease that has this name. */
  public String leasePath(String leaseName) {
    return path + "/" + leaseName;
  }

  /** The location of the lease that has this name, in the form that the engine needs. */
  public ResourceLocation lease(String name) {
    return ResourceLocation.of(
        ResourceId.of(LeaseholdConfig.LOCKSPACE, name), DiskLocation.of(leasePath(name)));
  }
}

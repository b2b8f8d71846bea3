// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster.config;

import dev.leasehold.engine.resource.DiskLocation;
import dev.leasehold.engine.resource.ResourceId;
import dev.leasehold.engine.resource.ResourceLocation;
import dev.leasehold.ondisk.LockspaceIdentity;
import java.util.HexFormat;
import java.util.Optional;
import java.util.UUID;
import java.util.regex.Pattern;

/**
 * Where a lease store is, and which lockspace it has (docs/guide/stores.md).
 *
 * @param path the absolute path of a directory or a device
 * @param lockspace the name of its lockspace. The primary store has the name that libvirt's sanlock
 *     plugin uses. An additional store is named after its identity, so that nothing else can be
 *     taken for it
 */
public record StoreAddress(String path, String lockspace) {
  private static final String ADDITIONAL = "__LEASEHOLD__";
  private static final Pattern ADDITIONAL_NAME = Pattern.compile(ADDITIONAL + "[0-9a-f]{32}");

  /** The primary store of a cluster, which may be its only one. */
  public static StoreAddress primary(String path) {
    return new StoreAddress(path, LeaseholdConfig.LOCKSPACE);
  }

  /** An additional store whose lockspace has this identity. */
  public static StoreAddress additional(String path, UUID identity) {
    return new StoreAddress(path, ADDITIONAL + identity.toString().replace("-", ""));
  }

  /** The store of the lockspace that has this path and this name. */
  public static StoreAddress of(String lockspacePath, String lockspace) {
    return new StoreAddress(lockspacePath.replaceFirst("/[^/]*$", ""), lockspace);
  }

  /** Whether a lockspace of this name belongs to an additional store. */
  public static boolean isAdditional(String lockspace) {
    return ADDITIONAL_NAME.matcher(lockspace).matches();
  }

  /** Whether a lockspace of this name belongs to a lease store, and not to a client of sanlock. */
  public static boolean isStore(String lockspace) {
    return lockspace.equals(LeaseholdConfig.LOCKSPACE) || isAdditional(lockspace);
  }

  /** The identity that the lockspace is named after; empty if it is named after none. */
  public Optional<UUID> identity() {
    if (!isAdditional(lockspace)) {
      return Optional.empty();
    }
    String digits = lockspace.substring(ADDITIONAL.length());
    return Optional.of(
        new UUID(
            HexFormat.fromHexDigitsToLong(digits, 0, 16),
            HexFormat.fromHexDigitsToLong(digits, 16, 32)));
  }

  /**
   * Whether leases may be granted in the store. It is closed by giving its lockspace another
   * identity than the one that it is named after.
   *
   * @param found the identity that the lockspace has on the storage
   */
  public boolean isOpen(Optional<LockspaceIdentity> found) {
    return identity().isEmpty() || identity().equals(found.map(LockspaceIdentity::id));
  }

  /** Whether a lease in this store that names this lockspace is a forwarding record. */
  public boolean forwardsTo(String other) {
    return isAdditional(other) && !other.equals(lockspace);
  }

  /** The path of the lockspace. Its file has the same name in all stores. */
  public String lockspacePath() {
    return leasePath(LeaseholdConfig.LOCKSPACE);
  }

  /** The path of the lease that has this name. */
  public String leasePath(String leaseName) {
    return path + "/" + leaseName;
  }

  /** The location of the lease that has this name, in the form that the engine needs. */
  public ResourceLocation lease(String name) {
    return ResourceLocation.of(ResourceId.of(lockspace, name), DiskLocation.of(leasePath(name)));
  }
}

// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.conf;

import dev.leasehold.engine.resource.DiskLocation;
import dev.leasehold.engine.resource.ResourceId;
import dev.leasehold.engine.resource.ResourceLocation;
import java.util.HexFormat;
import java.util.UUID;
import java.util.regex.Pattern;

/**
 * Where leases of disks lie, with the lockspace that they belong to (docs/places.md).
 *
 * @param path absolute
 * @param lockspace its name. The first place has that of libvirt's plugin; each further one is
 *     called after its identity, so nothing else can be taken for it
 */
public record Place(String path, String lockspace) {
  private static final String FURTHER = "__LEASEHOLD__";
  private static final Pattern FURTHER_NAME = Pattern.compile(FURTHER + "[0-9a-f]{32}");

  /** The first place of a cluster, or its only one. */
  public static Place first(String path) {
    return new Place(path, LeaseholdConfig.LOCKSPACE);
  }

  /** A further place whose lockspace has this identity. */
  public static Place further(String path, UUID identity) {
    return new Place(path, FURTHER + identity.toString().replace("-", ""));
  }

  /** That of a lockspace with this path and name. */
  public static Place of(String lockspacePath, String lockspace) {
    return new Place(lockspacePath.replaceFirst("/[^/]*$", ""), lockspace);
  }

  /** Whether a lockspace of this name is that of a further place. */
  public static boolean isFurther(String lockspace) {
    return FURTHER_NAME.matcher(lockspace).matches();
  }

  /** Whether a lockspace of this name is that of any place. */
  public static boolean isOfDisks(String lockspace) {
    return lockspace.equals(LeaseholdConfig.LOCKSPACE) || isFurther(lockspace);
  }

  /** Whether hosts with libvirt's plugin can share it. */
  public boolean isFirst() {
    return lockspace.equals(LeaseholdConfig.LOCKSPACE);
  }

  /** Of a further place: the identity that it is called after. */
  public UUID identity() {
    String digits = lockspace.substring(FURTHER.length());
    return new UUID(
        HexFormat.fromHexDigitsToLong(digits, 0, 16),
        HexFormat.fromHexDigitsToLong(digits, 16, 32));
  }

  /** Path of the lockspace: its file has one name in all places. */
  public String lockspacePath() {
    return leasePath(LeaseholdConfig.LOCKSPACE);
  }

  /** Path of a lease by its name. */
  public String leasePath(String leaseName) {
    return path + "/" + leaseName;
  }

  /** A lease by its name, as the engine takes it. */
  public ResourceLocation lease(String name) {
    return ResourceLocation.of(ResourceId.of(lockspace, name), DiskLocation.of(leasePath(name)));
  }

  /** Whether a path can only be meant as that of a device, be it there or not. Looks at nothing. */
  public static boolean isBelowDev(String path) {
    return path.startsWith("/dev/") && !(path + "/").startsWith("/dev/shm/");
  }
}

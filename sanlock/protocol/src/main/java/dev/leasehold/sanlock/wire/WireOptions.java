// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.sanlock.wire;

import dev.leasehold.ondisk.Name;
import java.util.ArrayList;
import java.util.List;

/**
 * Options of ACQUIRE: 56 bytes (docs/spec/wire.md 2).
 *
 * @param ownerName what the holder calls itself
 * @param flags not used
 * @param length ignored; no bytes follow
 */
public record WireOptions(Name ownerName, int flags, int length) implements WirePart {
  /** Bytes of the structure. */
  public static final int SIZE = 56;

  /** Options without an owner name. */
  public static final WireOptions NONE = new WireOptions(Name.EMPTY, 0, 0);

  /** The body of an ACQUIRE: the resources with their disks, followed by these options. */
  public List<WirePart> after(List<WireResource> resources) {
    List<WirePart> parts = new ArrayList<>(resources);
    parts.add(this);
    return parts;
  }

  static WireOptions read(Layout in) {
    return new WireOptions(in.name(), in.u32(), in.u32());
  }

  @Override
  public void write(Layout out) {
    out.name(ownerName).u32(flags).u32(length);
  }
}

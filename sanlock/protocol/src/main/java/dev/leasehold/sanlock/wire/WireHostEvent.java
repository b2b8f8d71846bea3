// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.sanlock.wire;

/**
 * An event that one host sends to another: 32 bytes (docs/spec/wire.md 2).
 *
 * @param hostId the receiver's host id
 * @param generation the receiver's generation
 */
public record WireHostEvent(long hostId, long generation, long event, long data)
    implements WirePart {
  /** Bytes of the structure. */
  public static final int SIZE = 32;

  /** An event with all fields zero. */
  public static final WireHostEvent NONE = new WireHostEvent(0, 0, 0, 0);

  static WireHostEvent read(Layout in) {
    return new WireHostEvent(in.u64(), in.u64(), in.u64(), in.u64());
  }

  @Override
  public void write(Layout out) {
    out.u64(hostId).u64(generation).u64(event).u64(data);
  }
}

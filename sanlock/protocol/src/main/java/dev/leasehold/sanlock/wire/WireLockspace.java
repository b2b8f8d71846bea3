// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.sanlock.wire;

import dev.leasehold.ondisk.Name;
import java.util.List;

/**
 * A lockspace: 1104 bytes (docs/spec/wire.md 2).
 *
 * @param name its name
 * @param hostId a host id in it
 * @param flags {@link Flags}: sizes, or its state in replies
 * @param disk where it is
 */
public record WireLockspace(Name name, long hostId, int flags, WireDisk disk) implements WirePart {
  /** Bytes of the structure. */
  public static final int SIZE = 1104;

  private static final int HOLE = 4;

  /** A lockspace with only a name, for commands that need nothing else. */
  public static WireLockspace named(Name name) {
    return new WireLockspace(name, 0, 0, WireDisk.NONE);
  }

  /**
   * Reads {@code NAME:HOST_ID:PATH:OFFSET} (docs/spec/wire.md 6.1). There are no errors: what is
   * missing is empty or 0.
   */
  public static WireLockspace parse(String text) {
    // A fifth part and what follows it is ignored.
    List<String> parts = Escapes.fields(text, 5);
    WireDisk disk = Escapes.place(parts.get(2), CNumbers.atoll(parts.get(3)));
    return new WireLockspace(Escapes.name(parts.get(0)), CNumbers.atoll(parts.get(1)), 0, disk);
  }

  /** Prints the form that {@link #parse} reads, with the path escaped or as it is. */
  public String text(boolean escaped) {
    String path = escaped ? Escapes.exported(disk.path().toString()) : disk.path().toString();
    return name + CNumbers.print(":%s:", hostId) + path + CNumbers.print(":%s", disk.offset());
  }

  static WireLockspace read(Layout in) {
    Name name = in.name();
    long hostId = in.u64();
    int flags = in.u32();
    return new WireLockspace(name, hostId, flags, WireDisk.read(in.hole(HOLE)));
  }

  @Override
  public void write(Layout out) {
    out.name(name).u64(hostId).u32(flags).hole(HOLE);
    disk.write(out);
  }

  /** Returns a copy with other flags. */
  public WireLockspace withFlags(int value) {
    return new WireLockspace(name, hostId, value, disk);
  }
}

// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.virtlockd.rpc;

import java.io.ByteArrayOutputStream;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.UUID;

/** Writes XDR values one after the other. */
public final class XdrWriter {
  private final ByteArrayOutputStream bytes = new ByteArrayOutputStream(128);

  /** Writes a number of 32 bits. */
  public XdrWriter number(int value) {
    bytes.writeBytes(ByteBuffer.allocate(Integer.BYTES).putInt(value).array());
    return this;
  }

  /**
   * Writes a string in UTF-8.
   *
   * @throws IllegalArgumentException if it is longer than the protocol allows
   */
  public XdrWriter text(String value) {
    byte[] content = value.getBytes(StandardCharsets.UTF_8);
    if (content.length > XdrReader.MAX_STRING) {
      throw new IllegalArgumentException("a string of " + content.length + " bytes");
    }
    number(content.length);
    bytes.writeBytes(content);
    bytes.writeBytes(new byte[XdrReader.padding(content.length)]);
    return this;
  }

  /** Writes the 16 bytes of a UUID. */
  public XdrWriter uuid(UUID value) {
    ByteBuffer halves = ByteBuffer.allocate(2 * Long.BYTES);
    halves.putLong(value.getMostSignificantBits()).putLong(value.getLeastSignificantBits());
    bytes.writeBytes(halves.array());
    return this;
  }

  /** Returns all that has been written. */
  public byte[] toBytes() {
    return bytes.toByteArray();
  }
}

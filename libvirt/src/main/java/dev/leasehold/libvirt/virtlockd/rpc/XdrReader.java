// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.virtlockd.rpc;

import java.nio.ByteBuffer;
import java.nio.charset.CharacterCodingException;
import java.nio.charset.StandardCharsets;
import java.util.UUID;

/** Reads XDR values one after the other; never beyond the end, whatever the bytes say. */
final class XdrReader {
  /** The longest string of the protocol, in bytes (docs/spec/libvirt-lockd.md 3). */
  static final int MAX_STRING = 65536;

  private final ByteBuffer bytes;

  XdrReader(byte[] bytes) {
    this.bytes = ByteBuffer.wrap(bytes);
  }

  int number() throws XdrException {
    need(Integer.BYTES);
    return bytes.getInt();
  }

  UUID uuid() throws XdrException {
    need(2 * Long.BYTES);
    return new UUID(bytes.getLong(), bytes.getLong());
  }

  /**
   * Reads a string. libvirt's strings come from XML, so they are UTF-8; anything else is refused.
   */
  String text() throws XdrException {
    int length = number();
    if (length < 0 || length > MAX_STRING) {
      throw new XdrException("a string of " + Integer.toUnsignedString(length) + " bytes");
    }
    int padding = padding(length);
    need(length + padding);
    ByteBuffer content = bytes.slice(bytes.position(), length);
    bytes.position(bytes.position() + length);
    for (int i = 0; i < padding; i++) {
      if (bytes.get() != 0) {
        throw new XdrException("a string is padded with something else than zeros");
      }
    }
    try {
      return StandardCharsets.UTF_8.newDecoder().decode(content).toString();
    } catch (CharacterCodingException e) {
      throw new XdrException("a string is not UTF-8");
    }
  }

  static int padding(int length) {
    return -length & 3;
  }

  private void need(int count) throws XdrException {
    if (bytes.remaining() < count) {
      throw new XdrException("the message ends too early");
    }
  }
}

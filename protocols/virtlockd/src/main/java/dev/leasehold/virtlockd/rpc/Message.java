// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.virtlockd.rpc;

import java.nio.ByteBuffer;

/** One message: a header, and a payload that depends on it. */
public final class Message {

  private final RpcHeader header;
  private final byte[] payload;

  /** From its parts. */
  public Message(RpcHeader header, byte[] payload) {
    this.header = header;
    this.payload = payload.clone();
  }

  /** Without a payload. */
  public static Message of(RpcHeader header) {
    return new Message(header, new byte[0]);
  }

  /** The reply that a call failed with. */
  public static Message failure(RpcHeader call, RpcError error) {
    return new Message(call.reply(RpcHeader.ERROR), error.encode());
  }

  /** Its header. */
  public RpcHeader header() {
    return header;
  }

  /** Its payload. */
  public byte[] payload() {
    return payload.clone();
  }

  /** All its bytes, with the length word that counts itself. */
  public byte[] encode() {
    return ByteBuffer.allocate(RpcHeader.SIZE + payload.length)
        .putInt(RpcHeader.SIZE + payload.length)
        .putInt(header.program())
        .putInt(header.version())
        .putInt(header.procedure())
        .putInt(header.type())
        .putInt(header.serial())
        .putInt(header.status())
        .put(payload)
        .array();
  }
}

// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.virtlockd.rpc;

import java.nio.ByteBuffer;

/** One message: a header, and a payload that depends on it. */
@SuppressWarnings("ArrayRecordComponent") // nobody changes or compares a payload
public record Message(RpcHeader header, byte[] payload) {
  /** Creates a message without a payload. */
  public static Message of(RpcHeader header) {
    return new Message(header, new byte[0]);
  }

  /** Creates the error reply to a call. */
  public static Message failure(RpcHeader call, RpcError error) {
    return new Message(call.reply(RpcHeader.ERROR), error.encode());
  }

  /** The bytes of the message, beginning with the length word, which counts itself. */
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

// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.virtlockd.rpc;

import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.Optional;

/** Splits a stream of bytes into messages. Not thread-safe. */
public final class MessageReader {
  /** The largest length word that is accepted: 32 MiB and its own four bytes. */
  public static final int MAX_LENGTH = 33_554_436;

  /**
   * How much of a payload is kept. The longest arguments have two strings of 65536 bytes; what
   * comes after the arguments is ignored anyway, so a sender cannot make us hold more memory.
   */
  private static final int KEPT = 3 * XdrReader.MAX_STRING;

  private final ByteInput input;
  private final byte[] chunk = new byte[16 * 1024];

  /** Where bytes come from. */
  @FunctionalInterface
  public interface ByteInput {
    /** Reads at least one byte; returns how many, or -1 at the end. */
    int read(byte[] into, int offset, int length) throws IOException;
  }

  /** Creates a reader of this input. */
  public MessageReader(ByteInput input) {
    this.input = input;
  }

  /**
   * The next message.
   *
   * @return empty at the end of the stream, also in the middle of a message
   * @throws XdrException if the length is impossible; the stream cannot be read any further
   * @throws IOException if the stream fails
   */
  public Optional<Message> next() throws XdrException, IOException {
    Optional<byte[]> word = take(Integer.BYTES);
    if (word.isEmpty()) {
      return Optional.empty();
    }
    int length = ByteBuffer.wrap(word.get()).getInt();
    if (length < RpcHeader.SIZE || length > MAX_LENGTH) {
      throw new XdrException("a message of " + Integer.toUnsignedString(length) + " bytes");
    }
    Optional<byte[]> head = take(RpcHeader.SIZE - Integer.BYTES);
    if (head.isEmpty()) {
      return Optional.empty();
    }
    return take(length - RpcHeader.SIZE).map(payload -> new Message(header(head.get()), payload));
  }

  private static RpcHeader header(byte[] head) {
    ByteBuffer in = ByteBuffer.wrap(head);
    return new RpcHeader(
        in.getInt(), in.getInt(), in.getInt(), in.getInt(), in.getInt(), in.getInt());
  }

  /** Reads {@code count} bytes. Memory grows with what has arrived, not with what was announced. */
  private Optional<byte[]> take(int count) throws IOException {
    ByteArrayOutputStream kept = new ByteArrayOutputStream();
    int left = count;
    while (left > 0) {
      int got = input.read(chunk, 0, Math.min(left, chunk.length));
      if (got < 0) {
        return Optional.empty();
      }
      left -= got;
      kept.write(chunk, 0, Math.min(got, KEPT - kept.size()));
    }
    return Optional.of(kept.toByteArray());
  }
}

// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.sanlock.wire;

import java.io.IOException;

/**
 * The 32 bytes before every message in either direction (docs/spec/wire.md 1.2).
 *
 * @param magic {@link #MAGIC} in a valid header
 * @param version the version of the protocol; only the high 16 bits matter
 * @param command number of a {@link WireCommand}; copied into the reply
 * @param flags of the command; copied into the reply
 * @param length bytes of the whole message as its sender states it, which is not always true
 * @param seq never interpreted; copied into the reply
 * @param data argument, or the result of a reply
 * @param data2 argument, or more of the result
 */
public record Header(
    int magic, int version, int command, int flags, int length, int seq, int data, int data2)
    implements WirePart {

  /** Bytes of a header. */
  public static final int SIZE = 32;

  /** The first four bytes of every message. */
  public static final int MAGIC = 0x04282010;

  /** Our version of the protocol: 0.1. */
  public static final int VERSION = 1;

  /** {@link #data2} of a command for the connection's own registration. */
  public static final int OWN_REGISTRATION = -1;

  /** A {@link #command} that does not exist. A daemon that answers it answers every command. */
  public static final int NO_COMMAND = 0;

  private static final int MAJOR = 0xFFFF0000;

  /** Returns the header of a request whose body has {@code body} bytes. */
  public static Header request(WireCommand command, int flags, int body, int data, int data2) {
    return new Header(MAGIC, VERSION, command.number(), flags, SIZE + body, 0, data, data2);
  }

  /** A header with only a command number. */
  public static Header of(int command) {
    return new Header(MAGIC, VERSION, command, 0, SIZE, 0, 0, 0);
  }

  /**
   * Reads the header of a reply.
   *
   * @throws IOException if the source fails, or the bytes are not a header
   */
  public static Header read(ByteSource source) throws IOException {
    Header header = decode(source.take(SIZE), 0);
    if (!header.hasMagic()) {
      throw new IOException("what came is no message of the sanlock protocol");
    }
    return header;
  }

  /** Reads the 32 bytes at {@code offset}. */
  public static Header decode(byte[] bytes, int offset) {
    Layout in = Layout.reading(bytes, offset);
    return new Header(
        in.u32(), in.u32(), in.u32(), in.u32(), in.u32(), in.u32(), in.u32(), in.u32());
  }

  @Override
  public void write(Layout out) {
    out.u32(magic).u32(version).u32(command).u32(flags).u32(length).u32(seq).u32(data).u32(data2);
  }

  /** Whether this is a header at all. */
  public boolean hasMagic() {
    return magic == MAGIC;
  }

  /**
   * Whether the sender's protocol is newer than ours, major version 0, in a way that matters
   * (docs/spec/wire.md 1.5).
   */
  public boolean isTooNew() {
    return (version & MAJOR) != 0;
  }

  /**
   * How many bytes follow the header according to its sender; 0 if the stated length is less than a
   * header.
   */
  public long statedBody() {
    return Math.max(0, Integer.toUnsignedLong(length) - SIZE);
  }

  /** The header of a reply to this request, without a body. */
  public Header reply(int result) {
    return new Header(MAGIC, VERSION, command, flags, SIZE, seq, result, 0);
  }

  /** Returns a copy with another {@code data2}. */
  public Header withData2(int value) {
    return new Header(magic, version, command, flags, length, seq, data, value);
  }

  /** Returns a copy with another stated length, which need not be the true one. */
  public Header withLength(int stated) {
    return new Header(magic, version, command, flags, stated, seq, data, data2);
  }
}

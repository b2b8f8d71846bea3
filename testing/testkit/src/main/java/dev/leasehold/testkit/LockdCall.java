// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.testkit;

import java.io.ByteArrayOutputStream;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.UUID;

/**
 * A call as libvirt's lockd driver makes it (docs/spec/libvirt-lockd.md 2 to 4). Tests need this
 * encoder, because the product only decodes calls.
 *
 * @param arguments numbers, texts and UUIDs
 */
public record LockdCall(int procedure, List<Object> arguments) {
  private static final int PROGRAM = 0x0EA7BEEF;

  /** The size in bytes of the length word and the header together. */
  private static final int HEAD = 28;

  /** Returns the call that registers a guest, which is the first call on a connection. */
  public static LockdCall register(UUID uuid, String name, int id, int pid, int flags) {
    return new LockdCall(1, List.of(uuid, name, id, pid, flags));
  }

  /**
   * Returns the call that acquires a resource. With an empty {@code path}, {@code name} is a disk.
   */
  public static LockdCall acquire(String path, String name, int flags) {
    return new LockdCall(6, List.of(path, name, flags));
  }

  /**
   * Returns the call that releases a resource. With an empty {@code path}, {@code name} is a disk.
   */
  public static LockdCall release(String path, String name, int flags) {
    return new LockdCall(7, List.of(path, name, flags));
  }

  /** Encodes the whole message: length, header and payload. */
  public byte[] bytes(int serial) {
    byte[] payload = payload();
    return ByteBuffer.allocate(HEAD + payload.length)
        .putInt(HEAD + payload.length)
        .putInt(PROGRAM)
        .putInt(1)
        .putInt(procedure)
        .putInt(0)
        .putInt(serial)
        .putInt(0)
        .put(payload)
        .array();
  }

  /** Encodes the arguments in XDR. */
  public byte[] payload() {
    ByteArrayOutputStream all = new ByteArrayOutputStream();
    arguments.forEach(argument -> all.writeBytes(xdr(argument)));
    return all.toByteArray();
  }

  private static byte[] xdr(Object argument) {
    return switch (argument) {
      case Integer number -> ByteBuffer.allocate(4).putInt(number).array();
      case UUID id ->
          ByteBuffer.allocate(16)
              .putLong(id.getMostSignificantBits())
              .putLong(id.getLeastSignificantBits())
              .array();
      default -> {
        byte[] text = argument.toString().getBytes(StandardCharsets.UTF_8);
        yield ByteBuffer.allocate(4 + ((text.length + 3) & ~3))
            .putInt(text.length)
            .put(text)
            .array();
      }
    };
  }

  /** Extracts the error message from the payload of an error reply. */
  public static String refusal(byte[] payload) {
    return new String(payload, 16, ByteBuffer.wrap(payload).getInt(12), StandardCharsets.UTF_8);
  }
}

// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.guests.failover;

import dev.leasehold.cluster.key.ClusterKey;
import dev.leasehold.cluster.state.DamagedRecordException;
import dev.leasehold.cluster.state.RecordDirectory;
import java.io.IOException;
import java.io.InputStream;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.Optional;
import java.util.UUID;

/**
 * The files of the directory {@code guests}, sealed with the cluster key. Whoever can write to the
 * shared storage can remove such a file, but can neither read nor forge it (docs/key.md).
 *
 * <p>A file has a line with its format, the length of its sealed head (four bytes, big-endian), the
 * sealed head, and the sealed body. So a poll can check and read the head alone. The head is bound
 * to the cluster and to the name of the file, and the body is bound to that very head. Thread-safe.
 *
 * @param cluster the identity of the lockspace of the primary store
 */
record SealedFiles(RecordDirectory directory, ClusterKey key, UUID cluster) {
  private static final byte[] FORMAT = "leasehold sealed 1\n".getBytes(StandardCharsets.UTF_8);
  private static final int MOST_HEAD = 512 << 10;

  /** The longest file, in bytes. */
  static final int MOST_BYTES =
      FORMAT.length
          + Integer.BYTES
          + ClusterKey.sealedLength(MOST_HEAD)
          + ClusterKey.sealedLength(GuestArchive.MOST_BYTES);

  /** The checked content of a file. */
  @SuppressWarnings("ArrayRecordComponent") // it is passed on once, and never compared
  record Unsealed(byte[] head, byte[] body) {}

  /**
   * The head of a file; empty if the file is missing.
   *
   * @throws DamagedRecordException if no host of this cluster has written it under this name
   */
  Optional<byte[]> head(String name) throws IOException {
    return directory.readPart(name, in -> key.open(contextOf(name), sealedHead(in)));
  }

  /** Like {@link #head}, with the body. */
  Optional<Unsealed> read(String name) throws IOException {
    return directory.readPart(
        name,
        in -> {
          byte[] sealedHead = sealedHead(in);
          byte[] head = key.open(contextOf(name), sealedHead);
          byte[] body = in.readNBytes(ClusterKey.sealedLength(GuestArchive.MOST_BYTES));
          return new Unsealed(head, key.open(sealedHead, body));
        });
  }

  /**
   * The ids of the keys with which a file claims to be sealed; none if it is missing or damaged.
   */
  static List<String> keyIds(RecordDirectory directory, String name) throws IOException {
    try {
      return directory.readPart(name, in -> ClusterKey.idsIn(sealedHead(in))).orElse(List.of());
    } catch (DamagedRecordException e) {
      return List.of();
    }
  }

  private static byte[] sealedHead(InputStream in) throws IOException {
    ByteBuffer start = ByteBuffer.wrap(in.readNBytes(FORMAT.length + Integer.BYTES));
    if (start.limit() < FORMAT.length + Integer.BYTES
        || !start.slice(0, FORMAT.length).equals(ByteBuffer.wrap(FORMAT))) {
      throw new DamagedRecordException("it is not sealed with a cluster key");
    }
    int length = start.getInt(FORMAT.length);
    if (length < 0 || length > ClusterKey.sealedLength(MOST_HEAD)) {
      throw new DamagedRecordException("it claims to be longer than a record can be");
    }
    return in.readNBytes(length);
  }

  /** Creates or replaces a file, and returns when it is on stable storage. */
  void write(String name, byte[] head, byte[] body) throws IOException {
    if (head.length > MOST_HEAD) {
      throw new IOException("the record would have more than " + (MOST_HEAD >> 10) + " KiB");
    }
    byte[] sealedHead = key.seal(contextOf(name), head);
    byte[] sealedBody = key.seal(sealedHead, body);
    ByteBuffer file =
        ByteBuffer.allocate(FORMAT.length + Integer.BYTES + sealedHead.length + sealedBody.length);
    file.put(FORMAT).putInt(sealedHead.length).put(sealedHead).put(sealedBody);
    directory.replace(name, file.array());
  }

  private byte[] contextOf(String name) {
    return ("leasehold guests " + cluster + " " + name).getBytes(StandardCharsets.UTF_8);
  }
}

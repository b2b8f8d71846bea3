// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.record;

import dev.leasehold.cluster.key.ClusterKey;
import dev.leasehold.cluster.state.DamagedRecordException;
import dev.leasehold.cluster.state.Records;
import java.io.IOException;
import java.io.InputStream;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.Arrays;
import java.util.List;
import java.util.Optional;
import java.util.UUID;

/**
 * The records of the {@link GuestStore} as files, sealed (encrypted and authenticated) with the
 * cluster key. Whoever can write to the shared storage can remove such a file, but can neither read
 * nor forge it (docs/guide/cluster-key.md).
 *
 * <p>A file has a line with its format, the length of its sealed head (four bytes, big-endian), the
 * sealed head, and the sealed body. So a poll can check and read the head alone. The head is bound
 * to the cluster and to the name of the file, and the body is bound to that very head.
 *
 * <p>A change of the key reseals files while the daemons of all hosts may replace them. It must not
 * undo such a write, and no daemon may have to wait for it. So the resealed copy is first staged
 * under another name, and is renamed only if the file is still unchanged after that. Each writer
 * removes the staged copy after its own write, which makes a later rename fail, and then checks
 * that no earlier rename has replaced what it wrote. Thread-safe.
 *
 * @param cluster the identity of the lockspace of the lease store
 */
record SealedFiles(Records directory, ClusterKey key, UUID cluster) {
  private static final byte[] FORMAT = "leasehold sealed 1\n".getBytes(StandardCharsets.UTF_8);
  private static final int MAX_HEAD_BYTES = 512 << 10;
  private static final String STAGED = "resealed-";

  /** How often a write is tried while other writers replace the same file. */
  private static final int MAX_TRIES = 3;

  /** The longest file, in bytes. */
  static final int MAX_BYTES =
      FORMAT.length
          + Integer.BYTES
          + ClusterKey.sealedLength(MAX_HEAD_BYTES)
          + ClusterKey.sealedLength(GuestArchive.MAX_BYTES);

  /**
   * The checked content of a file.
   *
   * @param sealedHead differs after each write of the file, also if the content is the same
   */
  @SuppressWarnings("ArrayRecordComponent") // the record is passed on once, and never compared
  record Unsealed(byte[] head, byte[] body, byte[] sealedHead) {}

  /**
   * Reads and checks the head of a file; empty if the file is missing.
   *
   * @throws DamagedRecordException if no host of this cluster has written it under this name
   */
  Optional<byte[]> head(String name) throws IOException {
    return directory.readPart(name, in -> key.open(contextOf(name), sealedHead(in)));
  }

  /** Like {@link #head}, but also reads and checks the body. */
  Optional<Unsealed> read(String name) throws IOException {
    return directory.readPart(
        name,
        in -> {
          byte[] sealedHead = sealedHead(in);
          byte[] head = key.open(contextOf(name), sealedHead);
          if (isRenewed(name)) {
            return new Unsealed(head, new byte[0], sealedHead);
          }
          byte[] body = in.readNBytes(ClusterKey.sealedLength(GuestArchive.MAX_BYTES));
          return new Unsealed(head, key.open(sealedHead, body), sealedHead);
        });
  }

  /** Like {@link #read(String)}, but leaves the body empty unless it is asked for. */
  Optional<Unsealed> read(String name, boolean withBody) throws IOException {
    return withBody ? read(name) : head(name).map(it -> new Unsealed(it, new byte[0], new byte[0]));
  }

  /** Whether a file exists, whatever is in it. */
  static boolean exists(Records directory, String name) throws IOException {
    try {
      return directory.readPart(name, _ -> true).isPresent();
    } catch (DamagedRecordException e) {
      return true;
    }
  }

  /**
   * The ids of the keys with which a file claims to be sealed; none if it is missing or damaged.
   */
  static List<String> keyIds(Records directory, String name) throws IOException {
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
    if (length < 0 || length > ClusterKey.sealedLength(MAX_HEAD_BYTES)) {
      throw new DamagedRecordException("it claims to be longer than a record can be");
    }
    return in.readNBytes(length);
  }

  /** Creates or replaces a file, and returns when it is on stable storage. */
  void write(String name, byte[] head, byte[] body) throws IOException {
    for (int tries = 0; tries < MAX_TRIES; tries++) {
      byte[] sealedHead = writeAs(name, name, head, body);
      dropStaged(name);
      if (hasSealedHead(name, sealedHead)) {
        return;
      }
    }
    throw new IOException(directory.describe(name) + " is replaced by somebody else all the time");
  }

  /** Removes a file so that a simultaneous change of the key does not bring it back. */
  static void remove(Records directory, String name) throws IOException {
    directory.remove(name);
    directory.remove(STAGED + name);
    directory.remove(name); // The staged copy may have been renamed between the two removals.
  }

  /**
   * Seals a file with other keys, unless it is missing or has those keys already.
   *
   * @throws DamagedRecordException if the file cannot be opened with the present keys
   */
  void reseal(String name, ClusterKey next) throws IOException {
    for (int tries = 0; tries < MAX_TRIES; tries++) {
      Optional<Unsealed> file =
          keyIds(directory, name).equals(next.ids()) ? Optional.empty() : read(name);
      if (file.isEmpty() || (stage(name, file.get(), next) && commit(name))) {
        return;
      }
    }
    throw new IOException(directory.describe(name) + " is replaced by somebody else all the time");
  }

  /** Stages a resealed copy of a file; false if the file was replaced since it was read. */
  boolean stage(String name, Unsealed file, ClusterKey next) throws IOException {
    var _ =
        new SealedFiles(directory, next, cluster)
            .writeAs(STAGED + name, name, file.head(), file.body());
    if (hasSealedHead(name, file.sealedHead())) {
      return true;
    }
    dropStaged(name);
    return false;
  }

  /** Replaces a file by its staged copy; false if a writer has removed that copy. */
  boolean commit(String name) throws IOException {
    return directory.rename(STAGED + name, name);
  }

  private void dropStaged(String name) throws IOException {
    directory.remove(STAGED + name);
  }

  private boolean hasSealedHead(String name, byte[] expected) throws IOException {
    return directory.readPart(name, in -> Arrays.equals(sealedHead(in), expected)).orElse(false);
  }

  /** Writes a file that is valid only under the name {@code name}, and returns its sealed head. */
  private byte[] writeAs(String fileName, String name, byte[] head, byte[] body)
      throws IOException {
    if (head.length > MAX_HEAD_BYTES) {
      throw new IOException("the record would have more than " + (MAX_HEAD_BYTES >> 10) + " KiB");
    }
    byte[] sealedHead = key.seal(contextOf(name), head);
    byte[] sealedBody = key.seal(sealedHead, body);
    ByteBuffer file =
        ByteBuffer.allocate(FORMAT.length + Integer.BYTES + sealedHead.length + sealedBody.length);
    file.put(FORMAT).putInt(sealedHead.length).put(sealedHead).put(sealedBody);
    if (isRenewed(fileName)) {
      directory.renew(fileName, file.array());
    } else {
      directory.replace(fileName, file.array());
    }
    return sealedHead;
  }

  /**
   * Whether a file is written by {@link Records#renew}. Offers and replies are, because one daemon
   * rewrites them all the time. They have no body, and any bytes may follow their head.
   */
  private static boolean isRenewed(String name) {
    return name.startsWith(GuestStore.HOST) || name.startsWith(Requests.REPLIES);
  }

  private byte[] contextOf(String name) {
    return ("leasehold guests " + cluster + " " + name).getBytes(StandardCharsets.UTF_8);
  }
}

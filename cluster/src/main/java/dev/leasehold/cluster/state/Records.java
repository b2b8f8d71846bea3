// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster.state;

import dev.leasehold.storage.Reason;
import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.util.List;
import java.util.Optional;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.UUID;
import java.util.regex.Pattern;

/**
 * A set of small named records, such as settings or host records. Each is replaced as a whole: a
 * reader sees the old content or the new one, also after a crash. If several writers replace one
 * record at the same time, one of them wins.
 *
 * <p>A name has letters, digits, hyphens and underscores. Implementations are thread-safe, and
 * block for as long as their storage does.
 */
public interface Records {
  /** The shape of a name. */
  Pattern NAME = Pattern.compile("[A-Za-z0-9_-]{1,128}");

  /** Reads as much of a record as it needs. */
  @FunctionalInterface
  interface PartReader<T> {
    /** Returns what the bytes mean, and leaves the stream open. */
    T read(InputStream in) throws IOException;
  }

  /**
   * The bytes of a record; empty if there is no such record.
   *
   * @throws IOException if the storage fails
   */
  Optional<byte[]> read(String name) throws IOException;

  /**
   * The fields of a record; empty if there is no such record.
   *
   * @throws DamagedRecordException if the record is not a sound one of this kind
   * @throws IOException if the storage fails
   */
  default Optional<Fields> read(String name, RecordKind kind) throws IOException {
    return read(name, kind, fields -> fields);
  }

  /** Like {@link #read(String, RecordKind)}, and returns what a decoder makes of the fields. */
  default <T> Optional<T> read(String name, RecordKind kind, Fields.Decoder<T> decoder)
      throws IOException {
    Optional<byte[]> bytes = read(name);
    return bytes.isEmpty()
        ? Optional.empty()
        : Optional.of(decoder.decode(kind.decode(bytes.get())));
  }

  /**
   * Lets a reader read a record, however long it is; empty if there is no such record.
   *
   * @param reader must limit how much it reads
   */
  default <T> Optional<T> readPart(String name, PartReader<T> reader) throws IOException {
    Optional<byte[]> bytes = read(name);
    return bytes.isEmpty()
        ? Optional.empty()
        : Optional.of(reader.read(new ByteArrayInputStream(bytes.get())));
  }

  /**
   * Creates or replaces a record, and returns when it is on stable storage.
   *
   * @throws IOException if that has failed; the record may have been replaced anyway
   */
  void replace(String name, byte[] content) throws IOException;

  /**
   * Like {@link #replace}, for a record that is rewritten so often that it would use up the
   * {@linkplain #reserveSpace reserved space}. On full storage the record is overwritten in place.
   * Its readers must then ignore any bytes behind the content, and a crash or a simultaneous write
   * may damage the record until its next write.
   */
  default void renew(String name, byte[] content) throws IOException {
    replace(name, content);
  }

  /**
   * Sets space aside, so that records can still be written when other files have filled the
   * storage. A further call replaces what has been used. Does nothing where the records have their
   * storage to themselves.
   */
  default void reserveSpace() throws IOException {}

  /** Like {@link #replace}, with an error that names the record. */
  default void save(String name, RecordKind kind, Fields fields) throws IOException {
    try {
      replace(name, kind.encode(fields));
    } catch (IOException e) {
      throw new IOException(describe(name) + " cannot be written: " + Reason.of(e), e);
    }
  }

  /**
   * Renames a record in one step, and so replaces the record that has the new name.
   *
   * @return false if there is no record {@code from}
   */
  boolean rename(String from, String to) throws IOException;

  /** Removes a record, if there is one. */
  void remove(String name) throws IOException;

  /** The names of the records that begin with a prefix, sorted. */
  List<String> names(String prefix) throws IOException;

  /**
   * The version stamps of the records that begin with a prefix, by name. A record that was replaced
   * has another stamp than before; a new stamp does not prove a new content. To cache a record,
   * take its stamp first and read it afterwards.
   *
   * <p>This default reads each record. Implementations for many records read none.
   */
  default SortedMap<String, String> stamps(String prefix) throws IOException {
    SortedMap<String, String> stamps = new TreeMap<>();
    for (String name : names(prefix)) {
      read(name).ifPresent(bytes -> stamps.put(name, UUID.nameUUIDFromBytes(bytes).toString()));
    }
    return stamps;
  }

  /**
   * The location of a record for messages, such as the path of its file. The empty name stands for
   * all records.
   */
  String describe(String name);
}

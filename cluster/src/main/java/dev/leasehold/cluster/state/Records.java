// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster.state;

import java.io.IOException;
import java.util.List;
import java.util.Optional;
import java.util.regex.Pattern;

/**
 * Small records by name, each replaced as a whole: a reader sees the old content or the new one,
 * also after a crash. If several writers replace one record at the same time, one of them wins.
 *
 * <p>A name has letters, digits, hyphens and underscores. Implementations are thread-safe, and
 * block for as long as their storage does.
 */
public interface Records {
  /** The shape of a name. */
  Pattern NAME = Pattern.compile("[A-Za-z0-9_-]{1,128}");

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
    Optional<byte[]> bytes = read(name);
    return bytes.isEmpty() ? Optional.empty() : Optional.of(kind.decode(bytes.get()));
  }

  /**
   * Creates or replaces a record, and returns when it is on stable storage.
   *
   * @throws IOException if that has failed; the record may be replaced all the same
   */
  void replace(String name, byte[] content) throws IOException;

  /** Removes a record, if there is one. */
  void remove(String name) throws IOException;

  /** The names of the records that begin with a prefix, sorted. */
  List<String> names(String prefix) throws IOException;

  /** Where a record is, for messages, such as the path of its file. */
  String describe(String name);

  /** The shell command with which a person removes a record, for messages. */
  String removalCommand(String name);
}

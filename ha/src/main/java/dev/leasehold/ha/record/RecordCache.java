// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.record;

import dev.leasehold.cluster.state.DamagedRecordException;
import dev.leasehold.storage.Reason;
import java.io.IOException;
import java.nio.file.AccessDeniedException;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Supplier;

/**
 * The parsed records of one kind, so that a poll reads only the records whose version stamps have
 * changed. A stamp is taken before its record is read, so the content is never older than the stamp
 * under which it is kept. A refused record is read again with each new listing, because the cause
 * may lie on this host. Thread-safe.
 *
 * @param <T> the content of a record; immutable
 */
final class RecordCache<T> {
  /** Reads and parses one record. */
  @FunctionalInterface
  interface Reader<T> {
    /**
     * Returns the content of a record; empty if it is missing.
     *
     * @throws DamagedRecordException if the record is refused
     */
    Optional<T> read(String name) throws IOException;
  }

  /**
   * The records of one listing, in the order of that listing.
   *
   * @param values the values of {@code byName}
   * @param refused what is wrong with each refused record, in words for people, by its name
   */
  record Contents<T>(Map<String, T> byName, List<T> values, Map<String, String> refused) {
    static <T> Contents<T> none() {
      return new Contents<>(Map.of(), List.of(), Map.of());
    }
  }

  private record Entry<T>(Object stamp, T content) {}

  private final Map<String, Entry<T>> entries = new ConcurrentHashMap<>();
  private Contents<T> last = Contents.none();
  private Optional<Object> lastListing = Optional.empty();
  private Object lastKeys = "";

  /**
   * Returns the records of a listing, and forgets all others.
   *
   * @param listing identifies the listing; for the same listing, the last result is returned at
   *     once
   * @param stamps gives the version stamp of each record of that listing, by its name
   * @param keys the keys with which the reader opens records; if they change, all records are read
   *     again
   */
  synchronized Contents<T> update(
      Object listing, Supplier<Map<String, ?>> stamps, Object keys, Reader<T> reader)
      throws IOException {
    if (!keys.equals(lastKeys)) {
      entries.clear();
      lastListing = Optional.empty();
      lastKeys = keys;
    }
    if (!lastListing.equals(Optional.of(listing))) {
      last = read(stamps.get(), reader);
      lastListing = Optional.of(listing);
    }
    return last;
  }

  private Contents<T> read(Map<String, ?> stamps, Reader<T> reader) throws IOException {
    entries.keySet().retainAll(stamps.keySet());
    Map<String, T> accepted = new LinkedHashMap<>();
    Map<String, String> refused = new LinkedHashMap<>();
    for (Map.Entry<String, ?> listed : stamps.entrySet()) {
      String name = listed.getKey();
      try {
        content(name, listed.getValue(), reader).ifPresent(it -> accepted.put(name, it));
      } catch (DamagedRecordException | AccessDeniedException | RuntimeException e) {
        refused.put(name, Reason.of(e));
      }
    }
    // Pollers compare the list with the one that they got last, which is quick for the same object.
    List<T> values = List.copyOf(accepted.values());
    return new Contents<>(accepted, values.equals(last.values()) ? last.values() : values, refused);
  }

  private Optional<T> content(String name, Object stamp, Reader<T> reader) throws IOException {
    Entry<T> cached = entries.get(name);
    if (cached != null && cached.stamp().equals(stamp)) {
      return Optional.of(cached.content());
    }
    entries.remove(name);
    Optional<T> content = reader.read(name);
    content.ifPresent(it -> entries.put(name, new Entry<>(stamp, it)));
    return content;
  }

  /**
   * Forgets a record unless it has the content that was just read from the storage. Does not wait
   * for an update that is under way.
   *
   * @return whether the cache had another content, or none
   */
  boolean forgetUnless(String name, Optional<T> stored) {
    if (Optional.ofNullable(entries.get(name)).map(Entry::content).equals(stored)) {
      return false;
    }
    entries.remove(name);
    return true;
  }
}

// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.record;

import dev.leasehold.cluster.state.DamagedRecordException;
import dev.leasehold.cluster.state.Records;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.AccessDeniedException;
import java.time.Duration;
import java.util.HexFormat;
import java.util.Optional;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.UUID;
import java.util.concurrent.Executor;
import java.util.function.LongSupplier;

/**
 * Lists the records of guests and the policies with their version stamps, and spares a daemon that
 * listing while nothing changes. On NFS a listing costs a request for each record.
 *
 * <p>After each change, its writer replaces the record {@value #MARK} with a random value. A daemon
 * reads that change mark first, and lists the records only if the mark is new. Opening a file makes
 * an NFS client ask its server, whatever attributes it has cached. A writer may die before it sets
 * the mark, so a listing is used only for a {@link PollInterval}. The mark has no seal, because
 * forging it can only delay a poll by that time. Thread-safe.
 */
final class RecordListing {
  /** The name of the change mark. */
  static final String MARK = "changed";

  /** How often the records of a small cluster are listed while the change mark stays the same. */
  static final Duration INTERVAL = Duration.ofSeconds(20);

  private static final int MARK_BYTES = 36;

  /**
   * The records that existed at one moment.
   *
   * @param number differs for each listing that this process has made
   * @param stamps the version stamp of each record, by its name
   */
  record Listed(long number, SortedMap<String, ?> stamps) {}

  private final Records directory;
  private volatile Optional<LongSupplier> clock = Optional.empty();
  private volatile boolean isOutdated;

  /** Runs the writes of the change mark. A command waits for them, because it exits next. */
  private volatile Executor marker = Runnable::run;

  private volatile Listed last = new Listed(0, new TreeMap<>());
  private String lastMark = "";
  private long listedAt;

  RecordListing(Records directory) {
    this.directory = directory;
  }

  /**
   * Lets a listing be reused while the change mark stays the same. Without this, each call of
   * {@link #current} lists the records.
   */
  void reuse(LongSupplier nanos, Executor marker) {
    this.marker = marker;
    clock = Optional.of(nanos);
    isOutdated = true;
  }

  /** Returns a listing that has all changes for which the change mark was set before this call. */
  synchronized Listed current() throws IOException {
    long now = clock.map(LongSupplier::getAsLong).orElse(0L);
    String mark = clock.isPresent() ? readMark() : "";
    if (clock.isEmpty()
        || isOutdated
        || !mark.equals(lastMark)
        || now - listedAt >= PollInterval.of(INTERVAL, last.stamps().size()).toNanos()) {
      isOutdated = false; // before the listing, so that a change during it is not lost
      try {
        last = new Listed(last.number() + 1, directory.stamps(""));
      } catch (IOException e) {
        isOutdated = true;
        throw e;
      }
      lastMark = mark;
      listedAt = now;
    }
    return last;
  }

  /** Returns the last listing, and waits for the storage only if none was made yet. */
  Listed latest() throws IOException {
    return last.number() > 0 ? last : current();
  }

  private String readMark() throws IOException {
    try {
      return directory
          .readPart(MARK, in -> HexFormat.of().formatHex(in.readNBytes(MARK_BYTES)))
          .orElse("");
    } catch (DamagedRecordException | AccessDeniedException e) {
      // The change mark cannot be read, so each poll lists the records.
      return UUID.randomUUID().toString();
    }
  }

  /** Makes the next call of {@link #current} list the records. */
  void invalidate() {
    isOutdated = true;
  }

  /** Tells the daemons of all hosts that a record was written or removed. */
  void announceChange() {
    invalidate();
    marker.execute(this::writeMark);
  }

  private void writeMark() {
    try {
      directory.renew(MARK, UUID.randomUUID().toString().getBytes(StandardCharsets.US_ASCII));
    } catch (IOException e) {
      // The change itself has succeeded, and the next listing of each daemon finds it.
    }
  }
}

// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon;

import dev.leasehold.daemon.events.EventLog;
import dev.leasehold.daemon.events.Facts;
import dev.leasehold.daemon.verdict.StatusVerdict;
import dev.leasehold.engine.LeaseListener;
import dev.leasehold.engine.spi.LateWriter;
import dev.leasehold.ondisk.Name;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.ConcurrentSkipListMap;

/**
 * What is wrong with this daemon although it protects its guests: in the log, as events, and in
 * {@code leasehold status} until it is over. Thread-safe.
 */
final class Troubles implements LeaseListener {
  private static final String LATE_WRITES = "late writes ";

  private final EventLog events;
  private final Map<String, String> open = new ConcurrentSkipListMap<>();

  Troubles(EventLog events) {
    this.events = events;
  }

  /**
   * Something is wrong from now on.
   *
   * @param about a key for it
   * @param words with what is to be done
   */
  void begin(String about, String words) {
    open.put(about, words);
    events.configuration(about, true, words);
  }

  /** The same, though nobody need be told who does not look. */
  void note(String about, String words) {
    open.put(about, words);
  }

  /** Ends what {@link #note} has begun. */
  void forget(String about) {
    open.remove(about);
  }

  /** It is over. */
  void over(String about, String words) {
    open.remove(about);
    events.configuration(about, false, words);
  }

  /** Without a watchdog nothing but somebody who reads this keeps them from others' data. */
  @Override
  public void writesMayLand(Name lockspace, LateWriter writer, Optional<Duration> untilReset) {
    if (untilReset.isEmpty()) {
      String words = Facts.words(writer, Optional.empty());
      note(LATE_WRITES + lockspace, StatusVerdict.NOT_PROTECTED + words);
    }
  }

  @Override
  public void gone(Name lockspace) {
    open.remove(LATE_WRITES + lockspace);
  }

  /** All of it, a sentence each. */
  List<String> lines() {
    return List.copyOf(open.values());
  }
}

// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.log;

import dev.leasehold.lease.Clock;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.time.ZoneId;
import java.util.ArrayDeque;
import java.util.Arrays;
import java.util.Deque;
import java.util.List;
import java.util.function.Consumer;
import java.util.stream.Collectors;

/**
 * The daemon's log. It keeps the newest lines of every level in memory, for {@code log_dump}, and
 * passes all lines to its sinks. A caller never waits for a sink. Thread-safe.
 */
public final class DaemonLog {
  private static final int WAITING = 4096;

  /** The most bytes of lines that are kept in memory. */
  private static final int MAX_BYTES = 1 << 20;

  private final Clock clock;
  private final ZoneId zone;
  private final Deque<LogLine> memory = new ArrayDeque<>();
  private int size;
  private final SlowQueue<LogLine> queue;

  /**
   * Creates the log.
   *
   * @param clock gives the times of the lines
   * @param zone the zone of the times in {@link #dump}
   * @param sinks where lines go besides the memory; called by one thread, which they may block
   */
  public DaemonLog(Clock clock, ZoneId zone, List<Consumer<LogLine>> sinks) {
    this.clock = clock;
    this.zone = zone;
    this.queue =
        new SlowQueue<>(
            "leasehold-log", WAITING, _ -> true, (line, leftOut) -> write(line, leftOut, sinks));
  }

  private LogLine line(System.Logger.Level level, String message) {
    long thread = Thread.currentThread().threadId();
    return new LogLine(level, clock.wallTime(), clock.monotonicSeconds(), thread, message);
  }

  /** Logs a line without waiting for a sink. It is synchronized, so that the times are in order. */
  public synchronized void log(System.Logger.Level level, String message) {
    LogLine line = line(level, message);
    memory.addLast(line);
    size += line.size();
    while (size > MAX_BYTES) {
      size -= memory.removeFirst().size();
    }
    queue.put(line);
  }

  /** Logs an error that needs action. */
  public void error(String message) {
    log(System.Logger.Level.ERROR, message);
  }

  /** Logs a warning. */
  public void warn(String message) {
    log(System.Logger.Level.WARNING, message);
  }

  /** Logs something that an administrator may want to know. */
  public void info(String message) {
    log(System.Logger.Level.INFO, message);
  }

  /** Logs a detail for developers. */
  public void debug(String message) {
    log(System.Logger.Level.DEBUG, message);
  }

  private void write(LogLine line, int leftOut, List<Consumer<LogLine>> sinks) {
    if (leftOut > 0) {
      String gap = leftOut + " lines of the log are missing here: its readers were too slow";
      sinks.forEach(sink -> sink.accept(line(System.Logger.Level.WARNING, gap)));
    }
    sinks.forEach(sink -> sink.accept(line));
  }

  private synchronized List<LogLine> all() {
    return List.copyOf(memory);
  }

  /**
   * Returns what {@code log_dump} prints: the newest 1 MiB, oldest first, without a final line
   * break.
   */
  public byte[] dump() {
    byte[] text =
        all().stream()
            .map(line -> line.text(zone))
            .collect(Collectors.joining("\n"))
            .getBytes(StandardCharsets.UTF_8);
    return Arrays.copyOfRange(text, Math.max(0, text.length - MAX_BYTES), text.length);
  }

  /** Waits until the sinks have all lines, but no longer than {@code limit}. */
  public void flush(Duration limit) {
    queue.flush(limit);
  }
}

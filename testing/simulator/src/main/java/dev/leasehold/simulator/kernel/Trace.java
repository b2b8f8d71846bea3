// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.simulator.kernel;

import java.util.ArrayList;
import java.util.List;
import java.util.function.Supplier;

/**
 * The event log of a run. It always keeps a running hash of the events, and keeps their text only
 * if it is recording. Not thread-safe.
 */
public final class Trace {

  /**
   * One line of the log.
   *
   * @param nanos simulated time
   * @param lane where the event happened: a host number from 1, or 0 for the storage and the world
   * @param text what happened
   */
  public record Line(long nanos, int lane, String text) {}

  private boolean recording;
  private final List<Line> lines = new ArrayList<>();
  private long hash = 0xCBF29CE484222325L;

  /**
   * Creates an empty log.
   *
   * @param recording whether to keep the text of the events
   */
  public Trace(boolean recording) {
    this.recording = recording;
  }

  /** Mixes two numbers that identify an event into the hash. */
  public void mix(long a, long b) {
    hash = (hash ^ a) * 0x9E3779B97F4A7C15L;
    hash = (hash ^ b ^ (hash >>> 31)) * 0xBF58476D1CE4E5B9L;
  }

  /** Mixes an event into the hash, and adds its line if the log is recording. */
  public void line(long nanos, int lane, long code, Supplier<String> text) {
    mix(nanos, code * 31 + lane);
    if (recording) {
      lines.add(new Line(nanos, lane, text.get()));
    }
  }

  /** Stops recording text, so that the violation stays the last line. */
  void endText() {
    recording = false;
  }

  /** Returns the hash of all events, which is equal for equal runs. */
  public long hash() {
    return hash;
  }

  /** Returns the recorded lines in order of time. */
  public List<Line> lines() {
    return lines;
  }
}

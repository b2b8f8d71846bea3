// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon;

import java.io.IOException;
import java.util.List;
import java.util.Map;

/**
 * One protocol that the daemon serves. The daemon starts its doors when the engine runs, in order,
 * and closes them in the reverse order.
 */
public interface Service extends AutoCloseable {

  /** For messages, e.g. {@code sanlock}. */
  String name();

  /**
   * Begins to serve; returns when clients can connect. Called once.
   *
   * @throws IOException if it cannot be served, with words for an administrator; the daemon does
   *     not start then if the door is needed
   */
  void start() throws IOException;

  /** Whether there is no use in a daemon without it. */
  default boolean isNeeded() {
    return true;
  }

  /**
   * The daemon was asked to end: gives up what this door has taken on its own account, if nobody
   * uses it. Whatever is left in use keeps the daemon running, and the door serves on. May block on
   * storage.
   */
  default void retire() {}

  /**
   * What {@code leasehold status} is to know of it: words without spaces, by name. They stand among
   * those with which the sanlock socket tells the state of the daemon. No I/O.
   */
  default Map<String, String> facts() {
    return Map.of();
  }

  /** What is wrong although it serves, a sentence each, as {@code leasehold status} says it. */
  default List<String> troubles() {
    return List.of();
  }

  /**
   * Serves no more. Gives up no lease: what becomes of those is the engine's business. Idempotent,
   * also called if {@link #start} failed.
   */
  @Override
  void close();

  /** Makes a door of a daemon that is being started. */
  @FunctionalInterface
  interface Maker {

    /** The door, not yet started. */
    Service make(DaemonContext context);
  }
}

// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.linux.watchdog;

import java.io.IOException;

/**
 * An open watchdog timer: it runs from the moment of opening, and resets the host when it was not
 * pinged for its fire timeout. Used by one thread at a time.
 */
public interface WatchdogDevice {

  /**
   * Sets the fire timeout, which also starts the timer anew.
   *
   * @throws RefusedException if the device refuses that timeout, or has taken another one
   * @throws IOException if the call has failed, and may succeed later
   */
  void setFireTimeout(int seconds) throws IOException;

  /** Starts the timer anew. */
  void ping() throws IOException;

  /** Whether {@link #disarm} stops the timer. If not, closing the device leads to a reset. */
  boolean stoppable();

  /** Stops the timer and closes the device. */
  void disarm();

  /** Closes the device and leaves the timer running, which restarts it one last time. */
  void abandon();

  /** The device cannot have a timeout, however often that is tried. */
  final class RefusedException extends IOException {
    private static final long serialVersionUID = 1L;

    /** Creates the exception with a message that names the device. */
    public RefusedException(String message) {
      super(message);
    }
  }
}

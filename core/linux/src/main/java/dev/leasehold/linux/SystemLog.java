// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.linux;

import dev.leasehold.linux.ffi.ProcessCalls;

/** Writes to syslog(3). A call may block while the log's reader does. Thread-safe. */
public final class SystemLog {

  /**
   * @param name the tag of the log lines; a process has only one
   */
  public SystemLog(String name) {
    ProcessCalls.openLog(name);
  }

  /**
   * Logs a line.
   *
   * @param priority 0 (emergency) to 7 (debug)
   */
  public void write(int priority, String line) {
    ProcessCalls.log(priority, line);
  }
}

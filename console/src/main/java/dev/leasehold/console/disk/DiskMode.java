// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.console.disk;

/** How a command uses a disk. */
public enum DiskMode {
  /** The command is the only writer. */
  EXCLUSIVE("exclusive"),
  /** The command writes together with other writers, which coordinate among themselves. */
  SHARED("shared"),
  /** The command only reads, so no lease is taken. */
  READ_ONLY("read-only");

  private final String text;

  DiskMode(String text) {
    this.text = text;
  }

  /** Returns the name of the mode for messages. */
  public String text() {
    return text;
  }
}

// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.engine.resource;

/** How the holder of a requested lease is to be treated (docs/spec/algorithms.md 3.9). */
public enum ForceMode {
  /** No request: the holder is left alone. */
  NONE(0),
  /** The holder gets SIGKILL. */
  FORCE(1),
  /** The holder's kill program is run, or it gets SIGTERM. */
  GRACEFUL(2);

  private final int number;

  ForceMode(int number) {
    this.number = number;
  }

  /** The number on the disk. */
  public int number() {
    return number;
  }
}

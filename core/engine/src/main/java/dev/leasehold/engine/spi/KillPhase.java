// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.engine.spi;

/** How hard holders are told to stop (docs/spec/algorithms.md 4.6). */
public enum KillPhase {
  /** Runs the kill program once if the holder has one, and otherwise sends SIGTERM. */
  GRACEFUL,
  /** Sends SIGKILL. */
  KILL
}

// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.worker;

/** What has come of one attempt to start a guest. */
public sealed interface StartResult {

  /** libvirt has started the guest. */
  record Started() implements StartResult {}

  /** Nothing was tried, because another host has the guest's claim or has changed its record. */
  record NotTried() implements StartResult {}

  /** A person has destroyed the guest while it was starting, or may have, so it stays off. */
  record Destroyed() implements StartResult {}

  /**
   * QEMU has found a file lock on an image of a guest that was lost with its host. An NFS 4 server
   * keeps the locks of a dead host for its lease time, which outlasts a power fencing.
   *
   * @param error as in {@link Failed}
   */
  record ImageLocked(String error) implements StartResult {}

  /**
   * The start has failed.
   *
   * @param error the text of libvirt or of the system, which is only shown
   */
  record Failed(String error) implements StartResult {}
}

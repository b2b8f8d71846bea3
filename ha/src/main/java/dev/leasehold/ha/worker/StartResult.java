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
   * The start has failed.
   *
   * @param error the text of libvirt or of the system, which is only shown
   */
  record Failed(String error) implements StartResult {}
}

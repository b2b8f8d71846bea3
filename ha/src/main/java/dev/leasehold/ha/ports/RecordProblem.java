// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.ports;

/**
 * What is wrong with the record of a guest that runs on this host.
 *
 * @param cause a clause for people
 */
public record RecordProblem(Kind kind, String guest, String cause) {

  /** The kinds of trouble. */
  public enum Kind {
    /** The record cannot be written, so the guest does not fail over. */
    NOT_KEPT,

    /** The guest gets no record, because it has the UUID of another guest. */
    COPY,

    /** The record lacks some of the guest's hardware or snapshots. */
    INCOMPLETE
  }
}

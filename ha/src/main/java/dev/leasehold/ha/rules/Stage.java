// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.rules;

/**
 * How far an {@link Order} has come. A stage either waits for a fact in the guest's view, or has a
 * worker make blocking calls.
 *
 * <pre>
 * stop       QUEUED, ANNOUNCING, SHUTTING_DOWN, AWAITING_EXIT, AWAITING_RECORD
 *            QUEUED, CANCELLING_FAILOVER                      (if the guest has no process here)
 * start      QUEUED, AWAITING_ROOM, STARTING, AWAITING_PROCESS
 * fetch      QUEUED, AWAITING_ROOM, STARTING
 * cold move  QUEUED, PLANNING, PREPARING, ANNOUNCING, REPLANNING, SHUTTING_DOWN, AWAITING_EXIT,
 *            AWAITING_START, CONFIRMING, CLEANING_UP
 * migration  QUEUED, PLANNING, PREPARING, ANNOUNCING, FORGETTING_SNAPSHOTS, MIGRATING, SETTLING,
 *            AWAITING_LEASES, and then either AWAITING_ARRIVAL, CONFIRMING, CLEANING_UP
 *            or GIVING_UP and QUEUED again
 * </pre>
 */
public enum Stage {
  /** Nothing has happened yet. The order waits for earlier orders, and for its turn. */
  QUEUED,
  /** A worker chooses whether the guest migrates, moves cold or stays, and its host. */
  PLANNING,
  /** A worker has the destination prepare for a migration, or checks the images of a cold move. */
  PREPARING,
  /** The order waits until the guest's record has its wish. */
  ANNOUNCING,
  /** A worker checks that the plan of a cold move still holds. */
  REPLANNING,
  /** A worker asks libvirt to shut the guest down, or to destroy it. */
  SHUTTING_DOWN,
  /** The order waits until the guest's process has exited, however long that takes. */
  AWAITING_EXIT,
  /** A stop waits until the end of the process is recorded. */
  AWAITING_RECORD,
  /** A shutdown was cancelled, and the order waits until the record has lost its wish. */
  WITHDRAWING,
  /** A cold move waits until some host has recorded the guest's next run. */
  AWAITING_START,
  /** A worker removes the guest's snapshots from libvirt's list. Its record has them. */
  FORGETTING_SNAPSHOTS,
  /** A worker checks the guest's images, begins the migration, and waits for its end. */
  MIGRATING,
  /** The order waits until libvirt has cleaned up after the migration. */
  SETTLING,
  /** The order waits until the leases show which host has the guest. */
  AWAITING_LEASES,
  /** The guest has stayed, and a worker waits until libvirt lists its snapshots again. */
  GIVING_UP,
  /** The guest has left, and the order waits until the destination has recorded it. */
  AWAITING_ARRIVAL,
  /** A worker asks the libvirt of the guest's new host whether the guest runs. */
  CONFIRMING,
  /** A worker sends the guest's settings after it, and removes its definition here. */
  CLEANING_UP,
  /** A worker records that a guest which runs nowhere is to stay off. */
  CANCELLING_FAILOVER,
  /** A start or a fetch waits for the guest's other worker, and a start for its memory. */
  AWAITING_ROOM,
  /** A worker checks that the guest runs nowhere, fetches its definition, and starts it. */
  STARTING,
  /** The order waits until the guest's new process runs. */
  AWAITING_PROCESS,
  /** A worker forgets the guest, or notes the firmware state for its next start. */
  OVERRIDING,
  /** A worker prepares this host for a guest that is about to migrate to it. */
  RECEIVING,
  /** The order is over. */
  ENDED;

  /**
   * Whether the next daemon must know that this stage was entered, because it changes the guest.
   */
  public boolean mustBeSaved() {
    return this == SHUTTING_DOWN || this == MIGRATING || this == STARTING || this == OVERRIDING;
  }

  /** Returns the stage at which the next daemon resumes an order that was saved in this stage. */
  Stage resumed() {
    return switch (this) {
      case PLANNING,
          PREPARING,
          ANNOUNCING,
          REPLANNING,
          FORGETTING_SNAPSHOTS,
          GIVING_UP,
          CANCELLING_FAILOVER,
          AWAITING_ROOM,
          RECEIVING ->
          QUEUED;
      // libvirt continues a start that nobody waits for, and a second start might undo a stop.
      case STARTING -> AWAITING_PROCESS;
      default -> this;
    };
  }
}

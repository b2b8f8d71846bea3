// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ondisk;

/**
 * The versions in which new areas are written (docs/spec/sanlock-5.md 2). An area that exists keeps
 * the version that it has, whoever writes to it.
 */
public enum LeaseFormat {
  /** Versions 3.4 and 6.4, which every host can read. */
  SANLOCK_3(LeaderRecord.DELTA_VERSION, LeaderRecord.PAXOS_VERSION, 0),
  /** Versions 5.0 and 7.0, which hosts with sanlock 3 refuse. */
  SANLOCK_5(0x00050000, 0x00070000, 0),
  /**
   * Versions 5.0 and 7.0 for devices with SCSI COMPARE AND WRITE, which the area needs from then
   * on.
   */
  COMPARE_AND_WRITE(0x00050000, 0x00070000, LeaderRecord.COMPARE_AND_WRITE);

  private final int delta;
  private final int paxos;
  private final int flag;

  LeaseFormat(int delta, int paxos, int flag) {
    this.delta = delta;
    this.paxos = paxos;
    this.flag = flag;
  }

  /** Converts the record of a freshly initialised area to this format. */
  public LeaderRecord of(LeaderRecord fresh) {
    int version = fresh.magic() == LeaderRecord.DELTA_MAGIC ? delta : paxos;
    return fresh.toBuilder().version(version).flags(fresh.flags() | flag).build();
  }
}

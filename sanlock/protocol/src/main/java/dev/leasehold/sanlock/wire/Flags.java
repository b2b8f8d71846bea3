// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.sanlock.wire;

/**
 * Bits of the flag fields (docs/spec/wire.md 2, docs/spec/sanlock-5.md 5.1). Other bits are refused
 * by the commands that write to the storage, and ignored by all other commands.
 */
public final class Flags {
  private static final int MIB_SHIFT = 20;

  private Flags() {}

  /** Lockspace, resource, rindex: align size 1 MiB; the next bits are 2, 4 and 8 MiB. */
  public static final int ALIGN_1M = 0x10;

  /** Sectors of 512 bytes. */
  public static final int SECTOR_512 = 0x100;

  /** Sectors of 4096 bytes. */
  public static final int SECTOR_4K = 0x200;

  /** All bits that give an align size. */
  public static final int ALIGN_BITS = 0xF0;

  /** All bits that give a size. */
  public static final int SIZE_BITS = ALIGN_BITS | SECTOR_512 | SECTOR_4K;

  /** Resource: its lver is set. */
  public static final int RES_LVER = 0x1;

  /** Resource: data32 is a new num_hosts. */
  public static final int RES_NUM_HOSTS = 0x2;

  /** Resource: held, or to be held, by several hosts at once. */
  public static final int RES_SHARED = 0x4;

  /** Resource: becomes an orphan when its holder ends. */
  public static final int RES_PERSISTENT = 0x8;

  /** Lockspace, in replies: being added. */
  public static final int LS_ADD = 0x1;

  /** Lockspace, in replies: being removed. */
  public static final int LS_REM = 0x2;

  /** Lockspace: its leases never expire by time. */
  public static final int LS_NO_TIMEOUT = 0x4;

  /** RESTRICT: drop every later message. */
  public static final int RESTRICT_ALL = 0x1;

  /** RESTRICT: no SIGKILL. */
  public static final int RESTRICT_SIGKILL = 0x2;

  /** RESTRICT: no SIGTERM. */
  public static final int RESTRICT_SIGTERM = 0x4;

  /** KILLPATH: append the pid. */
  public static final int KILLPATH_PID = 0x1;

  /** ACQUIRE: with lock value block. */
  public static final int ACQUIRE_LVB = 0x1;

  /** ACQUIRE: adopt an orphan if there is one. */
  public static final int ACQUIRE_ORPHAN = 0x2;

  /** ACQUIRE: adopt an orphan or fail. */
  public static final int ACQUIRE_ORPHAN_ONLY = 0x4;

  /** ACQUIRE, CONVERT: do not wait until an owner is certainly dead. */
  public static final int OWNER_NOWAIT = 0x8;

  /** ACQUIRE, RELEASE, CONVERT, INQUIRE: data2 is the slot of a connection and not a pid. */
  public static final int FOR_CLIENT_ID = 0x10;

  /** All flags of ACQUIRE. */
  public static final int ACQUIRE_BITS =
      ACQUIRE_LVB | ACQUIRE_ORPHAN | ACQUIRE_ORPHAN_ONLY | OWNER_NOWAIT | FOR_CLIENT_ID;

  /** RELEASE: all leases of the holder. */
  public static final int RELEASE_ALL = 0x1;

  /** RELEASE: release the first resource, and give it the name of the second. */
  public static final int RELEASE_RENAME = 0x2;

  /** RELEASE: orphans. */
  public static final int RELEASE_ORPHAN = 0x4;

  /** RELEASE: write nothing; on the storage the lease stays ours. */
  public static final int RELEASE_NO_DISK = 0x8;

  /** All flags of RELEASE. */
  public static final int RELEASE_BITS =
      RELEASE_ALL | RELEASE_RENAME | RELEASE_ORPHAN | RELEASE_NO_DISK | FOR_CLIENT_ID;

  /** REQUEST: the version after the present one. */
  public static final int REQUEST_NEXT_LVER = 0x1;

  /** ADD, REM: reply at once. */
  public static final int ASYNC = 0x1;

  /**
   * ADD: do not wait after writing the record. Leasehold waits anyway, which is slower but safe.
   */
  public static final int ADD_NODELAY = 0x2;

  /** ADD: join without a watchdog. We keep our watchdog, which does no harm. */
  public static final int ADD_NO_WATCHDOG = 0x4;

  /** GET_HOSTS: this host alone. */
  public static final int HOSTS_LOCAL = 0x1;

  /** REM: only if no lease of it is in use. */
  public static final int REM_UNUSED = 0x2;

  /** INQ: wait while the lockspace is being added or removed. */
  public static final int INQ_WAIT = 0x1;

  /** All flags that a resource may have in a request. */
  public static final int RES_BITS =
      SIZE_BITS | RES_LVER | RES_NUM_HOSTS | RES_SHARED | RES_PERSISTENT;

  /** All flags that a lockspace may have in a request: its sizes, and the flags of replies. */
  public static final int LS_BITS = SIZE_BITS | LS_ADD | LS_REM | LS_NO_TIMEOUT;

  /** Host, in replies: it was declared dead. */
  public static final int HOST_DECLARED_DEAD = 0x10;

  /** WRITE_LOCKSPACE: change {@link #LS_NO_TIMEOUT} of a lockspace that exists. */
  public static final int WRITE_FLAGS = 0x1;

  /** WRITE_RESOURCE: mark as cleared. */
  public static final int WRITE_CLEAR = 0x1;

  /** WRITE_LOCKSPACE, WRITE_RESOURCE: a compare-and-write lease, which we refuse to make. */
  public static final int WRITE_USE_CAW = 0x2;

  /** WRITE_LOCKSPACE, WRITE_RESOURCE: no compare-and-write lease, which we never make. */
  public static final int WRITE_NO_CAW = 0x4;

  /** INIT_LOCKSPACE_HOST: a compare-and-write lease, which we refuse to make. */
  public static final int INIT_HOST_CAW = 0x1;

  /** INIT_LOCKSPACE_HOST: no compare-and-write lease, which we never make. */
  public static final int INIT_HOST_NO_CAW = 0x2;

  /** SET_EVENT: fill in the generation last seen. */
  public static final int EVENT_CUR_GENERATION = 0x1;

  /** SET_EVENT: stop notifying that host. */
  public static final int EVENT_CLEAR_HOSTID = 0x2;

  /** SET_EVENT: forget the event. */
  public static final int EVENT_CLEAR_EVENT = 0x4;

  /** SET_EVENT: replace an event that is still being sent. */
  public static final int EVENT_REPLACE = 0x8;

  /** SET_EVENT: notify all hosts. */
  public static final int EVENT_ALL_HOSTS = 0x10;

  /** All flags of SET_EVENT. */
  public static final int EVENT_BITS =
      EVENT_CUR_GENERATION
          | EVENT_CLEAR_HOSTID
          | EVENT_CLEAR_EVENT
          | EVENT_REPLACE
          | EVENT_ALL_HOSTS;

  /** Index commands: without lockspace and lease. */
  public static final int INDEX_NO_LOCKSPACE = 0x1;

  /** UPDATE_RINDEX: add the entry. */
  public static final int INDEX_ADD = 0x10000;

  /** UPDATE_RINDEX: remove the entry. */
  public static final int INDEX_REM = 0x20000;

  /**
   * The flag bits for a sector size and an align size in bytes; none for a size that no area has.
   */
  public static int ofSizes(int sectorSize, int alignSize) {
    int sector = sectorSize == 512 ? SECTOR_512 : sectorSize == 4096 ? SECTOR_4K : 0;
    return sector | (ALIGN_1M * (alignSize >>> MIB_SHIFT) & ALIGN_BITS);
  }

  /** The sector size that bits stand for; 0 for none. */
  public static int sectorSize(int flags) {
    return has(flags, SECTOR_512) ? 512 : has(flags, SECTOR_4K) ? 4096 : 0;
  }

  /** The align size that bits stand for; 0 for none. */
  public static int alignSize(int flags) {
    return (Integer.lowestOneBit(flags & ALIGN_BITS) / ALIGN_1M) << MIB_SHIFT;
  }

  /** Whether a bit is set. */
  public static boolean has(int flags, int bit) {
    return (flags & bit) != 0;
  }
}

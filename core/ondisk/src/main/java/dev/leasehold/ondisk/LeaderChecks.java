// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ondisk;

/** The checks of a leader record, each with its code and in the order of the specification. */
final class LeaderChecks {
  private static final int DELTA_OLDEST = 3;
  private static final int DELTA_NEWEST = 5;
  private static final int PAXOS_OLDEST = 6;
  private static final int PAXOS_NEWEST = 7;

  private static final String NEWER =
      ": it was written by a newer sanlock and must not be touched by this version; ";

  /** Advice on making hosts with sanlock 5 create areas that every host can use. */
  private static final String OLD_FORMAT =
      "set create_old_delta_disk_version = 3.4 and create_old_paxos_disk_version = 6.4 in"
          + " /etc/sanlock/sanlock.conf of each host with sanlock 5, then have the area created"
          + " again";

  private LeaderChecks() {}

  /** Checks a delta record (docs/spec/ondisk.md 5.7, first table). */
  static void delta(LeaderRecord leader, Name space) throws LeaseException {
    deltaHead(leader);
    name(ErrorCode.LEADER_LOCKSPACE, "lockspace", leader.spaceName(), space);
    checksum(leader);
  }

  /** Checks and returns the sizes of a lockspace (docs/spec/ondisk.md 5.7, second table). */
  static Geometry lockspaceSizes(LeaderRecord leader, long ownHostId) throws LeaseException {
    deltaHead(leader);
    Geometry geometry = Geometry.ofLeader(leader.flags(), leader.sectorSize());
    if (ownHostId != 0 && !geometry.isHostId(ownHostId)) {
      throw ErrorCode.ADDLS_INVALID_HOSTID.fault(
          "host id %s is above the %s hosts that the lockspace has room for"
              .formatted(Long.toUnsignedString(ownHostId), geometry.maxHosts()));
    }
    return geometry;
  }

  /** Checks the leader record of a Paxos lease (docs/spec/ondisk.md 6.9, then 11.4). */
  static void paxos(LeaderRecord leader, Name space, Name resource, long ownHostId)
      throws LeaseException {
    if (leader.isCleared()) {
      throw ErrorCode.LEADER_MAGIC.fault(
          "the lease was cleared (magic " + Bytes.hex(LeaderRecord.CLEARED_MAGIC) + ")");
    }
    magic(leader, LeaderRecord.PAXOS_MAGIC, "Paxos lease");
    version(leader, PAXOS_OLDEST, PAXOS_NEWEST);
    name(ErrorCode.LEADER_LOCKSPACE, "lockspace", leader.spaceName(), space);
    name(ErrorCode.LEADER_RESOURCE, "resource", leader.resourceName(), resource);
    if (Long.compareUnsigned(leader.numHosts(), ownHostId) < 0) {
      throw ErrorCode.LEADER_NUMHOSTS.fault(
          "the lease is for %s hosts, which leaves out host id %s"
              .formatted(
                  Long.toUnsignedString(leader.numHosts()), Long.toUnsignedString(ownHostId)));
    }
    checksum(leader);
    paxosSizes(leader);
  }

  // Checked last, so that a flipped bit in these fields is still reported as a wrong checksum.
  private static void paxosSizes(LeaderRecord leader) throws LeaseException {
    Geometry geometry;
    try {
      geometry = Geometry.ofLeader(leader.flags(), leader.sectorSize());
    } catch (LeaseException e) {
      throw ErrorCode.LEADER_SECTORSIZE.fault(e.detail(), e);
    }
    // num_hosts bounds the ballot's scan, max_hosts keeps ballot numbers of hosts apart.
    if (leader.maxHosts() == 0
        || Long.compareUnsigned(leader.numHosts(), leader.maxHosts()) > 0
        || Long.compareUnsigned(leader.maxHosts(), geometry.maxHosts()) > 0) {
      String hosts = Long.toUnsignedString(leader.numHosts());
      throw ErrorCode.LEADER_NUMHOSTS.fault(
          "the lease gives num_hosts %s and max_hosts %s, and has room for %s"
              .formatted(hosts, Long.toUnsignedString(leader.maxHosts()), geometry.maxHosts()));
    }
  }

  private static void deltaHead(LeaderRecord leader) throws LeaseException {
    magic(leader, LeaderRecord.DELTA_MAGIC, "lockspace");
    version(leader, DELTA_OLDEST, DELTA_NEWEST);
  }

  private static void magic(LeaderRecord leader, int expected, String what) throws LeaseException {
    if (leader.magic() != expected) {
      throw ErrorCode.LEADER_MAGIC.fault(
          "no %s here: magic is %s, expected %s"
              .formatted(what, Bytes.hex(leader.magic()), Bytes.hex(expected)));
    }
  }

  private static void version(LeaderRecord leader, int oldest, int newest) throws LeaseException {
    int major = leader.sanlockVersion() >>> 16;
    if (major < oldest || major > newest) {
      throw ErrorCode.LEADER_VERSION.fault(
          "the leader record has version %s, expected major version %s to %s"
                  .formatted(Bytes.hex(leader.version()), oldest, newest)
              + (major > newest ? NEWER + OLD_FORMAT : ""));
    }
    if (leader.unknownFlags() != 0) {
      throw ErrorCode.LEADER_VERSION.fault(
          "the leader record has flags %s in %s%s%s"
              .formatted(
                  Bytes.hex(leader.unknownFlags()), Bytes.hex(leader.flags()), NEWER, OLD_FORMAT));
    }
  }

  private static void name(ErrorCode code, String what, Name found, Name expected)
      throws LeaseException {
    if (!expected.isEmpty() && !found.sameName(expected)) {
      throw code.fault(
          what + " name on disk is " + found.quoted() + ", expected " + expected.quoted());
    }
  }

  private static void checksum(LeaderRecord leader) throws LeaseException {
    int computed = leader.computeChecksum();
    if (leader.checksum() != computed) {
      throw ErrorCode.LEADER_CHECKSUM.fault(
          "the leader record has checksum %s, expected %s"
              .formatted(Bytes.hex(leader.checksum()), Bytes.hex(computed)));
    }
  }
}

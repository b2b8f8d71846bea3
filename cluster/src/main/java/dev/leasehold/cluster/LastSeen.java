// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster;

import dev.leasehold.cluster.host.HostSystem;
import dev.leasehold.cluster.naming.LeaseName;
import dev.leasehold.cluster.state.DamagedRecordException;
import dev.leasehold.cluster.state.Fields;
import dev.leasehold.cluster.state.RecordKind;
import dev.leasehold.cluster.store.LockspaceSnapshot;
import dev.leasehold.lease.Member;
import dev.leasehold.ondisk.HostNames;
import dev.leasehold.ondisk.LeaderRecord;
import java.io.IOException;
import java.util.List;
import java.util.Optional;

/**
 * What a host has last seen in its lease store, kept on its own disk. It shows that the store was
 * rolled back, and tells a {@link Recovery} what a lost store was like.
 *
 * @param hosts the names of the hosts that have been in the store, except the retired ones
 * @param renewals renewals that the store must never lack again, this host's own first
 */
record LastSeen(List<String> hosts, boolean hasLeaseholdFormat, List<Renewal> renewals) {
  static final String TOPIC = "last-seen";

  /** The most names and renewals that are kept, so that the record stays small. */
  static final int MAX_HOSTS = 250;

  private static final RecordKind KIND = new RecordKind(TOPIC, 1);

  /** One renewal of a host, with its timestamp by that host's clock. */
  record Renewal(Member member, long timestamp) {
    private static Renewal of(Fields item) throws DamagedRecordException {
      return new Renewal(StoreOutagePort.memberIn(item), item.get("timestamp", Long::parseLong));
    }

    private Fields fields() {
      return StoreOutagePort.fieldsOf(member).put("timestamp", timestamp);
    }

    private boolean isMissingFrom(LeaderRecord record) {
      return Long.compareUnsigned(record.ownerGeneration(), member.generation()) < 0
          || (isRenewedIn(record) && record.timestamp() < timestamp);
    }

    private boolean isFollowedBy(LeaderRecord record) {
      return isRenewedIn(record) && record.timestamp() > timestamp;
    }

    private boolean isRenewedIn(LeaderRecord record) {
      return record.ownerGeneration() == member.generation()
          && !record.isFree()
          && HostNames.fencer(record.resourceName()).isEmpty();
    }
  }

  /**
   * Whether a lockspace is older than this host has seen it. A late write can set this host's own
   * record back too, but the other hosts then go on renewing.
   */
  boolean isAheadOf(LockspaceSnapshot lockspace) {
    if (renewals.isEmpty()) {
      return false;
    }
    Renewal own = renewals.getFirst();
    return lockspace.recordOf(own.member().hostId()).map(own::isMissingFrom).orElse(true)
        && renewals.stream()
            .noneMatch(it ->
                lockspace.recordOf(it.member().hostId()).filter(it::isFollowedBy).isPresent());
  }

  /** Reads the record of a store; empty if it is missing or damaged. */
  static Optional<LastSeen> read(HostSystem host, String store) {
    try {
      return host.memory(TOPIC).read(LeaseName.ofPath(store), KIND, LastSeen::of);
    } catch (IOException e) {
      return Optional.empty();
    }
  }

  private static LastSeen of(Fields fields) throws DamagedRecordException {
    boolean format = fields.get("leasehold_format", Boolean::parseBoolean);
    return new LastSeen(fields.all("host"), format, fields.items("renewal", Renewal::of));
  }

  void write(HostSystem host, String store) throws IOException {
    Fields fields = new Fields().putAll("host", hosts).put("leasehold_format", hasLeaseholdFormat);
    fields.putItems("renewal", renewals.stream().map(Renewal::fields).toList());
    host.memory(TOPIC).replace(LeaseName.ofPath(store), KIND.encode(fields));
  }
}

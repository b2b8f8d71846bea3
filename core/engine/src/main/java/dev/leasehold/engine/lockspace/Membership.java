// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.engine.lockspace;

import dev.leasehold.engine.EngineConfig.Setting;
import dev.leasehold.engine.LockspaceSpec;
import dev.leasehold.engine.spi.MemberLockspace;
import dev.leasehold.lease.DeltaHold;
import dev.leasehold.lease.DeltaRecords;
import dev.leasehold.lease.HostCensus;
import dev.leasehold.lease.HostSighting;
import dev.leasehold.lease.LeaseArea;
import dev.leasehold.lease.LeaseEnvironment;
import dev.leasehold.lease.Member;
import dev.leasehold.lease.Timing;
import dev.leasehold.ondisk.ErrorCode;
import dev.leasehold.ondisk.Geometry;
import dev.leasehold.ondisk.LeaderRecord;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.ondisk.LockspaceIdentity;
import java.time.Duration;
import java.util.Optional;
import java.util.UUID;
import java.util.random.RandomGenerator;

/** A lockspace from its join to its end, as the lease commands see it. Thread-safe. */
final class Membership implements MemberLockspace {

  private final LockspaceSpec spec;
  private final Services services;
  private final Optional<LeaseArea> area;
  private final HostLease lease;
  private final NamedFile file;
  private final SplitWatch splits;
  private final HostStatusTable table;
  private final HostNotices notices;
  private final EventHub events;
  private final RenewalHistory history;
  private final Optional<CensusReader> census;
  private final LeaseEnvironment environment;

  /**
   * @param area empty if the lockspace could not be opened; the host lease must then be marked as
   *     lost before another thread sees this object
   * @param joined the hold that the join ended with
   */
  Membership(
      Lockspace lockspace, Optional<LeaseArea> area, HostStatusTable table, DeltaHold joined) {
    Timing timing = lockspace.timing();
    this.spec = lockspace.spec();
    this.services = lockspace.services();
    this.area = area;
    this.table = table;
    this.lease =
        new HostLease(
            timing, services.clock(), lockspace.term(), joined, () -> lockspace.changed().raise());
    this.file = new NamedFile(lockspace, area, lease);
    this.splits = lockspace.outages().splits();
    this.notices =
        new HostNotices(
            spec.hostId(), table.geometry().maxHosts(), lockspace.notificationPeriod().toNanos());
    this.events = new EventHub(services.tasks());
    this.history = new RenewalHistory(services.config().get(Setting.RENEWAL_HISTORY_SIZE));
    this.census = area.map(a -> new CensusReader(a, spec.name(), timing, services.clock()));
    this.environment =
        new LeaseEnvironment(
            spec.name(),
            joined.member(),
            timing,
            this,
            () -> lease.ensureValid(spec.name().toString()),
            services.clock(),
            services.ports().random(),
            services::note);
  }

  HostLease lease() {
    return lease;
  }

  NamedFile file() {
    return file;
  }

  /** The id of the lockspace's file; see {@link dev.leasehold.storage.BlockStore#fileId}. */
  String fileId() {
    return area.map(open -> open.store().fileId()).orElse("");
  }

  HostStatusTable table() {
    return table;
  }

  HostNotices notices() {
    return notices;
  }

  EventHub events() {
    return events;
  }

  RenewalHistory history() {
    return history;
  }

  @Override
  public LockspaceSpec spec() {
    return spec;
  }

  @Override
  public Geometry geometry() {
    return table.geometry();
  }

  @Override
  public long highestHostIdUsed() {
    return Math.max(spec.hostId(), table.highestUsed());
  }

  @Override
  public LeaseEnvironment environment() {
    return environment;
  }

  @Override
  public Duration latency() {
    long recent = Timing.maxPause(timing().ioTimeout()).toSeconds();
    return history.longestTransferSince(services.clock().monotonicSeconds() - recent);
  }

  @Override
  public boolean usable() {
    return lease.check().isEmpty();
  }

  @Override
  public void ensureValid() throws LeaseException {
    environment.validity().ensureValid();
  }

  @Override
  public void ensureNamed() throws LeaseException {
    file.ensurePresent();
  }

  @Override
  public void checkPath() throws LeaseException {
    file.probeAndEnsurePresent();
  }

  @Override
  public void ensureNotSplit() throws LeaseException {
    splits.ensureNotSplit();
  }

  @Override
  public boolean dead() {
    return lease.lost().isPresent();
  }

  @Override
  public void notifyHost(long hostId) {
    notices.notifyHost(hostId, services.clock().bootNanos());
  }

  /**
   * Whether leases in this lockspace never expire by time, so that a host must be declared dead.
   */
  boolean neverExpires() {
    return table.sighting(spec.hostId()).map(HostSighting::neverExpires).orElse(false);
  }

  /** See {@code Lockspaces.declareDead}. */
  boolean declareDead(Member dead) throws LeaseException {
    ensureValid();
    return DeltaRecords.declareDead(
        area.orElseThrow(), spec.name(), dead, member(), timing().io(), services.clock());
  }

  /** See {@code Lockspaces.identify}. */
  void identify() throws LeaseException {
    LeaseArea open = area.orElseThrow();
    long at = geometry().identityOffset();
    Duration timeout = timing().io();
    if (open.readRecord(at, timeout, LockspaceIdentity::isVacant)) {
      RandomGenerator random = services.ports().random();
      UUID id = new UUID(random.nextLong(), random.nextLong());
      LockspaceIdentity fresh =
          new LockspaceIdentity(id, services.clock().wallTime().getEpochSecond());
      int size = geometry().sectorSize();
      open.writeSector(at, sector -> fresh.encode(sector, 0, size), timeout, timeout, this);
    }
  }

  // ---- the other hosts ----

  @Override
  public int maxHosts() {
    return geometry().maxHosts();
  }

  @Override
  public Optional<HostSighting> sighting(long hostId) {
    return table.sighting(hostId);
  }

  @Override
  public LeaderRecord readDelta(long hostId) throws LeaseException {
    if (dead()) {
      throw ErrorCode.ACQUIRE_LOCKSPACE.fault("lockspace " + spec.name() + " is no longer joined");
    }
    return DeltaRecords.read(area.orElseThrow(), spec.name(), hostId, timing().io());
  }

  @Override
  public Optional<HostCensus> census() {
    return dead() ? Optional.empty() : census.flatMap(CensusReader::current);
  }
}

// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.engine.lockspace;

import dev.leasehold.engine.AreaCheck;
import dev.leasehold.engine.AutoHostId;
import dev.leasehold.engine.EngineConfig;
import dev.leasehold.engine.EngineConfig.Setting;
import dev.leasehold.engine.EnginePorts;
import dev.leasehold.engine.EventSubscription;
import dev.leasehold.engine.HostEventFlag;
import dev.leasehold.engine.HostView;
import dev.leasehold.engine.JoinOptions;
import dev.leasehold.engine.LockspaceFormat;
import dev.leasehold.engine.LockspaceOnDisk;
import dev.leasehold.engine.LockspaceSpec;
import dev.leasehold.engine.LockspaceState;
import dev.leasehold.engine.LockspaceUse;
import dev.leasehold.engine.LockspaceView;
import dev.leasehold.engine.Lockspaces;
import dev.leasehold.engine.LossReason;
import dev.leasehold.engine.RenewalRecord;
import dev.leasehold.engine.Resumption;
import dev.leasehold.engine.outage.Outages;
import dev.leasehold.engine.spi.EngineEvents;
import dev.leasehold.engine.spi.HolderSupervision;
import dev.leasehold.engine.spi.MemberLockspace;
import dev.leasehold.engine.spi.StopSwitch;
import dev.leasehold.lease.AreaFormat;
import dev.leasehold.lease.DeltaRecords;
import dev.leasehold.lease.FencedHost;
import dev.leasehold.lease.HostPublications;
import dev.leasehold.lease.LeaseArea;
import dev.leasehold.lease.Member;
import dev.leasehold.ondisk.AreaImage;
import dev.leasehold.ondisk.AreaImages;
import dev.leasehold.ondisk.ErrorCode;
import dev.leasehold.ondisk.Geometry;
import dev.leasehold.ondisk.HostEvent;
import dev.leasehold.ondisk.HostNames;
import dev.leasehold.ondisk.LeaderRecord;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.ondisk.LeaseFormat;
import dev.leasehold.ondisk.LockspaceIdentity;
import dev.leasehold.ondisk.Name;
import dev.leasehold.storage.BlockStore;
import dev.leasehold.storage.NewFile;
import dev.leasehold.storage.Publication;
import dev.leasehold.storage.Storage;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.Set;
import java.util.function.Predicate;

/** The lockspaces of one engine. Thread-safe. */
public final class LockspaceManager implements Lockspaces {

  private final Services services;
  private final LockspaceTable table;

  /**
   * The joins that are searching for a host id. Between two tries, their lockspace is on no list.
   */
  private final List<HostIdSearch> searches = new ArrayList<>();

  /**
   * @param table the table of lockspaces, shared with the lease commands
   * @param holders finds and stops the holders
   */
  public LockspaceManager(
      EnginePorts ports,
      EngineConfig config,
      EngineEvents events,
      LockspaceTable table,
      HolderSupervision holders) {
    this.services =
        new Services(
            ports,
            config,
            events,
            holders,
            new PublicationSources(config.get(EngineConfig.Setting.UNPUBLISHED_FIRE_TIMEOUT)),
            new OutagePorts());
    this.table = table;
  }

  /** Returns the interface that keeps the leases of these lockspaces through a storage outage. */
  public Outages outages() {
    return new OutageManager(services, table);
  }

  @Override
  public LockspaceView addLockspace(LockspaceSpec spec, JoinOptions options) throws LeaseException {
    return awaitJoined(start(spec, options));
  }

  private LockspaceView awaitJoined(Lockspace lockspace) throws LeaseException {
    lockspace
        .changed()
        .awaitUntil(() -> lockspace.over() || lockspace.state() != LockspaceState.ADDING);
    Optional<LeaseException> failure = lockspace.joinFailure();
    if (failure.isPresent()) {
      throw failure.get();
    }
    return lockspace.view();
  }

  @Override
  public void startAddLockspace(LockspaceSpec spec, JoinOptions options) throws LeaseException {
    start(spec, options);
  }

  private Lockspace start(LockspaceSpec spec, JoinOptions options) throws LeaseException {
    Lockspace lockspace = new Lockspace(spec, table.withKnownPredecessor(spec, options), services);
    table.add(lockspace);
    LockspaceLifecycle life = new LockspaceLifecycle(lockspace, table);
    services.tasks().startVital("lockspace " + spec.name(), life::run);
    return lockspace;
  }

  @Override
  public LockspaceView addLockspace(
      Name name, String path, long offset, AutoHostId choice, JoinOptions options)
      throws LeaseException {
    LockspaceSpec location = new LockspaceSpec(name, 0, path, offset);
    if (table.find(location).isPresent()) {
      throw ErrorCode.EEXIST.fault("lockspace " + name + " at " + path + " is in use here already");
    }
    HostIdSearch search =
        new HostIdSearch(
            services, location, choice, table.withKnownPredecessor(location, options), this);
    synchronized (searches) {
      if (searches.stream().anyMatch(other -> other.isFor(location))) {
        throw ErrorCode.EINPROGRESS.fault("lockspace " + name + " is being joined");
      }
      searches.add(search);
    }
    try {
      return search.run();
    } finally {
      synchronized (searches) {
        searches.remove(search);
      }
    }
  }

  /**
   * Joins with a host id that a search has chosen.
   *
   * @param search the switch that cancels the search
   */
  LockspaceView join(LockspaceSpec spec, JoinOptions options, StopSwitch search)
      throws LeaseException {
    Lockspace lockspace = start(spec, options);
    // The caller that cancelled the search may have looked for the lockspace just before
    // it was added.
    if (search.isCancelled()) {
      lockspace.leave(LossReason.REMOVED);
    }
    return awaitJoined(lockspace);
  }

  /** Cancels the matching searches, and returns whether there were any. */
  private boolean cancel(Predicate<HostIdSearch> which) {
    List<HostIdSearch> found;
    synchronized (searches) {
      found = searches.stream().filter(which).toList();
    }
    found.forEach(HostIdSearch::cancel);
    return !found.isEmpty();
  }

  @Override
  public LockspaceView inquireLockspace(LockspaceSpec spec) throws LeaseException {
    Lockspace lockspace = table.find(spec).orElseThrow(() -> notJoined(spec.name()));
    return switch (lockspace.state()) {
      case JOINED -> lockspace.view();
      case ADDING -> throw ErrorCode.EINPROGRESS.fault(lockspace.spec() + " is being joined");
      case REMOVING -> throw ErrorCode.EINPROGRESS.fault(lockspace.spec() + " is being left");
    };
  }

  @Override
  public LockspaceView awaitLockspace(LockspaceSpec spec, Duration limit) throws LeaseException {
    long end = services.clock().bootNanos() + limit.toNanos();
    while (true) {
      long seen = table.changed().version();
      try {
        return inquireLockspace(spec);
      } catch (LeaseException e) {
        long left = end - services.clock().bootNanos();
        if (e.code() != ErrorCode.EINPROGRESS || left <= 0) {
          throw e;
        }
        table.changed().await(seen, Duration.ofNanos(left));
      }
    }
  }

  @Override
  public void removeLockspace(LockspaceSpec spec, boolean onlyIfUnused) throws LeaseException {
    Optional<Lockspace> leaving = leave(spec, onlyIfUnused);
    leaving.ifPresent(lockspace -> lockspace.changed().awaitUntil(lockspace::over));
  }

  @Override
  public void startRemoveLockspace(LockspaceSpec spec, boolean onlyIfUnused) throws LeaseException {
    leave(spec, onlyIfUnused);
  }

  private Optional<Lockspace> leave(LockspaceSpec spec, boolean onlyIfUnused)
      throws LeaseException {
    // Between two tries a search has no host id, so only a request for any host id matches it.
    boolean searching = spec.hostId() == 0 && cancel(search -> search.isFor(spec));
    Optional<Lockspace> found = table.find(spec);
    if (found.isEmpty() && !searching) {
      throw notJoined(spec.name());
    }
    if (found.isPresent()) {
      leave(found.get(), onlyIfUnused);
    }
    return found;
  }

  private void leave(Lockspace lockspace, boolean onlyIfUnused) throws LeaseException {
    Name name = lockspace.spec().name();
    // While a lockspace is being resumed, its holders are not known yet, so it counts as used.
    boolean used =
        lockspace
            .membership()
            .map(services.holders()::namesUsed)
            .orElse(lockspace.options().former().isPresent());
    if (onlyIfUnused && used) {
      throw ErrorCode.EBUSY.fault("lockspace " + name + " has leases that are in use");
    }
    if (lockspace.state() == LockspaceState.REMOVING) {
      throw ErrorCode.EINPROGRESS.fault("lockspace " + name + " is being left already");
    }
    lockspace.leave(LossReason.REMOVED);
  }

  @Override
  public List<Resumption.Joined> resumption(Predicate<Name> which) {
    return table.resumption(which);
  }

  @Override
  public List<LockspaceView> all() {
    return table.list().stream().map(Lockspace::view).toList();
  }

  @Override
  public Optional<LockspaceView> find(Name name) {
    return table.findJoined(name).map(Lockspace::view);
  }

  @Override
  public void declareDead(Name lockspace, long hostId, long generation) throws LeaseException {
    Membership member = joinedWithRoomFor(lockspace, hostId);
    if (hostId == member.member().hostId()) {
      throw ErrorCode.EINVAL.fault(
          "host " + hostId + " of lockspace " + lockspace + " is this host");
    }
    Member dead = new Member(hostId, generation);
    member.declareDead(dead);
    services.tasks().start("dead host " + hostId, () -> keepDead(member, dead));
    services.note(
        "host %s of lockspace %s, generation %s, was declared dead by a client of this host"
            .formatted(hostId, lockspace, generation));
  }

  @Override
  public void waitBy(Name lockspace, String path, HostPublications published) {
    services.publications().set(lockspace, path, published);
  }

  @Override
  public void identify(Name lockspace) throws LeaseException {
    joined(lockspace).identify();
  }

  /**
   * Repeats a declaration of death for one renewal interval. A renewal that was in flight would
   * overwrite the mark, and the host would count as alive again (docs/spec/handover.md 5).
   */
  private void keepDead(Membership member, Member dead) {
    Duration time = FencedHost.interval(member.table().view(dead.hostId(), 0).ioTimeout());
    long end = services.clock().bootNanos() + time.toNanos();
    while (services.clock().bootNanos() < end && !member.dead()) {
      services.tasks().sleep(Duration.ofSeconds(1));
      try {
        if (member.declareDead(dead)) {
          services.note(
              ("A LATE WRITE OF HOST %s of lockspace %s has arrived; it was declared dead again:"
                      + " make sure that it is off")
                  .formatted(dead.hostId(), member.name()));
        }
      } catch (LeaseException e) {
        if (e.code() == ErrorCode.WRONG_GENERATION) {
          return; // The host has joined again since.
        }
      }
    }
  }

  @Override
  public List<HostView> hosts(Name lockspace, OptionalLong hostId) throws LeaseException {
    Membership member = joined(lockspace);
    HostStatusTable hosts = member.table();
    if (!hosts.hasScanned()) {
      throw ErrorCode.EAGAIN.fault("the hosts of " + lockspace + " have not been scanned yet");
    }
    long now = services.clock().bootNanos();
    if (hostId.isEmpty()) {
      return hosts.views(now).stream().filter(host -> host.timestamp() != 0).toList();
    }
    return member.geometry().isHostId(hostId.getAsLong())
        ? List.of(hosts.view(hostId.getAsLong(), now))
        : List.of();
  }

  @Override
  public List<HostView> hostStatus(Name lockspace) throws LeaseException {
    long now = services.clock().bootNanos();
    return known(lockspace).seenHosts().map(hosts -> hosts.views(now)).orElse(List.of());
  }

  @Override
  public void setUse(Name lockspace, LockspaceUse use) throws LeaseException {
    Lockspace found = table.findJoined(lockspace).orElseThrow(() -> notJoined(lockspace));
    found.setUse(use);
    services.notifyListeners(listener -> listener.useChanged(lockspace));
  }

  @Override
  public void setEvent(
      Name lockspace, long hostId, long generation, long event, long data, Set<HostEventFlag> flags)
      throws LeaseException {
    if (lockspace.isEmpty() || hostId < 1 || hostId > Geometry.SECTOR_512.maxHosts()) {
      throw ErrorCode.EINVAL.fault("an event needs a lockspace and a host id of 1 to 2000");
    }
    Membership member = joinedWithRoomFor(lockspace, hostId);
    boolean fill = generation == 0 && flags.contains(HostEventFlag.CURRENT_GENERATION);
    long told = fill ? member.table().generation(hostId) : generation;
    HostEvent wanted = new HostEvent(told, event, data);
    member.notices().setEvent(hostId, wanted, flags, services.clock().bootNanos());
  }

  @Override
  public EventSubscription subscribeEvents(Name lockspace) throws LeaseException {
    if (lockspace.isEmpty()) {
      throw ErrorCode.EINVAL.fault("events belong to a lockspace: give its name");
    }
    return joined(lockspace).events().subscribe();
  }

  @Override
  public void examineLockspace(Name lockspace) {
    table
        .joined(lockspace)
        .filter(MemberLockspace::usable)
        .ifPresent(services.holders()::examineAll);
  }

  @Override
  public Duration latency(Name lockspace) {
    return table.joined(lockspace).map(MemberLockspace::latency).orElse(Duration.ZERO);
  }

  @Override
  public List<RenewalRecord> renewalHistory(Name lockspace) throws LeaseException {
    return known(lockspace)
        .membership()
        .map(member -> member.history().records())
        .orElse(List.of());
  }

  @Override
  public void ensureValid(Name lockspace) throws LeaseException {
    table.usable(lockspace);
  }

  /**
   * Leaves all lockspaces and accepts no more; returns when they are left.
   *
   * @param reason told to listeners
   */
  public void leaveAll(LossReason reason) {
    table.close(reason);
    boolean _ = cancel(_ -> true);
    table.changed().awaitUntil(() -> table.list().stream().allMatch(Lockspace::over));
  }

  /** Stops accepting lockspaces if there is none now. Returns whether it has stopped. */
  public boolean closeIfEmpty() {
    return table.closeIfEmpty();
  }

  private Membership joined(Name lockspace) throws LeaseException {
    return table
        .findJoined(lockspace)
        .flatMap(Lockspace::membership)
        .orElseThrow(() -> notJoined(lockspace));
  }

  private Membership joinedWithRoomFor(Name lockspace, long hostId) throws LeaseException {
    Membership member = joined(lockspace);
    if (!member.geometry().isHostId(hostId)) {
      throw ErrorCode.EINVAL.fault(
          "lockspace " + lockspace + " has host ids 1 to " + member.geometry().maxHosts());
    }
    return member;
  }

  private static LeaseException notJoined(Name lockspace) {
    return ErrorCode.ENOENT.fault("lockspace " + lockspace + " is not joined");
  }

  private Lockspace known(Name lockspace) throws LeaseException {
    return table
        .find(lockspace)
        .orElseThrow(() -> ErrorCode.ENOSPC.fault("lockspace " + lockspace + " is not known"));
  }

  // ---- areas, whether this host has joined them or not ----

  @Override
  public boolean createLockspace(LockspaceFormat format) throws LeaseException {
    if (format.offset() != 0) {
      throw ErrorCode.EINVAL.fault("a new lockspace file begins at offset 0");
    }
    AreaImage image = AreaImages.lockspace(format.geometry(), slot(format));
    Storage storage = services.ports().storage();
    return switch (storage.publish(format.path(), NewFile.of(image), formatTimeout())) {
      case Publication.Created created -> {
        created.store().close();
        yield true;
      }
      case Publication.NameTaken _ -> false;
      case Publication.Failed failed -> throw failed.error().toLeaseException();
      case Publication.Unknown _ ->
          throw ErrorCode.AIO_TIMEOUT.fault(
              format.path() + ": the storage did not answer while the lockspace was made");
    };
  }

  private LeaderRecord slot(LockspaceFormat format) {
    int ioTimeout = services.config().ioTimeoutOr(format.ioTimeout());
    LeaderRecord fresh = LeaderRecord.freshDelta(format.name(), format.geometry(), ioTimeout);
    if (!format.neverExpires()) {
      return services.config().format().of(fresh);
    }
    // Hosts with sanlock 3 would take an unresponsive host's leases anyway, so the newer format
    // version keeps them out.
    LeaderRecord newer = LeaseFormat.SANLOCK_5.of(fresh);
    return newer.toBuilder().flags(newer.flags() | LeaderRecord.NO_TIMEOUT).build();
  }

  private Duration formatTimeout() {
    return Duration.ofSeconds(services.config().get(Setting.FORMAT_IO_TIMEOUT));
  }

  @Override
  public void formatLockspace(LockspaceFormat format, AreaCheck check) throws LeaseException {
    LockspaceSpec location = new LockspaceSpec(format.name(), 0, format.path(), format.offset());
    if (format.offset() < 0 || format.offset() % format.geometry().alignSize() != 0) {
      throw ErrorCode.EINVAL.fault(
          "offset " + format.offset() + " is not a multiple of " + format.geometry().alignSize());
    }
    if (table.isInUse(location)) {
      throw ErrorCode.EBUSY.fault(format.path() + " holds a lockspace joined here");
    }
    try (BlockStore store = services.open(format.path(), true, formatTimeout())) {
      check.check(store, format.offset(), format.geometry().alignSize());
      LeaseArea area = new LeaseArea(store, format.offset(), format.geometry());
      AreaFormat.lockspace(area, slot(format), formatTimeout());
    }
  }

  private Duration ioTimeout() {
    return Duration.ofSeconds(services.config().ioTimeout());
  }

  /** An existing lockspace area, with the sizes that are read from it. */
  private LeaseArea area(BlockStore store, long offset) throws LeaseException {
    return new LeaseArea(store, offset, DeltaRecords.probe(store, offset, 0, ioTimeout()));
  }

  @Override
  public void changeExpiry(LockspaceFormat format) throws LeaseException {
    try (BlockStore store = services.open(format.path(), true, ioTimeout())) {
      LeaseArea area = area(store, format.offset());
      if (!area.geometry().equals(format.geometry())) {
        throw ErrorCode.EINVAL.fault(
            format.path() + ": the lockspace has other sizes than those given");
      }
      AreaFormat.neverExpires(
          area, format.name(), format.neverExpires(), ioTimeout(), services.clock());
    }
  }

  @Override
  public LockspaceOnDisk readLockspace(
      String path, long offset, long hostId, Optional<Name> expected) throws LeaseException {
    try (BlockStore store = services.open(path, false, ioTimeout())) {
      LeaseArea area = area(store, offset);
      Name name = expected.orElse(Name.EMPTY);
      LeaderRecord record = DeltaRecords.read(area, name, hostId == 0 ? 1 : hostId, ioTimeout());
      return new LockspaceOnDisk(
          record.spaceName(),
          area.geometry(),
          record.ioTimeout(),
          record.ownerGeneration(),
          record.timestamp(),
          record.hasFlag(LeaderRecord.DECLARED_DEAD)
              || (record.isFree() && HostNames.fencer(record.resourceName()).isPresent()),
          record.hasFlag(LeaderRecord.NO_TIMEOUT),
          area.readRecord(
              area.geometry().identityOffset(), ioTimeout(), LockspaceIdentity::decode));
    }
  }

  @Override
  public void initHost(LockspaceSpec where, long generation, Name hostName, int ioTimeout)
      throws LeaseException {
    try (BlockStore store = services.open(where.path(), true, ioTimeout())) {
      AreaFormat.host(
          area(store, where.offset()),
          where.name(),
          new Member(where.hostId(), generation),
          hostName,
          services.config().ioTimeoutOr(ioTimeout),
          ioTimeout(),
          services.clock());
    }
  }
}

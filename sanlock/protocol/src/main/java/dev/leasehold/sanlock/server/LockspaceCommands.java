// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.sanlock.server;

import dev.leasehold.engine.HostEventFlag;
import dev.leasehold.engine.HostView;
import dev.leasehold.engine.JoinOptions;
import dev.leasehold.engine.LockspaceSpec;
import dev.leasehold.engine.LockspaceUse;
import dev.leasehold.engine.LockspaceView;
import dev.leasehold.engine.Lockspaces;
import dev.leasehold.linux.ConfiguredMounts;
import dev.leasehold.ondisk.ErrorCode;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.ondisk.Name;
import dev.leasehold.sanlock.wire.Flags;
import dev.leasehold.sanlock.wire.WireDisk;
import dev.leasehold.sanlock.wire.WireHost;
import dev.leasehold.sanlock.wire.WireHostEvent;
import dev.leasehold.sanlock.wire.WireLockspace;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.Set;
import java.util.stream.Collectors;

/**
 * The commands on lockspaces: add, remove, inquire, list, read their hosts, and send host events
 * (docs/spec/wire.md 4.9 – 4.20).
 */
record LockspaceCommands(ServerContext context) {
  /** SET_CONFIG: the io timeout is in data2. */
  private static final int IO_TIMEOUT = 16;

  /** SET_HOST: the host is confirmed as fenced. */
  private static final int DEAD_EXT = 1;

  private static final Map<Integer, HostEventFlag> EVENT_FLAGS =
      Map.of(
          Flags.EVENT_CUR_GENERATION, HostEventFlag.CURRENT_GENERATION,
          Flags.EVENT_CLEAR_HOSTID, HostEventFlag.CLEAR_HOST,
          Flags.EVENT_CLEAR_EVENT, HostEventFlag.CLEAR_EVENT,
          Flags.EVENT_REPLACE, HostEventFlag.REPLACE,
          Flags.EVENT_ALL_HOSTS, HostEventFlag.ALL_HOSTS);

  // A century, so that the wait has no limit in practice.
  private static final Duration UNLIMITED = Duration.ofDays(36_500);

  Answer add(Call call) throws LeaseException {
    WireLockspace lockspace = call.lockspace();
    LeaseTerms.requireKnownFlags(lockspace);
    LockspaceSpec spec = spec(lockspace);
    requireMounted(spec);
    if (Flags.has(lockspace.flags(), Flags.LS_NO_TIMEOUT) && !neverExpires(spec)) {
      throw ErrorCode.EINVAL.fault(
          "the leases of lockspace "
              + lockspace.name()
              + " expire by time, so it is not joined as one whose leases never do");
    }
    LeaseTerms.requireIoTimeout(call.header().data(), 0);
    JoinOptions options = JoinOptions.DEFAULT.withIoTimeout(call.header().data());
    if (call.has(Flags.ASYNC)) {
      context.lockspaces().startAddLockspace(spec, options);
    } else {
      context.lockspaces().addLockspace(spec, options);
    }
    return call.done();
  }

  /**
   * Refuses a lockspace below a mount that has failed. The mount point still exists, and libvirt's
   * plugin creates a lockspace in it, which no other host sees.
   */
  private static void requireMounted(LockspaceSpec spec) throws LeaseException {
    Optional<ConfiguredMounts.Missing> missing =
        new ConfiguredMounts(Path.of("/")).missingAbove(spec.path());
    if (missing.isPresent()) {
      throw ErrorCode.ENODEV.fault(
          "lockspace %s at %s is not joined: %s; mount it: mount %s"
              .formatted(spec.name(), spec.path(), missing.get().message(), missing.get().point()));
    }
  }

  private boolean neverExpires(LockspaceSpec spec) throws LeaseException {
    return context
        .lockspaces()
        .readLockspace(spec.path(), spec.offset(), 1, Optional.of(spec.name()))
        .neverExpires();
  }

  Answer remove(Call call) throws LeaseException {
    LockspaceSpec spec = spec(call.lockspace());
    boolean unused = call.has(Flags.REM_UNUSED);
    if (context.indexes().busy(spec.name())) {
      // An unknown lockspace is reported as such first.
      context.lockspaces().inquireLockspace(spec);
      throw ErrorCode.EBUSY.fault(
          "an operation on a resource index of " + spec.name() + " is running");
    }
    if (call.has(Flags.ASYNC)) {
      context.lockspaces().startRemoveLockspace(spec, unused);
    } else {
      context.lockspaces().removeLockspace(spec, unused);
    }
    return call.done();
  }

  Answer inquire(Call call) throws LeaseException {
    LockspaceSpec spec = spec(call.lockspace());
    if (call.has(Flags.INQ_WAIT)) {
      context.lockspaces().awaitLockspace(spec, UNLIMITED);
    } else {
      context.lockspaces().inquireLockspace(spec);
    }
    return call.done();
  }

  private static LockspaceSpec spec(WireLockspace lockspace) throws LeaseException {
    // An id beyond the range of a signed number is invalid anyway.
    long hostId = lockspace.hostId() < 0 ? Long.MAX_VALUE : lockspace.hostId();
    return new LockspaceSpec(
        lockspace.name(), hostId, LeaseTerms.path(lockspace.disk()), lockspace.disk().offset());
  }

  Answer list(Call call) {
    List<WireLockspace> lockspaces =
        context.lockspaces().all().stream().map(LockspaceCommands::wire).toList();
    return call.with(lockspaces.size(), lockspaces);
  }

  /** A lockspace as GET_LOCKSPACES and STATUS show it. */
  static WireLockspace wire(LockspaceView view) {
    int flags =
        switch (view.state()) {
          case ADDING -> Flags.LS_ADD;
          case JOINED -> 0;
          case REMOVING -> Flags.LS_REM;
        };
    int expiry = view.neverExpires() ? Flags.LS_NO_TIMEOUT : 0;
    LockspaceSpec spec = view.spec();
    WireDisk disk = WireDisk.of(LeaseTerms.given(spec.path()), spec.offset());
    return new WireLockspace(spec.name(), spec.hostId(), flags | expiry, disk);
  }

  Answer hosts(Call call) throws LeaseException {
    WireLockspace wanted = call.lockspace();
    Optional<LockspaceView> view = context.lockspaces().find(wanted.name());
    if (view.isPresent()) {
      checkSeen(view.get());
    }
    long asked =
        call.has(Flags.HOSTS_LOCAL)
            ? view.map(own -> own.spec().hostId()).orElse(0L)
            : wanted.hostId();
    OptionalLong hostId = asked == 0 ? OptionalLong.empty() : OptionalLong.of(asked);
    List<WireHost> hosts =
        context.lockspaces().hosts(wanted.name(), hostId).stream()
            .map(LockspaceCommands::wire)
            .toList();
    return call.with(hosts.size(), hosts);
  }

  /**
   * Throws EAGAIN until this host has seen its own renewal. sanlock knows no hosts before that
   * (docs/spec/wire.md 4.13), while we may have read the area during the join.
   */
  private void checkSeen(LockspaceView view) throws LeaseException {
    Name name = view.spec().name();
    if (context.lockspaces().hosts(name, OptionalLong.of(view.spec().hostId())).stream()
        .noneMatch(host -> host.generation() == view.generation() && host.timestamp() != 0)) {
      throw ErrorCode.EAGAIN.fault("the hosts of " + name + " have not been scanned yet");
    }
  }

  private static WireHost wire(HostView host) {
    return new WireHost(
        host.hostId(),
        host.generation(),
        host.timestamp(),
        host.ioTimeout(),
        host.state().number() | (host.declaredDead() ? Flags.HOST_DECLARED_DEAD : 0));
  }

  Answer setConfig(Call call) throws LeaseException {
    Name name = call.lockspace().name();
    if (context.lockspaces().find(name).isEmpty()) {
      throw ErrorCode.ENOENT.fault("lockspace " + name + " is not joined");
    }
    if (call.header().data() == IO_TIMEOUT) {
      return ioTimeout(call, name);
    }
    LockspaceUse use =
        switch (call.header().data()) {
          case 1 -> LockspaceUse.USED;
          case 2 -> LockspaceUse.UNUSED;
          case 4 -> LockspaceUse.USED_BY_ORPHANS;
          case 8 -> LockspaceUse.UNUSED_BY_ORPHANS;
          default ->
              throw ErrorCode.EINVAL.fault(
                  "configuration " + call.header().data() + ", expected 1, 2, 4, 8 or 16");
        };
    context.lockspaces().setUse(name, use);
    return call.done();
  }

  /**
   * Refuses to change the io timeout of a joined lockspace. Other hosts compute from it how long
   * this host may live without a renewal, and our watchdog and our own waits depend on it too.
   */
  private Answer ioTimeout(Call call, Name name) throws LeaseException {
    int wanted = call.header().data2();
    LeaseTerms.requireIoTimeout(wanted, 1);
    int now = context.lockspaces().find(name).map(LockspaceView::ioTimeout).orElse(wanted);
    if (wanted != now) {
      throw ErrorCode.EOPNOTSUPP.fault(
          ("lockspace %s keeps its io timeout of %s s while it is joined; to change it, leave it"
                  + " and join it with the new one")
              .formatted(name, now));
    }
    return call.with(wanted, List.of());
  }

  /**
   * Refuses a lockspace with another host id than ours: the caller may have mixed up this host and
   * the fenced host.
   */
  private void requireOwn(WireLockspace lockspace) throws LeaseException {
    Optional<LockspaceView> joined = context.lockspaces().find(lockspace.name());
    long own = joined.map(view -> view.spec().hostId()).orElse(lockspace.hostId());
    if (lockspace.hostId() != 0 && lockspace.hostId() != own) {
      throw ErrorCode.EINVAL.fault(
          ("this host has host id %s in lockspace %s, not %s; the host that is off is given apart"
                  + " from that")
              .formatted(own, lockspace.name(), lockspace.hostId()));
    }
  }

  Answer setHost(Call call) throws LeaseException {
    WireHost host = call.request().first(WireHost.class);
    int operation = call.header().data();
    if (operation != DEAD_EXT) {
      throw ErrorCode.EINVAL.fault("operation " + operation + ", expected 1");
    }
    requireOwn(call.lockspace());
    context.lockspaces().declareDead(call.lockspace().name(), host.hostId(), host.generation());
    return call.done();
  }

  Answer examine(Call call) throws LeaseException {
    context.lockspaces().examineLockspace(call.lockspace().name());
    return call.done();
  }

  Answer setEvent(Call call) throws LeaseException {
    WireHostEvent event = call.request().first(WireHostEvent.class);
    Name name = call.lockspace().name();
    Set<HostEventFlag> flags =
        EVENT_FLAGS.keySet().stream()
            .filter(call::has)
            .map(EVENT_FLAGS::get)
            .collect(Collectors.toSet());
    Lockspaces lockspaces = context.lockspaces();
    lockspaces.setEvent(
        name, event.hostId(), event.generation(), event.event(), event.data(), flags);
    return call.done();
  }
}

// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.sanlock.server;

import dev.leasehold.engine.EngineConfig.Setting;
import dev.leasehold.engine.EngineSnapshot;
import dev.leasehold.engine.HostView;
import dev.leasehold.engine.LockspaceState;
import dev.leasehold.engine.LockspaceView;
import dev.leasehold.engine.RenewalRecord;
import dev.leasehold.engine.holder.HolderId;
import dev.leasehold.engine.holder.HolderSnapshot;
import dev.leasehold.engine.holder.Restrictions;
import dev.leasehold.engine.resource.LeaseSnapshot;
import dev.leasehold.engine.resource.ResourceId;
import dev.leasehold.lease.HoldMode;
import dev.leasehold.lease.PaxosHold;
import dev.leasehold.lease.Timing;
import dev.leasehold.ondisk.ErrorCode;
import dev.leasehold.ondisk.Geometry;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.ondisk.Name;
import dev.leasehold.sanlock.wire.Header;
import dev.leasehold.sanlock.wire.Octets;
import dev.leasehold.sanlock.wire.WireLockspace;
import dev.leasehold.sanlock.wire.WireMessage;
import dev.leasehold.sanlock.wire.WirePart;
import dev.leasehold.sanlock.wire.WireState;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/** STATUS, HOST_STATUS, RENEWAL and LOG_DUMP (docs/spec/wire.md 4.21 – 4.24). */
record StatusCommands(ServerContext context) {

  private static final int NOBODY = -1;
  private static final int SUCCESS = 1;
  private static final int FLAG_SHARED = 0x1;
  private static final int FLAG_NO_SIGKILL = 0x8;
  private static final int FLAG_NO_SIGTERM = 0x10;

  /** The fields of a connection on which nothing has ever happened. */
  private static final String IDLE =
      " fd=-1 pid=-1 flags=0 restricted=0 cmd_active=0 cmd_last=0 pid_dead=0 kill_count=0"
          + " kill_last=0 suspend=0 need_free=0";

  Answer status(Call call) {
    EngineSnapshot engine = context.manager().state();
    int last = call.header().data();
    Map<HolderId, HolderSnapshot> holders =
        engine.resources().holders().stream()
            .collect(Collectors.toMap(HolderSnapshot::id, one -> one));
    List<WireState> states = new ArrayList<>(List.of(daemon()));
    if (last != WireState.DAEMON) {
      // Parsers of sanlock's status expect its helper and listener,
      // although we have no such connections.
      states.add(WireState.of(WireState.CLIENT, NOBODY, 0, Name.of("helper"), "ci=0" + IDLE));
      states.add(WireState.of(WireState.CLIENT, NOBODY, 0, Name.of("listener"), "ci=1" + IDLE));
      context.clients().all().forEach(client -> states.add(client(client, holders)));
      if (last != WireState.CLIENT) {
        states.addAll(lockspaces(engine.lockspaces()));
        if (last != WireState.LOCKSPACE) {
          states.addAll(resources(engine, holders));
        }
      }
    }
    return stream(call.header().reply(0), states.stream());
  }

  /**
   * Builds a reply of a header followed by records. The client reads records until the stream ends.
   */
  private static Answer stream(Header header, Stream<WireState> states) {
    return new Answer.Reply(Stream.<WirePart>concat(Stream.of(header), states).toList());
  }

  /** The record of the daemon itself, word for word in sanlock's order (docs/spec/wire.md 4.21). */
  private WireState daemon() {
    Name name = context.manager().config().hostName();
    long now = context.daemon().monotonicSeconds();
    return new StateRecord()
        .add("our_host_name", name.toString())
        .all(context.daemon().options())
        .add("helper_pid", ProcessHandle.current().pid())
        .add("helper_kill_fd", -1)
        .add("helper_full_count", 0)
        .add("helper_last_status", now)
        .add("monotime", now)
        .add("version_str", "3.8.5")
        .add("version_num", "3.8.5")
        .add("version_hex", String.format("%08x", SessionCommands.VERSION))
        .add("smproto_hex", String.format("%08x", Header.VERSION))
        .all(context.daemon().more())
        .state(WireState.DAEMON, 0, 0, name);
  }

  private static WireState client(Client client, Map<HolderId, HolderSnapshot> holders) {
    int pid = client.registered() ? client.pid() : NOBODY;
    HolderSnapshot holder = client.registered() ? holders.get(client.holder()) : null;
    return new StateRecord()
        .add("ci", client.slot())
        .add("fd", NOBODY)
        .add("pid", pid)
        .add("flags", 0)
        .hex("restricted", Integer.toUnsignedLong(client.restrictions()))
        .add("cmd_active", client.tiedCommand())
        .add("cmd_last", client.lastCommand())
        .add("pid_dead", client.ended())
        .add("kill_count", holder == null ? 0 : holder.killAttempts())
        .add("kill_last", 0)
        .add("suspend", client.working())
        .add("need_free", client.ended())
        .state(WireState.CLIENT, pid, 0, client.ownerName());
  }

  /**
   * The records of the lockspaces: joined ones, then those being added, then those being removed.
   */
  private List<WireState> lockspaces(List<LockspaceView> all) {
    return Stream.of(LockspaceState.JOINED, LockspaceState.ADDING, LockspaceState.REMOVING)
        .flatMap(state -> all.stream().filter(view -> view.state() == state))
        .map(this::lockspace)
        .toList();
  }

  private WireState lockspace(LockspaceView view) {
    String list =
        switch (view.state()) {
          case JOINED -> "spaces";
          case ADDING -> "add";
          case REMOVING -> "rem";
        };
    int readExtend = context.manager().config().get(Setting.RENEWAL_READ_EXTEND);
    boolean added = view.state() != LockspaceState.ADDING;
    long joined = added ? context.memory().joinedAt(view) : 0;
    int acquired = added ? SUCCESS : 0;
    StateRecord properties =
        new StateRecord()
            .add("list", list)
            .id("space_id", view.spec())
            .add("io_timeout", view.ioTimeout())
            .add("sector_size", view.geometry().map(Geometry::sectorSize).orElse(0))
            .add("align_size", view.geometry().map(Geometry::alignSize).orElse(0))
            .unsigned("host_generation", view.generation())
            .add("renew_fail", view.lastResult().isPresent())
            .add("space_dead", view.dead())
            .add("killing_pids", view.killing())
            .add("used_retries", 0)
            .add("external_used", view.used())
            .add("used_by_orphans", view.usedByOrphans())
            .add("renewal_read_extend_sec", readExtend < 0 ? view.ioTimeout() : readExtend)
            .add("set_max_sectors_kb", 0)
            .add("corrupt_result", view.corruptResult().map(ErrorCode::number).orElse(0))
            .add("acquire_last_result", acquired)
            .add("renewal_last_result", view.lastResult().map(ErrorCode::number).orElse(acquired))
            .add("acquire_last_attempt", joined)
            .add("acquire_last_success", joined)
            .add("renewal_last_attempt", view.lastAttempt())
            .add("renewal_last_success", view.lastSuccess());
    if (view.missing()) {
      properties.add("file_missing", true); // This key and the next two are not sanlock's.
    }
    view.validUntil().ifPresent(seconds -> properties.add("good_until", seconds));
    if (view.survivesOutage()) {
      properties.add("survives_outage", true);
    }
    WireLockspace wire = LockspaceCommands.wire(view).withFlags(0);
    return properties.state(WireState.LOCKSPACE, 0, wire.hostId(), wire.name()).with(wire);
  }

  /**
   * The records of the resources: one per holder for those that are held or being acquired, then
   * those being released, then orphans. Each list has the newest first.
   */
  private List<WireState> resources(EngineSnapshot engine, Map<HolderId, HolderSnapshot> holders) {
    List<LeaseSnapshot> leases = engine.resources().leases().reversed();
    context
        .memory()
        .keepOnly(leases.stream().map(one -> one.where().id()).collect(Collectors.toSet()));
    List<WireState> states = new ArrayList<>();
    for (String list : List.of("held", "add", "rem", "orphan")) {
      for (LeaseSnapshot lease : leases.stream().filter(one -> list(one).equals(list)).toList()) {
        boolean shared = lease.mode() == HoldMode.SHARED;
        if (list.equals("rem") || list.equals("orphan") || lease.holders().isEmpty()) {
          int pid = shared ? 0 : context.memory().lastHolder(lease.where().id());
          states.add(resource(engine, lease, pid, 0, shared ? FLAG_SHARED : 0));
          continue;
        }
        for (LeaseSnapshot.Share share : lease.holders().reversed()) {
          HolderSnapshot holder = holders.get(share.holder());
          int flags = shared ? FLAG_SHARED : holder == null ? 0 : flags(holder.restrictions());
          states.add(resource(engine, lease, share.pid(), (int) share.holder().number(), flags));
        }
      }
    }
    return states;
  }

  private static String list(LeaseSnapshot lease) {
    return switch (lease.state()) {
      case HELD, CONVERTING -> "held";
      case ACQUIRING -> "add";
      case RELEASING -> "rem";
      case ORPHAN -> "orphan";
    };
  }

  private static int flags(Restrictions of) {
    return (of.sigkill() ? FLAG_NO_SIGKILL : 0) | (of.sigterm() ? FLAG_NO_SIGTERM : 0);
  }

  private static WireState resource(
      EngineSnapshot engine, LeaseSnapshot lease, int pid, int token, int flags) {
    ResourceId id = lease.where().id();
    Optional<Geometry> geometry =
        lease.hold().map(PaxosHold::geometry).or(() -> geometry(engine, id.lockspace()));
    int sectorSize = geometry.map(Geometry::sectorSize).orElse(0);
    // sanlock also reports a descriptor number here; we do not.
    return new StateRecord()
        .add("list", list(lease))
        .hex("flags", flags)
        .add("sector_size", sectorSize)
        .add("align_size", geometry.map(Geometry::alignSize).orElse(0))
        .unsigned("lver", lease.lver())
        .add("reused", 0)
        .id("res_id", id)
        .add("token_id", token)
        .state(WireState.RESOURCE, pid, lease.lver(), id.resource())
        .with(LeaseTerms.wire(lease.where(), lease.mode(), sectorSize));
  }

  private static Optional<Geometry> geometry(EngineSnapshot engine, Name lockspace) {
    return engine.lockspaces().stream()
        .filter(view -> view.spec().name().sameName(lockspace))
        .findFirst()
        .flatMap(LockspaceView::geometry);
  }

  Answer hosts(Call call) throws LeaseException {
    List<HostView> hosts = context.lockspaces().hostStatus(call.lockspace().name());
    return stream(call.header().reply(0), hosts.stream().map(StatusCommands::host));
  }

  private static WireState host(HostView host) {
    StateRecord properties =
        new StateRecord()
            .add("last_check", host.lastCheck())
            .add("last_live", host.lastLive())
            .add("last_req", host.lastRequest())
            .unsigned("owner_id", host.ownerId())
            .unsigned("owner_generation", host.generation())
            .unsigned("timestamp", host.timestamp())
            .add("io_timeout", host.ioTimeout())
            .add("owner_name", host.ownerName().toString());
    if (!host.respite().extra().isZero()) { // These two keys are not sanlock's.
      properties.add("respite", host.respite().extra().toSeconds());
      properties.add("promised", host.respite().promised().toSeconds());
    }
    if (host.fireTimeout() != Timing.DEFAULT.watchdogFire()) { // sanlock lacks this key, too.
      properties.add("fire_timeout", host.fireTimeout());
    }
    return properties.state(WireState.HOST, (int) host.hostId(), host.timestamp(), Name.EMPTY);
  }

  Answer renewal(Call call) throws LeaseException {
    Name name = call.lockspace().name();
    List<RenewalRecord> history = context.lockspaces().renewalHistory(name);
    int ioTimeout = context.lockspaces().find(name).map(LockspaceView::ioTimeout).orElse(0);
    return stream(
        call.header().reply(0).withData2(ioTimeout), history.stream().map(StatusCommands::renewal));
  }

  private static WireState renewal(RenewalRecord record) {
    return new StateRecord()
        .add("timestamp", record.timestamp())
        .add("read_ms", record.readTime().toMillis())
        .add("write_ms", record.writeTime().toMillis())
        .add("next_timeouts", record.nextTimeouts())
        .add("next_errors", record.nextErrors())
        .state(WireState.RENEWAL, 0, record.timestamp(), Name.EMPTY);
  }

  /**
   * Answers LOG_DUMP. As in sanlock, the reply's header keeps the length of the request
   * (docs/spec/wire.md 4.24).
   */
  Answer log(Call call) {
    Octets text = Octets.of(context.daemon().log());
    Header asked = call.header();
    Header reply = asked.reply(text.length()).withLength(asked.length()).withData2(asked.data2());
    return new Answer.Reply(new WireMessage(reply, List.of(text)));
  }
}

// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.fence;

import dev.leasehold.cluster.config.LeaseholdConfig;
import dev.leasehold.cluster.config.StoreAddress;
import dev.leasehold.cluster.store.Claim;
import dev.leasehold.daemon.command.ConfiguredCommand;
import dev.leasehold.daemon.service.DaemonContext;
import dev.leasehold.daemon.service.Service;
import dev.leasehold.engine.HostState;
import dev.leasehold.engine.HostView;
import dev.leasehold.engine.LeaseListener;
import dev.leasehold.engine.LeaseManager;
import dev.leasehold.engine.LockspaceView;
import dev.leasehold.engine.holder.HolderLabel;
import dev.leasehold.engine.resource.ResourceId;
import dev.leasehold.engine.spi.StopSwitch;
import dev.leasehold.lease.DeltaRecords;
import dev.leasehold.lease.FencedHost;
import dev.leasehold.lease.LeaseArea;
import dev.leasehold.lease.Member;
import dev.leasehold.lease.OwnerWait;
import dev.leasehold.lease.Timing;
import dev.leasehold.linux.HostName;
import dev.leasehold.ondisk.ErrorCode;
import dev.leasehold.ondisk.HostNames;
import dev.leasehold.ondisk.LeaderRecord;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.ondisk.Name;
import dev.leasehold.storage.BlockStore;
import dev.leasehold.storage.StorageException;
import java.io.IOException;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;

/**
 * Runs {@code fence_command} to power off an unresponsive host whose disks are wanted, and then
 * frees its leases. This service has no socket, but lives as long as the other services do.
 *
 * <p>An unchanged record does not prove that its host has failed. A host is therefore fenced only
 * if all of this holds: it was seen to renew, and then not for longer than a renewal takes on slow
 * storage; this host could renew all that time, and no other host became unresponsive; no other
 * record of the host is alive; no other host has its name; and the configuration names it. If the
 * host renews after all, the command is ended.
 *
 * <p>Only the host that holds the lease {@code fencing} in the lease directory runs the command.
 * That lease's file is created at the join, because a directory can refuse new files while its
 * server waits for an answer of the dead host (NFS with directory delegations). After three failed
 * tries the service gives up until the host renews again, and the leases expire by time as they do
 * without a command. Thread-safe.
 */
public final class FencingService extends Service implements LeaseListener {
  private static final long MAX_SECONDS = 60;
  private static final long MIN_SECONDS = 10;
  private static final Duration POLL_INTERVAL = Duration.ofSeconds(1);
  private static final Duration TIMEOUT = Duration.ofSeconds(10);
  private static final Name LOCKSPACE = DaemonContext.STORE;
  private static final Name CLAIM = Name.of("fencing");
  private static final String UNIT = "leasehold-fence";

  private final LeaseManager manager;
  private final LeaseholdConfig config;
  private final String command;
  private final LastHeartbeats heartbeats = new LastHeartbeats();

  /** The unresponsive hosts by host id. Only the last generation of each counts. */
  private final Map<Long, UnresponsiveHost> unresponsive = new HashMap<>();

  /** When this host's last renewal succeeded, by the boot-time clock. */
  private volatile long lastRenewal = Long.MIN_VALUE;

  /** When a renewal of this host last failed or was late, by the boot-time clock. */
  private volatile long lastFault = Long.MIN_VALUE;

  /**
   * Creates the service.
   *
   * @param command the command for /bin/sh; exit code 0 means that the host's power is off
   */
  public FencingService(DaemonContext context, LeaseholdConfig config, String command) {
    super(context, "fencing");
    this.manager = context.manager();
    this.config = config;
    this.command = command;
  }

  @Override
  public void start() {
    manager.addListener(this);
    context.tasks().start("heartbeats", this::watch);
    context.store().ifPresent(this::joined);
  }

  /** Closes the service, because the lease {@code fencing} would keep the lockspace in use. */
  @Override
  public void retire() {
    close();
  }

  @Override
  public void close() {
    super.close();
    manager.removeListener(this);
  }

  // ---- watching the heartbeats ----

  @Override
  public void joined(LockspaceView lockspace) {
    if (lockspace.spec().name().sameName(LOCKSPACE)) {
      lastRenewal = now();
      lastFault = lastRenewal;
      context.tasks().start("file for fencing", this::makeClaim);
    }
  }

  private void makeClaim() {
    try (ConfiguredCommand process = new ConfiguredCommand(UNIT, "exit 1", Map.of())) {
      boolean _ = mayAsk(process);
    } catch (IOException | LeaseException e) {
      warn("fence_command may come late: " + e.getMessage());
    }
  }

  /** Polls more often than the renewals do, to know since when a host has been unresponsive. */
  private void watch() {
    Duration pause = Duration.ofMillis(500L * config.ioTimeout());
    while (!isClosed()) {
      try {
        poll(hosts());
      } catch (LeaseException | StorageException e) {
        lastFault = now();
      } catch (RuntimeException e) {
        // Time without a poll must not count as time in which another host was unresponsive.
        lastFault = now();
        warn("internal error while polling other hosts; the poll is repeated: " + e);
      }
      context.tasks().sleep(pause);
    }
  }

  private void poll(List<HostView> hosts) throws LeaseException, StorageException {
    if (!hosts.isEmpty()) {
      try (BlockStore store = context.ports().storage().open(config.lockspacePath(), TIMEOUT)) {
        LeaseArea area = area(store);
        for (HostView host : hosts) {
          if (host.state() != HostState.FREE) {
            heartbeats.observe(host.hostId(), read(area, host.hostId()), now());
          }
        }
      }
    }
  }

  private LeaseArea area(BlockStore store) throws LeaseException {
    return context
        .store()
        .flatMap(LockspaceView::geometry)
        .map(geometry -> new LeaseArea(store, 0, geometry))
        .orElseThrow(() -> new LeaseException(ErrorCode.ENOSPC, "this host has not joined"));
  }

  private List<HostView> hosts() {
    return manager.lockspaces().hostsIfKnown(LOCKSPACE);
  }

  private static LeaderRecord read(LeaseArea area, long hostId) throws LeaseException {
    return DeltaRecords.read(area, LOCKSPACE, hostId, TIMEOUT);
  }

  @Override
  public void renewed(Name lockspace, long timestamp) {
    if (lockspace.sameName(LOCKSPACE)) {
      noteLateRenewal();
      lastRenewal = now();
    }
  }

  /**
   * Notes a late renewal as a fault of this host: a write that hangs has not failed yet, and a
   * suspended host has seen no heartbeats.
   */
  private void noteLateRenewal() {
    long now = now();
    if (lastRenewal == Long.MIN_VALUE
        || now - lastRenewal > FencedHost.interval(config.ioTimeout()).toNanos()) {
      lastFault = now;
    }
  }

  @Override
  public void renewalFailed(Name lockspace, LeaseException why, Duration remaining) {
    if (lockspace.sameName(LOCKSPACE)) {
      lastFault = now();
    }
  }

  private long now() {
    return context.clock().bootNanos();
  }

  private void warn(String message) {
    context.log().warn(message);
  }

  // ---- unresponsive hosts ----

  @Override
  public void ownerUnresponsive(ResourceId lease, OwnerWait owner, HolderLabel who) {
    if (!StoreAddress.isStore(lease.lockspace().toString())
        || lease.resource().sameName(CLAIM)
        || who.name().equals(Claim.HOLDER)) {
      return; // this is not the lease store, or the wanted lease is not that of a disk
    }
    wanted(
        new Member(owner.leader().ownerId(), owner.leader().ownerGeneration()),
        owner.untilBootNanos());
  }

  /**
   * Notes that the disks of a host are wanted. The host is fenced if it stays unresponsive.
   *
   * @param until when its disks become free without fencing, by the boot-time clock
   */
  public void wanted(Member host, long until) {
    List<HostView> hosts = hosts();
    // Until the next read of the lockspace, the engine may still list this id's former host.
    Optional<HostView> seen =
        hosts.stream()
            .filter(one -> one.hostId() == host.hostId() && one.generation() == host.generation())
            .findAny();
    if (seen.isPresent() && !isClosed()) {
      noteLateRenewal();
      UnresponsiveHost found;
      synchronized (unresponsive) {
        found =
            Optional.ofNullable(unresponsive.get(host.hostId()))
                .filter(before -> before.host.equals(host))
                .orElseGet(() -> new UnresponsiveHost(host, seen.get().ownerName()));
        unresponsive.put(host.hostId(), found);
      }
      found.fenceIfDue(seen.get(), hosts, until);
    }
  }

  /**
   * Acquires the lease that lets only one host fence, and returns false if another host has it. The
   * lease is released when the process exits.
   */
  private boolean mayAsk(ConfiguredCommand process) throws LeaseException {
    return process.claims(manager, config, CLAIM.toString(), "fence_command");
  }

  /** One generation of a host whose disks are wanted, and the attempts to fence it. */
  private final class UnresponsiveHost {
    private final Member host;

    /**
     * The owner name in the host's delta lease. The fencing mark later replaces that name in the
     * record.
     */
    private final Name name;

    private final String who;
    private final FenceAttempts attempts = new FenceAttempts();

    UnresponsiveHost(Member host, Name name) {
      this.host = host;
      this.name = name;
      this.who = HostNames.displayName(name) + " (host id " + host.hostId() + ")";
    }

    /**
     * Starts to fence the host in the background, if it is time for that.
     *
     * @param until when its disks become free without fencing, by the boot-time clock
     */
    void fenceIfDue(HostView seen, List<HostView> hosts, long until) {
      long now = now();
      // Time in which this host could not renew proves nothing about the other host.
      Duration heartbeatAge =
          Duration.ofNanos(now - Math.max(lastHeartbeat(host.hostId()), lastFault));
      Duration last = finalWatch(seen);
      // After the time {@code until}, the host may have been reset by its watchdog, and be booting.
      long left = Duration.ofNanos(until - now).minus(last).toSeconds();
      if (heartbeatAge.plus(last).compareTo(Timing.maxPause(ioTimeout(seen))) >= 0
          && left >= MIN_SECONDS
          && attempts.begin(seen.timestamp(), now)) {
        context.tasks().start("fence host " + host.hostId(), () -> fence(seen, hosts, until));
      }
    }

    private void fence(HostView seen, List<HostView> hosts, long until) {
      int failures = 1;
      try {
        String here = HostName.current();
        Optional<String> doubt = FenceVeto.about(name, seen, hosts, here, now());
        Optional<String> unfenced = config.unfenced(List.of(name), here);
        if (doubt.isPresent()) {
          warn("host " + who + " is unresponsive, but is not fenced: " + doubt.get());
          failures = 0; // the reason against fencing may go away
        } else if (unfenced.isPresent()) {
          failures = FenceAttempts.MAX_FAILURES;
          failed(seen, "host " + who + " is unresponsive, but is not fenced: " + unfenced.get());
        } else if (tryToFence(seen, until)) {
          failures = 0;
        }
      } catch (IOException | LeaseException | StorageException e) {
        failed(seen, "the leases of host " + who + " are not free: " + e.getMessage());
      } finally {
        attempts.end(failures, now());
      }
    }

    private void failed(HostView seen, String message) {
      context.events().hosts().fenceFailed(LOCKSPACE, seen, message);
    }

    /**
     * Tries to fence the host, and returns false only if the command has failed. Otherwise the host
     * is fenced, is alive, or is left to another host or a later attempt.
     */
    private boolean tryToFence(HostView seen, long until)
        throws IOException, LeaseException, StorageException {
      try (ConfiguredCommand process =
              new ConfiguredCommand(
                  UNIT + "-" + host.hostId(),
                  command,
                  Map.of("LEASEHOLD_HOST", HostNames.displayName(name)));
          BlockStore store = context.ports().storage().open(config.lockspacePath(), TIMEOUT)) {
        Optional<LockspaceView> here = context.store();
        if (here.isEmpty() || !mayAsk(process)) {
          return true;
        }
        LeaseArea area = area(store);
        LeaderRecord record = read(area, host.hostId());
        if (record.timestamp() != seen.timestamp()
            || !isOwnerOf(record)
            || record.hasFlag(LeaderRecord.DECLARED_DEAD)) {
          return true; // the host renews or has left, or another host has fenced it
        }
        if (!FenceVeto.isSignedBy(record, name)) {
          synchronized (unresponsive) {
            unresponsive.remove(
                host.hostId(), this); // the lockspace was created anew, with other hosts
          }
          return true;
        }
        if (!staysUnresponsiveAlone(area, record, seen, here.get().spec().hostId()) || isSpared()) {
          return true;
        }
        long begun = now();
        long left = Duration.ofNanos(until - begun).toSeconds();
        if (left < MIN_SECONDS) {
          return true;
        }
        warn(
            "host %s is unresponsive, and its disks are needed: fencing it with fence_command"
                .formatted(who));
        ConfiguredCommand.Result result =
            process.run(
                Math.min(left, MAX_SECONDS),
                () -> isClosed() || lastFault >= begun || isSpared() || !isUnchanged(area, record));
        if (result.isCancelled()) {
          String why =
              "its heartbeat is back, or this host cannot read the storage, or this daemon is"
                  + " exiting";
          warn("fence_command for host " + who + " was ended: " + why);
          return true;
        }
        if (!result.succeeded()) {
          String message = "fence_command for host " + who + " failed";
          warn(message + ": " + result.failure());
          // The output may quote a secret, and the status page shows events to everybody.
          failed(seen, message + "; the daemon's log says why");
          return false;
        }
        if (isClosed()) {
          return true;
        }
        // Read again, to include what the host wrote in its last second.
        LeaderRecord last = read(area, host.hostId());
        if (isOwnerOf(last)) {
          new FencedHost(
                  area,
                  LOCKSPACE,
                  Optional.of(new Member(here.get().spec().hostId(), here.get().generation())),
                  HostName.current(),
                  TIMEOUT,
                  context.clock(),
                  new StopSwitch(context.clock(), context.tasks()))
              .runForPoweredOffHost(List.of(last), step -> logStep(step, seen));
        }
        return true;
      }
    }

    /**
     * Whether the host has by now been promised more time, or an outage of the storage has been
     * announced.
     */
    private boolean isSpared() {
      return hosts().stream()
          .anyMatch(it -> it.hostId() == host.hostId() && it.respite().isSpared());
    }

    private boolean isOwnerOf(LeaderRecord record) {
      return !record.isFree()
          && record.ownerId() == host.hostId()
          && record.ownerGeneration() == host.generation();
    }

    private void logStep(FencedHost.Step step, HostView seen) {
      switch (step) {
        case MARKED -> context.log().info("host " + who + " was fenced by fence_command");
        case FREE -> warn("the leases of host " + who + " are free");
        case REVIVED ->
            failed(
                seen,
                "A LATE WRITE OF HOST "
                    + who
                    + " HAS ARRIVED although fence_command says that it is off; its leases were"
                    + " freed again");
      }
    }

    /**
     * Watches the host a last time before it is fenced, and returns whether it alone has stayed
     * unresponsive. Both hosts may have been paused together, like virtual machines on one
     * hypervisor, so the other host must get the time to renew. All other hosts must be seen to
     * renew meanwhile, because otherwise the storage may be at fault and not the host.
     */
    private boolean staysUnresponsiveAlone(
        LeaseArea area, LeaderRecord record, HostView seen, long ownId) throws LeaseException {
      long begun = now();
      long last = begun;
      long min = begun + finalWatch(seen).toNanos();
      long max = begun + Timing.maxPause(ioTimeout(seen)).toNanos();
      // The host that is to be fenced should have renewed its lease by this time. Any other host
      // whose last heartbeat is older than this time is unresponsive, too.
      long due = lastHeartbeat(record.ownerId()) + 2 * finalWatch(seen).toNanos();
      Optional<HostView> alsoUnresponsive = unresponsiveSince(due, ownId);
      while (last < min || alsoUnresponsive.isPresent()) {
        if (last > max) {
          String also = HostNames.displayName(alsoUnresponsive.orElseThrow().ownerName());
          warn("host " + who + " is not fenced: host " + also + " is unresponsive, too");
          return false;
        }
        context.tasks().sleep(POLL_INTERVAL);
        boolean same = read(area, record.ownerId()).equals(record);
        long now = now();
        if (!same || isClosed() || now - last > 3 * POLL_INTERVAL.toNanos() || lastFault >= begun) {
          return false;
        }
        last = now;
        alsoUnresponsive = unresponsiveSince(due, ownId);
      }
      return true;
    }

    private Optional<HostView> unresponsiveSince(long due, long ownId) {
      return hosts().stream()
          .filter(other -> other.state() != HostState.FREE && other.state() != HostState.DEAD)
          .filter(other -> other.hostId() != host.hostId() && other.hostId() != ownId)
          .filter(other -> lastHeartbeat(other.hostId()) < due)
          .findAny();
    }
  }

  /** When a host was last seen to have written its record. */
  private long lastHeartbeat(long hostId) {
    return heartbeats.last(hostId, now());
  }

  /** For how long a host is watched without a pause before it is fenced. */
  private Duration finalWatch(HostView host) {
    return Duration.ofSeconds(ioTimeout(host));
  }

  /** A host's io timeout in seconds; this host's own if the record has none. */
  private int ioTimeout(HostView host) {
    return host.ioTimeout() > 0 ? host.ioTimeout() : Math.max(1, config.ioTimeout());
  }

  /**
   * Whether a record is unchanged. False if it cannot be read: in that case this host may be the
   * one that is cut off.
   */
  private static boolean isUnchanged(LeaseArea area, LeaderRecord before) {
    try {
      return read(area, before.ownerId()).equals(before);
    } catch (LeaseException e) {
      return false;
    }
  }
}

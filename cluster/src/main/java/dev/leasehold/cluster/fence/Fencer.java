// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster.fence;

import static dev.leasehold.cluster.config.StoreAddress.LOCKSPACE;

import dev.leasehold.cluster.config.StoreAddress;
import dev.leasehold.cluster.fence.FenceAttempts.Result;
import dev.leasehold.cluster.fence.FencePort.Outcome;
import dev.leasehold.cluster.store.Claim;
import dev.leasehold.engine.HostState;
import dev.leasehold.engine.HostView;
import dev.leasehold.engine.LeaseListener;
import dev.leasehold.engine.LeaseManager;
import dev.leasehold.engine.LockspaceView;
import dev.leasehold.engine.holder.HolderLabel;
import dev.leasehold.engine.outage.Outages;
import dev.leasehold.engine.port.Tasks;
import dev.leasehold.engine.resource.ResourceId;
import dev.leasehold.engine.spi.StopSwitch;
import dev.leasehold.lease.Clock;
import dev.leasehold.lease.DeltaRecords;
import dev.leasehold.lease.FencedHost;
import dev.leasehold.lease.LeaseArea;
import dev.leasehold.lease.Member;
import dev.leasehold.lease.OwnerWait;
import dev.leasehold.lease.Timing;
import dev.leasehold.ondisk.ErrorCode;
import dev.leasehold.ondisk.HostNames;
import dev.leasehold.ondisk.LeaderRecord;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.ondisk.Name;
import dev.leasehold.storage.BlockStore;
import dev.leasehold.storage.Storage;
import dev.leasehold.storage.StorageException;
import java.io.IOException;
import java.lang.System.Logger.Level;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.BooleanSupplier;

/**
 * Runs {@code fence_command} to power off an unresponsive host whose disks are wanted, and then
 * frees its leases (docs/decisions/0140).
 *
 * <p>A host is fenced <em>at once</em> if the engine has found it {@linkplain Outages#isSilent
 * silent} on the network and on the storage. Otherwise there is only its unchanged record, which
 * proves less. The host is then fenced if it has not renewed for longer than a renewal takes on
 * slow storage, while this host could renew all that time, and no other host became unresponsive.
 * In both cases no {@link FenceVeto} may apply, and the configuration must name the host. If the
 * host answers or renews after all, the command is ended.
 *
 * <p>Only the host that holds the lease {@link #CLAIM} runs the command. That lease's file is
 * created at the join, because a directory can refuse new files while its server waits for an
 * answer of the dead host (NFS with directory delegations). After three failed tries the fencer
 * gives up until the host renews again, and the leases expire by time as they do without a command.
 * Thread-safe.
 */
public final class Fencer implements LeaseListener, AutoCloseable {
  /** The name of the lease that lets only one host fence. */
  public static final String CLAIM = "fencing";

  private static final long MAX_SECONDS = 60;
  private static final long MIN_SECONDS = 10;
  private static final Duration POLL_INTERVAL = Duration.ofSeconds(1);
  private static final Duration TIMEOUT = Duration.ofSeconds(10);

  /** The time within which a write that a host sent before it lost power has landed or is lost. */
  private static final Duration IN_FLIGHT = Duration.ofSeconds(5);

  /**
   * The same for a silent host. The store has then answered each renewal of the last minute within
   * a second. Disks on other storage are only assumed to be about as quick.
   */
  private static final Duration IN_FLIGHT_IF_SILENT = Duration.ofSeconds(3);

  private final LeaseManager manager;
  private final Storage storage;
  private final Clock clock;
  private final Tasks tasks;
  private final StoreAddress address;
  private final int ioTimeout;
  private final FencePort port;
  private final LastHeartbeats heartbeats = new LastHeartbeats();

  /** The unresponsive hosts by host id. Only the last generation of each counts. */
  private final Map<Long, UnresponsiveHost> unresponsive = new HashMap<>();

  /** When this host's last renewal succeeded, by the boot-time clock. */
  private volatile long lastRenewal = Long.MIN_VALUE;

  /** When a renewal of this host last failed or was late, by the boot-time clock. */
  private volatile long lastFault = Long.MIN_VALUE;

  private volatile boolean isClosed;

  /**
   * Creates a fencer, which does nothing before {@link #start}.
   *
   * @param ioTimeout this host's io timeout in seconds
   */
  public Fencer(
      LeaseManager manager,
      Storage storage,
      Clock clock,
      Tasks tasks,
      StoreAddress address,
      int ioTimeout,
      FencePort port) {
    this.manager = manager;
    this.storage = storage;
    this.clock = clock;
    this.tasks = tasks;
    this.address = address;
    this.ioTimeout = ioTimeout;
    this.port = port;
  }

  /** Begins to watch the heartbeats of the other hosts, and returns at once. */
  public void start() {
    manager.addListener(this);
    tasks.start("heartbeats", this::watch);
    lockspace().ifPresent(this::joined);
  }

  /** Ends a command that is running, and begins no further one. */
  @Override
  public void close() {
    isClosed = true;
    manager.removeListener(this);
  }

  private Optional<LockspaceView> lockspace() {
    return manager.lockspaces().find(LOCKSPACE);
  }

  // ---- watching the heartbeats ----

  @Override
  public void joined(LockspaceView lockspace) {
    if (lockspace.spec().name().sameName(LOCKSPACE)) {
      lastRenewal = now();
      lastFault = lastRenewal;
      tasks.start("file for fencing", this::makeClaim);
    }
  }

  private void makeClaim() {
    try {
      port.claim(0, "").ifPresent(FencePort.Command::close);
    } catch (IOException | LeaseException e) {
      warn("fence_command may come late: " + e.getMessage());
    }
  }

  /** Polls more often than the renewals do, to know since when a host has been unresponsive. */
  private void watch() {
    Duration pause = Duration.ofMillis(500L * ioTimeout);
    while (!isClosed) {
      try {
        poll(hosts());
      } catch (LeaseException | StorageException e) {
        lastFault = now();
      } catch (RuntimeException e) {
        // Time without a poll must not count as time in which another host was unresponsive.
        lastFault = now();
        warn("internal error while polling other hosts; the poll is repeated: " + e);
      }
      tasks.sleep(pause);
    }
  }

  private void poll(List<HostView> hosts) throws LeaseException, StorageException {
    if (!hosts.isEmpty()) {
      try (BlockStore store = storage.open(address.lockspacePath(), TIMEOUT)) {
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
    return lockspace()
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
        || now - lastRenewal > FencedHost.interval(ioTimeout).toNanos()) {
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
    return clock.bootNanos();
  }

  private void warn(String message) {
    port.log(Level.WARNING, message);
  }

  // ---- unresponsive hosts ----

  @Override
  public void ownerUnresponsive(ResourceId lease, OwnerWait owner, HolderLabel who) {
    if (!StoreAddress.isStore(lease.lockspace().toString())
        || lease.resource().sameName(Name.of(CLAIM))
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
    if (seen.isEmpty() || isClosed) {
      return;
    }
    noteLateRenewal();
    UnresponsiveHost found;
    synchronized (unresponsive) {
      found = unresponsive.get(host.hostId());
      if (found == null || !found.host.equals(host)) {
        if (HostNames.fencer(seen.get().ownerName()).isPresent()) {
          return; // Another host is freeing its leases, and that host's mark has replaced its name.
        }
        found = new UnresponsiveHost(host, seen.get().ownerName());
        unresponsive.put(host.hostId(), found);
      }
    }
    found.fenceIfDue(seen.get(), hosts, until);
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
     * @param until when its disks become free without fencing, by the boot-time clock. After that
     *     time the host may have been reset by its watchdog, and be booting
     */
    void fenceIfDue(HostView seen, List<HostView> hosts, long until) {
      long now = now();
      long heartbeat = heartbeats.firstSeenWith(host.hostId(), seen.timestamp(), now);
      // Time in which this host could not renew proves nothing about the other host.
      Duration heartbeatAge = Duration.ofNanos(now - Math.max(heartbeat, lastFault));
      boolean isOverdue =
          heartbeatAge.plus(finalWatch(seen)).compareTo(Timing.maxPause(ioTimeoutOf(seen))) >= 0;
      boolean isAtOnce = isSilent() && attempts.mayTryAtOnce(seen.timestamp());
      Duration left =
          Duration.ofNanos(until - now).minus(isAtOnce ? Duration.ZERO : finalWatch(seen));
      if ((isAtOnce || isOverdue)
          && left.toSeconds() >= MIN_SECONDS
          && attempts.begin(seen.timestamp(), now)) {
        tasks.start("fence host " + host.hostId(), () -> fence(seen, hosts, until, isAtOnce));
      }
    }

    private boolean isSilent() {
      return manager.outages().isSilent(LOCKSPACE, host);
    }

    private void fence(HostView seen, List<HostView> hosts, long until, boolean isAtOnce) {
      Result result = isAtOnce ? Result.FAILED_AT_ONCE : Result.FAILED;
      try {
        Optional<String> doubt = FenceVeto.about(name, seen, hosts, port.hostName(), now());
        Optional<String> refusal = port.refusal(name);
        if (doubt.isPresent()) {
          warn("host " + who + " is unresponsive, but is not fenced: " + doubt.get());
          result = Result.NOT_COUNTED; // The reason against fencing may go away.
        } else if (refusal.isPresent()) {
          result = isAtOnce ? Result.FAILED_AT_ONCE : Result.REFUSED;
          failed(
              seen,
              isAtOnce,
              "host " + who + " is unresponsive, but is not fenced: " + refusal.get());
        } else if (claimAndFence(seen, until, isAtOnce)) {
          result = Result.NOT_COUNTED;
        }
      } catch (IOException | LeaseException | StorageException e) {
        failed(seen, isAtOnce, "the leases of host " + who + " are not free: " + e.getMessage());
      } finally {
        attempts.end(result, now());
      }
    }

    /**
     * Raises no alarm for an attempt at once. The host may be back in a moment, and otherwise the
     * attempt after the usual wait raises the alarm.
     */
    private void failed(HostView seen, boolean isAtOnce, String message) {
      if (isAtOnce) {
        warn(message);
      } else {
        port.failed(seen, message);
      }
    }

    /**
     * Tries to fence the host, and returns false only if the command has failed. Otherwise the host
     * is fenced, is alive, or is left to another host or a later attempt.
     */
    private boolean claimAndFence(HostView seen, long until, boolean isAtOnce)
        throws IOException, LeaseException, StorageException {
      Optional<LockspaceView> here = lockspace();
      if (here.isEmpty()) {
        return true;
      }
      Optional<FencePort.Command> claimed = port.claim(host.hostId(), HostNames.displayName(name));
      if (claimed.isEmpty()) {
        return true;
      }
      Member me = new Member(here.get().spec().hostId(), here.get().generation());
      try (FencePort.Command command = claimed.get();
          BlockStore store = storage.open(address.lockspacePath(), TIMEOUT)) {
        LeaseArea area = area(store);
        LeaderRecord record = read(area, host.hostId());
        if (!isStillAsSeen(record, seen)
            || !(isAtOnce ? isSilent() : staysUnresponsiveAlone(area, record, seen, me.hostId()))
            || isSpared()) {
          return true;
        }
        long begun = now();
        long left = Duration.ofNanos(until - begun).toSeconds();
        if (left < MIN_SECONDS) {
          return true;
        }
        warn(
            "host %s is %s, and its disks are needed: fencing it with fence_command"
                .formatted(
                    who,
                    isAtOnce ? "unresponsive on the network and on the storage" : "unresponsive"));
        AtomicReference<String> objection = new AtomicReference<>("");
        BooleanSupplier isCancelled =
            () -> {
              objection(area, record, begun, isAtOnce).ifPresent(objection::set);
              return !objection.get().isEmpty();
            };
        switch (command.run(Math.min(left, MAX_SECONDS), isCancelled)) {
          case Outcome.PoweredOff _ -> freeLeases(area, seen, me);
          case Outcome.Cancelled _ ->
              warn("fence_command for host " + who + " was ended: " + objection.get());
          case Outcome.Failed(String output) -> {
            String message = "fence_command for host " + who + " failed";
            warn(message + ": " + output);
            // The output may quote a secret, and the status page shows events to everybody.
            if (!isAtOnce) {
              port.failed(seen, message + "; the daemon's log says why");
            }
            return false;
          }
        }
        return true;
      }
    }

    /** Says why a command that has run since a time must be ended. */
    private Optional<String> objection(
        LeaseArea area, LeaderRecord record, long begun, boolean isAtOnce) {
      if (isClosed) {
        return Optional.of("this daemon is exiting");
      }
      if (lastFault >= begun) {
        return Optional.of("this host has failed to use the storage");
      }
      if (isAtOnce && !isSilent()) {
        return Optional.of("that host has answered or renewed, or the storage has become slow");
      }
      if (isSpared()) {
        return Optional.of("that host may be keeping its guests through a fault of the storage");
      }
      return isUnchanged(area, record)
          ? Optional.empty()
          : Optional.of("its heartbeat is back, or this host cannot read the storage");
    }

    /** Whether the host has not renewed or left since it was seen, and nobody has fenced it. */
    private boolean isStillAsSeen(LeaderRecord record, HostView seen) {
      if (record.timestamp() != seen.timestamp()
          || !isOwnerOf(record)
          || record.hasFlag(LeaderRecord.DECLARED_DEAD)) {
        return false;
      }
      if (!FenceVeto.isSignedBy(record, name)) {
        synchronized (unresponsive) {
          // The lockspace was created anew, with other hosts.
          unresponsive.remove(host.hostId(), this);
        }
        return false;
      }
      return true;
    }

    private void freeLeases(LeaseArea area, HostView seen, Member me) throws LeaseException {
      if (isClosed) {
        return;
      }
      // Read again, to include what the host wrote in its last second.
      LeaderRecord last = read(area, host.hostId());
      if (isOwnerOf(last)) {
        boolean wasSilent = isSilent() && last.timestamp() == seen.timestamp();
        new FencedHost(
                area,
                LOCKSPACE,
                Optional.of(me),
                port.hostName(),
                TIMEOUT,
                clock,
                new StopSwitch(clock, tasks))
            .runForPoweredOffHost(
                List.of(last),
                wasSilent ? IN_FLIGHT_IF_SILENT : IN_FLIGHT,
                step -> logStep(step, seen));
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
        case MARKED -> port.log(Level.INFO, "host " + who + " was fenced by fence_command");
        case FREE -> warn("the leases of host " + who + " are free");
        case REVIVED ->
            port.failed(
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
      long max = begun + Timing.maxPause(ioTimeoutOf(seen)).toNanos();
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
        tasks.sleep(POLL_INTERVAL);
        boolean same = read(area, record.ownerId()).equals(record);
        long now = now();
        if (!same || isClosed || now - last > 3 * POLL_INTERVAL.toNanos() || lastFault >= begun) {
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

  /**
   * When this host's polls last saw another host's delta lease change, in boot-time nanoseconds.
   */
  private long lastHeartbeat(long hostId) {
    return heartbeats.last(hostId, now());
  }

  /** For how long a host is watched without a pause before it is fenced. */
  private Duration finalWatch(HostView host) {
    return Duration.ofSeconds(ioTimeoutOf(host));
  }

  /** A host's io timeout in seconds; this host's own if the record has none. */
  private int ioTimeoutOf(HostView host) {
    return host.ioTimeout() > 0 ? host.ioTimeout() : Math.max(1, ioTimeout);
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

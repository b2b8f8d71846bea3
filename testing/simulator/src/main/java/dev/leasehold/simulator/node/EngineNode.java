// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.simulator.node;

import dev.leasehold.engine.AutoHostId;
import dev.leasehold.engine.JoinOptions;
import dev.leasehold.engine.LeaseManager;
import dev.leasehold.engine.LockspaceSpec;
import dev.leasehold.engine.LockspaceView;
import dev.leasehold.engine.Resumption;
import dev.leasehold.engine.holder.HolderId;
import dev.leasehold.engine.holder.HolderLabel;
import dev.leasehold.engine.holder.HolderSnapshot;
import dev.leasehold.engine.holder.KillPath;
import dev.leasehold.engine.holder.Lifetime;
import dev.leasehold.engine.resource.AcquireOptions;
import dev.leasehold.engine.resource.AcquireRequest;
import dev.leasehold.engine.resource.AcquireResult;
import dev.leasehold.engine.resource.CreatePolicy;
import dev.leasehold.engine.resource.DiskLocation;
import dev.leasehold.engine.resource.ForceMode;
import dev.leasehold.engine.resource.GrantedLease;
import dev.leasehold.engine.resource.LeaseRequest;
import dev.leasehold.engine.resource.ResourceId;
import dev.leasehold.engine.resource.ResourceLocation;
import dev.leasehold.lease.HoldMode;
import dev.leasehold.lease.LeaseRemoval;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.ondisk.Name;
import dev.leasehold.simulator.host.SimProcess;
import dev.leasehold.simulator.host.SimProcesses;
import dev.leasehold.storage.Storage;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.function.BooleanSupplier;
import java.util.function.Supplier;

/** The real engine as a simulated daemon. */
public final class EngineNode implements Node {

  private static final Name SPACE_NAME = Name.of(SPACE);

  /** One in this many processes does not wait for an unresponsive owner. */
  private static final int NO_WAIT_ONE_IN = 3;

  private final LeaseManager manager;
  private final OptionalLong highestId;
  private LockspaceSpec spec;
  private final Supplier<JoinOptions> options;
  private final ClientBehavior behavior;
  private final LeaseRemoval removal;
  private final SimJournal journal;

  /**
   * How this host's clients use the engine.
   *
   * @param lifetime what ends a registration
   * @param killPath whether holders name a kill program
   * @param create how lease files are made
   */
  public record ClientBehavior(Lifetime lifetime, boolean killPath, CreatePolicy create) {}

  /**
   * Wraps an engine that has just been started.
   *
   * @param manager the entry point of the engine
   * @param hostId the host id to join with; 0 to choose an id at each join
   * @param highestId the highest id that may be chosen if {@code hostId} is 0
   * @param options gives the options of the next join
   * @param behavior how the clients use the engine
   * @param storage the storage as this daemon sees it
   * @param journal the journal that the engine was started with
   */
  public EngineNode(
      LeaseManager manager,
      long hostId,
      long highestId,
      Supplier<JoinOptions> options,
      ClientBehavior behavior,
      Storage storage,
      SimJournal journal) {
    this.journal = journal;
    journal.follow(manager.lockspaces());
    this.manager = manager;
    this.highestId = hostId == 0 ? OptionalLong.of(highestId) : OptionalLong.empty();
    this.spec = new LockspaceSpec(SPACE_NAME, hostId, AREA, 0);
    this.options = options;
    this.behavior = behavior;
    this.removal =
        new LeaseRemoval(storage, SPACE_NAME, Duration.ofSeconds(manager.config().ioTimeout()));
  }

  @Override
  public long hostId() {
    return spec.hostId();
  }

  @Override
  public long join() throws NodeException {
    try {
      LockspaceView joined = highestId.isPresent() ? joinWithAnyId() : joinAsConfigured();
      spec = joined.spec();
      return joined.generation();
    } catch (LeaseException e) {
      throw refused(e);
    }
  }

  private LockspaceView joinAsConfigured() throws LeaseException {
    return manager.lockspaces().addLockspace(spec, options.get());
  }

  /**
   * Joins with the host id that this daemon had last if that is free, and otherwise with another
   * id.
   */
  private LockspaceView joinWithAnyId() throws LeaseException {
    OptionalLong last = spec.hostId() == 0 ? OptionalLong.empty() : OptionalLong.of(spec.hostId());
    return manager
        .lockspaces()
        .addLockspace(
            SPACE_NAME,
            AREA,
            0,
            AutoHostId.ANY.preferring(last).upTo(highestId.orElseThrow()),
            options.get());
  }

  @Override
  public Optional<Resumption> left() {
    return Optional.of(journal.left());
  }

  @Override
  public void journalIsFull(Optional<BooleanSupplier> refuses) {
    journal.full(refuses);
  }

  @Override
  public void onNextJournalEntry(Runnable kill) {
    journal.tear(kill);
  }

  @Override
  public long resume(Resumption before) throws NodeException {
    List<LeaseException> failures = new ArrayList<>();
    manager.resume(before, (_, failure) -> failure.ifPresent(failures::add));
    // No connection is simulated across the restart, so these holders now end with their processes.
    manager.leases().snapshot().holders().stream()
        .filter(holder -> holder.lifetime() == Lifetime.CONNECTION)
        .forEach(holder -> manager.leases().endWithProcess(holder.id()));
    journal.startFresh();
    if (!failures.isEmpty()) {
      throw refused(failures.getFirst());
    }
    LockspaceView joined =
        manager
            .lockspaces()
            .find(SPACE_NAME)
            .orElseThrow(() -> new NodeException(0, "the lockspace was left meanwhile"));
    spec = joined.spec();
    return joined.generation();
  }

  @Override
  public Client connection(SimProcess process) throws NodeException {
    HolderId holder =
        manager.leases().snapshot().holders().stream()
            .filter(known -> known.process().pid() == process.id().pid() && !known.ended())
            .map(HolderSnapshot::id)
            .findFirst()
            .orElseThrow(() -> new NodeException(0, process.name() + " is not known"));
    return new Connection(holder, false);
  }

  @Override
  public void leave() throws NodeException {
    try {
      manager.lockspaces().removeLockspace(spec, false);
    } catch (LeaseException e) {
      throw refused(e);
    }
  }

  @Override
  public boolean member() {
    try {
      manager.lockspaces().ensureValid(SPACE_NAME);
      return true;
    } catch (LeaseException e) {
      return false;
    }
  }

  @Override
  public Client connect(SimProcess process) throws NodeException {
    try {
      HolderId holder =
          manager
              .leases()
              .register(
                  process.id().pid(), behavior.lifetime(), HolderLabel.command(process.name()));
      if (behavior.killPath()) {
        manager.leases().setKillPath(holder, new KillPath(SimProcesses.KILL_PROGRAM, "", true));
      }
      return new Connection(holder, process.id().pid() % NO_WAIT_ONE_IN == 0);
    } catch (LeaseException e) {
      throw refused(e);
    }
  }

  @Override
  public void request(String resource, boolean force) throws NodeException {
    try {
      manager
          .leases()
          .request(
              location(resource),
              OptionalLong.empty(),
              force ? ForceMode.FORCE : ForceMode.GRACEFUL);
    } catch (LeaseException e) {
      throw refused(e);
    }
  }

  @Override
  public Removal claim(String resource) throws NodeException {
    try {
      return EngineRemoval.claim(manager, location(resource), hostId(), removal);
    } catch (LeaseException e) {
      throw refused(e);
    }
  }

  private static ResourceLocation location(String resource) {
    return ResourceLocation.of(
        ResourceId.of(SPACE, resource), DiskLocation.of(DIRECTORY + "/" + resource));
  }

  static NodeException refused(LeaseException e) {
    return new NodeException(e.code().number(), String.valueOf(e.getMessage()));
  }

  private static Grant grant(GrantedLease lease) {
    return new Grant(
        lease.where().id().resource().toString(), lease.mode() == HoldMode.SHARED, lease.lver());
  }

  private final class Connection implements Client {
    private final HolderId holder;
    private final boolean isNoWait;

    Connection(HolderId holder, boolean isNoWait) {
      this.holder = holder;
      this.isNoWait = isNoWait;
    }

    @Override
    public List<Grant> acquire(List<WantedLease> wants, Duration maxWait) throws NodeException {
      List<LeaseRequest> requests = new ArrayList<>();
      for (WantedLease want : wants) {
        HoldMode mode = want.shared() ? HoldMode.SHARED : HoldMode.EXCLUSIVE;
        LeaseRequest plain =
            LeaseRequest.of(location(want.resource()), mode).forDisk(want.resource());
        LeaseRequest request =
            want.numHosts() == 0 ? plain : plain.settingNumHosts(want.numHosts());
        requests.add(want.create() ? request.creating(behavior.create()) : request);
      }
      AcquireOptions how =
          maxWait.isZero() ? acquireOptions() : AcquireOptions.DEFAULT.waitingUpTo(maxWait);
      return submit(requests, how);
    }

    @Override
    public List<Grant> acquireInHandover(String resource) throws NodeException {
      return submit(
          List.of(LeaseRequest.of(location(resource), HoldMode.SHARED).forDisk(resource)),
          acquireOptions().with(AcquireOptions.Choice.HANDOVER));
    }

    private List<Grant> submit(List<LeaseRequest> requests, AcquireOptions how)
        throws NodeException {
      return switch (manager.leases().acquire(holder, new AcquireRequest(requests, how))) {
        case AcquireResult.Granted granted ->
            granted.leases().stream().map(EngineNode::grant).toList();
        case AcquireResult.Refused refused ->
            throw new NodeException(refused.refusal().code().number(), refused.refusal().message());
      };
    }

    /**
     * The options of an acquisition. A hurried client, like a cleanup, does not wait until an
     * unresponsive owner is provably dead.
     */
    private AcquireOptions acquireOptions() {
      return isNoWait ? AcquireOptions.DEFAULT.withoutWaiting() : AcquireOptions.DEFAULT;
    }

    @Override
    public void release(String resource) throws NodeException {
      try {
        manager.leases().release(holder, List.of(ResourceId.of(SPACE, resource)));
      } catch (LeaseException e) {
        throw refused(e);
      }
    }

    @Override
    public Grant convert(String resource, boolean shared) throws NodeException {
      try {
        HoldMode mode = shared ? HoldMode.SHARED : HoldMode.EXCLUSIVE;
        return grant(manager.leases().convert(holder, ResourceId.of(SPACE, resource), mode, false));
      } catch (LeaseException e) {
        throw refused(e);
      }
    }

    @Override
    public List<String> held() {
      try {
        return manager.leases().inquire(holder).stream()
            .map(lease -> lease.where().id().resource().toString())
            .toList();
      } catch (LeaseException e) {
        return List.of();
      }
    }

    @Override
    public void close() {
      manager.leases().unregister(holder);
    }
  }
}

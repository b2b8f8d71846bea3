// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.engine.resource;

import dev.leasehold.engine.AreaCheck;
import dev.leasehold.engine.EngineConfig;
import dev.leasehold.engine.EnginePorts;
import dev.leasehold.engine.LeaseJournal;
import dev.leasehold.engine.Leases;
import dev.leasehold.engine.Resumption;
import dev.leasehold.engine.holder.HolderId;
import dev.leasehold.engine.holder.HolderLabel;
import dev.leasehold.engine.holder.HolderSnapshot;
import dev.leasehold.engine.holder.KillPath;
import dev.leasehold.engine.holder.Lifetime;
import dev.leasehold.engine.holder.PendingWrites;
import dev.leasehold.engine.holder.Restrictions;
import dev.leasehold.engine.holder.Stopper;
import dev.leasehold.engine.spi.DeviceLeases;
import dev.leasehold.engine.spi.EngineEvents;
import dev.leasehold.engine.spi.HolderSupervision;
import dev.leasehold.engine.spi.LockspaceDirectory;
import dev.leasehold.engine.spi.MemberLockspace;
import dev.leasehold.lease.HoldMode;
import dev.leasehold.lease.LeaseOwners;
import dev.leasehold.ondisk.ErrorCode;
import dev.leasehold.ondisk.Geometry;
import dev.leasehold.ondisk.HolderNote;
import dev.leasehold.ondisk.LastWriter;
import dev.leasehold.ondisk.LeaderRecord;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.ondisk.Name;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.BiConsumer;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;
import java.util.function.Predicate;

/**
 * The commands of holders, one at a time for each of them, and what happens to their leases when
 * they end. Thread-safe.
 */
public final class HolderCommands implements Leases {
  /** How often a retained holder is checked for lost leases. */
  private static final Duration RETAINED_POLL = Duration.ofMillis(200);

  private final EngineContext context;
  private final Stopper stopper;
  private final HolderNotes notes;
  private final Releaser releaser;
  private final AcquireCommand acquireCommand;
  private final ConvertCommand converter;
  private final RequestCommand asks;
  private final LeaseAreas areas;
  private final ResumeCommand resumeCommand;
  private final RestoreCommand restoreCommand;
  private final UnsettledLeases lateWrites;
  private final Map<HolderId, BooleanSupplier> retainIf = new ConcurrentHashMap<>();

  /** Whoever removes a holder from this set must give up its leases. */
  private final Set<HolderId> retained = ConcurrentHashMap.newKeySet();

  private volatile Predicate<HolderSnapshot> isRetainedOnResume = _ -> false;
  private volatile CreationGuard creationGuard = _ -> Optional.empty();

  /**
   * Starts without holders and resources.
   *
   * @param directory the lockspaces that are joined
   * @param events delivers events to the listeners
   * @param journal records leases before they may be held
   * @param devices creates missing leases on a lease device
   */
  public HolderCommands(
      EnginePorts ports,
      EngineConfig config,
      LockspaceDirectory directory,
      EngineEvents events,
      LeaseJournal journal,
      DeviceLeases devices) {
    ResourceTable table = new ResourceTable(ports.processes(), ports.tasks());
    CommandWaits waits = new CommandWaits(ports, table.holders());
    JournalWriter writer = new JournalWriter(journal, table, events);
    this.context = new EngineContext(ports, config, directory, events, table, waits, writer);
    this.stopper = new Stopper(context.holders(), ports.processes(), ports.clock());
    this.notes = new HolderNotes(context);
    LeaseFiles files = new LeaseFiles(ports, devices, lease -> creationGuard.objectionTo(lease));
    this.restoreCommand = new RestoreCommand(context, files, notes);
    LeaseHolders holders = new LeaseHolders(context, _ -> {});
    this.lateWrites = new UnsettledLeases(context);
    this.releaser = new Releaser(context, files, lateWrites);

    this.acquireCommand = new AcquireCommand(context, files, releaser, holders, notes);
    this.converter = new ConvertCommand(context, releaser, lateWrites, notes);
    this.asks = new RequestCommand(context, stopper);
    this.areas = new LeaseAreas(context);
    this.resumeCommand =
        new ResumeCommand(
            context, files, releaser, lateWrites, stopper, notes, ConcurrentHashMap.newKeySet());
  }

  /**
   * Creates the interface through which recovery finds and stops holders.
   *
   * @param othersWork whether work that belongs to no holder is in progress in a lockspace; it
   *     cannot be killed, but the lockspace is not left before it ends
   * @param othersWrite whether a write of such work may still land
   */
  public HolderSupervision supervision(
      Predicate<MemberLockspace> othersWork, Predicate<MemberLockspace> othersWrite) {
    return new LeaseSupervision(
        context, stopper, releaser, asks, lateWrites, resumeCommand, othersWork, othersWrite);
  }

  // ---- holders (docs/spec/algorithms.md 5.1) ----

  @Override
  public HolderId register(int pid, Lifetime lifetime, HolderLabel label) throws LeaseException {
    return context.holders().register(pid, lifetime, label, this::ended);
  }

  @Override
  public void restrict(HolderId holder, Restrictions restrictions) throws LeaseException {
    context.holders().restrict(holder, restrictions);
  }

  @Override
  public void setKillPath(HolderId holder, KillPath killPath) throws LeaseException {
    try (Command _ = begin(holder, false)) {
      context.holders().setKillPath(holder, killPath);
    }
  }

  @Override
  public void unregister(HolderId holder) {
    retainIf.remove(holder);
    ended(holder);
    if (retained.remove(holder)) {
      giveUpLeasesOf(holder, false);
    }
    context.journal().writeIfPossible();
  }

  /** Handles the end of a registration, whether its process exited or its connection closed. */
  private void ended(HolderId holder) {
    boolean now = context.holders().markEnded(holder);
    context.waits().holderEnded(holder);
    if (now) {
      retainOrGiveUp(holder);
    }
  }

  private void retainOrGiveUp(HolderId holder) {
    BooleanSupplier isRetained = retainIf.remove(holder);
    // The question reads files of libvirt. After a loss nothing may wait for those, because the
    // watchdog stays armed until the holder has given up its leases.
    if (isRetained != null && hasOnlyValidLeases(holder) && isRetained.getAsBoolean()) {
      retained.add(holder);
      context.tasks().startVital("retained " + holder, () -> giveUpAtLoss(holder));
    } else {
      giveUpLeasesOf(holder, false);
    }
  }

  private boolean hasOnlyValidLeases(HolderId holder) {
    List<Token> tokens = context.table().tokensOf(holder);
    return !tokens.isEmpty() && tokens.stream().noneMatch(it -> it.resource.member().dead());
  }

  private void giveUpAtLoss(HolderId holder) {
    while (retained.contains(holder) && hasOnlyValidLeases(holder)) {
      context.tasks().sleep(RETAINED_POLL);
    }
    if (retained.remove(holder)) {
      giveUpLeasesOf(holder, false);
    }
  }

  private void giveUpLeasesOf(HolderId holder, boolean forSuccessor) {
    Optional<PendingWrites> pendingWrites = context.holders().pendingWritesOf(holder);
    for (Token token : context.table().tokensOf(holder)) {
      if (forSuccessor) {
        token.resource.keepForSuccessor(token);
      }
      // In a dead lockspace even a persistent lease is lost.
      switch (drop(token, !token.resource.member().dead(), pendingWrites)) {
        case TO_RELEASE -> releaser.later(token.resource);
        case ORPHANED, KEPT -> pendingWrites.ifPresent(_ -> releaser.watch(token.resource));
      }
    }
    context.holders().remove(holder);
  }

  /**
   * Resumes the holders and leases of the previous process.
   *
   * @param join resumes one of its lockspaces; leases in a lockspace that cannot be joined are not
   *     resumed
   * @param with runs the work for one lockspace
   */
  public void resume(
      Resumption before,
      Consumer<Resumption.Joined> join,
      BiConsumer<Resumption.Joined, Runnable> with) {
    before.resources().holders().stream()
        .filter(isRetainedOnResume)
        .forEach(holder -> retainIf.put(holder.id(), () -> true));
    resumeCommand.run(before, join, with, this::ended, this::endCommand);
    context.journal().writeIfPossible();
  }

  /**
   * Records in the journal a lease that this process is about to hold briefly for itself, so that
   * the next process releases it if this one is killed. Call this before acquiring the lease.
   *
   * @return an action to run once no write to the lease can land any more
   * @throws LeaseException if the lease could not be recorded; it must not be acquired then
   */
  public Runnable record(ResourceLocation where, MemberLockspace member) throws LeaseException {
    Resource resource = context.table().ownWork(where, member);
    Runnable over =
        () -> {
          context.table().forget(resource);
          context.journal().writeIfPossible();
        };
    try {
      context.journal().write();
      return over;
    } catch (LeaseException e) {
      over.run();
      throw e;
    }
  }

  @Override
  public void remember(HolderId holder, String memo) {
    context.holders().remember(holder, memo);
    context.journal().writeIfPossible();
  }

  @Override
  public void rememberOrFail(HolderId holder, String memo) throws LeaseException {
    context.holders().remember(holder, memo);
    context.journal().write();
  }

  @Override
  public void retainAfterExit(HolderId holder, BooleanSupplier isRetained) {
    retainIf.put(holder, isRetained);
    if (context.holders().get(holder).isEmpty() || retained.contains(holder)) {
      retainIf.remove(holder);
    }
  }

  @Override
  public void retainResumed(Predicate<HolderSnapshot> isRetained) {
    isRetainedOnResume = isRetained;
  }

  @Override
  public List<HolderSnapshot> retained() {
    return retained.stream().sorted().flatMap(id -> context.holders().get(id).stream()).toList();
  }

  @Override
  public List<GrantedLease> passOn(HolderId holder) {
    if (!retained.remove(holder)) {
      return List.of();
    }
    List<GrantedLease> leases = context.table().leasesOf(holder);
    giveUpLeasesOf(holder, true);
    return leases;
  }

  @Override
  public void endWithProcess(HolderId holder) {
    context.holders().endWithProcess(holder, this::ended);
  }

  // ---- one command at a time for a holder ----

  /**
   * A holder's command that is in progress (docs/spec/algorithms.md 5.1). Closing it ends the
   * command.
   */
  private interface Command extends AutoCloseable {
    @Override
    void close();
  }

  private Command begin(HolderId holder, boolean acquiring) throws LeaseException {
    context.holders().begin(holder, acquiring);
    return () -> endCommand(holder);
  }

  /** Ends a holder's command, and gives up its leases if the holder has ended meanwhile. */
  private void endCommand(HolderId holder) {
    if (context.holders().end(holder)) {
      retainOrGiveUp(holder);
    }
  }

  // ---- acquiring ----

  @Override
  public AcquireResult acquire(HolderId holder, AcquireRequest request) {
    long begin = context.clock().bootNanos();
    AcquireResult result = acquireAlone(holder, request);
    Duration took = Duration.ofNanos(context.clock().bootNanos() - begin);
    Optional<Refusal> refusal =
        result instanceof AcquireResult.Refused refused
            ? Optional.of(refused.refusal())
            : Optional.empty();
    context.notifyListeners(listener -> listener.acquireEnded(request, refusal, took));
    return result;
  }

  private AcquireResult acquireAlone(HolderId holder, AcquireRequest request) {
    try {
      if (context.waits().stopped()) {
        throw ErrorCode.EPERM.fault("the engine is being stopped");
      }
      try (Command _ = begin(holder, true)) {
        return acquireCommand.run(holder, request);
      }
    } catch (LeaseException e) {
      return new AcquireResult.Refused(Refusal.of(e));
    }
  }

  // ---- releasing (docs/spec/algorithms.md 5.5) ----

  @Override
  public void release(HolderId holder, List<ResourceId> resources) throws LeaseException {
    releaseEach(holder, resources, this::releaseOnDisk);
  }

  @Override
  public void forget(HolderId holder, List<ResourceId> resources) throws LeaseException {
    releaseEach(holder, resources, this::leaveOnDisk);
  }

  @Override
  public void releaseRenamed(HolderId holder, ResourceId resource, Name newName)
      throws LeaseException {
    releaseEach(holder, List.of(resource), free -> releaser.nowAll(free, Optional.of(newName)));
  }

  @Override
  public void releaseAll(HolderId holder) throws LeaseException {
    try {
      releaseAllOf(holder);
    } finally {
      context.journal().writeIfPossible();
    }
  }

  private void releaseAllOf(HolderId holder) throws LeaseException {
    try (Command _ = begin(holder, false)) {
      Optional<LeaseException> fault =
          releaseTokens(holder, context.table().tokensOf(holder), this::releaseOnDisk);
      if (fault.isPresent()) {
        throw fault.get();
      }
    }
  }

  /** Disposes of leases that no local holder has any more, and returns the last fault. */
  private interface Disposal {
    Optional<LeaseException> of(List<Resource> resources);
  }

  private Optional<LeaseException> releaseOnDisk(List<Resource> resources) {
    return releaser.nowAll(resources, Optional.empty());
  }

  private Optional<LeaseException> leaveOnDisk(List<Resource> resources) {
    resources.forEach(releaser::settle);
    return Optional.empty();
  }

  private void releaseEach(HolderId holder, List<ResourceId> resources, Disposal disposal)
      throws LeaseException {
    try (Command _ = begin(holder, false)) {
      List<Token> tokens = new ArrayList<>();
      List<ResourceId> missing = new ArrayList<>();
      for (ResourceId id : resources) {
        context.table().tokensOf(holder, id).stream()
            .filter(token -> !tokens.contains(token))
            .findFirst()
            .ifPresentOrElse(tokens::add, () -> missing.add(id));
      }
      Optional<LeaseException> fault = releaseTokens(holder, tokens, disposal);
      if (!missing.isEmpty()) {
        throw ErrorCode.EPERM.fault("resource " + missing.getLast() + " is not held by " + holder);
      }
      if (fault.isPresent()) {
        throw fault.get();
      }
    } finally {
      context.journal().writeIfPossible();
    }
  }

  /** Takes the tokens from the holder at once. Returns the fault of the last lease that failed. */
  private Optional<LeaseException> releaseTokens(
      HolderId holder, List<Token> tokens, Disposal disposal) {
    // The caller may be another process that has just killed the guest,
    // so its writes may be pending.
    Optional<PendingWrites> pendingWrites = context.holders().pendingWritesOf(holder);
    List<Resource> toRelease = new ArrayList<>();
    for (Token token : tokens) {
      if (drop(token, false, pendingWrites) == Resource.Outcome.TO_RELEASE) {
        toRelease.add(token.resource);
      }
    }
    Optional<LeaseException> fault = disposal.of(toRelease);
    if (!context.table().hasLeases(holder)) {
      // A holder that has released all its leases is not killed (docs/spec/algorithms.md 4.6).
      stopper.cancelStop(holder);
    }
    return fault;
  }

  private Resource.Outcome drop(
      Token token, boolean orphaning, Optional<PendingWrites> pendingWrites) {
    Resource.Outcome result = context.table().drop(token, orphaning, pendingWrites);
    if (result == Resource.Outcome.KEPT) {
      // The holder note named the holder that has left.
      notes.refresh(token.resource);
    }
    return result;
  }

  @Override
  public int releaseOrphans(Name lockspace, Optional<Name> resource) {
    Predicate<Resource> there = orphan -> orphan.id().lockspace().sameName(lockspace);
    Predicate<Resource> named =
        orphan -> resource.isEmpty() || orphan.id().resource().sameName(resource.get());
    List<Resource> orphans = context.table().takeOrphans(there.and(named));
    orphans.forEach(releaser::later);
    return orphans.size();
  }

  // ---- what else can be done with a held lease ----

  @Override
  public GrantedLease convert(
      HolderId holder, ResourceId resource, HoldMode mode, boolean ownerNowait)
      throws LeaseException {
    try (Command _ = begin(holder, false)) {
      return converter.convert(holder, resource, mode, ownerNowait);
    } finally {
      context.journal().writeIfPossible();
    }
  }

  @Override
  public void convertAll(HolderId holder, List<ResourceId> resources, HoldMode mode)
      throws LeaseException {
    try (Command _ = begin(holder, false)) {
      converter.convertAll(holder, resources, mode);
    } finally {
      context.journal().writeIfPossible();
    }
  }

  @Override
  public List<GrantedLease> inquire(HolderId holder) throws LeaseException {
    context.holders().requireIdle(holder); // Only check, because a query blocks no other command.
    return context.table().leasesOf(holder);
  }

  @Override
  public Optional<HoldMode> modeOf(HolderId holder, ResourceId resource) {
    return context.table().tokensOf(holder, resource).stream()
        .findFirst()
        .map(token -> token.resource.mode());
  }

  @Override
  public void setLvb(ResourceId resource, byte[] value) throws LeaseException {
    known(resource).setLvb(value);
    context.journal().writeIfPossible();
  }

  @Override
  public byte[] getLvb(ResourceId resource, int length) throws LeaseException {
    return known(resource).getLvb(length);
  }

  private Resource known(ResourceId id) throws LeaseException {
    return context.table().find(id).orElseThrow(() -> Resource.notHeldHere(id));
  }

  // ---- requests (docs/spec/algorithms.md 3.9) ----

  @Override
  public void request(ResourceLocation where, OptionalLong lver, ForceMode mode)
      throws LeaseException {
    asks.request(where, lver, mode);
  }

  @Override
  public void examine(ResourceId resource) {
    context.table().find(resource).ifPresent(asks::examine);
  }

  // ---- lease areas ----

  @Override
  public LeaderRecord readResource(ResourceLocation where) throws LeaseException {
    return areas.readLeader(where);
  }

  @Override
  public LeaseOwners readOwners(ResourceLocation where) throws LeaseException {
    return areas.readOwners(where);
  }

  @Override
  public void writeResource(
      ResourceLocation where, Geometry geometry, long numHosts, boolean cleared, AreaCheck check)
      throws LeaseException {
    areas.write(where, geometry, numHosts, cleared, check);
  }

  @Override
  public List<LeaseHolder> whoHolds(ResourceLocation where) throws LeaseException {
    return areas.whoHolds(where);
  }

  @Override
  public List<HolderNote> notes(ResourceLocation where) throws LeaseException {
    return areas.notes(where);
  }

  @Override
  public Optional<LastWriter> lastWriter(ResourceLocation where) throws LeaseException {
    return areas.lastWriter(where);
  }

  @Override
  public void setLastWriter(HolderId holder, ResourceId resource, LastWriter writer)
      throws LeaseException {
    Token token =
        context.table().tokensOf(holder, resource).stream()
            .findFirst()
            .orElseThrow(() -> Resource.notHeldHere(resource));
    notes.write(token.resource, writer);
  }

  @Override
  public boolean hasLostFile(ResourceId resource) throws LeaseException {
    Optional<Resource> known = context.table().find(resource);
    return known.isPresent() && restoreCommand.isNeeded(known.get());
  }

  @Override
  public boolean restoreFile(ResourceId resource, CreatePolicy policy) throws LeaseException {
    Optional<Resource> known = context.table().find(resource);
    return known.isPresent() && restoreCommand.run(known.get(), policy);
  }

  @Override
  public void guardCreation(CreationGuard guard) {
    creationGuard = guard;
  }

  // ---- the engine as a whole ----

  @Override
  public ResourceSnapshot snapshot() {
    return context.table().snapshot();
  }

  @Override
  public boolean mayStillWrite() {
    return context.table().any(it -> !it.tokens().isEmpty() || !it.pendingWrites().isEmpty());
  }

  @Override
  public void stop() {
    context.waits().stop();
  }

  /** Stops, releases the leases of every holder on disk, and ends all registrations. */
  public void releaseEverything() {
    stop();
    List<Runnable> releases = new ArrayList<>();
    for (HolderSnapshot holder : snapshot().holders()) {
      releases.add(() -> releaseAndEnd(holder.id()));
    }
    context.tasks().runAll("release at the end", releases);
  }

  private void releaseAndEnd(HolderId holder) {
    try {
      releaseAllOf(holder);
    } catch (LeaseException e) {
      // Other hosts can take the lease anyway once the host lease is released.
      context.note("a lease was not released: " + e.getMessage());
    }
    ended(holder);
  }
}

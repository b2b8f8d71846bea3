// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.disklease;

import dev.leasehold.engine.LeaseManager;
import dev.leasehold.engine.holder.HolderId;
import dev.leasehold.engine.port.Processes;
import dev.leasehold.engine.port.Tasks;
import dev.leasehold.engine.resource.AcquireOptions;
import dev.leasehold.engine.resource.AcquireOptions.Choice;
import dev.leasehold.engine.resource.AcquireRequest;
import dev.leasehold.engine.resource.AcquireResult;
import dev.leasehold.engine.resource.LeaseHolder;
import dev.leasehold.engine.resource.LeaseRequest;
import dev.leasehold.engine.resource.Refusal;
import dev.leasehold.engine.resource.ResourceId;
import dev.leasehold.engine.resource.ResourceLocation;
import dev.leasehold.lease.Clock;
import dev.leasehold.lease.HoldMode;
import dev.leasehold.libvirt.cleanup.Claim;
import dev.leasehold.libvirt.conf.Place;
import dev.leasehold.ondisk.ErrorCode;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.ondisk.Name;
import java.nio.file.attribute.FileTime;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.locks.ReentrantLock;
import java.util.function.Supplier;

/**
 * The process of one guest, and what it wants. Which leases it has for that the engine knows, and
 * is asked each time. One lease may serve several wanted things: an image that two of its disks are
 * based on. Its commands run one after the other; its end takes its leases without waiting for any
 * (the engine watches the process).
 *
 * <p>What is wanted is on record before the leases for it are granted. A lease is given back only
 * if the guest gives up what it is for, never because a record does not name it.
 */
final class GuestHolder {
  /** Another guest of this host may be giving the lease back, or finding out that it cannot. */
  private static final int PATIENCE = 50;

  /** How often somebody without a name is asked for. */
  private static final int LOOKS = 5;

  private static final Duration PAUSE = Duration.ofMillis(100);

  private final LeaseManager manager;
  private final Tasks tasks;
  private final Guest guest;
  private final HolderId id;
  private final Processes.Handle process;
  private final Clock clock;
  private final Log log;
  private final Gate gate;
  private final Repeats repeats;
  private final ReentrantLock turn = new ReentrantLock(true);
  private final Map<Wanted.Key, Entry> wants = new ConcurrentHashMap<>();
  private List<String> unread = List.of();
  private Optional<SavedMemory> saved = Optional.empty();
  private FileTime followed = FileTime.fromMillis(0);

  /** What went wrong at the last look at what it needs. */
  private List<LeaseFailure> unmet = List.of();

  private record Entry(Wanted wanted, List<Need> needs) {
    /** What is asked for again; a use that needs the lease alone may still be there. */
    private Entry again(Entry asked) {
      return asked.wanted.shared() && !wanted.shared() ? this : asked;
    }

    private boolean isHeld(Map<ResourceId, HoldMode> held) {
      return needs.stream().map(Need::id).anyMatch(held::containsKey);
    }

    /** Whether nothing is missing; its own lease is the first. */
    private boolean isMet(Map<ResourceId, HoldMode> held) {
      return isHeld(held)
          && needs.stream().map(Need::id).allMatch(held::containsKey)
          && (wanted.shared() || held.get(needs.getFirst().id()) == HoldMode.EXCLUSIVE);
    }
  }

  /** Is asked before the guest gets a lease, or gets alone one that it shares. */
  @FunctionalInterface
  interface Gate {
    void requireOpen(String lockspace) throws LeaseFailure;
  }

  GuestHolder(
      LeaseManager manager,
      DiskLeases.World world,
      Guest guest,
      HolderId id,
      Processes.Handle process,
      Gate gate,
      Log log) {
    this.gate = gate;
    this.manager = manager;
    this.tasks = world.tasks();
    this.guest = guest;
    this.id = id;
    this.process = process;
    this.clock = world.clock();
    this.repeats = new Repeats(clock::bootNanos);
    this.log = log;
  }

  /** Goes on with what the daemon before this one has kept of it. */
  void goOn(GuestMemo before) {
    turn.lock();
    try {
      Map<Wanted.Key, Repeats.Uses> uses = new HashMap<>();
      for (GuestMemo.Entry entry : before.entries()) {
        wants.put(entry.wanted().key(), new Entry(entry.wanted(), entry.needs()));
        entry.uses().ifPresent(known -> uses.put(entry.wanted().key(), known));
      }
      repeats.goBackTo(uses);
      unread = before.unread();
    } finally {
      turn.unlock();
    }
  }

  private void remember() {
    List<GuestMemo.Entry> entries =
        wants.values().stream()
            .map(
                entry ->
                    new GuestMemo.Entry(
                        entry.wanted(), entry.needs(), repeats.of(entry.wanted().key())))
            .toList();
    manager.leases().remember(id, new GuestMemo(entries, unread).encode());
  }

  /**
   * The leases that it has. What is wanted without any was asked for when a former daemon ended,
   * and never granted, or its leases were lost: it is forgotten.
   *
   * @throws LeaseFailure if that is not known yet, since the daemon was restarted
   */
  private Map<ResourceId, HoldMode> held() throws LeaseFailure {
    for (int i = 0; ; i++) {
      try {
        Map<ResourceId, HoldMode> held = new HashMap<>();
        manager.leases().inquire(id).forEach(lease -> held.put(lease.where().id(), lease.mode()));
        wants.values().removeIf(entry -> !entry.isHeld(held));
        return held;
      } catch (LeaseException e) {
        if (e.code() != ErrorCode.EBUSY) {
          throw Refusals.of("the leases of guest " + guest.name(), e);
        }
        if (i == PATIENCE) {
          throw LeaseFailure.unavailable(
              "the daemon was restarted, and the storage has not told it yet which leases guest "
                  + guest.name()
                  + " has; try again in some seconds");
        }
      }
      tasks.sleep(PAUSE);
    }
  }

  Guest guest() {
    return guest;
  }

  Processes.Handle process() {
    return process;
  }

  boolean alive() {
    return process.alive();
  }

  /** Whether it has the leases of this; no promise about the next moment. */
  boolean has(Wanted.Key key) {
    return wants.containsKey(key);
  }

  /** Whether it has this for itself now; false also if that is not known yet. */
  boolean hasAlone(Wanted.Key key) {
    return Optional.ofNullable(wants.get(key))
        .flatMap(entry -> manager.leases().modeOf(id, entry.needs().getFirst().id()))
        .equals(Optional.of(HoldMode.EXCLUSIVE));
  }

  /** Where the lease of a disk is that it has under this name now. */
  Optional<ResourceLocation> held(Name lease) {
    return wants.values().stream()
        .flatMap(entry -> entry.needs().stream())
        .filter(need -> need.disk().isPresent() && need.id().resource().sameName(lease))
        .filter(need -> manager.leases().modeOf(id, need.id()).isPresent())
        .map(Need::where)
        .findFirst();
  }

  /** Checks the condition of getting something, unless it has that. */
  void require(Wanted wanted, Condition condition) throws LeaseFailure {
    turn.lock();
    try {
      if (!has(wanted.key())) {
        condition.require(process.id(), saved);
      }
    } finally {
      turn.unlock();
    }
  }

  /** Where its process gets its memory from, which is older than the process. */
  void restoredFrom(Optional<SavedMemory> file) {
    turn.lock();
    try {
      saved = file;
    } finally {
      turn.unlock();
    }
  }

  /** Whether it has any lease. */
  boolean hasAny() throws LeaseFailure {
    turn.lock();
    try {
      return !held().isEmpty();
    } finally {
      turn.unlock();
    }
  }

  /**
   * Acquires what is needed, all or nothing; what is held already is confirmed.
   *
   * @param asks what the connection has asked for, this included
   * @param condition of getting what it has not
   */
  void acquire(Wanted wanted, List<Need> needs, Asks asks, Condition condition)
      throws LeaseFailure {
    turn.lock();
    try {
      Map<ResourceId, HoldMode> held = held();
      require(wanted, condition);
      Map<Wanted.Key, Entry> wantedBefore = Map.copyOf(wants);
      Map<Wanted.Key, Repeats.Uses> usesBefore = repeats.all();
      wants.merge(wanted.key(), new Entry(wanted, needs), Entry::again);
      repeats.granted(wanted, wantedBefore.containsKey(wanted.key()), wants.size() == 1, asks);
      remember(); // at the latest with the leases: what cannot be noted is refused
      boolean granted = false;
      try {
        take(needs, held, AcquireOptions.DEFAULT.reportingTo(new WaitsInLog(guest, clock, log)));
        granted = true;
      } finally {
        if (!granted) {
          wants.clear();
          wants.putAll(wantedBefore);
          repeats.goBackTo(usesBefore);
          remember();
        }
      }
      log.info(guest + " has " + wanted.described());
    } finally {
      turn.unlock();
    }
  }

  /**
   * Confirms what it has already, as it was granted, though it could not be granted now: libvirt
   * asks for it again at a reboot, and ends a guest that is refused.
   *
   * @return whether it has all of it
   */
  boolean confirm(Wanted wanted, Asks asks) {
    turn.lock();
    try {
      Optional<Entry> known =
          Optional.ofNullable(wants.get(wanted.key()))
              .filter(entry -> entry.wanted().equals(wanted));
      if (known.isEmpty() || !known.get().isMet(held())) {
        return false;
      }
      for (Need need : known.get().needs()) {
        manager.lockspaces().ensureValid(need.id().lockspace());
      }
      repeats.granted(wanted, true, wants.size() == 1, asks);
      remember();
      return true;
    } catch (LeaseFailure | LeaseException e) {
      return false; // what was wrong first is said
    } finally {
      turn.unlock();
    }
  }

  /** What must be so before a guest gets something. */
  @FunctionalInterface
  interface Condition {
    /**
     * Looks.
     *
     * @param saved where the process has its memory from, if it has not run yet
     */
    void require(Processes.ProcessId process, Optional<SavedMemory> saved) throws LeaseFailure;
  }

  /** All or nothing, beside those that it has. */
  private void take(List<Need> needs, Map<ResourceId, HoldMode> held, AcquireOptions options)
      throws LeaseFailure {
    List<Need> stronger = new ArrayList<>();
    List<LeaseRequest> requests = new ArrayList<>();
    for (Need need : needs) {
      HoldMode mode = held.getOrDefault(need.id(), need.mode());
      requests.add(need.request(mode));
      if (mode == HoldMode.SHARED && need.mode() == HoldMode.EXCLUSIVE) {
        stronger.add(need);
      }
      if (!held.containsKey(need.id()) || stronger.contains(need)) {
        gate.requireOpen(need.id().lockspace().toString());
      }
    }
    take(requests, options);
    try {
      strengthen(stronger);
    } catch (LeaseFailure e) {
      giveBack(needs.stream().map(Need::id).filter(taken -> !held.containsKey(taken)).toList());
      throw e;
    }
  }

  private void take(List<LeaseRequest> requests, AcquireOptions options) throws LeaseFailure {
    AcquireRequest request = new AcquireRequest(requests, options.with(Choice.REENTRANT));
    AcquireResult result = manager.leases().acquire(id, request);
    for (int i = 0; i < PATIENCE && isPassing(result, i); i++) {
      tasks.sleep(PAUSE);
      result = manager.leases().acquire(id, request);
    }
    if (result instanceof AcquireResult.Refused(Refusal refusal)) {
      throw refused(refusal, requests.getFirst().diskPath());
    }
  }

  /**
   * Being acquired, converted or released on this host at this moment, or held by a cleanup, which
   * has it for a few milliseconds.
   */
  private static boolean isPassing(AcquireResult result, int looks) {
    return result instanceof AcquireResult.Refused(Refusal refusal)
        && (refusal.code() == ErrorCode.EBUSY
            || (refusal.code() == ErrorCode.EAGAIN
                && refusal.culprit().map(culprit -> culprit.local()).orElse(true))
            || isCleanup(refusal, looks));
  }

  /** Who shows no name may be a cleanup that was over before its note was written. */
  private static boolean isCleanup(Refusal refusal, int looks) {
    return refusal.code().isInUse()
        && refusal
            .culprit()
            .map(LeaseHolder::who)
            .map(who -> who.map(Claim.HOLDER::equals).orElse(looks < LOOKS))
            .orElse(false);
  }

  private LeaseFailure refused(Refusal refusal, Optional<String> disk) {
    return switch (refusal.code()) {
      case ESRCH, ESTALE, ENOTTY ->
          LeaseFailure.unavailable(
              "process " + guest.pid() + " of guest " + guest.name() + " has ended");
      default -> Refusals.of(refusal, disk);
    };
  }

  private void strengthen(List<Need> needs) throws LeaseFailure {
    List<ResourceId> done = new ArrayList<>();
    for (Need need : needs) {
      try {
        convert(need.id(), HoldMode.EXCLUSIVE);
        done.add(need.id());
      } catch (LeaseException e) {
        done.forEach(this::weaken);
        String subject = need.disk().map(disk -> "disk " + disk).orElse("lease " + need.id());
        throw Refusals.of(subject, e);
      }
    }
  }

  private void convert(ResourceId resource, HoldMode mode) throws LeaseException {
    manager.leases().convert(id, resource, mode, true);
  }

  private void weaken(ResourceId resource) {
    try {
      convert(resource, HoldMode.SHARED);
    } catch (LeaseException e) {
      // Stronger than needed is safe; others are kept off.
      log.warn(guest + ": " + resource + " stays exclusive: " + e.detail());
    }
  }

  /**
   * Gives up what only this needs, or one of several uses of it.
   *
   * @param replan what the other wanted things need now: images may have changed meanwhile
   * @return whether it had leases for it
   * @throws LeaseFailure if that is not known yet; it keeps them
   */
  boolean release(Wanted.Key key, Replan replan) throws LeaseFailure {
    turn.lock();
    try {
      Map<ResourceId, HoldMode> held = held();
      Optional<Entry> gone = Optional.ofNullable(wants.get(key));
      if (gone.isEmpty()) {
        return releaseUnnoted(key);
      }
      if (repeats.oneEnds(gone.get().wanted(), wants.size() == 1)) {
        remember();
        log.info(guest + " keeps " + key.described() + ": it had asked for it twice");
        return true;
      }
      held.keySet().retainAll(needed().keySet()); // another one's purpose is not known
      wants.remove(key);
      saved = Optional.empty(); // it has run
      replan(held, replan, gone.get().needs());
      log.info(guest + " gave up " + key.described());
      return true;
    } finally {
      turn.unlock();
    }
  }

  /** Nothing says what its leases are for but the leases themselves. */
  private boolean releaseUnnoted(Wanted.Key key) {
    Map<ResourceId, HoldMode> needed = needed();
    List<ResourceId> found =
        manager.leases().snapshot().leases().stream()
            .filter(lease -> lease.holders().stream().anyMatch(share -> share.holder().equals(id)))
            .filter(key::isOf)
            .map(lease -> lease.where().id())
            .filter(lease -> !needed.containsKey(lease))
            .toList();
    giveBack(found);
    return !found.isEmpty();
  }

  /**
   * Goes by what libvirt has noted by now: snapshots, commits and pulls change what is below a
   * disk.
   *
   * @param noted when libvirt has noted something last
   */
  void follow(FileTime noted, Supplier<Replan> replan) {
    if (!turn.tryLock()) {
      return; // the next look will do
    }
    try {
      if ((!noted.equals(followed) || isToTryAgain()) && !wants.isEmpty()) {
        Map<ResourceId, HoldMode> held = held();
        held.keySet().retainAll(needed().keySet());
        replan(held, replan.get(), List.of());
        followed = noted;
      }
    } catch (LeaseFailure e) {
      log.debug(guest + ": " + e.words()); // not known yet
    } finally {
      turn.unlock();
    }
  }

  /** Returns when the command has ended that may be under way: the next one meets the gate anew. */
  void awaitTurn() {
    turn.lock();
    try {
      log.debug(guest + " has no request under way");
    } finally {
      turn.unlock();
    }
  }

  /**
   * Takes the leases that it has in one place in another one, too, and only then gives the old ones
   * back. May be broken off anywhere, and done again.
   *
   * @param from the lockspace of the old place
   */
  void move(String from, LockspaceKeeper keeper) {
    if (!turn.tryLock()) {
      return; // the next look will do
    }
    try {
      Map<ResourceId, HoldMode> held = held();
      List<ResourceId> old =
          held.keySet().stream().filter(it -> it.lockspace().sameName(Name.of(from))).toList();
      if (old.isEmpty()) {
        return;
      }
      keeper.await(); // fails if the move is being given up
      Place to = keeper.place();
      Map<ResourceId, LeaseRequest> requests = new HashMap<>();
      wants.values().stream()
          .flatMap(entry -> entry.needs().stream())
          .filter(need -> old.contains(need.id()))
          .forEach(
              need -> {
                Need moved = need.in(to);
                HoldMode mode = held.getOrDefault(need.id(), need.mode());
                requests.put(moved.id(), moved.request(held.getOrDefault(moved.id(), mode)));
              });
      if (!requests.isEmpty()) {
        take(List.copyOf(requests.values()), AcquireOptions.DEFAULT.withoutWaiting());
        wants.replaceAll(
            (_, entry) ->
                new Entry(
                    entry.wanted(),
                    entry.needs().stream()
                        .map(need -> old.contains(need.id()) ? need.in(to) : need)
                        .toList()));
        remember();
        log.info(guest + " has its leases in " + to.path() + " now");
      }
      Map<ResourceId, HoldMode> now = held();
      giveBack(
          old.stream()
              .filter(it -> now.containsKey(new ResourceId(Name.of(to.lockspace()), it.resource())))
              .toList());
    } catch (LeaseFailure e) {
      log.warn(guest + " keeps its leases where they are for now: " + e.words());
    } finally {
      turn.unlock();
    }
  }

  /** What a wanted thing needs, looked at again. */
  @FunctionalInterface
  interface Replan {
    /**
     * Looks.
     *
     * @param gone what something needed that the guest has just given up
     * @return nothing if it is wanted no more
     */
    List<Need> needs(Wanted wanted, List<Need> before, List<Need> gone) throws LeaseFailure;
  }

  private void replan(Map<ResourceId, HoldMode> held, Replan replan, List<Need> gone) {
    Map<Wanted.Key, Entry> before = Map.copyOf(wants);
    List<LeaseFailure> failures = new ArrayList<>();
    for (Entry entry : before.values()) {
      try {
        List<Need> needs = replan.needs(entry.wanted(), entry.needs(), gone);
        wants.compute(
            entry.wanted().key(),
            (_, _) -> needs.isEmpty() ? null : new Entry(entry.wanted(), needs));
      } catch (LeaseFailure e) {
        failures.add(failed(entry, e));
      }
    }
    if (!gone.isEmpty() || !before.equals(wants) || isToTryAgain()) {
      remember();
      giveBackUnneeded(held, needed());
      takeMissing(held, failures);
    }
    unmet = failures;
  }

  /** A place may have been away, or been moved. Storage that hangs would hold up other guests. */
  private boolean isToTryAgain() {
    return unmet.stream().anyMatch(failure -> failure.kind() == LeaseFailure.Kind.UNAVAILABLE);
  }

  /** The guest runs on all the same, so it is only said, and once. */
  private LeaseFailure failed(Entry entry, LeaseFailure e) {
    if (unmet.stream().noneMatch(known -> known.words().equals(e.words()))) {
      log.warn(guest + ": " + entry.wanted().described() + ": " + e.words());
    }
    return e;
  }

  /** Also what another wanted thing no longer needs: a block job may have shortened its chain. */
  private void giveBackUnneeded(Map<ResourceId, HoldMode> held, Map<ResourceId, HoldMode> needed) {
    held.forEach(
        (resource, mode) -> {
          if (mode == HoldMode.EXCLUSIVE && needed.get(resource) == HoldMode.SHARED) {
            weaken(resource);
          }
        });
    giveBack(held.keySet().stream().filter(resource -> !needed.containsKey(resource)).toList());
  }

  private Map<ResourceId, HoldMode> needed() {
    Map<ResourceId, HoldMode> needed = new HashMap<>();
    wants.values().stream()
        .flatMap(entry -> entry.needs().stream())
        .forEach(
            need ->
                needed.merge(
                    need.id(), need.mode(), (one, two) -> one == HoldMode.EXCLUSIVE ? one : two));
    return needed;
  }

  /** A chain may have grown, or an image below a disk may be the disk by now. Waits for nobody. */
  private void takeMissing(Map<ResourceId, HoldMode> held, List<LeaseFailure> failures) {
    for (Entry entry : wants.values()) {
      for (Need need : entry.needs()) {
        HoldMode has = held.get(need.id());
        if (has == null || (has == HoldMode.SHARED && need.mode() == HoldMode.EXCLUSIVE)) {
          try {
            take(List.of(need), held, AcquireOptions.DEFAULT.withoutWaiting());
          } catch (LeaseFailure e) {
            failures.add(failed(entry, e));
          }
        }
      }
    }
  }

  private void giveBack(List<ResourceId> resources) {
    if (resources.isEmpty()) {
      return;
    }
    try {
      manager.leases().release(id, resources);
    } catch (LeaseException e) {
      // Lost with its lockspace, or the engine goes on with it in the background.
      log.debug(guest + ": release: " + e.detail());
    }
  }
}

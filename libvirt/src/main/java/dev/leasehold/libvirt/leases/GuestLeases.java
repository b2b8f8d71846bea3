// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.leases;

import dev.leasehold.cluster.config.StoreAddress;
import dev.leasehold.cluster.fault.LeaseFailure;
import dev.leasehold.engine.resource.AcquireOptions;
import dev.leasehold.engine.resource.AcquireOptions.Choice;
import dev.leasehold.engine.resource.GrantedLease;
import dev.leasehold.engine.resource.LeaseRequest;
import dev.leasehold.engine.resource.Refusal;
import dev.leasehold.engine.resource.ResourceId;
import dev.leasehold.engine.resource.ResourceLocation;
import dev.leasehold.lease.HoldMode;
import dev.leasehold.ondisk.Name;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Comparator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Stream;

/**
 * Translates between what one process wants leases for (each {@link Wanted} is a disk, a backing
 * file or a lease element) and its leases: which leases each needs, and which of them the process
 * holds. It acquires the leases of several together, all or none. Not thread-safe; blocks on
 * storage.
 */
final class GuestLeases {
  /** After a wait of this length, another guest may have come and gone since the checks. */
  private static final Duration CHECKS_EXPIRE = Duration.ofSeconds(1);

  private final GuestServices services;
  private final HeldLeases held;
  private final LocalImages local;

  /**
   * The leases of each wanted image or lease element. The first lease of each list is the lease
   * that is named after the path or key itself.
   */
  private final Map<Wanted, List<Need>> plans = new LinkedHashMap<>();

  /**
   * Refuses an image or lease element that the process does not have yet, because of the history
   * that its lease records.
   */
  @FunctionalInterface
  interface Check {
    /** Refuses nothing. */
    Check NONE = (_, _) -> {};

    void require(Wanted wanted, Need lease) throws LeaseFailure;
  }

  /**
   * How leases are to be taken.
   *
   * @param options the engine's options; if they wait for hosts that may be dead, an unfinished
   *     join is awaited, too
   * @param sameGuest for how long to wait for another process of this guest to give a lease up
   * @param inherited the leases of the guest's previous process, which are to be adopted
   * @param shareIsEnough whether a lease that the source of a migration hands over is taken as it
   *     is
   */
  record Terms(
      Check check,
      AcquireOptions options,
      Duration sameGuest,
      List<GrantedLease> inherited,
      boolean shareIsEnough) {

    static Terms of(Check check, AcquireOptions options) {
      return new Terms(check, options, Duration.ZERO, List.of(), false);
    }

    Terms waitingForSameGuest(Duration limit) {
      return new Terms(check, options, limit, inherited, shareIsEnough);
    }

    Terms inheriting(List<GrantedLease> leases) {
      AcquireOptions adopting = leases.isEmpty() ? options : options.with(Choice.ORPHAN);
      return new Terms(check, adopting, sameGuest, leases, shareIsEnough);
    }

    Terms withShareEnough(boolean enough) {
      AcquireOptions taking = enough ? options.with(Choice.HANDOVER) : options;
      return new Terms(check, taking, sameGuest, inherited, enough);
    }

    private boolean waits() {
      return !options.choices().contains(Choice.OWNER_NOWAIT);
    }

    /**
     * The mode in which a lease is acquired first. An inherited lease can be adopted only in the
     * mode that it has.
     */
    private HoldMode firstMode(Need need) {
      return inherited.stream()
          .filter(lease -> lease.where().id().equals(need.id()))
          .map(GrantedLease::mode)
          .findFirst()
          .orElse(need.mode());
    }
  }

  GuestLeases(GuestServices services, HeldLeases held, LocalImages local) {
    this.local = local;
    this.services = services;
    this.held = held;
  }

  // ---- which leases an image or lease element needs ----

  /**
   * The leases that these images and lease elements need. Those that need no lease are left out.
   */
  Map<Wanted, List<Need>> plan(Collection<Wanted> things, Terms terms) throws LeaseFailure {
    Map<Wanted, List<Need>> found = new LinkedHashMap<>();
    for (Wanted wanted : things) {
      // A lease that is not held is planned anew, because that waits for the join. The
      // destination of a migration has joined, and has planned before the guest stood still.
      List<Need> known = plans.getOrDefault(wanted, List.of());
      boolean isCurrent = areHeld(known) || (terms.shareIsEnough() && !known.isEmpty());
      List<Need> needs = isCurrent ? known : planFresh(wanted, terms);
      if (!needs.isEmpty()) {
        plans.put(wanted, needs);
        found.put(wanted, needs);
      }
    }
    return found;
  }

  private boolean areHeld(List<Need> needs) {
    return !needs.isEmpty() && needs.stream().allMatch(need -> held.mode(need.id()).isPresent());
  }

  private List<Need> planFresh(Wanted wanted, Terms terms) throws LeaseFailure {
    if (!local.needsLease(wanted)) {
      return List.of();
    }
    try {
      return locate(wanted, withHeld(wanted, services.planner().needs(wanted)), terms);
    } catch (LeaseFailure e) {
      // The guest keeps the leases that it has, even if they could not be granted now, because
      // libvirt ends a guest that is refused at a reboot.
      List<Need> has = heldFor(wanted);
      if (has.isEmpty()) {
        throw e;
      }
      return has;
    }
  }

  /**
   * Adds the leases that the process holds for an image already. QEMU keeps the file that it has
   * opened, even if its path has led to another file, or to none, since that was renamed.
   */
  private List<Need> withHeld(Wanted wanted, List<Need> needs) {
    if (needs.isEmpty() || held.mode(needs.getFirst().id()).isEmpty()) {
      return needs;
    }
    Map<ResourceId, Need> all = new LinkedHashMap<>();
    Stream.concat(needs.stream(), notedFor(wanted).stream())
        .forEach(need -> all.putIfAbsent(need.id(), need));
    return List.copyOf(all.values());
  }

  private List<Need> locate(Wanted wanted, List<Need> needs, Terms terms) throws LeaseFailure {
    if (needs.isEmpty()) {
      return needs;
    }
    if (wanted instanceof Wanted.Element element) {
      requireJoined(element, terms);
      return needs;
    }
    List<Need> located = new ArrayList<>();
    for (Need need : needs) {
      Optional<ResourceLocation> has = held.named(need.id().resource());
      if (has.isEmpty() && terms.waits()) {
        services.cluster().requireOutsideStore(need.disk().orElse(need.name()));
        services.cluster().awaitJoin();
      }
      located.add(has.map(need::at).orElse(need));
    }
    return located;
  }

  private void requireJoined(Wanted.Element element, Terms terms) throws LeaseFailure {
    if (terms.waits() && StoreAddress.isStore(element.lockspace())) {
      services.cluster().awaitJoin();
    } else if (services.manager().lockspaces().find(Name.of(element.lockspace())).isEmpty()) {
      throw LeaseFailure.unavailable(
          ("%s: the lockspace is not joined on this host; join it first (sanlock client"
                  + " add_lockspace -s %s:HOST_ID:PATH:OFFSET)")
              .formatted(element.described(), element.lockspace()));
    }
  }

  /**
   * The leases that the process holds for an image or lease element. They may differ from those
   * that it needs, such as after a change of the configuration. The process then keeps them until
   * it has the new leases.
   */
  List<Need> heldFor(Wanted wanted) {
    List<Need> planned = plans.getOrDefault(wanted, List.of());
    return areHeld(planned) ? planned : notedFor(wanted);
  }

  /** The leases that the engine holds for an image or lease element, that of its path first. */
  private List<Need> notedFor(Wanted wanted) {
    HoldMode mode = wanted.shared() ? HoldMode.SHARED : HoldMode.EXCLUSIVE;
    Optional<String> disk =
        wanted.key() instanceof Wanted.DiskKey(String path) ? Optional.of(path) : Optional.empty();
    return held.leasesFor(wanted.key()).stream()
        .map(where -> new Need(where, mode, disk.map(_ -> services.config().creation()), disk))
        .sorted(Comparator.comparing(need -> !services.planner().isOfPath(need)))
        .toList();
  }

  /**
   * Forgets the images and lease elements that the guest does not need any more, and returns them
   * with their leases.
   */
  Map<Wanted, List<Need>> forgetAllBut(GuestNeeds needs) {
    Map<Wanted, List<Need>> former = new LinkedHashMap<>(plans);
    former.keySet().removeAll(needs.wanted().values());
    plans.keySet().removeAll(former.keySet());
    return former;
  }

  /** Forgets which leases these images need, because the names of those leases have changed. */
  void planAgain(Set<Wanted.Key> images) {
    plans.keySet().removeIf(it -> images.contains(it.key()));
  }

  // ---- taking leases ----

  /**
   * Gives the process the leases of all these images and lease elements, or of none. Only shares
   * that a migration has handed over are kept after a failure.
   */
  void take(Collection<Wanted> things, Terms terms) throws LeaseFailure {
    Map<Wanted, List<Need>> planned = plan(things, terms);
    try {
      takePlanned(planned, terms);
    } catch (LeaseFailure e) {
      // If the lockspace was left meanwhile, planning waits for the next join or says why it fails.
      if (planned.values().stream().flatMap(List::stream).noneMatch(this::isLeft)) {
        throw e;
      }
      takePlanned(plan(things, terms), terms);
    }
  }

  private boolean isLeft(Need need) {
    return services.manager().lockspaces().find(need.id().lockspace()).isEmpty();
  }

  private void takePlanned(Map<Wanted, List<Need>> planned, Terms terms) throws LeaseFailure {
    Map<ResourceId, Need> missing = new LinkedHashMap<>();
    Map<Wanted, Need> unchecked = new LinkedHashMap<>();
    for (Map.Entry<Wanted, List<Need>> plan : planned.entrySet()) {
      for (Need full : plan.getValue()) {
        Need need = terms.shareIsEnough() ? full.shared() : full;
        if (held.meets(need)) {
          held.requireValid(need);
        } else {
          missing.merge(need.id(), need, Need::stronger);
          unchecked.putIfAbsent(plan.getKey(), plan.getValue().getFirst());
        }
      }
    }
    long checked = services.world().clock().bootNanos();
    require(terms.check(), unchecked);
    List<Need> fresh =
        missing.values().stream().filter(it -> held.mode(it.id()).isEmpty()).toList();
    List<LeaseRequest> requests =
        fresh.stream().map(it -> it.request(terms.firstMode(it))).toList();
    Optional<Refusal> refusal = held.acquire(requests, terms.options(), terms.sameGuest());
    if (refusal.isPresent()) {
      throw Refusals.of(refusal.get(), held.guest(), planned.keySet(), services.planner());
    }
    List<Need> tooWeak = missing.values().stream().filter(it -> !held.meets(it)).toList();
    try {
      held.strengthen(tooWeak, terms.sameGuest());
      if (services.world().clock().bootNanos() - checked > CHECKS_EXPIRE.toNanos()) {
        require(terms.check(), unchecked);
      }
    } catch (LeaseFailure e) {
      boolean _ = held.weaken(tooWeak.stream().filter(held::meets).map(Need::id).toList());
      held.release(fresh.stream().map(Need::id).toList());
      throw e;
    }
  }

  private static void require(Check check, Map<Wanted, Need> things) throws LeaseFailure {
    for (Map.Entry<Wanted, Need> thing : things.entrySet()) {
      check.require(thing.getKey(), thing.getValue());
    }
  }
}

// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.simulator.cluster;

import dev.leasehold.engine.LeaseListener;
import dev.leasehold.engine.LeaseManager;
import dev.leasehold.engine.holder.HolderLabel;
import dev.leasehold.engine.outage.OutagePolicy;
import dev.leasehold.engine.outage.OutagePort;
import dev.leasehold.engine.outage.OutageView;
import dev.leasehold.engine.outage.Outages;
import dev.leasehold.engine.outage.PromiseMessage;
import dev.leasehold.engine.outage.SplitNotes;
import dev.leasehold.engine.outage.SplitNotes.StaleRecord;
import dev.leasehold.engine.outage.WitnessNotes;
import dev.leasehold.engine.resource.ResourceId;
import dev.leasehold.lease.Member;
import dev.leasehold.lease.OwnerWait;
import dev.leasehold.ondisk.LeaderRecord;
import dev.leasehold.ondisk.Name;
import dev.leasehold.simulator.host.SimContext;
import dev.leasehold.simulator.host.SimTasks;
import dev.leasehold.simulator.kernel.Dice;
import dev.leasehold.simulator.kernel.Invariant;
import dev.leasehold.simulator.node.Node;
import java.io.IOException;
import java.time.Duration;
import java.util.HashMap;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;

/**
 * The simulated environment for surviving a storage outage: the administrator's settings, the
 * witness notes on each machine's local disk, and a network that loses, delays and repeats messages
 * and can be cut in one direction.
 */
final class Witnesses {
  private static final long SECOND = 1_000_000_000L;
  private static final Name SPACE = Name.of(Node.SPACE);

  /** One direction between two machines. */
  private record Link(int from, int to) {}

  /** The engine of a daemon, and where it runs. */
  private record Endpoint(int lane, SimContext context, Outages outages) {}

  private final World world;
  private final Dice dice;
  private final long hostDead;

  /** Whether a host that waits for a lease refuses promises to its owner. */
  private boolean areDisksWanted;

  private final Map<Integer, Endpoint> endpoints = new TreeMap<>();
  private final Map<Integer, WitnessNotes> notes = new HashMap<>();

  /** The stale records that each machine has saved, by its lane. */
  private final Map<Integer, Set<StaleRecord>> stale = new HashMap<>();

  /** Until when each link is cut, in nanoseconds of simulated time. */
  private final Map<Link, Long> cuts = new HashMap<>();

  private Optional<Boolean> requestedFormat = Optional.empty();
  private boolean isAnnounced;
  private boolean toleratesOutages = true;

  /** Whether the long isolation of the plan is tolerated now. */
  private boolean isRaised;

  /** The lane of the machine that lacks the cluster key; 0 if all have it. */
  private int withoutKey;

  Witnesses(World world) {
    this.world = world;
    this.isRaised = world.plan().has(Fault.LONG_ISOLATION);
    this.dice = Dice.named(world.plan().seed(), "witnesses");
    this.hostDead = world.plan().hostDead() * SECOND;
    this.areDisksWanted = dice.chance(0.6);
    this.withoutKey = world.plan().has(Fault.MISSING_KEY) ? world.plan().hosts().size() : 0;
  }

  /** Connects an engine that has just been started. */
  void attach(SimContext context, LeaseManager manager) {
    if (!world.plan().statesTerms() && !world.plan().has(Fault.SPLIT_WATCH)) {
      return;
    }
    Endpoint endpoint = new Endpoint(context.lane(), context, manager.outages());
    endpoints.put(context.lane(), endpoint);
    Port port = new Port(endpoint);
    manager.outages().use(SPACE, Node.AREA, port);
    if (world.plan().has(Fault.SPLIT_WATCH)) {
      manager.outages().detectSplits(_ -> Optional.of(port));
    }
    manager.addListener(
        new LeaseListener() {
          @Override
          public void ownerUnresponsive(ResourceId lease, OwnerWait owner, HolderLabel who) {
            if (areDisksWanted) {
              LeaderRecord leader = owner.leader();
              manager.outages().want(SPACE, new Member(leader.ownerId(), leader.ownerGeneration()));
            }
          }

          @Override
          public void prolonged(Name lockspace) {
            world.count("PROLONGED");
          }
        });
  }

  /**
   * The outage state that a machine's daemon reports; empty if no daemon runs there, or it has not
   * joined.
   */
  Optional<OutageView> viewOf(Machine machine) {
    return Optional.ofNullable(endpoints.get(machine.plan().lane()))
        .filter(endpoint -> !endpoint.context().group().dead())
        .flatMap(endpoint -> endpoint.outages().view(SPACE));
  }

  /** Whether a machine has saved on its local disk that the storage has split. */
  boolean knowsOfSplit(Machine machine) {
    return !stale.getOrDefault(machine.plan().lane(), Set.of()).isEmpty();
  }

  /** Makes hosts give promises from now on even to an owner whose lease they are waiting for. */
  void alwaysPromise() {
    areDisksWanted = false;
  }

  // ---- the administrator ----

  void announce(boolean isRunning) {
    log(isRunning ? "an outage is announced" : "no outage is announced");
    isAnnounced = isRunning;
  }

  /** Raises or lowers the tolerated isolation. Half of the lowerings end the outage terms, too. */
  void changeTolerances() {
    isRaised = !isRaised;
    toleratesOutages = dice.chance(0.5);
    log("a long isolation is tolerated: " + isRaised + ", and an outage: " + toleratesOutages);
  }

  boolean isAnnounced() {
    return isAnnounced;
  }

  /** Asks for the other format. Only the members convert their records. */
  void changeFormat() {
    requestedFormat = Optional.of(!requestedFormat.orElse(true));
    log("Leasehold's format is wanted: " + requestedFormat.get());
  }

  /** Brings the key to the machine that lacks it. If all have it, this machine loses it. */
  void bringOrLoseKey(Machine machine) {
    log(withoutKey == 0 ? machine + " loses the key" : "h" + withoutKey + " gets the key");
    withoutKey = withoutKey == 0 ? machine.plan().lane() : 0;
  }

  // ---- the network ----

  /** Drops all messages from one machine to another for {@code nanos} nanoseconds. */
  void cut(Machine from, Machine to, long nanos) {
    from.log("its messages do not reach " + to + " for " + nanos / 1_000_000 + " ms");
    Link link = new Link(from.plan().lane(), to.plan().lane());
    cuts.merge(link, world.scheduler().now() + nanos, Math::max);
  }

  void repair() {
    cuts.clear();
    withoutKey = 0;
    isAnnounced = false;
  }

  private void transmit(int from, int to, PromiseMessage message) {
    if (from == withoutKey
        || to == withoutKey
        || cuts.getOrDefault(new Link(from, to), 0L) > world.scheduler().now()
        || isFaulty(0.05)) {
      return;
    }
    long delay = isFaulty(0.05) ? dice.around(hostDead / 16) : dice.between(100_000, 2_000_000);
    world.scheduler().after(delay, () -> deliver(from, to, message));
    if (isFaulty(0.02)) {
      world.scheduler().after(dice.between(0, 2 * hostDead), () -> deliver(from, to, message));
    }
  }

  private boolean isFaulty(double chance) {
    return !world.closing() && world.chance(dice, Fault.NETWORK_FAULTS, chance);
  }

  /** Delivers a message. A paused daemon may find it in its socket when it continues. */
  private void deliver(int from, int to, PromiseMessage message) {
    Endpoint endpoint = endpoints.get(to);
    if (endpoint == null || endpoint.context().group().dead()) {
      return;
    }
    Runnable receive =
        () -> endpoint.outages().receive(SPACE, message).ifPresent(it -> answer(to, from, it));
    if (!endpoint.context().group().paused()) {
      receive.run();
    } else if (dice.chance(0.1)) {
      world.scheduler().start(endpoint.context().group(), "late message", receive);
    }
  }

  private void answer(int from, int to, PromiseMessage answer) {
    world.count(
        answer instanceof PromiseMessage.Answer promise ? promise.verdict().name() : "CONFIRMED");
    transmit(from, to, answer);
  }

  private void log(String text) {
    world.scheduler().trace().line(world.scheduler().now(), 0, 7004, () -> text);
  }

  private final class Port implements OutagePort, SplitNotes {
    private final Endpoint own;

    Port(Endpoint own) {
      this.own = own;
    }

    @Override
    public Optional<OutagePolicy> policy() {
      ClusterPlan plan = world.plan();
      Duration lowered =
          plan.has(Fault.FAST_FAILOVER) ? OutagePolicy.FAST_ISOLATION : Duration.ZERO;
      return Optional.of(
          new OutagePolicy(
              requestedFormat,
              Duration.ofSeconds(toleratesOutages ? plan.tolerance() : 0),
              isAnnounced,
              isRaised ? Duration.ofSeconds(plan.isolation()) : lowered));
    }

    @Override
    public void send(PromiseMessage.Question question) {
      sendTo(question.witness(), question);
    }

    @Override
    public void sendRenewalQuestion(PromiseMessage.RenewalQuestion question) {
      sendTo(question.witness(), question);
    }

    /**
     * Sends a question. If host ids can change hands, every machine gets it, since an address may
     * be that of an id's former owner. Otherwise only the witness gets it, as the others would drop
     * it unread.
     */
    private void sendTo(long hostId, PromiseMessage question) {
      own.context().enter();
      for (Machine machine : world.machines()) {
        HostPlan host = machine.plan();
        boolean mayBeMeant = world.plan().autoIds() || host.hostId() == hostId;
        if (host.lane() != own.lane() && mayBeMeant) {
          transmit(own.lane(), host.lane(), question);
        }
      }
    }

    @Override
    public Set<StaleRecord> load() {
      new SimTasks(own.context()).sleep(Duration.ofNanos(dice.around(SECOND / 10)));
      return stale.getOrDefault(own.lane(), Set.of());
    }

    /** Fails the run at a false alarm. A sector that comes back is a lost write, like a split. */
    @Override
    public void save(Set<StaleRecord> records) {
      log("h" + own.lane() + " has these stale records: " + records);
      if (!records.isEmpty() && !world.disk().isSplit() && !world.plan().has(Fault.STALE_SECTOR)) {
        world
            .scheduler()
            .fail(Invariant.FALSE_ALARM, "h" + own.lane() + " takes " + records + " for a split");
      }
      stale.put(own.lane(), records);
    }

    @Override
    public Optional<WitnessNotes> loadNotes() {
      return Optional.ofNullable(notes.get(own.lane()))
          .filter(_ -> !world.chance(dice, Fault.JOURNAL_LOST, 0.1));
    }

    /** The daemon may be killed before or after the notes are replaced. */
    @Override
    public void saveNotes(WitnessNotes saved) throws IOException {
      SimTasks tasks = new SimTasks(own.context());
      tasks.sleep(Duration.ofNanos(dice.around(SECOND / 100)));
      if (!world.closing() && world.chance(dice, Fault.JOURNAL_FULL, 0.2)) {
        throw new IOException("the disk is full");
      }
      notes.put(own.lane(), saved);
      tasks.sleep(Duration.ofNanos(dice.around(SECOND / 100)));
    }
  }
}

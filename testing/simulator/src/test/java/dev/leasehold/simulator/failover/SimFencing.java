// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.simulator.failover;

import static dev.leasehold.cluster.config.StoreAddress.LOCKSPACE;

import dev.leasehold.cluster.fence.FencePort;
import dev.leasehold.cluster.fence.Fencer;
import dev.leasehold.engine.HostView;
import dev.leasehold.engine.LeaseListener;
import dev.leasehold.engine.outage.OutagePolicy;
import dev.leasehold.engine.outage.OutagePort;
import dev.leasehold.engine.outage.PromiseMessage;
import dev.leasehold.engine.outage.SplitNotes;
import dev.leasehold.engine.outage.WitnessNotes;
import dev.leasehold.lease.Member;
import dev.leasehold.lease.Timing;
import dev.leasehold.ondisk.Name;
import dev.leasehold.simulator.failover.FailoverHost.Trait;
import dev.leasehold.simulator.kernel.Dice;
import dev.leasehold.simulator.kernel.Invariant;
import dev.leasehold.storage.Storage;
import java.io.IOException;
import java.time.Duration;
import java.util.Optional;
import java.util.Set;
import java.util.function.BooleanSupplier;

/**
 * The real {@link Fencer} of a host with a {@code fence_command}, with models of the network and of
 * an agent that takes a second. The agent checks one invariant:
 *
 * <ul>
 *   <li>{@code early-fence}: a running host is powered off only after it has not renewed for 4 io
 *       timeouts and 5 s, unless it alone was cut off from both the network and the storage.
 * </ul>
 */
final class SimFencing implements FencePort, OutagePort, SplitNotes, LeaseListener {
  private static final Duration AGENT = Duration.ofSeconds(1);

  private final World world;
  private final SimDaemon daemon;
  private final FailoverHost host;
  private final Dice dice;
  private final Fencer fencer;

  /** When this host's last renewal was written, in simulated time. */
  private long renewedAt;

  SimFencing(World world, SimDaemon daemon, Storage storage, Dice dice) {
    this.world = world;
    this.daemon = daemon;
    this.host = daemon.host();
    this.dice = dice;
    this.fencer =
        new Fencer(
            daemon.manager(),
            storage,
            daemon.clock(),
            daemon.tasks(),
            world.store(),
            world.settings().timing().ioTimeout(),
            this);
  }

  /** Call this before the host joins. */
  void start() {
    daemon.manager().outages().use(LOCKSPACE, world.store().lockspacePath(), this);
    daemon.manager().outages().detectSplits(_ -> Optional.of(this));
    daemon.manager().addListener(this);
    daemon.spawn("fencer", fencer::start);
  }

  void wanted(Member other, long until) {
    fencer.wanted(other, until);
  }

  @Override
  public void renewed(Name lockspace, long timestamp) {
    renewedAt = world.scheduler().now();
  }

  private FailoverHost hostWith(long hostId) {
    return world.hosts().get((int) hostId - 1);
  }

  // ---- the network ----

  @Override
  public void sendRenewalQuestion(PromiseMessage.RenewalQuestion question) {
    FailoverHost other = hostWith(question.witness());
    if (!other.traits().contains(Trait.CLOSED_FIREWALL)) {
      transmit(host, other, question);
    }
  }

  private void transmit(FailoverHost from, FailoverHost to, PromiseMessage message) {
    if (areConnected(from, to)) {
      world.scheduler().after(dice.between(1, 2 * World.MILLI), () -> deliver(from, to, message));
    }
  }

  private void deliver(FailoverHost from, FailoverHost to, PromiseMessage message) {
    to.daemon()
        .filter(it -> !it.group().paused())
        .flatMap(it -> it.manager().outages().receive(LOCKSPACE, message))
        .ifPresent(answer -> transmit(to, from, answer));
  }

  private static boolean areConnected(FailoverHost one, FailoverHost other) {
    return !one.traits().contains(Trait.NO_NETWORK) && !other.traits().contains(Trait.NO_NETWORK);
  }

  @Override
  public boolean fences() {
    return true;
  }

  /** The kernel answers also while the daemon stands still. */
  @Override
  public boolean ping(long hostId, Duration timeout) {
    FailoverHost other = hostWith(hostId);
    boolean answers =
        other.daemon().isPresent()
            && areConnected(host, other)
            && !other.traits().contains(Trait.CLOSED_FIREWALL)
            && !other.traits().contains(Trait.DROPS_PINGS);
    daemon.tasks().sleep(answers ? Duration.ofMillis(1) : timeout);
    return answers;
  }

  // The store has sanlock's format, so there are neither promises nor notes about them.

  @Override
  public Optional<OutagePolicy> policy() {
    return Optional.empty();
  }

  @Override
  public void send(PromiseMessage.Question question) {}

  @Override
  public Optional<WitnessNotes> loadNotes() {
    return Optional.empty();
  }

  @Override
  public void saveNotes(WitnessNotes notes) {}

  @Override
  public Set<StaleRecord> load() {
    return Set.of();
  }

  @Override
  public void save(Set<StaleRecord> records) {
    if (!records.isEmpty()) {
      world.scheduler().fail(Invariant.FALSE_ALARM, host + " takes " + records + " for a split");
    }
  }

  // ---- the agent ----

  @Override
  public String hostName() {
    return host.toString();
  }

  @Override
  public Optional<String> refusal(Name signed) {
    return Optional.empty();
  }

  @Override
  public Optional<Command> claim(long hostId, String name) throws IOException {
    return daemon
        .claim(Fencer.CLAIM)
        .map(process ->
            new Command() {
              @Override
              public Outcome run(long seconds, BooleanSupplier isCancelled) {
                return powerOff(hostWith(hostId));
              }

              @Override
              public void close() {
                process.end();
              }
            });
  }

  /** The agent has sent its order before the fencer could cancel it. */
  private Outcome powerOff(FailoverHost other) {
    other.daemon().flatMap(SimDaemon::fencing).ifPresent(this::requireOverdue);
    daemon.tasks().sleep(AGENT);
    if (host.traits().contains(Trait.BROKEN_AGENT)) {
      host.report("fence_command fails for " + other);
      return new Outcome.Failed("exit code 1");
    }
    host.report("fence_command switches " + other + " off");
    other.reset("fenced");
    return new Outcome.PoweredOff();
  }

  private void requireOverdue(SimFencing victim) {
    long unrenewed = world.scheduler().now() - victim.renewedAt;
    // A listener hears of a renewal a moment after other hosts can read it.
    long limit = Timing.maxPause(world.settings().timing().ioTimeout()).toNanos() - World.SECOND;
    if (unrenewed < limit && !victim.host.traits().contains(Trait.CUT_OFF)) {
      world
          .scheduler()
          .fail(
              Invariant.EARLY_FENCE,
              "%s fences %s, which runs and has renewed %d s ago"
                  .formatted(host, victim.host, unrenewed / World.SECOND));
    }
  }

  @Override
  public void failed(HostView other, String message) {
    daemon.controllers().events().hosts().fenceFailed(LOCKSPACE, other, message);
  }

  @Override
  public void log(System.Logger.Level level, String line) {
    host.log(line);
  }
}

// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.simulator.failover;

import dev.leasehold.cluster.fault.Problem;
import dev.leasehold.daemon.events.EventLog;
import dev.leasehold.daemon.events.Messenger;
import dev.leasehold.daemon.events.ProblemRegistry;
import dev.leasehold.daemon.failover.ClusterOverview;
import dev.leasehold.daemon.files.DaemonEvent;
import dev.leasehold.ha.control.GuestScheduler;
import dev.leasehold.ha.ports.Ports;
import dev.leasehold.report.Report;
import dev.leasehold.report.status.StatusDocument;
import dev.leasehold.report.verdict.ProblemList;
import java.math.BigInteger;
import java.time.temporal.ChronoUnit;
import java.util.List;
import java.util.Optional;
import java.util.function.BooleanSupplier;

/**
 * The real events, incidents, headline and messages of one daemon process, wired as {@code Daemon}
 * wires them. A message is delivered at once, unless the host's mail is broken.
 */
final class SimAlarms {
  private static final long INTERVAL = 2 * World.SECOND;

  private final World world;
  private final SimDaemon daemon;
  private final FailoverHost host;
  private final EventLog events;
  private final ProblemRegistry registry;
  private final ClusterOverview overview;
  private final HeadlineCheck headline;
  private long dueAt;
  private boolean wasMember;

  SimAlarms(
      World world,
      SimDaemon daemon,
      Ports ports,
      GuestScheduler scheduler,
      BooleanSupplier hasEnded) {
    this.world = world;
    this.daemon = daemon;
    this.host = daemon.host();
    this.overview = new ClusterOverview(daemon.manager(), ports, scheduler, Optional.empty());
    this.headline = daemon.headlineCheck();
    headline.controllersBegin();
    this.events =
        new EventLog(
            ports.clock(),
            (_, line) -> {
              if (!hasEnded.getAsBoolean()) {
                host.events()
                    .add(
                        DaemonEvent.parse(host.now().truncatedTo(ChronoUnit.MILLIS), line)
                            .orElseThrow());
              }
            });
    this.registry = new ProblemRegistry(events);
    events.incidents().nameHost(host.toString());
    events.incidents().takeTurnsWith(overview::peers);
    events.incidents().sendBy(this::send);
    events.resume(List.copyOf(host.events()));
    events.follow(daemon.manager());
  }

  private void send(Messenger.Sent sent) {
    world.messages().check(host, sent);
    if (!host.traits().contains(FailoverHost.Trait.BROKEN_MAIL)) {
      world.messages().deliver(host, sent);
      events.incidents().delivered(sent.message());
    }
  }

  EventLog events() {
    return events;
  }

  /** Call this after each reading of the cluster. */
  void afterReading() {
    overview.reportUnresponsiveHosts(events.hosts());
  }

  /** Polls the problems if that is due, and has the headline and the messages checked. */
  void poll() {
    boolean isDue = world.scheduler().now() >= dueAt;
    // A person may also ask in the first round after a join, when the daemon has read nothing yet.
    boolean hasJustJoined = !wasMember && daemon.watch().member().isPresent();
    wasMember = daemon.watch().member().isPresent();
    if (!isDue && !hasJustJoined) {
      return;
    }
    world.messages().readRecords();
    Report raw = report();
    SimKnowledge known = new SimKnowledge(world, daemon, raw);
    List<Problem> found = ProblemList.merge(raw.problems(), known.standing().derived(host.now()));
    headline.check(ProblemList.merge(found, raw.problemsOfOthers()), raw, known::status);
    if (isDue) {
      dueAt = world.scheduler().now() + INTERVAL;
      events.poll(raw, found, it -> events.mayPersist(it) || overview.mayPersist(it, raw));
    }
  }

  /** Returns this daemon's answer to {@code status}. */
  StatusDocument status() {
    return new SimKnowledge(world, daemon, report()).status();
  }

  private Report report() {
    Report.Builder builder = new Report.Builder(host.toString());
    for (FailoverHost it : world.hosts()) {
      builder.addHost(
          new Report.Host(it.hostId(), BigInteger.ONE, it.toString(), "", it.hasWatchdog(), 0, 0));
    }
    builder.addStore(world.store());
    registry.report(builder);
    overview.report(builder);
    return builder.build();
  }
}

// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.simulator.failover;

import dev.leasehold.cluster.config.RestartPolicy;
import dev.leasehold.daemon.events.EventLog;
import dev.leasehold.daemon.failover.ClusterOverview;
import dev.leasehold.ha.control.DelayedAutostart;
import dev.leasehold.ha.control.GuestScheduler;
import dev.leasehold.ha.host.RememberedRefusals;
import dev.leasehold.ha.ports.GuestEvent;
import dev.leasehold.ha.ports.GuestNotes;
import dev.leasehold.ha.ports.Ports;
import dev.leasehold.ha.ports.RecordProblem;
import dev.leasehold.ha.ports.StoreLoss;
import dev.leasehold.ha.record.Bulletin;
import dev.leasehold.ha.record.FailoverObstacle;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.MemoryCapacity;
import dev.leasehold.ha.record.PublishedAlarms;
import dev.leasehold.ha.record.PublishedGuests;
import dev.leasehold.lease.Member;
import dev.leasehold.report.status.StatusDocument;
import dev.leasehold.simulator.disk.SimStorage;
import dev.leasehold.simulator.host.SimProcess;
import dev.leasehold.simulator.kernel.Dice;
import dev.leasehold.simulator.kernel.Invariant;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.time.Instant;
import java.util.HashSet;
import java.util.List;
import java.util.Locale;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import java.util.stream.Stream;

/**
 * The real controllers of one daemon process, wired as {@code FailoverService} wires them. After
 * {@link #end} their tasks may still run, but nothing that they do has an effect.
 */
final class SimControllers implements Ports.DaemonPort {
  private static final long OFFER = 60 * World.SECOND;

  private final World world;
  private final SimDaemon daemon;
  private final FailoverHost host;
  private final SharedRecords records;
  private final GuestScheduler scheduler;
  private final DelayedAutostart autostart;
  private final SimAlarms alarms;
  private final RememberedRefusals refusals;
  private final Set<SimProcess> claims = new HashSet<>();
  private boolean hasEnded;
  private long offerAt;
  private List<Integer> agents = List.of();
  private PublishedAlarms published = PublishedAlarms.NONE;
  private Optional<Member> offeredAs = Optional.empty();

  /**
   * @param untilBoot the notes that a boot removes
   */
  SimControllers(
      World world, SimDaemon daemon, SimStorage storage, LocalDisk untilBoot, Dice dice) {
    this.world = world;
    this.daemon = daemon;
    this.host = daemon.host();
    this.records = new SharedRecords(world, daemon, storage, dice, () -> hasEnded);
    this.refusals =
        new RememberedRefusals(
            new LocalDisk.UntilEnd(host.refusals(), () -> hasEnded),
            definition -> new String(definition, StandardCharsets.UTF_8),
            line -> log(System.Logger.Level.WARNING, line));
    LocalDisk jobs = new LocalDisk.UntilEnd(daemon.jobs(), () -> hasEnded);
    Ports ports =
        new Ports(
            new Ports.Settings(
                host.machine(),
                host.toString(),
                world.store().path(),
                world.settings().restarts(),
                Duration.ofMinutes(3),
                Duration.ofMinutes(host.traits().contains(FailoverHost.Trait.START_DELAY) ? 1 : 0),
                List.copyOf(host.selves().values())),
            daemon.hostClock(),
            daemon.tasks(),
            action -> daemon.spawn("action", action::run),
            daemon.watch(),
            records,
            new GuestNotes(
                new LocalDisk.UntilEnd(host.notes(), () -> hasEnded) {
                  @Override
                  public void replace(String name, byte[] content) throws IOException {
                    host.requireWritableDisk();
                    super.replace(name, content);
                  }
                },
                new LocalDisk.UntilEnd(untilBoot, () -> hasEnded)),
            daemon.libvirt(),
            host.files(),
            daemon.libvirt(),
            Optional.of(
                new Ports.Requesting(
                    records.requests(), jobs, new SimMoves(world, daemon, () -> hasEnded))),
            this);
    try {
      this.scheduler = new GuestScheduler(ports);
      this.autostart =
          new DelayedAutostart(
              new DelayedAutostart.Host(
                  () -> ports.cluster().member().isPresent(),
                  () -> true,
                  ports.notes(),
                  ports.definitions(),
                  ports.starts(),
                  ports.processes()::hasProcess,
                  ports.tasks(),
                  ports.settings().autostartDelay(),
                  () -> hasEnded,
                  this::report,
                  line -> log(System.Logger.Level.WARNING, line)));
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
    this.alarms = new SimAlarms(world, daemon, ports, scheduler, () -> hasEnded);
  }

  GuestScheduler scheduler() {
    return scheduler;
  }

  DelayedAutostart autostart() {
    return autostart;
  }

  EventLog events() {
    return alarms.events();
  }

  StatusDocument status() {
    return alarms.status();
  }

  boolean hasEnded() {
    return hasEnded;
  }

  void start() {
    Duration poll = world.settings().poll();
    if (!daemon.isMember()) {
      daemon.spawn(
          "autostart",
          () -> {
            while (!hasEnded) {
              autostart.startDue();
              daemon.tasks().sleep(poll);
            }
          });
      return;
    }
    daemon.spawn(
        "cluster",
        () -> {
          while (!hasEnded) {
            daemon.attempt("cluster", this::readCluster);
            daemon.tasks().sleep(poll);
          }
        });
    daemon.spawn(
        "guests",
        () -> {
          while (!hasEnded) {
            long seen = scheduler.wakeSignal().version();
            scheduler.round();
            world.driver().afterRound(scheduler);
            if (!hasEnded) {
              alarms.poll();
            }
            if (scheduler.wakeSignal().await(seen, poll)) {
              daemon.tasks().sleep(Duration.ofMillis(10));
            }
          }
        });
  }

  private void readCluster() throws IOException {
    scheduler.readCluster();
    alarms.afterReading();
    Optional<Member> me = daemon.watch().member();
    if (!published.equals(alarms.events().incidents().published())) {
      published = alarms.events().incidents().published();
      offerSoon();
    }
    if (!agents.equals(scheduler.connectedAgents())) {
      agents = scheduler.connectedAgents();
      offerSoon();
    }
    if (me.isPresent() && (world.scheduler().now() >= offerAt || !me.equals(offeredAs))) {
      MemoryCapacity room =
          MemoryCapacity.of(world.settings().restarts(), host.memory(), scheduler.committedMemory())
              .withUnrecorded(scheduler.unrecordedMemory());
      records.offer(
          me.get(), room, agents, new Bulletin(published, PublishedGuests.NONE), refusals);
      offerAt = world.scheduler().now() + OFFER;
      offeredAs = me;
    }
  }

  /** Has the host publish its offer at the next poll, as after it has checked a new guest. */
  void offerSoon() {
    offerAt = 0;
  }

  /** The daemon's process exits, and the processes of its claims with it. */
  void end() {
    hasEnded = true;
    scheduler.retire();
    List.copyOf(claims).forEach(SimProcess::end);
  }

  // ---- the port ----

  @Override
  public void rememberRefusal(UUID guest, byte[] definition, String objection) {
    refusals.remember(guest, definition, objection, host.now());
    offerSoon();
  }

  @Override
  public boolean hasWatchdog() {
    return host.hasWatchdog();
  }

  @Override
  public int fireTimeout() {
    return world.settings().timing().watchdogFire();
  }

  @Override
  public RestartPolicy haDefault() {
    return world.settings().restarts();
  }

  @Override
  public Optional<FailoverObstacle> obstacle() {
    return Optional.of(FailoverObstacle.LIBVIRT_UNRESPONSIVE)
        .filter(_ -> daemon.libvirt().faults().contains(SimLibvirt.Fault.HANGS));
  }

  @Override
  public List<StoreLoss> losses() {
    return daemon.losses();
  }

  @Override
  public Optional<Ports.Claim> claim(GuestRecord record) throws IOException {
    if (hasEnded) {
      return Optional.empty();
    }
    Vm guest = world.guest(record.uuid());
    SimProcess process = daemon.processes().start("claim", SimProcess.SignalBehavior.COOPERATIVE);
    claims.add(process);
    guest.claimed(1);
    daemon.libvirt().isClaimed(guest);
    guest.isTakenFrom(record);
    Ports.Claim claim =
        () -> {
          guest.claimed(-1);
          claims.remove(process);
          process.end();
        };
    world.driver().reaches(SimMoves.Step.CLAIM, host, guest);
    boolean isHeld = false;
    try {
      isHeld = daemon.acquire(process, "restart", "restart-" + guest.number());
      return isHeld ? Optional.of(claim) : Optional.empty();
    } finally {
      if (!isHeld) {
        claim.close();
      }
    }
  }

  @Override
  public void wantFencing(Member member, long until) {
    if (!hasEnded) {
      daemon.fencing().ifPresent(it -> it.wanted(member, until));
    }
  }

  @Override
  public String shown(Instant time) {
    return "TIME";
  }

  @Override
  public void report(GuestEvent event) {
    alarms.events().add(event);
    String name =
        switch (event.kind()) {
          case CRASHED, RESTARTED, MOVED -> "guest_" + event.kind();
          case AUTOSTART_SKIPPED -> event.kind().name();
        };
    // How long a guest was down depends on the seed, so only a bound that is false is logged.
    boolean isFalseBound =
        event.message().contains("down for at most")
            && event.facts().get("down_seconds") instanceof Long seconds
            && seconds
                < world
                    .guest(UUID.fromString(String.valueOf(event.facts().get("uuid"))))
                    .reportedDownSeconds();
    addToTimeline(
        "event "
            + name.toLowerCase(Locale.ROOT)
            + ": "
            + (isFalseBound
                ? event.message()
                : event.message().replaceFirst(", and down for [^;]*", "")));
  }

  @Override
  public void reportDown(GuestRecord lost, String cause) {
    world.guest(lost.uuid()).isReportedDown();
    alarms.events().problems().beginOrRestate(ClusterOverview.down(lost, cause));
    addToTimeline("event guest_down: " + lost.guest().name());
  }

  @Override
  public void reportProblem(RecordProblem problem) {
    if (problem.kind() == RecordProblem.Kind.NOT_KEPT) {
      daemon.libvirt().named(problem.guest()).ifPresent(Qemu::recordHasFailed);
    }
    addToTimeline(
        problem.kind() == RecordProblem.Kind.COPY
            ? "event duplicate_uuid: guest " + problem.guest() + " is a copy: " + problem.cause()
            : "warning: the record of " + problem.guest() + " is not complete: " + problem.cause());
  }

  @Override
  public void log(System.Logger.Level level, String line) {
    Stream.of(
            " migrated to ", " moved cold to ", " was started on ", " was stopped on ", " is empty")
        .filter(it -> line.contains(it) && !hasEnded)
        .forEach(it -> world.count("request:" + it.stripTrailing()));
    switch (level) {
      case ERROR -> world.scheduler().fail(Invariant.INTERNAL_ERROR, line);
      case WARNING -> addToTimeline("warning: " + line);
      case INFO -> addToTimeline(line);
      default -> host.log(line);
    }
  }

  private void addToTimeline(String line) {
    if (!hasEnded) {
      host.report(line);
    }
  }
}

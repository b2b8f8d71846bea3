// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.simulator.cluster;

import dev.leasehold.engine.Engine;
import dev.leasehold.engine.EngineConfig;
import dev.leasehold.engine.EnginePorts;
import dev.leasehold.engine.JoinOptions;
import dev.leasehold.engine.LeaseJournal;
import dev.leasehold.engine.LeaseManager;
import dev.leasehold.engine.LockspaceFormat;
import dev.leasehold.engine.LockspaceSpec;
import dev.leasehold.engine.holder.HolderId;
import dev.leasehold.engine.holder.HolderLabel;
import dev.leasehold.engine.holder.Lifetime;
import dev.leasehold.engine.resource.AcquireOptions;
import dev.leasehold.engine.resource.AcquireRequest;
import dev.leasehold.engine.resource.AcquireResult;
import dev.leasehold.engine.resource.CreatePolicy;
import dev.leasehold.engine.resource.DiskLocation;
import dev.leasehold.engine.resource.LeaseRequest;
import dev.leasehold.engine.resource.ResourceId;
import dev.leasehold.engine.resource.ResourceLocation;
import dev.leasehold.lease.HoldMode;
import dev.leasehold.ondisk.Geometry;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.ondisk.Name;
import dev.leasehold.simulator.disk.DiskFaults;
import dev.leasehold.simulator.disk.SimDisk;
import dev.leasehold.simulator.disk.SimStorage;
import dev.leasehold.simulator.host.ProcessTable;
import dev.leasehold.simulator.host.Seat;
import dev.leasehold.simulator.host.SimClock;
import dev.leasehold.simulator.host.SimProcess;
import dev.leasehold.simulator.host.SimProcesses;
import dev.leasehold.simulator.host.SimTasks;
import dev.leasehold.simulator.host.SimWatchdog;
import dev.leasehold.simulator.host.SimWdmd;
import dev.leasehold.simulator.kernel.Dice;
import dev.leasehold.simulator.kernel.Scheduler;
import dev.leasehold.simulator.kernel.TaskGroup;
import dev.leasehold.storage.BlockStore;
import dev.leasehold.storage.NewFile;
import dev.leasehold.storage.Publication;
import dev.leasehold.storage.Storage;
import dev.leasehold.storage.StorageException;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.SplittableRandom;

/**
 * Three hosts with a lockspace on each of two storages. Paths to one storage or the other fail at
 * random, and in the end one storage does for good. Leases have the same names in both places, and
 * hosts have other ids, so that whatever is taken from the wrong place shows.
 */
final class TwoPlaces {
  private static final List<String> PLACES = List.of("near", "far");
  private static final int HOSTS = 3;
  private static final int IO_TIMEOUT = 5;
  private static final int BUSY_SECONDS = 480;

  /** After an outage a host may still find that its leases are lost. */
  private static final long AFTERMATH = 10L * IO_TIMEOUT * Stage.SECOND;

  private final Stage stage;
  private final Scheduler scheduler;
  private final SimDisk disk;
  private final Dice dice;
  private final Map<ResourceId, SimProcess> holders = new HashMap<>();

  /** Until when it was or is down, by the lane of a host's path to a place. */
  private final Map<Integer, Long> outages = new HashMap<>();

  private final Map<String, Long> lastGrants = new HashMap<>();

  private TwoPlaces(Stage stage, long seed) {
    this.stage = stage;
    this.scheduler = stage.world().scheduler();
    this.disk = stage.world().disk();
    this.dice = Dice.named(seed, "two places");
  }

  /** The violation, if there is one. */
  static Optional<String> play(long seed) {
    try (Stage stage = new Stage(seed, false, Map.of())) {
      return new TwoPlaces(stage, seed).play();
    }
  }

  private Optional<String> play() {
    for (int host = 1; host <= HOSTS; host++) {
      new Host(host).start();
    }
    for (int second = 0; second < BUSY_SECONDS; second += 30) {
      stage.pass(30);
      int lane = lane(1 + dice.below(HOSTS), dice.pick(PLACES));
      if (dice.chance(0.5) && !disk.pathDown(lane)) {
        long nanos = dice.between(1, 200) * Stage.SECOND;
        takeDown(lane, scheduler.now() + nanos);
        scheduler.after(nanos, () -> disk.bringUp(lane));
      }
    }
    stage.pass(200);
    String lost = dice.pick(PLACES);
    for (int host = 1; host <= HOSTS; host++) {
      takeDown(lane(host, lost), Long.MAX_VALUE - AFTERMATH);
    }
    stage.pass(60);
    long since = scheduler.now();
    stage.pass(250);
    boolean goesOn = lastGrants.values().stream().anyMatch(at -> at > since);
    return stage
        .violation()
        .or(() -> goesOn ? Optional.empty() : Optional.of("liveness: no lease without " + lost));
  }

  private void takeDown(int lane, long until) {
    outages.put(lane, until);
    disk.takeDown(lane, dice.chance(0.7) ? DiskFaults.Outage.HANGS : DiskFaults.Outage.FAILS);
  }

  private static int lane(int host, String place) {
    return host + HOSTS * PLACES.indexOf(place);
  }

  private final class Host {
    private final int number;
    private final ProcessTable processes = new ProcessTable(scheduler);
    private final Seat seat;
    private final SimTasks tasks;
    private final LeaseManager manager;

    Host(int number) {
      this.number = number;
      SimClock clock = new SimClock(scheduler, dice.between(20, 100_000), 0);
      TaskGroup group = scheduler.newGroup("host " + number);
      this.seat = new Seat(scheduler, number, group, clock, new Dice(dice.any()));
      this.tasks = new SimTasks(seat);
      Seat far = new Seat(scheduler, lane(number, "far"), group, clock, new Dice(dice.any()));
      Runnable reset =
          () -> scheduler.fail("reset", "host " + number + " is reset for one storage");
      SimProcess daemon = processes.start("daemon", SimProcess.Temper.MEEK);
      this.manager =
          Engine.start(
              new EnginePorts(
                  clock,
                  tasks,
                  new Mounted(new SimStorage(disk, seat), new SimStorage(disk, far)),
                  new SimProcesses(seat, processes, daemon, "boot", SimProcesses.Unwritten.NONE),
                  new SimWatchdog(
                      seat, new SimWdmd(scheduler, clock, 60, () -> 1, reset), true, false),
                  new SplittableRandom(dice.any())),
              EngineConfig.of(Name.of("host" + number))
                  .withIoTimeout(IO_TIMEOUT)
                  .withWatchdog(60, 10),
              LeaseJournal.NONE);
    }

    void start() {
      for (String place : PLACES) {
        scheduler.start(seat.group(), "keeper of " + place, () -> keep(place));
        scheduler.start(seat.group(), "guests beside " + place, this::guests);
      }
    }

    private void keep(String place) {
      String path = "/" + place + "/lockspace";
      long hostId = 1 + (number + PLACES.indexOf(place)) % HOSTS;
      while (true) {
        try {
          if (manager.lockspaces().find(Name.of(place)).isEmpty()) {
            manager
                .lockspaces()
                .createLockspace(
                    new LockspaceFormat(Name.of(place), path, 0, Geometry.SECTOR_512, IO_TIMEOUT));
            manager
                .lockspaces()
                .addLockspace(LockspaceSpec.of(place, hostId, path), JoinOptions.DEFAULT);
          }
        } catch (LeaseException e) {
          // Its storage is away, or it is still being left.
        }
        tasks.sleep(Duration.ofSeconds(5));
      }
    }

    private void guests() {
      while (true) {
        tasks.sleep(Duration.ofSeconds(dice.between(1, 20)));
        List<String> places = dice.chance(0.3) ? PLACES : List.of(dice.pick(PLACES));
        SimProcess guest = processes.start("guest on host " + number, SimProcess.Temper.MEEK);
        try {
          run(guest, places);
        } catch (LeaseException e) {
          scheduler.fail("refused", guest.name() + ": " + e.getMessage());
        }
        guest.end();
      }
    }

    private void run(SimProcess guest, List<String> places) throws LeaseException {
      HolderId id =
          manager
              .leases()
              .register(guest.id().pid(), Lifetime.PROCESS, HolderLabel.command("guest"));
      List<LeaseRequest> wants = places.stream().map(this::someLease).toList();
      if (manager.leases().acquire(id, new AcquireRequest(wants, AcquireOptions.DEFAULT))
          instanceof AcquireResult.Refused) {
        if (wants.stream()
            .anyMatch(it -> manager.leases().modeOf(id, it.where().id()).isPresent())) {
          scheduler.fail("refused-but-granted", guest.name() + " keeps a part of " + places);
        }
        return;
      }
      if (!guest.alive()) {
        return;
      }
      for (LeaseRequest want : wants) {
        SimProcess before = holders.put(want.where().id(), guest);
        if (before != null && before.alive()) {
          scheduler.fail(
              "two-holders", want.where().id() + ": " + before.name() + " and " + guest.name());
        }
      }
      places.forEach(place -> lastGrants.put(place, scheduler.now()));
      guest.whenStopped(
          () -> {
            if (places.stream().noneMatch(this::wasTroubled)) {
              scheduler.fail("stopped", guest.name() + " is stopped, and " + places + " is well");
            }
          });
      tasks.sleep(Duration.ofSeconds(dice.between(1, 200)));
    }

    private boolean wasTroubled(String place) {
      return outages.getOrDefault(lane(number, place), -AFTERMATH) + AFTERMATH > scheduler.now();
    }

    private LeaseRequest someLease(String place) {
      String name = "disk" + dice.below(3);
      ResourceLocation where =
          ResourceLocation.of(
              ResourceId.of(place, name), DiskLocation.of("/" + place + "/" + name));
      return LeaseRequest.of(where, HoldMode.EXCLUSIVE).creating(CreatePolicy.DEFAULT);
    }
  }

  /** Two storages, each with a path of its own. */
  private record Mounted(Storage near, Storage far) implements Storage {
    private Storage of(String path) {
      return path.startsWith("/far") ? far : near;
    }

    @Override
    public BlockStore open(String path, Duration timeout) throws StorageException {
      return of(path).open(path, timeout);
    }

    @Override
    public BlockStore openReadOnly(String path, Duration timeout) throws StorageException {
      return of(path).openReadOnly(path, timeout);
    }

    @Override
    public Publication publish(String path, NewFile file, Duration timeout) {
      return of(path).publish(path, file, timeout);
    }

    @Override
    public boolean unlink(String path, BlockStore expected, Duration timeout)
        throws StorageException {
      return of(path).unlink(path, expected, timeout);
    }

    @Override
    public boolean leadsTo(String path, BlockStore store, Duration timeout)
        throws StorageException {
      return of(path).leadsTo(path, store, timeout);
    }

    @Override
    public List<String> list(String directory, Duration timeout) throws StorageException {
      return of(directory).list(directory, timeout);
    }
  }
}

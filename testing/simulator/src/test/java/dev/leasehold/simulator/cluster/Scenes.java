// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.simulator.cluster;

import dev.leasehold.simulator.disk.DiskFaults;
import dev.leasehold.simulator.disk.SimFile;
import dev.leasehold.simulator.failover.FailoverRun;
import dev.leasehold.simulator.host.SimProcess;
import dev.leasehold.simulator.kernel.Invariant;
import dev.leasehold.simulator.node.Node;
import dev.leasehold.simulator.node.WantedLease;
import dev.leasehold.simulator.stores.Site;
import java.util.Map;
import java.util.Optional;

/** What once broke the promise, played on purpose. Each gives the violation, if there is one. */
public enum Scenes {
  /**
   * A host's path hangs while its guest writes. The guest is killed, another host gets the disk and
   * writes, and then the path is back.
   */
  LATE_WRITE {
    @Override
    Optional<String> play(long seed) {
      try (Stage stage = new Stage(seed, false, Map.of(Fault.LATE_GUEST_WRITES, 1.0), 5, 5)) {
        SimProcess first = begin(stage);
        stage.host(1).losePath(DiskFaults.Outage.HANGS, HOUR);
        stage.passUntilHeld(stage.guest(2), 200);
        stage.pass(3);
        stage.host(1).regainPath();
        stage.pass(60);
        return stage.violation().or(() -> stillAlive(first)).or(stage::needlessReset);
      }
    }
  },
  /**
   * Only the path to the guest's disk hangs, and somebody kills the guest. Its host is well, and
   * has the lease until the last write has landed.
   */
  HANGING_DISK {
    @Override
    Optional<String> play(long seed) {
      try (Stage stage = new Stage(seed, false, Map.of(Fault.LATE_GUEST_WRITES, 1.0), 5, 5)) {
        SimProcess first = begin(stage);
        stage.host(1).loseDataPath(HOUR);
        stage.pass(10);
        first.signal(9);
        SimProcess second = stage.guest(2);
        stage.pass(300);
        stage.host(1).regainDataPath();
        stage.passUntilHeld(second, 200);
        stage.pass(60);
        return stage.violation().or(stage::needlessReset);
      }
    }
  },
  /**
   * A host that is a virtual machine is saved until another one has the disk, and then goes on. No
   * clock of it tells that time has passed.
   */
  SAVED_HOST {
    @Override
    Optional<String> play(long seed) {
      try (Stage stage = new Stage(seed, false, Map.of(Fault.VM_SAVE, 1.0), 5, 5)) {
        SimProcess first = begin(stage);
        stage.host(1).save(HOUR);
        stage.passUntilHeld(stage.guest(2), 200);
        stage.pass(3);
        stage.host(1).wake();
        stage.pass(60);
        return stage.violation().or(() -> stillAlive(first));
      }
    }
  },
  /**
   * The lockspace file is replaced while a guest runs, e.g. by one from a backup. A host that joins
   * by the new one finds the lease's owner gone.
   */
  REPLACED_LOCKSPACE {
    @Override
    Optional<String> play(long seed) {
      try (Stage stage = new Stage(seed, false, Map.of(), 5, 5)) {
        stage.host(1).powerOn();
        stage.pass(30);
        SimProcess first = stage.guest(1);
        stage.passUntilHeld(first, 20);
        stage.world().replaceLockspace();
        stage.host(2).powerOn();
        stage.pass(30);
        // The lease names host 1, which joins anew: only that one gets the disk again.
        stage.guest(2);
        stage.pass(100);
        return stage.violation().or(() -> stillAlive(first));
      }
    }
  },
  /**
   * A host without a watchdog loses its daemon, since somebody stops it or its configuration is
   * wrong. Its guest runs on, and another host wants the disk.
   */
  STOPPED_DAEMON {
    @Override
    Optional<String> play(long seed) {
      try (Stage stage = new Stage(seed, false, false, Map.of(), 5, 5)) {
        begin(stage);
        stage.host(1).killDaemon(HOUR);
        stage.passUntilHeld(stage.guest(2), 200);
        return stage.violation();
      }
    }
  },
  /** A daemon is restarted while writes to the leases hang, on a host without a watchdog. */
  RESTART_WHILE_WRITES_HANG {
    @Override
    Optional<String> play(long seed) {
      try (Stage stage = new Stage(seed, false, false, Map.of(), 5, 5)) {
        begin(stage);
        restartWhileWritesHang(stage);
        stage.passUntilHeld(stage.guest(2), 200);
        return stage.violation();
      }
    }
  },
  /** The same with a watchdog: the guest is ended in time, so there is no need for a reset. */
  SAVED_FROM_A_RESET {
    @Override
    Optional<String> play(long seed) {
      try (Stage stage = new Stage(seed, false, Map.of(), 5, 5)) {
        SimProcess first = begin(stage);
        restartWhileWritesHang(stage);
        stage.pass(150);
        return stage.violation().or(() -> stillAlive(first)).or(stage::needlessReset);
      }
    }
  },
  /**
   * A host that is a virtual machine is saved while a guest of it shares a disk. Another host takes
   * the disk for itself; then the first one goes on, and its daemon is restarted at once.
   */
  SAVED_SHARER {
    @Override
    Optional<String> play(long seed) {
      try (Stage stage = new Stage(seed, false, Map.of(Fault.VM_SAVE, 1.0), 5, 5)) {
        stage.host(1).powerOn();
        stage.host(2).powerOn();
        stage.pass(40);
        SimProcess first = stage.guest(1, new WantedLease(Stage.DISK, true, false));
        stage.passUntilHeld(first, 20);
        stage.pass(5);
        stage.host(1).save(HOUR);
        stage.passUntilHeld(stage.guest(2), 200);
        stage.host(1).wake();
        stage.host(1).killDaemon(Stage.SECOND);
        stage.pass(60);
        return stage.violation().or(() -> stillAlive(first));
      }
    }
  },
  /**
   * There is no room to note that a guest has given one of its two disks back, and another host
   * takes it. The daemon is restarted: the guest goes on with the other disk.
   */
  RELEASE_THAT_WAS_NOT_NOTED {
    @Override
    Optional<String> play(long seed) {
      try (Stage stage = new Stage(seed, false, Map.of(), 5, 5)) {
        stage.host(1).powerOn();
        stage.host(2).powerOn();
        stage.pass(40);
        SimProcess first =
            stage.guest(
                1,
                new WantedLease(Stage.DISK, false, false),
                new WantedLease(Stage.OTHER_DISK, false, false));
        stage.passUntilHeld(first, 20);
        stage.host(1).fillJournal(HOUR, () -> true);
        stage.release(1, first, Stage.DISK);
        stage.passUntilHeld(stage.guest(2), 20);
        stage.host(1).killDaemon(Stage.SECOND);
        stage.pass(60);
        return stage.violation().or(() -> stoppedNeedlessly(first));
      }
    }
  },
  /**
   * Renewals could not be noted for long when the daemon is restarted, and the storage fails for a
   * moment. But they are on the disk.
   */
  OLD_JOURNAL {
    @Override
    Optional<String> play(long seed) {
      try (Stage stage = new Stage(seed, false, Map.of(), 5, 5)) {
        SimProcess first = begin(stage);
        stage.host(1).fillJournal(HOUR, () -> true);
        stage.pass(60);
        stage.host(1).losePath(DiskFaults.Outage.FAILS, 3 * Stage.SECOND);
        stage.host(1).killDaemon(Stage.SECOND);
        stage.pass(60);
        return stage.violation().or(() -> stoppedNeedlessly(first));
      }
    }
  },
  /**
   * A late write of a former owner sets a lease's leader record back, and the daemon of its holder
   * is restarted: it does not find the lease, and ends the guest. Then others get the disk.
   */
  LEADER_SET_BACK {
    @Override
    Optional<String> play(long seed) {
      try (Stage stage = new Stage(seed, false, Map.of(), 5, 5)) {
        SimFile lease = stage.lease();
        byte[] before = lease.sector(0);
        SimProcess first = begin(stage);
        stage.world().disk().overwrite(lease, 0, before);
        stage.host(1).killDaemon(Stage.SECOND);
        stage.pass(60);
        SimProcess second = stage.guest(2);
        stage.pass(60);
        return stage
            .violation()
            .or(() -> first.alive() || stage.holds(second) ? Optional.empty() : NOBODY);
      }
    }
  },
  /**
   * A daemon is killed while it creates a lease file. The file may get its name later, with that
   * host as its owner, so the next daemon must release it.
   */
  LATE_LEASE_FILE {
    @Override
    Optional<String> play(long seed) {
      try (Stage stage = new Stage(seed, false, Map.of(), 10, 10)) {
        WantedLease created = new WantedLease(Stage.DISK, false, true);
        stage.world().disk().remove(Node.DIRECTORY + "/" + Stage.DISK);
        stage.host(1).powerOn();
        stage.host(2).powerOn();
        stage.pass(45);
        stage.host(1).losePath(DiskFaults.Outage.WRITES_HANG, Stage.SECOND);
        SimProcess first = stage.guest(1, created);
        stage.pass(1);
        first.end();
        stage.host(1).killDaemon(Stage.SECOND);
        stage.pass(60);
        SimProcess second = stage.guest(2, created);
        stage.pass(60);
        return stage.violation().or(() -> stage.holds(second) ? Optional.empty() : NOBODY);
      }
    }
  },
  /** A host is silent, and the daemon of another one is restarted: it knows since when. */
  SILENCE_OUTLIVES_A_RESTART {
    @Override
    Optional<String> play(long seed) {
      try (Stage stage = new Stage(seed, false, Map.of(), 5, 5)) {
        begin(stage);
        stage.host(1).losePath(DiskFaults.Outage.HANGS, HOUR);
        stage.pass(70);
        stage.host(2).killDaemon(Stage.SECOND);
        stage.pass(5);
        SimProcess second = stage.guest(2);
        stage.pass(50); // 8N + W after the last renewal, and not after the restart
        return stage.violation().or(() -> stage.holds(second) ? Optional.empty() : NOBODY);
      }
    }
  },
  /** A daemon is away for longer than a living host with a short io timeout may be silent. */
  OLD_NOTE_OF_A_LIVING_HOST {
    @Override
    Optional<String> play(long seed) {
      try (Stage stage = new Stage(seed, false, Map.of(), 5, 20)) {
        stage.host(1).powerOn();
        stage.host(2).powerOn();
        stage.pass(90);
        stage.passUntilHeld(stage.guest(1), 20);
        stage.host(2).killDaemon(120 * Stage.SECOND);
        stage.pass(122);
        stage.guest(2);
        stage.pass(30);
        return stage.violation();
      }
    }
  },
  /** Somebody removes all lease files under running guests. */
  REMOVED_FILES {
    @Override
    Optional<String> play(long seed) {
      try (Stage stage = new Stage(seed, false, Map.of(), 5, 5)) {
        begin(stage);
        stage.removeLeaseFiles();
        stage.guest(2, new WantedLease(Stage.DISK, false, true));
        stage.pass(60);
        return stage.violation();
      }
    }
  },
  /** A host loses the mount of the lease directory: names lead to a directory of its own. */
  LOST_MOUNT {
    @Override
    Optional<String> play(long seed) {
      try (Stage stage = new Stage(seed, false, Map.of(), 5, 5)) {
        begin(stage);
        stage.host(2).loseMount(HOUR);
        stage.guest(2, new WantedLease(Stage.DISK, false, true));
        stage.pass(60);
        return stage.violation();
      }
    }
  },
  /**
   * Two hosts look for a host id at the same moment. The write of the one with the long io timeout
   * lands when the other one has joined, and has a guest.
   */
  SLOW_JOIN {
    @Override
    Optional<String> play(long seed) {
      try (Stage stage = new Stage(seed, true, Map.of(), 30, 1)) {
        Machine slow = stage.host(1);
        stage.whenSent(
            1,
            () -> {
              slow.losePath(DiskFaults.Outage.HANGS, 12 * Stage.SECOND);
              stage.host(2).powerOn();
            });
        slow.powerOn();
        stage.pass(10);
        SimProcess first = stage.guest(2);
        // Until the slow host has joined, or has waited for the quick one and found it alive.
        stage.pass(400);
        first.end();
        SimProcess second = stage.guest(2);
        stage.pass(400);
        return stage.violation().or(() -> stage.holds(second) ? Optional.empty() : NOBODY);
      }
    }
  },

  /**
   * A host loses the storage. Another host waits for its disk, and promises all the same, as it
   * does after an outage of its own.
   */
  PROMISES {
    @Override
    Optional<String> play(long seed) {
      try (Stage stage = withTerms(seed)) {
        SimProcess first = cutOff(stage);
        return outlivesThenYields(stage, first, stage.guest(2));
      }
    }
  },

  /** A host is isolated for all the tolerated time, and for the back-off of TCP after it. */
  LONGEST_ISOLATION {
    @Override
    Optional<String> play(long seed) {
      try (Stage stage = new Stage(seed, false, WITH_LONG_ISOLATION, 10, 10)) {
        SimProcess first = begin(stage);
        stage.pass(60 + 37 * seed % 200); // The seed chooses the age of the last renewal.
        long seconds = stage.world().plan().isolation() + 120;
        isolate(stage, seconds * Stage.SECOND);
        stage.pass(seconds + 60);
        return stage.violation().or(() -> stoppedNeedlessly(first));
      }
    }
  },

  /** A host is isolated soon after its tolerances were lowered, and another host wants its disk. */
  LOWERED_TOLERANCE {
    @Override
    Optional<String> play(long seed) {
      try (Stage stage = new Stage(seed, false, WITH_LONG_ISOLATION, 5, 5)) {
        begin(stage);
        stage.pass(30);
        stage.world().witnesses().changeTolerances();
        stage.pass(30);
        isolate(stage, HOUR);
        SimProcess second = stage.guest(2);
        stage.pass(stage.world().plan().isolation() + 240);
        return stage.violation().or(() -> stage.holds(second) ? Optional.empty() : NOBODY);
      }
    }
  },

  /** A daemon cannot resume the lease of its predecessor, whose guest may live for a long time. */
  JOIN_BESIDE_A_KEPT_GUEST {
    @Override
    Optional<String> play(long seed) {
      try (Stage stage = new Stage(seed, false, WITH_LONG_ISOLATION, 5, 5)) {
        begin(stage);
        stage.pass(30);
        stage.host(1).restartWithoutJournal();
        SimProcess second = stage.guest(2);
        stage.pass(stage.world().plan().isolation() + 240);
        return stage.violation().or(() -> stage.holds(second) ? Optional.empty() : NOBODY);
      }
    }
  },

  /** The daemon of a witness is restarted late in an isolation, which must delay no failover. */
  WITNESS_RESTARTED_IN_ISOLATION {
    @Override
    Optional<String> play(long seed) {
      try (Stage stage = new Stage(seed, false, WITH_LONG_ISOLATION, 5, 5)) {
        begin(stage);
        stage.pass(30);
        isolate(stage, HOUR);
        stage.pass(stage.world().plan().isolation() + 60);
        stage.host(2).killDaemon(Stage.SECOND);
        stage.pass(5);
        SimProcess second = stage.guest(2);
        stage.pass(175);
        return stage.violation().or(() -> stage.holds(second) ? Optional.empty() : NOBODY);
      }
    }
  },

  /** A host loses the storage during an announced outage, and another host waits for its disk. */
  ANNOUNCED_OUTAGE {
    @Override
    Optional<String> play(long seed) {
      try (Stage stage = withTerms(seed)) {
        stage.world().witnesses().announce(true);
        SimProcess first = cutOff(stage);
        return outlivesThenYields(stage, first, stage.guest(2));
      }
    }
  },

  /** A witness is rebooted in order while a host relies on it, and then wants that host's disk. */
  FAREWELL {
    @Override
    Optional<String> play(long seed) {
      try (Stage stage = withTerms(seed)) {
        SimProcess first = cutOff(stage);
        stage.pass(20);
        stage.host(2).rebootInOrder();
        stage.pass(15);
        stage.world().witnesses().cut(stage.host(1), stage.host(2), HOUR);
        stage.pass(85);
        Optional<String> stopped = stoppedNeedlessly(first);
        stage.passUntilJoined(2, 600);
        stage.guest(2);
        stage.pass(400);
        return stage.violation().or(() -> stopped).or(() -> stillAlive(first));
      }
    }
  },

  /**
   * A witness is rebooted in order at the begin of an outage. Its own renewal is overdue when it
   * leaves, and that of the other host is not yet.
   */
  EARLY_FAREWELL {
    @Override
    Optional<String> play(long seed) {
      try (Stage stage = new Stage(seed, false, WITH_TERMS, 20, 20)) {
        stage.host(2).powerOn();
        stage.pass(10);
        stage.host(1).powerOn();
        stage.passUntilJoined(1, 60);
        SimProcess first = stage.guest(1);
        stage.pass(130); // both have just renewed, the second host 10 s before the first one
        stage.host(1).losePath(DiskFaults.Outage.HANGS, HOUR);
        stage.host(2).losePath(DiskFaults.Outage.HANGS, HOUR);
        stage.pass(30);
        stage.host(2).rebootInOrder();
        stage.pass(300);
        return stage.violation().or(() -> stoppedNeedlessly(first));
      }
    }
  },

  /**
   * Two hosts choose one host id. The write of the loser hangs, and lands on the terms of the
   * winner when that one has a guest and has lost the storage.
   */
  LATE_CLAIM {
    @Override
    Optional<String> play(long seed) {
      try (Stage stage = new Stage(seed, true, WITH_TERMS, 5, 5)) {
        Machine loser = stage.host(2);
        stage.whenSent(
            2,
            () -> {
              loser.losePath(DiskFaults.Outage.HANGS, HOUR);
              stage.host(1).powerOn();
            });
        loser.powerOn();
        stage.passUntilJoined(1, 40);
        stage.passUntilHeld(stage.guest(1), 20);
        stage.pass(22);
        stage.host(1).losePath(DiskFaults.Outage.HANGS, 2 * HOUR);
        loser.regainPath();
        stage.passUntilJoined(2, 2400);
        stage.passUntilHeld(stage.guest(2), 2400);
        return stage.violation();
      }
    }
  },

  /** The daemon of a witness is restarted right after a promise, and then it wants the disk. */
  RESTARTED_WITNESS {
    @Override
    Optional<String> play(long seed) {
      try (Stage stage = withTerms(seed)) {
        SimProcess first = cutOff(stage);
        stage.pass(150);
        Optional<String> stopped = stoppedNeedlessly(first);
        stage.world().witnesses().cut(stage.host(1), stage.host(2), HOUR);
        stage.host(2).killDaemon(Stage.SECOND);
        stage.pass(2);
        stage.passUntilJoined(2, 60);
        stage.passUntilHeld(stage.guest(2), 200);
        return stage.violation().or(() -> stopped);
      }
    }
  },

  /**
   * The third host has never had the key. The first one loses the storage, and keeps its guest by
   * the promises of the second one, while the third one waits for the disk.
   */
  HOST_WITHOUT_KEY {
    @Override
    Optional<String> play(long seed) {
      try (Stage stage = new Stage(seed, false, WITH_TERMS, 5, 5, 5)) {
        stage.world().witnesses().alwaysPromise();
        stage.world().witnesses().bringOrLoseKey(stage.host(3));
        stage.host(3).powerOn();
        SimProcess first = cutOff(stage);
        return outlivesThenYields(stage, first, stage.guest(3));
      }
    }
  },

  /** A file server that boots shows an empty directory, and then does not answer for a while. */
  BOOTING_FILE_SERVER {
    @Override
    Optional<String> play(long seed) {
      try (Stage stage = withTerms(seed)) {
        SimProcess first = begin(stage);
        stage.pass(30);
        stage.world().machines().forEach(host -> host.loseMount(HOUR));
        stage.pass(5 + 7 * (seed % 8));
        stage.world().machines().forEach(host -> host.losePath(DiskFaults.Outage.HANGS, HOUR));
        stage.pass(120);
        stage.world().machines().forEach(Machine::mount);
        stage.world().machines().forEach(Machine::regainPath);
        stage.pass(60);
        return stage.violation().or(() -> stoppedNeedlessly(first));
      }
    }
  },

  /** See {@link SplitStorage#untilFenced}. */
  SPLIT_UNTIL_FENCED {
    @Override
    Optional<String> play(long seed) {
      return SplitStorage.untilFenced(seed);
    }
  },

  /** See {@link SplitStorage#untilRepaired}. */
  SPLIT_UNTIL_REPAIRED {
    @Override
    Optional<String> play(long seed) {
      return SplitStorage.untilRepaired(seed);
    }
  },

  /** See {@link SplitStorage#afterAPowerCut}. */
  SPLIT_AFTER_A_POWER_CUT {
    @Override
    Optional<String> play(long seed) {
      return SplitStorage.afterAPowerCut(seed);
    }
  },

  /** A random {@link Site}, whose hosts have a lease store and a client's lockspace. */
  SITE {
    @Override
    Optional<String> play(long seed) {
      return Site.play(seed, false).violation();
    }
  },

  /** A random {@link FailoverRun}, whose hosts restart lost guests. */
  FAILOVER {
    @Override
    Optional<String> play(long seed) {
      return FailoverRun.violationIn(seed);
    }
  };

  private static final long HOUR = 3600 * Stage.SECOND;
  private static final Map<Fault, Double> WITH_TERMS =
      Map.of(Fault.OUTAGE_TERMS, 1.0, Fault.PATH_LOSS, 1.0);
  private static final Map<Fault, Double> WITH_LONG_ISOLATION =
      Map.of(Fault.OUTAGE_TERMS, 1.0, Fault.PATH_LOSS, 1.0, Fault.LONG_ISOLATION, 1.0);
  private static final Optional<String> NOBODY =
      Optional.of(Invariant.LIVENESS.violated("nobody gets the disk"));

  /** Plays it. */
  abstract Optional<String> play(long seed);

  private static SimProcess begin(Stage stage) {
    stage.host(1).powerOn();
    stage.host(2).powerOn();
    stage.pass(40);
    SimProcess first = stage.guest(1);
    stage.passUntilHeld(first, 20);
    stage.pass(5);
    return first;
  }

  /** Two hosts with a short time of 40 s and a long time of 240 s, which refuse no promise. */
  private static Stage withTerms(long seed) {
    Stage stage = new Stage(seed, false, WITH_TERMS, 5, 5);
    stage.world().witnesses().alwaysPromise();
    return stage;
  }

  /** Returns the guest of the first host, which has just lost the storage. */
  private static SimProcess cutOff(Stage stage) {
    SimProcess first = begin(stage);
    stage.pass(30);
    stage.host(1).losePath(DiskFaults.Outage.HANGS, HOUR);
    return first;
  }

  private static Optional<String> outlivesThenYields(
      Stage stage, SimProcess first, SimProcess second) {
    stage.pass(200);
    Optional<String> stopped = stoppedNeedlessly(first);
    stage.pass(300);
    return stage
        .violation()
        .or(() -> stopped)
        .or(() -> stage.holds(second) ? Optional.empty() : NOBODY);
  }

  private static void isolate(Stage stage, long nanos) {
    stage.host(1).losePath(DiskFaults.Outage.FAILS, nanos);
    stage.world().witnesses().cut(stage.host(1), stage.host(2), nanos);
  }

  private static void restartWhileWritesHang(Stage stage) {
    stage.host(1).killDaemon(25 * Stage.SECOND);
    stage.host(1).losePath(DiskFaults.Outage.WRITES_HANG, HOUR);
  }

  private static Optional<String> stoppedNeedlessly(SimProcess guest) {
    return guest.alive()
        ? Optional.empty()
        : Optional.of(
            Invariant.STOPPED.violated(guest.name() + " was ended although its lease was good"));
  }

  private static Optional<String> stillAlive(SimProcess guest) {
    return guest.alive()
        ? Optional.of(Invariant.TWO_HOLDERS.violated(guest.name() + " runs on"))
        : Optional.empty();
  }

  /** By its name, as the mutants have it. */
  public static String violation(String scene, long seed) {
    return valueOf(scene).play(seed).orElse("");
  }
}

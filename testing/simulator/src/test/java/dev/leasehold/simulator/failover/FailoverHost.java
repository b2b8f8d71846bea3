// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.simulator.failover;

import dev.leasehold.daemon.files.DaemonEvent;
import dev.leasehold.lease.Member;
import dev.leasehold.simulator.disk.DiskFaults;
import dev.leasehold.simulator.kernel.Dice;
import java.io.IOException;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.EnumSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;

/** One machine of a {@link World}, with what outlives a reset of it. */
final class FailoverHost {
  private final World world;
  private final int id;
  private final String name;
  private final Dice dice;
  private final boolean hasWatchdog;
  private final long memory;
  private final HostFiles files;
  private final LocalDisk notes = new LocalDisk();
  private final LocalDisk refusals = new LocalDisk();
  private final LocalDisk seenRecords = new LocalDisk();
  private final List<DaemonEvent> events = new ArrayList<>();
  private final Duration clockError;
  private final Set<Trait> traits = EnumSet.noneOf(Trait.class);
  private Optional<SimDaemon> daemon = Optional.empty();
  private final Map<Long, Member> selves = new TreeMap<>();
  private int hostId;
  private int boots;
  private boolean isPermanentlyDead;

  /** When the other hosts may last have counted this host as dead. */
  private long lastDeath = -1;

  /** How a host differs from the usual one. */
  enum Trait {
    /** The host reaches the storage, but no other host. */
    NO_NETWORK,
    READ_ONLY_DISK,
    BROKEN_MAIL,

    /** The host runs no controllers, and keeps no records. */
    LOCKS_ONLY,
    NO_KEY,

    /** The host has a {@code fence_command}, and exchanges heartbeats with other such hosts. */
    FENCE_COMMAND,
    BROKEN_AGENT,
    DROPS_PINGS,
    /** The host drops pings and questions, but gets the answers to its own questions. */
    CLOSED_FIREWALL,
    /** The host alone has lost the network and the storage, which looks like its death. */
    CUT_OFF,

    /** The host's check has a doubt about each guest, whatever its libvirt then does. */
    DOUBTS,

    /** After a boot the host can prove that its host id is its own, and so joins again early. */
    PHYSICAL,

    /** libvirt has an {@code auto_start_delay} of a minute. */
    START_DELAY,
    /** Each read of a guest's record takes longer than a line of a scenario. */
    SLOW_READS,
    /** Each access to the records hangs, while the host still renews its lease. */
    HANGING_RECORDS,
    /**
     * For a second after another host has replaced a guest's record, a read returns the old one.
     */
    CACHED_READS,
    /** The removal of a record fails after a minute, as while the guard of a device is held. */
    HANGING_REMOVALS,
    /** The host stays off after a reset, until it is booted. */
    STAYS_OFF
  }

  FailoverHost(World world, int id, String name, boolean hasWatchdog, long memory, Dice dice) {
    this.world = world;
    this.clockError = world.driver().clockError();
    this.id = id;
    this.hostId = id;
    this.name = name;
    this.dice = dice;
    this.hasWatchdog = hasWatchdog;
    this.memory = memory;
    this.files = new HostFiles(world, this);
  }

  World world() {
    return world;
  }

  int id() {
    return id;
  }

  /** The host id under which the host joins. */
  int hostId() {
    return hostId;
  }

  void takeAnotherHostId() {
    hostId = world.hosts().size() + id;
  }

  /** The last membership of the lease store under each of the host's ids. */
  Map<Long, Member> selves() {
    return selves;
  }

  String machine() {
    return "m" + id;
  }

  boolean hasWatchdog() {
    return hasWatchdog;
  }

  Set<Trait> traits() {
    return traits;
  }

  boolean isPermanentlyDead() {
    return isPermanentlyDead;
  }

  /** The daemon; empty while the host is off. */
  Optional<SimDaemon> daemon() {
    return daemon;
  }

  /** The definitions and the firmware state on the host's own disk. */
  HostFiles files() {
    return files;
  }

  /** The time of day by this host's clock. */
  Instant now() {
    return world.now().plus(clockError);
  }

  /** What the host remembers of the shared records, as its defence against replays. */
  LocalDisk seenRecords() {
    return seenRecords;
  }

  /** Fails if the host's system disk has become read-only. */
  void requireWritableDisk() throws IOException {
    if (traits().contains(Trait.READ_ONLY_DISK)) {
      throw new IOException("Read-only file system");
    }
  }

  /** The file of events on the host's own disk, oldest first. */
  List<DaemonEvent> events() {
    return events;
  }

  /** The controllers' notes on the host's own disk. */
  LocalDisk refusals() {
    return refusals;
  }

  LocalDisk notes() {
    return notes;
  }

  long memory() {
    return memory;
  }

  /** The memory that no guest uses. */
  long room() {
    return memory - daemon.map(it -> it.libvirt().usedMemory()).orElse(0L);
  }

  /** Notes that the other hosts may count this host as dead now. */
  void mayCountAsDead() {
    lastDeath = world.scheduler().now();
  }

  /** Whether the host is, or has been since a time, in a state in which it may count as dead. */
  boolean mayHaveDiedSince(long time) {
    return lastDeath >= time
        || daemon.filter(it -> !it.group().paused() && !it.watch().isUnavailable()).isEmpty();
  }

  void boot() {
    if (!isPermanentlyDead && daemon.isEmpty()) {
      log("boots" + (hasWatchdog ? "" : " without a watchdog"));
      daemon = Optional.of(new SimDaemon(world, this, ++boots, new Dice(dice.any())));
      daemon.get().start();
    }
  }

  /** Cuts the power. The host boots again after a while, which may be a long one. */
  void reset(String cause) {
    daemon.ifPresent(running -> {
      log("is reset: " + cause);
      world.count("reset: " + cause);
      daemon = Optional.empty();
      mayCountAsDead();
      running.kill();
      if (!traits.contains(Trait.STAYS_OFF)) {
        world.scheduler().after(dice.between(10, 300) * World.SECOND, this::boot);
      }
    });
  }

  /** Takes the host's only port of the switch up or down, which also leads to the storage. */
  void setPort(boolean isUp) {
    if (isUp) {
      traits.remove(Trait.NO_NETWORK);
      world.disk().bringUp(id);
    } else {
      traits.add(Trait.NO_NETWORK);
      world.disk().takeDown(id, DiskFaults.Outage.HANGS);
    }
  }

  void diePermanently() {
    isPermanentlyDead = true;
    reset("power cut");
  }

  /** The daemon stands still, and its guests run on until the watchdog, if any, resets the host. */
  void freeze(long nanos) {
    daemon
        .map(SimDaemon::group)
        .filter(group -> !group.paused())
        .ifPresent(group -> {
          log("its daemon stands still for " + nanos / World.SECOND + " s");
          group.pause();
          world
              .scheduler()
              .after(
                  nanos,
                  () -> {
                    mayCountAsDead();
                    group.resume();
                  });
        });
  }

  /** Adds a line to the timeline. */
  void log(String line) {
    world.log(this, line);
  }

  /** Adds a line to the timeline that an administrator would see, too. */
  void report(String line) {
    log(line);
    world.driver().hears(this, line);
  }

  @Override
  public String toString() {
    return name;
  }
}

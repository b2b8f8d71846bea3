// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.engine;

import dev.leasehold.ondisk.HostNames;
import dev.leasehold.ondisk.LeaseFormat;
import dev.leasehold.ondisk.Name;
import java.time.ZoneId;
import java.time.ZoneOffset;
import java.util.HashMap;
import java.util.Map;
import java.util.Optional;

/**
 * What may be set.
 *
 * @param hostName the name this engine signs its host leases with: best one that no other host and
 *     no earlier start ever had
 * @param nodeName what people call this host, for holders' notes and messages; empty for what
 *     {@code hostName} tells of it
 * @param uniqueToMachine whether the caller declares that no other machine can ever sign with
 *     {@code hostName}. Then a record of ours from before a reboot is taken over after a short
 *     watch (the boot-time clock proves it old); otherwise it is waited for like any other host's.
 *     A clone of a machine, or one that was configured by copying, makes the declaration false, and
 *     then two machines may hold one lease
 * @param settings the numbers that are not as by default
 * @param zone for times of day in messages
 * @param holderNotes whether holders' notes are written beside the leases, for the messages that
 *     other hosts give
 * @param format of the lockspaces and leases that clients have made; existing ones, and the leases
 *     that are made by themselves, do not depend on it
 */
public record EngineConfig(
    Name hostName,
    Optional<String> nodeName,
    boolean uniqueToMachine,
    Map<Setting, Integer> settings,
    ZoneId zone,
    boolean holderNotes,
    LeaseFormat format) {

  /** A number that may be set. All times are in seconds; the defaults are sanlock's. */
  public enum Setting {
    /** N where a join does not say. */
    IO_TIMEOUT(10, 1, 255),
    /** W; must be the same on all hosts, C hosts have 60. */
    WATCHDOG_FIRE_TIMEOUT(60, 1, 3600),
    /** The least W that is assumed of other hosts in a lockspace in which they publish none. */
    UNPUBLISHED_FIRE_TIMEOUT(0, 0, 3600),
    /** g: how long holders have to stop before SIGKILL. */
    GRACE_PERIOD(40, 0, 3600),
    /** How long a host is told something; 0 for 6 N. */
    SET_BITMAP(0, 0, 86_400),
    /** How long a late renewal read is waited for; -1 for N. */
    RENEWAL_READ_EXTEND(-1, -1, 86_400),
    /** Renewals that are remembered of a lockspace. */
    RENEWAL_HISTORY_SIZE(180, 1, 100_000),
    /** How long writes that format may take. */
    FORMAT_IO_TIMEOUT(60, 1, 86_400),
    /** How often a shared acquire is repeated while another host has the lease for a moment. */
    SHARED_RETRIES(8, 0, 1000);

    private final int usual;
    private final int least;
    private final int most;

    Setting(int usual, int least, int most) {
      this.usual = usual;
      this.least = least;
      this.most = most;
    }
  }

  /**
   * Checks the ranges.
   *
   * @throws IllegalArgumentException naming the value and its range
   */
  public EngineConfig {
    check("length of the host name", hostName.length(), 1, Name.SIZE - 1);
    settings = Map.copyOf(settings);
    settings.forEach((setting, value) -> check(setting.name(), value, setting.least, setting.most));
  }

  private static void check(String what, int value, int least, int most) {
    if (value < least || value > most) {
      throw new IllegalArgumentException(
          what + " is " + value + ", expected " + least + " to " + most);
    }
  }

  /** The defaults; times of day in UTC. */
  public static EngineConfig of(Name hostName) {
    return new EngineConfig(
        hostName, Optional.empty(), false, Map.of(), ZoneOffset.UTC, true, LeaseFormat.SANLOCK_3);
  }

  /** As it is set, or by default. */
  public int get(Setting setting) {
    return settings.getOrDefault(setting, setting.usual);
  }

  /** N where a join does not say. */
  public int ioTimeout() {
    return get(Setting.IO_TIMEOUT);
  }

  /** So many seconds, or the default where it is 0. */
  public int ioTimeoutOr(int seconds) {
    return seconds == 0 ? ioTimeout() : seconds;
  }

  /** What people call this host, in a holder's note. */
  public String notedHostName() {
    return nodeName.orElseGet(() -> HostNames.shown(hostName));
  }

  /** What people call this host, on this host: what others show of it where they can. */
  public String shownHostName() {
    return HostNames.best(Optional.of(hostName.toString()), nodeName).orElse("");
  }

  /** The same with another number. */
  public EngineConfig with(Setting setting, int value) {
    return with(Map.of(setting, value));
  }

  private EngineConfig with(Map<Setting, Integer> others) {
    Map<Setting, Integer> all = new HashMap<>(settings);
    all.putAll(others);
    return new EngineConfig(hostName, nodeName, uniqueToMachine, all, zone, holderNotes, format);
  }

  /** The same with another default io timeout. */
  public EngineConfig withIoTimeout(int seconds) {
    return with(Setting.IO_TIMEOUT, seconds);
  }

  /**
   * The same with another watchdog fire timeout and grace period, which belong together: beyond the
   * first the watchdog has fired, and others may take the leases.
   */
  public EngineConfig withWatchdog(int fireTimeout, int grace) {
    check("grace period", grace, 0, fireTimeout);
    return with(Map.of(Setting.WATCHDOG_FIRE_TIMEOUT, fireTimeout, Setting.GRACE_PERIOD, grace));
  }

  /** The same on a host that people call so: as {@code uname -n} has it, cut by nobody. */
  public EngineConfig withNodeName(String name) {
    return new EngineConfig(
        hostName, Optional.of(name), uniqueToMachine, settings, zone, holderNotes, format);
  }

  /** The same; the caller declares that no other machine can ever sign with this host name. */
  public EngineConfig withHostNameUniqueToMachine() {
    return new EngineConfig(hostName, nodeName, true, settings, zone, holderNotes, format);
  }

  /** The same with another time zone for messages. */
  public EngineConfig withZone(ZoneId other) {
    return new EngineConfig(
        hostName, nodeName, uniqueToMachine, settings, other, holderNotes, format);
  }

  /** The same without holders' notes. */
  public EngineConfig withoutHolderNotes() {
    return new EngineConfig(hostName, nodeName, uniqueToMachine, settings, zone, false, format);
  }

  /** The same with another format of new areas. */
  public EngineConfig withFormat(LeaseFormat other) {
    return new EngineConfig(
        hostName, nodeName, uniqueToMachine, settings, zone, holderNotes, other);
  }
}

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
 * The settings of an engine. Immutable.
 *
 * @param hostName the owner name that this engine writes into its host leases; no other host may
 *     use this name
 * @param nodeName the display name of this host, for holders' notes and messages; empty to derive
 *     it from {@code hostName}
 * @param settings the numeric settings that differ from their defaults
 * @param zone for times of day in messages
 * @param holderNotes whether holders' notes are written beside the leases, for the messages that
 *     other hosts give
 * @param format the format in which clients' lockspaces and leases are initialised; it does not
 *     affect existing ones, or leases that are created automatically
 */
public record EngineConfig(
    Name hostName,
    Optional<String> nodeName,
    Map<Setting, Integer> settings,
    ZoneId zone,
    boolean holderNotes,
    LeaseFormat format) {

  /** A numeric setting. All times are in seconds; the defaults are sanlock's. */
  public enum Setting {
    /** N, the io timeout, for a join that gives none. */
    IO_TIMEOUT(10, 1, 255),
    /**
     * W, the watchdog fire timeout of this host. Other hosts wait by their own value, unless this
     * host publishes a longer one. Hosts with sanlock use 60.
     */
    WATCHDOG_FIRE_TIMEOUT(60, 1, 3600),
    /**
     * The lowest watchdog fire timeout that is assumed for another host that has not published its
     * own.
     */
    UNPUBLISHED_FIRE_TIMEOUT(0, 0, 3600),
    /**
     * The grace period (g): how long holders have to stop before SIGKILL. After the loss of a host
     * lease, at most half of W is granted.
     */
    GRACE_PERIOD(40, 0, 3600),
    /** How long a host's notification bit stays set; 0 means 6 io timeouts. */
    SET_BITMAP(0, 0, 86_400),
    /**
     * How long a renewal waits for the late read of the previous renewal; -1 means one io timeout,
     * and 0 means half a second.
     */
    RENEWAL_READ_EXTEND(-1, -1, 86_400),
    /** How many renewals are kept in the history of a lockspace. */
    RENEWAL_HISTORY_SIZE(180, 1, 100_000),
    /** The timeout of the writes that initialise an area. */
    FORMAT_IO_TIMEOUT(60, 1, 86_400),
    /**
     * How many times a shared acquire is repeated while another host has the lease for a moment.
     */
    SHARED_RETRIES(8, 0, 1000);

    private final int defaultValue;
    private final int min;
    private final int max;

    Setting(int defaultValue, int min, int max) {
      this.defaultValue = defaultValue;
      this.min = min;
      this.max = max;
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
    settings.forEach((setting, value) -> check(setting.name(), value, setting.min, setting.max));
  }

  private static void check(String what, int value, int min, int max) {
    if (value < min || value > max) {
      throw new IllegalArgumentException(
          what + " is " + value + ", expected " + min + " to " + max);
    }
  }

  /** Returns the default configuration, which shows times of day in UTC. */
  public static EngineConfig of(Name hostName) {
    return new EngineConfig(
        hostName, Optional.empty(), Map.of(), ZoneOffset.UTC, true, LeaseFormat.SANLOCK_3);
  }

  /** The value of a setting, or its default. */
  public int get(Setting setting) {
    return settings.getOrDefault(setting, setting.defaultValue);
  }

  /** The io timeout N in seconds, for a join that gives none. */
  public int ioTimeout() {
    return get(Setting.IO_TIMEOUT);
  }

  /** Returns {@code seconds}, or the default io timeout if that is 0. */
  public int ioTimeoutOr(int seconds) {
    return seconds == 0 ? ioTimeout() : seconds;
  }

  /** The display name of this host, as it is written into a holder's note. */
  public String notedHostName() {
    return nodeName.orElseGet(() -> HostNames.displayName(hostName));
  }

  /** The name of this host for local messages: the one that other hosts show for it if they can. */
  public String shownHostName() {
    return HostNames.best(Optional.of(hostName.toString()), nodeName).orElse("");
  }

  /** Returns a copy with another value for one setting. */
  public EngineConfig with(Setting setting, int value) {
    return with(Map.of(setting, value));
  }

  private EngineConfig with(Map<Setting, Integer> others) {
    Map<Setting, Integer> all = new HashMap<>(settings);
    all.putAll(others);
    return new EngineConfig(hostName, nodeName, all, zone, holderNotes, format);
  }

  /** Returns a copy with another default io timeout, in seconds. */
  public EngineConfig withIoTimeout(int seconds) {
    return with(Setting.IO_TIMEOUT, seconds);
  }

  /**
   * Returns a copy with another watchdog fire timeout and grace period, in seconds. The grace
   * period must not exceed the fire timeout, after which other hosts may take the leases.
   */
  public EngineConfig withWatchdog(int fireTimeout, int grace) {
    check("grace period", grace, 0, fireTimeout);
    return with(Map.of(Setting.WATCHDOG_FIRE_TIMEOUT, fireTimeout, Setting.GRACE_PERIOD, grace));
  }

  /**
   * Returns the seconds from the loss of a host lease to SIGKILL. The grace period may use only
   * half of the watchdog's time. The other half is for pending writes, which must have ended before
   * the reset.
   */
  public int graceAfterLoss() {
    return Math.min(get(Setting.GRACE_PERIOD), get(Setting.WATCHDOG_FIRE_TIMEOUT) / 2);
  }

  /** Returns a copy with this display name for the host, as {@code uname -n} prints it. */
  public EngineConfig withNodeName(String name) {
    return new EngineConfig(hostName, Optional.of(name), settings, zone, holderNotes, format);
  }

  /** Returns a copy with another time zone for messages. */
  public EngineConfig withZone(ZoneId other) {
    return new EngineConfig(hostName, nodeName, settings, other, holderNotes, format);
  }

  /** Returns a copy that writes no holders' notes. */
  public EngineConfig withoutHolderNotes() {
    return new EngineConfig(hostName, nodeName, settings, zone, false, format);
  }

  /** Returns a copy with another format for new areas. */
  public EngineConfig withFormat(LeaseFormat other) {
    return new EngineConfig(hostName, nodeName, settings, zone, holderNotes, other);
  }
}

// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.config;

import dev.leasehold.cluster.config.LeaseholdConfig;
import dev.leasehold.cluster.config.WatchdogChoice;
import dev.leasehold.daemon.watchdog.WatchdogSettings;
import dev.leasehold.engine.EngineConfig;
import dev.leasehold.engine.EngineConfig.Setting;
import dev.leasehold.linux.HostName;
import dev.leasehold.linux.OwnName;
import dev.leasehold.ondisk.LeaseFormat;
import dev.leasehold.ondisk.Name;
import java.time.ZoneId;
import java.util.EnumMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Stream;

/**
 * The values of the daemon's options: the defaults, overridden by the configuration files and then
 * by the command line. Immutable.
 */
public final class DaemonOptions {
  private static final String NONE = "none";

  /** The defaults of sanlock's daemon. */
  public static final DaemonOptions DEFAULT = new Builder().build();

  private final Map<DaemonOption, String> values;

  private DaemonOptions(Map<DaemonOption, String> values) {
    this.values = Map.copyOf(values);
  }

  /** Collects options while the files and the command line are read. Not thread-safe. */
  public static final class Builder {
    private final Map<DaemonOption, String> values = new EnumMap<>(DaemonOption.class);

    /** Creates a builder with the defaults. */
    public Builder() {}

    /** Sets an option to a value that was checked already. */
    public void put(DaemonOption option, String value) {
      values.put(option, value);
    }

    /** Sets an option to a number that was checked already. */
    public void put(DaemonOption option, int value) {
      put(option, Integer.toString(value));
    }

    /**
     * Checks a value and sets the option.
     *
     * @param spelling the option as the user wrote it, for messages: a key, or an option of the
     *     command line
     * @throws BadOptionException if the option cannot have this value
     */
    public void set(DaemonOption option, String spelling, String value) throws BadOptionException {
      String kept = option.checked(spelling, value);
      switch (option) {
        case USE_WATCHDOG -> {
          String setting = spelling + (spelling.startsWith("-") ? " 0" : " = 0");
          put(DaemonOption.WATCHDOG_OFF, Integer.parseInt(value) != 0 ? "" : setting);
        }
        case MAX_WORKER_THREADS -> put(option, Math.max(2, Integer.parseInt(value)));
        case RENEWAL_HISTORY_SIZE -> put(option, Math.max(1, Integer.parseInt(value)));
        case KILL_GRACE_SECONDS -> {
          // A value out of range is ignored, as in sanlock's daemon.
          int seconds = Integer.parseInt(value);
          put(option, seconds >= 0 && seconds <= 60 ? seconds : build().number(option));
        }
        case OPERATOR -> add(option, value);
        case ROOT_KILLPATH -> {
          if (!value.startsWith("/") && !value.equals(NONE)) {
            throw new BadOptionException(
                spelling + " is \"" + value + "\", expected an absolute path or none");
          }
          add(option, value);
        }
        default -> put(option, kept);
      }
    }

    /** Adds a value to a list option; "none" clears the list. */
    private void add(DaemonOption option, String one) {
      put(option, one.equals(NONE) ? "" : (build().values(option) + " " + one).strip());
    }

    /** Returns the options that have been collected so far. */
    public DaemonOptions build() {
      return new DaemonOptions(values);
    }
  }

  private String values(DaemonOption option) {
    return values.getOrDefault(option, option.defaultValue());
  }

  /** Returns the text of an option; empty if it is not set. */
  public Optional<String> text(DaemonOption option) {
    return Optional.of(values(option)).filter(value -> !value.isEmpty());
  }

  /** Returns the number of an option. Some options have -1 if they are not set. */
  public int number(DaemonOption option) {
    return Integer.parseInt(values(option));
  }

  /** Whether a flag is set, or a number is not 0. */
  public boolean is(DaemonOption option) {
    return number(option) != 0;
  }

  /** Returns the values of a list option. */
  public List<String> list(DaemonOption option) {
    return text(option).map(all -> List.of(all.split(" "))).orElse(List.of());
  }

  /** Whether wdmd, or the device, resets this host when leases are lost. */
  public boolean useWatchdog() {
    return watchdogOff().isEmpty();
  }

  /** Returns all that is configured for the watchdog. */
  public WatchdogSettings watchdog() {
    return new WatchdogSettings(
        watchdogChoice(),
        text(DaemonOption.WATCHDOG_DEVICE).orElse(LeaseholdConfig.DEFAULT_WATCHDOG_DEVICE),
        watchdogFireTimeout(),
        filesFireTimeout());
  }

  private WatchdogChoice watchdogChoice() {
    if (!useWatchdog()) {
      return WatchdogChoice.NONE;
    }
    if (text(DaemonOption.WATCHDOG_DEVICE).isEmpty()) {
      return WatchdogChoice.WDMD;
    }
    return is(DaemonOption.AUTO_WATCHDOG) ? WatchdogChoice.AUTO : WatchdogChoice.DEVICE;
  }

  /**
   * Returns the setting that disables the watchdog, as the user has written it, if there is one.
   */
  public Optional<String> watchdogOff() {
    return text(DaemonOption.WATCHDOG_OFF);
  }

  /** Returns the watchdog timeout (W) in seconds, which all hosts of a cluster must share. */
  public int watchdogFireTimeout() {
    return number(DaemonOption.WATCHDOG_FIRE_TIMEOUT);
  }

  /**
   * Returns the watchdog timeout in seconds of this host's files, without the cluster's settings.
   */
  public int filesFireTimeout() {
    int ofFiles = number(DaemonOption.FILES_FIRE_TIMEOUT);
    return ofFiles > 0 ? ofFiles : watchdogFireTimeout();
  }

  /**
   * Returns the seconds that holders have to stop: as configured, else a time after which they are
   * dead before the watchdog fires (docs/spec/algorithms.md 1.1).
   *
   * @param fire the watchdog timeout in seconds that the daemon obeys
   */
  public int grace(int fire) {
    int suits = fire >= 60 ? 40 : fire >= 30 ? 15 : 0;
    return Stream.of(DaemonOption.GRACE_PERIOD, DaemonOption.KILL_GRACE_SECONDS)
        .map(this::number)
        .filter(seconds -> seconds >= 0)
        .findFirst()
        .map(seconds -> Math.min(seconds, fire))
        .orElse(suits);
  }

  /**
   * Returns the options as the sanlock command STATUS reports them, with sanlock's keys in their
   * order (docs/spec/wire.md 4.21).
   */
  public Map<String, String> shown(int uid, int gid) {
    Map<String, String> properties = new LinkedHashMap<>();
    properties.put("use_watchdog", useWatchdog() ? "1" : "0");
    show(properties, DaemonOption.HIGH_PRIORITY, DaemonOption.MLOCK_LEVEL, DaemonOption.QUIET_FAIL);
    show(properties, DaemonOption.DEBUG_RENEW, DaemonOption.DEBUG_CLIENTS);
    properties.put("debug_cmds", values(DaemonOption.DEBUG_CMDS));
    show(properties, DaemonOption.RENEWAL_HISTORY_SIZE);
    properties.put("gid", Integer.toString(gid));
    properties.put("uid", Integer.toString(uid));
    show(properties, DaemonOption.SH_RETRIES);
    String sectors = values(DaemonOption.MAX_SECTORS_KB);
    properties.put("max_sectors_kb_ignore", sectors.equals("ignore") ? "1" : "0");
    properties.put("max_sectors_kb_align", sectors.equals("align") ? "1" : "0");
    properties.put("max_sectors_kb_num", sectors.matches("[0-9]+") ? sectors : "0");
    show(properties, DaemonOption.MAX_WORKER_THREADS, DaemonOption.WRITE_INIT_IO_TIMEOUT);
    show(properties, DaemonOption.USE_AIO);
    properties.put("kill_grace_seconds", Integer.toString(grace(watchdogFireTimeout())));
    return properties;
  }

  private void show(Map<String, String> properties, DaemonOption... options) {
    for (DaemonOption option : options) {
      properties.put(option.key(), values(option));
    }
  }

  /**
   * Returns the settings of the daemon's engine.
   *
   * @param former the owner name of the previous daemon, if its delta leases are to be resumed
   * @param fireTimeout the watchdog timeout in seconds that the daemon obeys
   */
  public EngineConfig engineConfig(Optional<Name> former, int fireTimeout) {
    return EngineConfig.of(former.orElseGet(() -> OwnName.of(text(DaemonOption.OUR_HOST_NAME))))
        .withNodeName(HostName.current())
        .withIoTimeout(number(DaemonOption.IO_TIMEOUT))
        .withWatchdog(fireTimeout, grace(fireTimeout))
        .with(Setting.UNPUBLISHED_FIRE_TIMEOUT, number(DaemonOption.UNPUBLISHED_FIRE_TIMEOUT))
        .with(Setting.SET_BITMAP, number(DaemonOption.SET_BITMAP_SECONDS))
        .with(Setting.RENEWAL_HISTORY_SIZE, number(DaemonOption.RENEWAL_HISTORY_SIZE))
        .with(Setting.FORMAT_IO_TIMEOUT, number(DaemonOption.WRITE_INIT_IO_TIMEOUT))
        .with(Setting.SHARED_RETRIES, number(DaemonOption.SH_RETRIES))
        .withFormat(
            is(DaemonOption.CREATE_NEW_DISK_VERSION)
                ? LeaseFormat.SANLOCK_5
                : LeaseFormat.SANLOCK_3)
        .with(
            Setting.RENEWAL_READ_EXTEND, Math.max(-1, number(DaemonOption.RENEWAL_READ_EXTEND_SEC)))
        .withZone(ZoneId.systemDefault());
  }
}

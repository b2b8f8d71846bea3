// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.config;

import java.util.EnumMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Stream;

/**
 * The values of the daemon's options: the defaults, overridden by the configuration files and then
 * by the command line. Not thread-safe while it is filled; afterwards it is only read.
 */
public final class DaemonOptions {
  private static final String NONE = "none";

  private final Map<DaemonOption, String> values = new EnumMap<>(DaemonOption.class);

  /** Creates options with the defaults of sanlock's daemon. */
  public DaemonOptions() {}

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
   * @param said the option as the user wrote it, for messages: a key, or an option of the command
   *     line
   * @throws BadOption if the option cannot have this value
   */
  public void set(DaemonOption option, String said, String value) throws BadOption {
    String kept = option.checked(said, value);
    switch (option) {
      case USE_WATCHDOG -> {
        String setting = said + (said.startsWith("-") ? " 0" : " = 0");
        put(DaemonOption.WATCHDOG_OFF, Integer.parseInt(value) != 0 ? "" : setting);
      }
      case MAX_WORKER_THREADS -> put(option, Math.max(2, Integer.parseInt(value)));
      case RENEWAL_HISTORY_SIZE -> put(option, Math.max(1, Integer.parseInt(value)));
      case KILL_GRACE_SECONDS -> {
        // A value out of range is ignored, as in sanlock's daemon.
        int seconds = Integer.parseInt(value);
        put(option, seconds >= 0 && seconds <= 60 ? seconds : number(option));
      }
      case OPERATOR -> add(option, value);
      case ROOT_KILLPATH -> {
        if (!value.startsWith("/") && !value.equals(NONE)) {
          throw new BadOption(said + " is \"" + value + "\", expected an absolute path or none");
        }
        add(option, value);
      }
      default -> put(option, kept);
    }
  }

  /** Adds a value to a list option; "none" clears the list. */
  private void add(DaemonOption option, String one) {
    put(option, one.equals(NONE) ? "" : (values(option) + " " + one).strip());
  }

  private String values(DaemonOption option) {
    return values.getOrDefault(option, option.usual());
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
   */
  public int grace() {
    int fire = watchdogFireTimeout();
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
    Map<String, String> words = new LinkedHashMap<>();
    words.put("use_watchdog", useWatchdog() ? "1" : "0");
    show(words, DaemonOption.HIGH_PRIORITY, DaemonOption.MLOCK_LEVEL, DaemonOption.QUIET_FAIL);
    show(words, DaemonOption.DEBUG_RENEW, DaemonOption.DEBUG_CLIENTS);
    words.put("debug_cmds", values(DaemonOption.DEBUG_CMDS));
    show(words, DaemonOption.RENEWAL_HISTORY_SIZE);
    words.put("gid", Integer.toString(gid));
    words.put("uid", Integer.toString(uid));
    show(words, DaemonOption.SH_RETRIES);
    String sectors = values(DaemonOption.MAX_SECTORS_KB);
    words.put("max_sectors_kb_ignore", sectors.equals("ignore") ? "1" : "0");
    words.put("max_sectors_kb_align", sectors.equals("align") ? "1" : "0");
    words.put("max_sectors_kb_num", sectors.matches("[0-9]+") ? sectors : "0");
    show(words, DaemonOption.MAX_WORKER_THREADS, DaemonOption.WRITE_INIT_IO_TIMEOUT);
    show(words, DaemonOption.USE_AIO);
    words.put("kill_grace_seconds", Integer.toString(grace()));
    return words;
  }

  private void show(Map<String, String> words, DaemonOption... options) {
    for (DaemonOption option : options) {
      words.put(option.key(), values(option));
    }
  }
}

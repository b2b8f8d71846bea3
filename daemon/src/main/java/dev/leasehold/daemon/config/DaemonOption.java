// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.config;

import dev.leasehold.cluster.HostRecord;
import java.util.Optional;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/**
 * An option of the daemon: a key of sanlock.conf and an option of {@code sanlock daemon}
 * (docs/spec/algorithms.md 7.1, 7.2), or a key of leasehold.conf that concerns the daemon itself.
 * Times are in seconds.
 */
public enum DaemonOption {
  FOREGROUND(' ', "", false),
  QUIET_FAIL('Q', "quiet_fail", true),
  DEBUG_RENEW('R', "debug_renew", false),
  DEBUG_CLIENTS(' ', "debug_clients", false),
  USE_AIO('a', "use_aio", true),
  HIGH_PRIORITY('h', "high_priority", false),
  LOGFILE_USE_UTC(' ', "logfile_use_utc", false),
  CREATE_NEW_DISK_VERSION(' ', "create_new_disk_version", false),
  USE_WATCHDOG('w', "use_watchdog", true),
  LOGFILE_PRIORITY('L', "logfile_priority", 4, Integer.MIN_VALUE, Integer.MAX_VALUE),
  SYSLOG_PRIORITY('S', "syslog_priority", 3, Integer.MIN_VALUE, Integer.MAX_VALUE),
  RENEWAL_HISTORY_SIZE('H', "renewal_history_size", 180, 0, 100_000),
  MAX_WORKER_THREADS('t', "max_worker_threads", 8, Integer.MIN_VALUE, Integer.MAX_VALUE),
  IO_TIMEOUT('o', "io_timeout", 10, 1, 255),
  WATCHDOG_FIRE_TIMEOUT(' ', "watchdog_fire_timeout", 60, 1, 3600),
  MLOCK_LEVEL('l', "mlock_level", 1, 0, 2),
  SET_BITMAP_SECONDS('b', "", 0, 0, 86_400),
  RENEWAL_READ_EXTEND_SEC(' ', "renewal_read_extend_sec", -1, 0, 86_400),
  WRITE_INIT_IO_TIMEOUT(' ', "write_init_io_timeout", 60, 1, 86_400),
  SH_RETRIES(' ', "sh_retries", 8, 0, 1000),
  KILL_GRACE_SECONDS('g', "kill_grace_seconds", -1, Integer.MIN_VALUE, Integer.MAX_VALUE),
  MAX_SECTORS_KB(' ', "max_sectors_kb", "1024"),
  DEBUG_CMDS(' ', "", "0xfffffffffe06ffff"),
  UNAME('U', "uname", ""),
  GNAME('G', "gname", ""),
  OUR_HOST_NAME('e', "our_host_name", ""),

  // ---- options that sanlock's daemon does not have ----

  /** The path of the watchdog device, for hosts without wdmd. */
  WATCHDOG_DEVICE(' ', "watchdog_device", ""),
  /** Whether the watchdog is chosen automatically: wdmd, else the device, else none. */
  AUTO_WATCHDOG(' ', "", false),
  /** The setting that disables the watchdog, as the user has written it; empty if it is enabled. */
  WATCHDOG_OFF(' ', "", ""),
  /** The users who may do everything at the sanlock socket; by default VDSM's user. */
  OPERATOR(' ', "operator", "vdsm"),
  /** The kill programs that run as root for operators. Directories end in a slash. */
  ROOT_KILLPATH(
      ' ',
      "root_killpath",
      "/usr/libexec/vdsm/ /usr/libexec/libvirt_sanlock_helper"
          + " /usr/lib/libvirt/libvirt_sanlock_helper /usr/sbin/lvmlockctl /sbin/lvmlockctl"),
  /** How long guests have to stop, if leasehold.conf sets that; else -1. */
  GRACE_PERIOD(' ', "", -1, 0, Integer.MAX_VALUE),
  /** The least watchdog timeout, in seconds, that is assumed for hosts that publish no timeout. */
  UNPUBLISHED_FIRE_TIMEOUT(
      ' ', "", HostRecord.UNPUBLISHED_FIRE_TIMEOUT, HostRecord.UNPUBLISHED_FIRE_TIMEOUT, 3600),
  /**
   * The watchdog timeout in seconds of this host's files, without the cluster's settings; 0 if the
   * daemon has read no leasehold.conf.
   */
  FILES_FIRE_TIMEOUT(' ', "", 0, 0, 3600),
  /** The address to which notifications are mailed. */
  NOTIFY_MAIL(' ', "", ""),
  /** The command that notifies the administrator of events. */
  NOTIFY_COMMAND(' ', "", ""),
  /** The directory with the leases of this host's guests, if the daemon serves libvirt. */
  LEASE_DIRECTORY(' ', "", "");

  private static final Pattern NUMBER = Pattern.compile("-?[0-9]{1,9}");

  private final char letter;
  private final String key;
  private final String defaultValue;
  private final Form form;
  private final int min;
  private final int max;

  /** The form that a value must have. */
  private enum Form {
    FLAG,
    NUMBER,
    TEXT
  }

  DaemonOption(char letter, String key, String defaultValue, Form form, int min, int max) {
    this.letter = letter;
    this.key = key;
    this.defaultValue = defaultValue;
    this.form = form;
    this.min = min;
    this.max = max;
  }

  /** An option that is a flag. Any number but 0 means yes. */
  DaemonOption(char letter, String key, boolean defaultValue) {
    this(letter, key, defaultValue ? "1" : "0", Form.FLAG, Integer.MIN_VALUE, Integer.MAX_VALUE);
  }

  DaemonOption(char letter, String key, int defaultValue, int min, int max) {
    this(letter, key, Integer.toString(defaultValue), Form.NUMBER, min, max);
  }

  DaemonOption(char letter, String key, String defaultValue) {
    this(letter, key, defaultValue, Form.TEXT, 0, 0);
  }

  /** The option with this key in sanlock.conf. */
  static Optional<DaemonOption> ofKey(String key) {
    return Stream.of(values()).filter(one -> !key.isEmpty() && one.key.equals(key)).findFirst();
  }

  /** Returns the option with this letter on the command line. */
  public static Optional<DaemonOption> ofLetter(char letter) {
    return Stream.of(values()).filter(one -> one.letter == letter).findFirst();
  }

  /** Returns the option's default value. */
  public String defaultValue() {
    return defaultValue;
  }

  /** The option's key in sanlock.conf. */
  String key() {
    return key;
  }

  /**
   * Checks a value and returns it in normal form. Text is refused where a number is expected.
   * sanlock's daemon reads it as 0, so that {@code use_watchdog = yes} means "no watchdog".
   */
  String checked(String spelling, String value) throws BadOptionException {
    if (form == Form.TEXT) {
      return value;
    }
    if (!NUMBER.matcher(value).matches()) {
      throw new BadOptionException(spelling + " is \"" + value + "\", expected a number");
    }
    int number = Integer.parseInt(value);
    if (number < min || number > max) {
      throw new BadOptionException(spelling + " is " + value + ", expected " + min + " to " + max);
    }
    return form == Form.FLAG && number != 0 ? "1" : value;
  }
}

// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster.config;

import java.util.Arrays;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.Set;

/**
 * Every key, in the order of the default file ({@code cluster/src/main/conf/leasehold.conf}), which
 * says what they mean. That file, the Augeas lens and docs/reference/configuration.md are checked
 * against this list by tests.
 */
public enum Key {
  AUTO_DISK_LEASES(true, KeyType.BOOL),
  DISK_LEASE_DIR(true, KeyType.PATH),
  HOST_ID(true, KeyType.whole(0, 2000).or("auto")),
  REQUIRE_LEASE_FOR_DISKS(true, KeyType.BOOL),
  IO_TIMEOUT(true, KeyType.seconds(0, 255)),
  USER(true, KeyType.TEXT),
  GROUP(true, KeyType.TEXT),
  LOCAL_DIRECTORIES(false, KeyType.PATHS),
  LOST_LEASE_ACTION(false, KeyType.choice("poweroff", "kill")),
  GRACE_PERIOD(false, KeyType.seconds(0, 3600)),
  WATCHDOG(false, KeyType.choice("auto", "wdmd", "device", "none")),
  WATCHDOG_DEVICE(false, KeyType.PATH),
  WATCHDOG_FIRE_TIMEOUT(false, KeyType.seconds(1, 3600)),
  HOST_NAME(false, KeyType.TEXT),
  MIN_HOSTS(false, KeyType.whole(1, 2000)),
  SANLOCK_SOCKET(false, KeyType.TEXT),
  VIRTLOCKD_SOCKET(false, KeyType.TEXT),
  LIBVIRT_URI(false, KeyType.TEXT),
  FENCE_COMMAND(false, KeyType.TEXT),
  FENCE_HOSTS(false, KeyType.HOSTS),
  RESTART_GUESTS(false, KeyType.choice("none", "chosen", "autostart", "all")),
  RESTART_FIRST(false, KeyType.GUESTS),
  RESTART_WAIT(false, KeyType.seconds(0, 3600)),
  RESTART_RESERVE(false, KeyType.mebibytes(100_000_000)),
  MEMORY_OVERCOMMIT(false, KeyType.percent(100, 10_000)),
  REBOOT_WAIT(false, KeyType.seconds(0, 86_400)),
  MIGRATE_URI(false, KeyType.TEXT),
  MIGRATE_OPTIONS(false, KeyType.ARGUMENTS),
  MIGRATION_STREAM(false, KeyType.choice("encrypted", "plain")),
  OUTAGE_TOLERANCE(false, KeyType.seconds(0, 1800)),
  ISOLATION_TOLERANCE(false, KeyType.seconds(0, 1200)),
  WITNESS_LISTEN(false, KeyType.TEXT),
  NOTIFY_MAIL(false, KeyType.MAIL_ADDRESS),
  NOTIFY_COMMAND(false, KeyType.TEXT),
  METRICS_LISTEN(false, KeyType.TEXT),
  METRICS_NAMES(false, KeyType.HOSTS);

  /** An obsolete key that the Augeas lens for sanlock still has, and that the plugin ignores. */
  static final String OBSOLETE = "ignore_readonly_and_shared_disks";

  /** A key that files and stores of version 0.7.0 may have. It is accepted, and has no effect. */
  public static final String RETIRED = "lease_identity";

  /** Tells somebody who still sets {@link #RETIRED} why it has no effect. */
  public static final String RETIRED_NOTICE =
      RETIRED + " is no longer needed: every disk gets the strongest identity that is safe for it";

  /**
   * The keys that a stored file may still have, each with the reason why it has no effect. Such a
   * key gives a remark and no error, because the daemon must start after an upgrade.
   */
  static final Map<String, String> REMOVED =
      Map.of(
          RETIRED,
          RETIRED_NOTICE,
          "fast_failover",
          "fast_failover has no effect: for a fast failover, set isolation_tolerance to 5",
          "max_hosts",
          "max_hosts is no longer needed: a new lease has room for every host that has ever joined",
          "protect_backing_files",
          "protect_backing_files has no effect: backing files always have shared leases");

  /** The keys that libvirt's plugin handles itself, with any daemon, from libvirt 12.8 on. */
  static final Set<String> OF_THE_PLUGIN = Set.of("check_disk_lease_owner");

  private final boolean ofTheOriginal;

  // A KeyType has only a text and stateless functions.
  @SuppressWarnings("ImmutableEnumChecker")
  private final KeyType type;

  Key(boolean ofTheOriginal, KeyType type) {
    this.ofTheOriginal = ofTheOriginal;
    this.type = type;
  }

  /** Returns the key as it is written in files. */
  public String text() {
    return name().toLowerCase(Locale.ROOT);
  }

  /** Whether {@code qemu-sanlock.conf} has this key too. */
  public boolean ofTheOriginal() {
    return ofTheOriginal;
  }

  /** Whether the key's value may contain a secret, which must be neither shown nor made public. */
  public boolean isPrivate() {
    return this == FENCE_COMMAND || this == NOTIFY_COMMAND;
  }

  /** Returns the name of the file in which this key belongs. Every advice must name that file. */
  public String file() {
    return isPrivate() ? "leasehold.conf.private" : "leasehold.conf";
  }

  /** The values that the key accepts. */
  KeyType type() {
    return type;
  }

  static Optional<Key> of(String text) {
    return Arrays.stream(values()).filter(key -> key.text().equals(text)).findFirst();
  }
}

// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster.config;

import java.util.Arrays;
import java.util.Locale;
import java.util.Optional;
import java.util.Set;

/**
 * Every key, in the order of the default file ({@code cluster/src/main/conf/leasehold.conf}), which
 * says what they mean. That file, the Augeas lens and docs/configuration.md are held against this
 * list by tests.
 */
public enum Key {
  AUTO_DISK_LEASES(true, KeyType.BOOL),
  DISK_LEASE_DIR(true, KeyType.PATHS),
  HOST_ID(true, KeyType.whole(0, 2000).or("auto")),
  REQUIRE_LEASE_FOR_DISKS(true, KeyType.BOOL),
  IO_TIMEOUT(true, KeyType.whole(0, 255)),
  USER(true, KeyType.TEXT),
  GROUP(true, KeyType.TEXT),
  LEASE_IDENTITY(false, KeyType.choice("path", "canonical", "device")),
  LOCAL_DIRECTORIES(false, KeyType.ABSOLUTE_PATH_WORDS),
  PROTECT_BACKING_FILES(false, KeyType.BOOL),
  LOST_LEASE_ACTION(false, KeyType.choice("poweroff", "kill")),
  GRACE_PERIOD(false, KeyType.whole(0, 3600)),
  WATCHDOG(false, KeyType.choice("auto", "wdmd", "device", "none")),
  WATCHDOG_DEVICE(false, KeyType.PATH),
  WATCHDOG_FIRE_TIMEOUT(false, KeyType.whole(1, 3600)),
  HOST_NAME(false, KeyType.TEXT),
  MIN_HOSTS(false, KeyType.whole(1, 2000)),
  MAX_HOSTS(false, KeyType.whole(1, 2000)),
  SANLOCK_SOCKET(false, KeyType.TEXT),
  VIRTLOCKD_SOCKET(false, KeyType.TEXT),
  LIBVIRT_URI(false, KeyType.TEXT),
  FENCE_COMMAND(false, KeyType.TEXT),
  FENCE_HOSTS(false, KeyType.TEXT),
  RESTART_GUESTS(false, KeyType.choice("none", "autostart", "all")),
  RESTART_FIRST(false, KeyType.TEXT),
  RESTART_RESERVE(false, KeyType.whole(0, 100_000_000)),
  OUTAGE_TOLERANCE(false, KeyType.whole(0, 1800)),
  FAST_FAILOVER(false, KeyType.BOOL),
  WITNESS_LISTEN(false, KeyType.TEXT),
  NOTIFY_COMMAND(false, KeyType.TEXT),
  METRICS_LISTEN(false, KeyType.TEXT),
  METRICS_NAMES(false, KeyType.TEXT);

  /** In its place sanlock's lens has this, which its plugin ignores. */
  static final String OBSOLETE = "ignore_readonly_and_shared_disks";

  /** What libvirt's plugin does by itself, whichever daemon it asks: libvirt 12.8 and later. */
  static final Set<String> OF_THE_PLUGIN = Set.of("check_disk_lease_owner");

  private final boolean ofTheOriginal;

  // A text, and a test without state.
  @SuppressWarnings("ImmutableEnumChecker")
  private final KeyType type;

  Key(boolean ofTheOriginal, KeyType type) {
    this.ofTheOriginal = ofTheOriginal;
    this.type = type;
  }

  /** As it is written in files. */
  public String text() {
    return name().toLowerCase(Locale.ROOT);
  }

  /** Whether {@code qemu-sanlock.conf} has it too. */
  public boolean ofTheOriginal() {
    return ofTheOriginal;
  }

  /** What it takes. */
  KeyType type() {
    return type;
  }

  static Optional<Key> of(String text) {
    return Arrays.stream(values()).filter(key -> key.text().equals(text)).findFirst();
  }
}

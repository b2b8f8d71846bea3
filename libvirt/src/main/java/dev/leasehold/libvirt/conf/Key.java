// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.conf;

import java.util.Arrays;
import java.util.List;
import java.util.Locale;
import java.util.Optional;
import java.util.Set;

/**
 * Every key, in the order of the default file ({@code libvirt/src/main/conf/leasehold.conf}), which
 * says what they mean. That file, the Augeas lens and docs/configuration.md are held against this
 * list by tests.
 */
public enum Key {
  AUTO_DISK_LEASES(true, new KeyType.Bool()),
  DISK_LEASE_DIR(true, new KeyType.AbsolutePaths()),
  HOST_ID(true, new KeyType.Whole(0, 2000, Optional.of("auto"))),
  REQUIRE_LEASE_FOR_DISKS(true, new KeyType.Bool()),
  IO_TIMEOUT(true, new KeyType.Whole(0, 255)),
  USER(true, new KeyType.Text()),
  GROUP(true, new KeyType.Text()),
  LEASE_IDENTITY(false, new KeyType.Choice(List.of("path", "canonical", "device"))),
  PROTECT_BACKING_FILES(false, new KeyType.Bool()),
  LOST_LEASE_ACTION(false, new KeyType.Choice(List.of("guest", "kill", "poweroff", "pause"))),
  GRACE_PERIOD(false, new KeyType.Whole(0, 3600)),
  WATCHDOG(false, new KeyType.Choice(List.of("auto", "wdmd", "device", "none"))),
  WATCHDOG_DEVICE(false, new KeyType.AbsolutePath()),
  WATCHDOG_FIRE_TIMEOUT(false, new KeyType.Whole(1, 3600)),
  HOST_NAME(false, new KeyType.Text()),
  MIN_HOSTS(false, new KeyType.Whole(1, 2000)),
  MAX_HOSTS(false, new KeyType.Whole(1, 2000)),
  SANLOCK_SOCKET(false, new KeyType.Text()),
  VIRTLOCKD_SOCKET(false, new KeyType.Text()),
  LIBVIRT_URI(false, new KeyType.Text()),
  FENCE_COMMAND(false, new KeyType.Text()),
  FENCE_HOSTS(false, new KeyType.Text()),
  RESTART_GUESTS(false, new KeyType.Choice(List.of("none", "autostart", "all"))),
  RESTART_FIRST(false, new KeyType.Text()),
  RESTART_RESERVE(false, new KeyType.Whole(0, 100_000_000)),
  NOTIFY_COMMAND(false, new KeyType.Text()),
  METRICS_LISTEN(false, new KeyType.Text()),
  METRICS_NAMES(false, new KeyType.Text());

  /** In its place sanlock's lens has this, which its plugin ignores. */
  static final String OBSOLETE = "ignore_readonly_and_shared_disks";

  /** What libvirt's plugin does by itself, whichever daemon it asks: libvirt 12.8 and later. */
  static final Set<String> OF_THE_PLUGIN = Set.of("check_disk_lease_owner");

  private final boolean ofTheOriginal;

  // Records of numbers, texts and copied lists.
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
  public KeyType type() {
    return type;
  }

  static Optional<Key> of(String text) {
    return Arrays.stream(values()).filter(key -> key.text().equals(text)).findFirst();
  }
}

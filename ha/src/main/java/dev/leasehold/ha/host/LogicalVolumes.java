// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.host;

import dev.leasehold.cluster.naming.DiskFacts;
import dev.leasehold.ha.record.DiskIdentity;
import dev.leasehold.ha.record.FailoverObstacle;
import dev.leasehold.storage.Reason;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.function.Function;
import java.util.stream.Stream;

/**
 * Activates the logical volumes of a guest on this host, before a failover or a drain brings the
 * guest here (docs/guide/devices.md; docs/spec/block-storage.md). Only <i>plain</i> volumes are
 * activated: linear or striped ones, in a volume group that neither lvmlockd nor another system ID
 * guards. Activating such a volume writes nothing to the storage, so it does no harm while another
 * host has the volume active. For the same reason no volume is ever deactivated.
 *
 * <p>A volume is found by the UUID in the guest's record. The names on a command line come from LVM
 * itself, never from a record. The methods block for as long as LVM does. Thread-safe.
 *
 * @param keyOf gives the {@link DiskFacts#key} of the device at a path
 */
record LogicalVolumes(Commands lvm, Function<String, Optional<String>> keyOf) {
  /** The port to the program {@code lvm}. */
  @FunctionalInterface
  interface Commands {
    /**
     * Runs a command, and returns its output and its messages. Fails with LVM's words, or after a
     * time limit.
     */
    List<String> run(List<String> arguments) throws IOException;
  }

  /** The volumes of this host. */
  static final LogicalVolumes HOST = new LogicalVolumes(Lvm.HOST, new DiskFacts()::key);

  private static final String COLUMNS =
      "vg_uuid,lv_uuid,lv_full_name,lv_path,lv_dm_path,lv_layout,lv_role,lv_attr,vg_lock_type,vg_systemid";

  /** Sites set the flag "activation skip" so that a volume is not activated at every boot. */
  private static final List<String> ACTIVATE =
      List.of("--verbose", "--activate", "y", "--ignoreactivationskip");

  /** The most symbolic links that are followed from the path of a disk to its volume. */
  private static final int MAX_LINKS = 8;

  /** One line of {@code lvs}. The key has the form of {@link DiskIdentity#id}. */
  private record Volume(
      String key,
      String name,
      List<String> paths,
      String layout,
      String role,
      String attributes,
      String lockType,
      String systemId) {

    static Optional<Volume> parse(String line) {
      String[] it = line.strip().split("\\|", -1);
      if (it.length != COLUMNS.split(",", -1).length) {
        return Optional.empty();
      }
      String group = it[0].replace("-", "");
      String volume = it[1].replace("-", "");
      List<String> paths =
          List.of(
              it[3],
              it[4],
              it[4].replace("/dev/mapper/", "/dev/disk/by-id/dm-name-"),
              "/dev/disk/by-id/dm-uuid-LVM-" + group + volume);
      String key = DiskIdentity.LOGICAL_VOLUME + group + ":" + volume;
      return Optional.of(new Volume(key, it[2], paths, it[5], it[6], it[7], it[8], it[9]));
    }

    boolean hasLockManager() {
      return !List.of("", "none").contains(lockType);
    }

    /** Whether a path will lead to this volume once the volume is active. */
    boolean willBeAt(String path) throws IOException {
      Path next = Path.of(path).normalize();
      for (int i = 0; i < MAX_LINKS && Files.isSymbolicLink(next); i++) {
        next = next.resolveSibling(Files.readSymbolicLink(next)).normalize();
      }
      return paths.contains(next.toString());
    }
  }

  /** Says why {@link #activate} would fail. Changes nothing. */
  Optional<FailoverObstacle> obstacle(List<DiskIdentity> disks) {
    List<DiskIdentity> volumes = volumesAmong(disks);
    try {
      List<Volume> all = volumes.isEmpty() ? List.of() : list();
      for (DiskIdentity disk : volumes) {
        if (isInactive(disk)) {
          change(
              disk,
              plainVolumeOf(disk, all),
              Stream.concat(Stream.of("--test"), ACTIVATE.stream()).toList());
        } else {
          Optional<Volume> _ = toRefresh(disk, all);
        }
      }
      return Optional.empty();
    } catch (IOException e) {
      return Optional.of(FailoverObstacle.of(Reason.of(e)));
    }
  }

  /**
   * Activates the logical volumes among a guest's disks. A plain volume that is active already is
   * refreshed, because another host may have extended or moved it since this host activated it.
   *
   * @throws IOException unless each path now leads to the volume that the guest had
   */
  void activate(List<DiskIdentity> disks) throws IOException {
    List<DiskIdentity> volumes = volumesAmong(disks);
    List<Volume> all = volumes.isEmpty() ? List.of() : list();
    for (DiskIdentity disk : volumes) {
      if (isInactive(disk)) {
        change(disk, plainVolumeOf(disk, all), ACTIVATE);
      } else {
        Optional<Volume> volume = toRefresh(disk, all);
        if (volume.isPresent()) {
          change(disk, volume.get(), List.of("--refresh"));
        }
      }
      if (!keyOf.apply(disk.path()).equals(Optional.of(disk.id()))) {
        throw new IOException(
            "%s does not lead to the logical volume that the guest had (%s); check it with \"lvs -o +uuid\""
                .formatted(disk.path(), disk.id()));
      }
    }
  }

  /**
   * Like {@link #activate}, for a guest that has last run on this host. Its active volumes are as
   * it has left them, so LVM is not asked about those.
   */
  void activateOnSameHost(List<DiskIdentity> disks) throws IOException {
    activate(volumesAmong(disks).stream().filter(this::isInactive).toList());
  }

  /**
   * Returns the logical volume of an active disk, so that its mapping can be refreshed; empty if
   * lvmlockd keeps that mapping up to date. Fails unless the volume is a single linear or striped
   * one. This host may then still have the mapping from before a snapshot or a move, through which
   * the guest would damage the volume.
   */
  private Optional<Volume> toRefresh(DiskIdentity disk, List<Volume> all) throws IOException {
    Optional<Volume> volume = find(disk, all);
    if (volume.filter(Volume::hasLockManager).isPresent()) {
      return Optional.empty();
    }
    Optional<String> cause =
        volume.isPresent() ? notPlainReason(volume.get()) : Optional.of("LVM does not list it");
    if (cause.isPresent()) {
      throw new IOException(
          "%s is active on this host, but its mapping may be outdated, and Leasehold does not refresh it, because %s; deactivate it on this host, and use a linear or striped volume"
              .formatted(disk.path(), cause.get()));
    }
    return volume;
  }

  private static List<DiskIdentity> volumesAmong(List<DiskIdentity> disks) {
    return disks.stream().filter(DiskIdentity::isLogicalVolume).toList();
  }

  private boolean isInactive(DiskIdentity disk) {
    return keyOf.apply(disk.path()).isEmpty();
  }

  private List<Volume> list() throws IOException {
    // With --readonly, lvs takes no lock, and repairs no metadata that another host is changing.
    String command = "lvs --readonly --foreign --shared --noheadings --separator | --options ";
    try {
      return lvm.run(List.of((command + COLUMNS).split(" ", -1))).stream()
          .flatMap(line -> Volume.parse(line).stream())
          .toList();
    } catch (IOException e) {
      throw new IOException(
          "the logical volumes cannot be listed: " + Reason.of(e) + "; see why \"lvs\" fails", e);
    }
  }

  private static Optional<Volume> find(DiskIdentity disk, List<Volume> all) {
    return all.stream().filter(it -> it.key().equals(disk.id())).findFirst();
  }

  /** Returns the volume of an inactive disk, and fails unless this host may activate it. */
  private Volume plainVolumeOf(DiskIdentity disk, List<Volume> all) throws IOException {
    Optional<Volume> volume = find(disk, all);
    if (volume.isEmpty()) {
      throw new IOException(
          ("%s is missing on this host, and LVM does not see the volume that the guest had; connect"
                  + " its storage, and check LVM's filter and devices file")
              .formatted(disk.path()));
    }
    if (!volume.get().willBeAt(disk.path())) {
      throw new IOException(
          "%s is missing on this host, where its volume is called %s; use that name in the guest's definition"
              .formatted(disk.path(), volume.get().paths().getFirst()));
    }
    Optional<String> cause = notPlainReason(volume.get());
    if (cause.isPresent()) {
      throw new IOException(
          ("%s is not active on this host, and Leasehold does not activate it, because %s; move the"
                  + " disk to a linear or striped volume that every host may activate")
              .formatted(disk.path(), cause.get()));
    }
    return volume.get();
  }

  private Optional<String> notPlainReason(Volume volume) throws IOException {
    if (volume.hasLockManager()) {
      return Optional.of("lvmlockd manages its volume group");
    }
    if (!volume.systemId().isEmpty() && !volume.systemId().equals(ownSystemId())) {
      return Optional.of("its volume group has the foreign system ID " + volume.systemId());
    }
    if (volume.role().contains("origin")) {
      return Optional.of("it has snapshots");
    }
    if (volume.role().contains("snapshot")) {
      return Optional.of("it is a snapshot");
    }
    if (!volume.layout().matches("linear|striped|linear,striped")
        || !volume.role().equals("public")) {
      return Optional.of("its type is " + volume.layout());
    }
    // The third attribute is a capital letter while pvmove has a mirror inside the volume.
    return volume.attributes().matches("-.[a-z].*")
        ? Optional.empty()
        : Optional.of("LVM is moving or converting it");
  }

  private String ownSystemId() throws IOException {
    return lvm.run(List.of("systemid")).stream()
        .filter(line -> line.contains("system ID:"))
        .map(line -> line.replace("system ID:", "").strip())
        .findFirst()
        .orElse("");
  }

  private void change(DiskIdentity disk, Volume volume, List<String> options) throws IOException {
    List<String> command = new ArrayList<>(List.of("lvchange"));
    command.addAll(options);
    command.addAll(List.of("--", volume.name()));
    List<String> output;
    try {
      output = lvm.run(command);
    } catch (IOException e) {
      throw new IOException(
          "%s cannot be activated on this host: %s; see why \"lvm %s\" fails"
              .formatted(disk.path(), Reason.of(e), String.join(" ", command)),
          e);
    }
    // If volume_list forbids a volume, lvchange reports success, and says why only with --verbose.
    if (output.stream().anyMatch(line -> line.contains("does not pass activation filter"))) {
      throw new IOException(
          "%s is not active on this host, and volume_list in lvm.conf forbids its activation; add %s to that list"
              .formatted(disk.path(), volume.name()));
    }
  }
}

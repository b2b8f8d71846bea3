// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.guests.failover;

import dev.leasehold.cluster.config.ConfigFiles;
import dev.leasehold.cluster.state.DamagedRecordException;
import dev.leasehold.cluster.state.Fields;
import dev.leasehold.cluster.state.StoredTime;
import dev.leasehold.guests.domain.DomainXml;
import dev.leasehold.guests.domain.Hardware;
import dev.leasehold.guests.domain.LibvirtFiles;
import java.nio.charset.StandardCharsets;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.Optional;

/**
 * What the cluster knows of the persistent definition of a guest. libvirt keeps a definition and
 * its autostart setting on each host separately, so neither would follow a guest without this
 * record.
 *
 * @param autostart whether the guest has autostart enabled, on whichever host that was done
 * @param hasAutostartThere whether libvirt had autostart enabled on the host of the recorded run
 * @param hardware the newest hardware that the guest was given
 * @param edited when an administrator last changed that hardware; the epoch if no host has seen a
 *     change
 * @param unplugged the disks that were detached with {@code --live} alone. The guest runs without
 *     them, but gets them back at its next start, and no other image has replaced them
 */
public record Definition(
    boolean autostart,
    boolean hasAutostartThere,
    Hardware hardware,
    Instant edited,
    List<String> unplugged) {
  /** What is known of a guest that has no record. */
  public static final Definition UNKNOWN =
      new Definition(false, false, Hardware.UNKNOWN, Instant.EPOCH, List.of());

  /** Copies the list. */
  public Definition {
    unplugged = List.copyOf(unplugged);
  }

  /**
   * The persistent definition of a guest on this host.
   *
   * @param xml the text of the definition
   * @param written when libvirt last wrote its file
   */
  public record Local(String xml, Instant written) {
    /** Reads the definition of the named guest; empty if the guest has none on this host. */
    public static Optional<Local> of(String name) {
      return LibvirtFiles.written(GuestFiles.DEFINITIONS, name)
          .flatMap(
              written ->
                  LibvirtFiles.read(GuestFiles.DEFINITIONS, name)
                      .map(xml -> new Local(xml, written)));
    }

    Hardware hardware() {
      return Hardware.of(xml);
    }
  }

  /**
   * Returns the definition for the guest's next record, given its persistent definition on this
   * host.
   *
   * <p>The definitions on two hosts may have differed from the beginning, as when a standby host
   * gives the guest less memory. That does not count as an edit. Only a definition that was written
   * after the recorded run began counts.
   *
   * @param hasAutostartHere whether libvirt has autostart enabled on this host
   * @param stays whether the recorded run was on this host, too
   * @param arrived when the guest came to the host of the recorded run
   */
  public Definition next(
      Optional<Local> local, boolean hasAutostartHere, boolean stays, Instant arrived) {
    boolean wasDisabled = stays && hasAutostartThere && local.isPresent();
    boolean enabled = hasAutostartHere || (autostart && !wasDisabled);
    if (local.isEmpty() || isOlder(local.get()) || local.get().hardware().equals(hardware)) {
      return new Definition(enabled, hasAutostartHere, hardware, edited, unplugged);
    }
    Local here = local.get();
    boolean isEdit = !hardware.equals(Hardware.UNKNOWN) && here.written().isAfter(arrived);
    return new Definition(
        enabled, hasAutostartHere, here.hardware(), isEdit ? here.written() : edited, unplugged);
  }

  /**
   * Returns this definition with the disks that are {@link #unplugged} from now on. A snapshot or a
   * block job puts another image into the drive of a disk, whereas a detach removes the drive.
   *
   * @param had the disks of the guest's last record
   * @param running the XML of the running guest
   */
  public Definition afterUnplugging(List<String> had, Optional<Local> local, String running) {
    if (local.isEmpty()) {
      return this;
    }
    Map<String, String> defined = drivesIn(local.get().xml());
    Map<String, String> live = drivesIn(running);
    return withUnplugged(
        defined.keySet().stream()
            .filter(
                drive ->
                    unplugged.contains(defined.get(drive))
                        || (had.contains(defined.get(drive)) && !live.containsKey(drive)))
            .map(defined::get)
            .filter(disk -> !live.containsValue(disk))
            .toList());
  }

  private static Map<String, String> drivesIn(String xml) {
    return DomainXml.parse(xml.getBytes(StandardCharsets.UTF_8))
        .map(it -> it.pathsByDrive(ConfigFiles.RUNNING_GUESTS))
        .orElse(Map.of());
  }

  Definition withUnplugged(List<String> disks) {
    return new Definition(autostart, hasAutostartThere, hardware, edited, disks);
  }

  /** Whether a definition lacks a change of the hardware that was made on another host. */
  public boolean isOlder(Local local) {
    return local.written().isBefore(edited) && !local.hardware().equals(hardware);
  }

  void putInto(Fields fields) {
    fields
        .put("autostart", autostart)
        .put("marked", hasAutostartThere)
        .putAll("hardware", hardware.parts())
        .put("edited", edited)
        .putAll("unplugged", unplugged);
  }

  static Definition of(Fields fields) throws DamagedRecordException {
    boolean autostart = fields.get("autostart", Boolean::parseBoolean);
    return new Definition(
        autostart,
        fields.find("marked", Boolean::parseBoolean).orElse(autostart),
        new Hardware(fields.all("hardware")),
        fields.find("edited", StoredTime::parse).orElse(Instant.EPOCH),
        fields.all("unplugged"));
  }
}

// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.record;

import dev.leasehold.cluster.state.DamagedRecordException;
import dev.leasehold.cluster.state.Fields;
import dev.leasehold.cluster.state.StoredTime;
import dev.leasehold.libvirt.domain.Hardware;
import java.time.Instant;
import java.util.List;
import java.util.Optional;

/**
 * What the cluster knows of the persistent definition of a guest. libvirt keeps a definition and
 * its autostart setting on each host separately, so neither would follow a guest without this
 * record.
 *
 * @param autostart whether the guest has autostart enabled, on whichever host that was done
 * @param hasAutostartThere whether libvirt had autostart enabled on the host of the recorded run
 * @param presence whether that host has a definition of the guest
 * @param definedOn the machine on which the guest last ran with a definition; empty if there is
 *     none
 * @param deleted since when the guest has been stopped without a definition on that machine
 * @param hardware the newest hardware that the guest was given
 * @param written when the first definition with that hardware was written. A definition with other
 *     hardware is outdated if it is older than this
 * @param edited when an administrator last changed that hardware; the epoch if no host has seen a
 *     change
 * @param unplugged the disks that were detached with {@code --live} alone. The guest runs without
 *     them, but gets them back at its next start, and no other image has replaced them
 */
public record Definition(
    boolean autostart,
    boolean hasAutostartThere,
    Presence presence,
    String definedOn,
    Optional<Instant> deleted,
    Hardware hardware,
    Instant written,
    Instant edited,
    List<String> unplugged,
    Leftovers leftovers) {

  /** What is known of a guest that has no record. */
  public static final Definition UNKNOWN =
      new Definition(
          false,
          false,
          Presence.TRANSIENT,
          "",
          Optional.empty(),
          Hardware.UNKNOWN,
          Instant.EPOCH,
          Instant.EPOCH,
          List.of(),
          Leftovers.NONE);

  /** Copies the list. */
  public Definition {
    unplugged = List.copyOf(unplugged);
  }

  /** Whether the host of a guest's recorded run has a persistent definition of it. */
  public enum Presence {
    /** The host has a definition. */
    DEFINED,

    /** The guest came to the host without a definition, so another host may have one. */
    TRANSIENT,

    /** An administrator has removed the definition from the host. */
    UNDEFINED
  }

  /**
   * The persistent definition of a guest on this host.
   *
   * @param name the guest's name in it
   * @param xml its text
   * @param disks its disks that only this guest writes to
   * @param written when libvirt last wrote its file
   */
  public record Local(
      String name, String xml, List<String> disks, Instant written, boolean hasAutostart) {
    /** Parses the hardware of the definition. */
    public Hardware hardware() {
      return Hardware.of(xml);
    }
  }

  /**
   * Returns the definition for the guest's next record, given its persistent definition on this
   * host.
   *
   * <p>Other hardware counts as an administrator's edit only if the definition was written after
   * the recorded run began. A standby host may have had a definition with less memory for a long
   * time, and that is no edit, even if it is newer than the definition on the guest's usual host.
   *
   * @param machine this host
   * @param stays whether the recorded run was on this host, too
   * @param arrived when the guest came to the host of the recorded run
   */
  public Definition next(Optional<Local> local, String machine, boolean stays, Instant arrived) {
    if (local.isEmpty()) {
      boolean wasHere = stays && presence != Presence.TRANSIENT;
      return new Definition(
          autostart,
          false,
          wasHere ? Presence.UNDEFINED : Presence.TRANSIENT,
          definedOn,
          Optional.empty(),
          hardware,
          written,
          edited,
          unplugged,
          leftovers.livingOn(machine, local));
    }
    Local here = local.get();
    Hardware next = isOlder(here) ? hardware : here.hardware();
    boolean isFirst = hardware.equals(Hardware.UNKNOWN);
    boolean isEdit = !isFirst && !next.equals(hardware) && here.written().isAfter(arrived);
    return new Definition(
        here.hasAutostart() || (autostart && !(stays && hasAutostartThere)),
        here.hasAutostart(),
        Presence.DEFINED,
        machine,
        Optional.empty(),
        next,
        isFirst || isEdit ? here.written() : written,
        isEdit ? here.written() : edited,
        unplugged,
        leftovers.livingOn(machine, local));
  }

  /** Returns this definition for a guest that has been stopped and undefined since a time. */
  public Definition deletedSince(Instant time) {
    return with(presence, Optional.of(time), unplugged, leftovers);
  }

  /**
   * Returns this definition for a guest that is not deleted, because it is defined again.
   *
   * @param there whether the new definition is on the host of the recorded run
   */
  public Definition present(boolean there) {
    return deleted.isEmpty()
        ? this
        : with(there ? Presence.DEFINED : presence, Optional.empty(), unplugged, leftovers);
  }

  /** Returns this definition with other {@link #unplugged} disks. */
  public Definition withUnplugged(List<String> disks) {
    return with(presence, deleted, disks, leftovers);
  }

  /** Returns this definition with other {@link #leftovers}. */
  public Definition with(Leftovers next) {
    return with(presence, deleted, unplugged, next);
  }

  private Definition with(
      Presence presence, Optional<Instant> deleted, List<String> unplugged, Leftovers leftovers) {
    return new Definition(
        autostart,
        hasAutostartThere,
        presence,
        definedOn,
        deleted,
        hardware,
        written,
        edited,
        unplugged,
        leftovers);
  }

  /** Whether a definition lacks a change of the hardware that was made on another host. */
  public boolean isOlder(Local local) {
    return local.written().isBefore(written) && !local.hardware().equals(hardware);
  }

  void putInto(Fields fields) {
    fields
        .put("autostart", autostart)
        .put("marked", hasAutostartThere)
        .put("presence", presence)
        .put("home", definedOn) // This key is not about a Home.
        .putAll("deleted", deleted.stream().toList())
        .putAll("hardware", hardware.parts())
        .put("defined", written)
        .put("edited", edited)
        .putAll("unplugged", unplugged);
    leftovers.putInto(fields);
  }

  /**
   * Reads a definition. The fields that 0.5.0 did not write have defaults, because an upgrade does
   * not rewrite the record of a stopped guest.
   */
  static Definition of(Fields fields) throws DamagedRecordException {
    Hardware hardware = new Hardware(fields.all("hardware"));
    Instant edited = fields.get("edited", StoredTime::parse);
    return new Definition(
        fields.get("autostart", Boolean::parseBoolean),
        fields.get("marked", Boolean::parseBoolean),
        fields
            .find("presence", Presence::valueOf)
            .orElse(hardware.equals(Hardware.UNKNOWN) ? Presence.TRANSIENT : Presence.DEFINED),
        fields.find("home").orElse(""),
        fields.find("deleted", StoredTime::parse),
        hardware,
        fields.find("defined", StoredTime::parse).orElse(edited),
        edited,
        fields.all("unplugged"),
        Leftovers.of(fields));
  }
}

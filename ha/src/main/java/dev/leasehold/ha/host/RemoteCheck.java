// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.host;

import dev.leasehold.ha.record.FailoverObstacle;
import dev.leasehold.libvirt.client.LibvirtException;
import dev.leasehold.libvirt.client.Virsh;
import dev.leasehold.libvirt.domain.HostNeeds;
import dev.leasehold.libvirt.domain.HostNeeds.Need;
import java.util.Optional;
import java.util.Set;
import java.util.function.LongSupplier;

/**
 * Asks the libvirt of another host whether it can start a guest. This is for a guest without a
 * record, which that host has not checked itself ({@link StartCheck}), before a cold move. So each
 * finding is a veto, and so is a need about which libvirt cannot be asked. Blocks while that
 * libvirt does. Not thread-safe.
 */
public final class RemoteCheck {
  /** The files that a definition may name and that every host has. */
  private static final Set<String> ON_EVERY_HOST = Set.of("/dev/random", "/dev/urandom");

  private final Virsh libvirt;
  private final Hypervisor hypervisor;

  /**
   * Prepares the checks against one host.
   *
   * @param nanos a clock that never jumps
   */
  public RemoteCheck(Virsh libvirt, LongSupplier nanos) {
    this.libvirt = libvirt;
    this.hypervisor = new Hypervisor(libvirt, nanos);
  }

  /** Says why the host might not start a guest with this definition. Its disks are not checked. */
  public Optional<String> obstacle(String xml) {
    Optional<HostNeeds> needs = HostNeeds.parse(xml);
    if (needs.isEmpty()) {
      return Optional.of("its definition cannot be read");
    }
    try {
      libvirt.ping();
      for (Need need : needs.get().needs()) {
        Optional<String> unmet = unmet(need, needs.get());
        if (unmet.isPresent()) {
          return unmet;
        }
      }
      return hypervisor
          .lacks(needs.get().emulation())
          .or(() -> hypervisor.refuses(needs.get().hardware()))
          .map(FailoverObstacle::message);
    } catch (LibvirtException e) {
      return Optional.of(e.message());
    }
  }

  private Optional<String> unmet(Need need, HostNeeds all) throws LibvirtException {
    String name = need.name();
    return switch (need.kind()) {
      case NETWORK ->
          libvirt.activeNetworks().contains(name)
              ? Optional.empty()
              : Optional.of("network " + name + " is not active");
      case INTERFACE ->
          libvirt.knowsInterface(name)
              ? Optional.empty()
              : Optional.of("libvirt does not list the network interface " + name);
      case SECRET -> hypervisor.lacksSecret(name).map(FailoverObstacle::message);
      case POOL -> hypervisor.lacksPool(name).map(FailoverObstacle::message);
      case FILE ->
          name.equals(all.emulation().emulator()) || ON_EVERY_HOST.contains(name)
              ? Optional.empty()
              : unknown("the file " + name);
      case DIRECTORY -> unknown("the directory " + name);
      case FILTER -> unknown("the network filter " + name);
      case PROGRAM -> unknown("the program " + name);
      case PORT -> unknown("port " + name + " for its display");
      case PROCESSOR -> unknown("processor " + name);
      case NUMA_NODE -> unknown("NUMA node " + name);
    };
  }

  private static Optional<String> unknown(String what) {
    return Optional.of(
        "the guest needs %s, which Leasehold cannot check for a guest without a record; move the guest by hand"
            .formatted(what));
  }
}

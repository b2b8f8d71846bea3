// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.client;

import dev.leasehold.libvirt.domain.DomainCapabilities;
import dev.leasehold.libvirt.domain.HostNeeds.Emulation;
import java.util.List;
import java.util.Optional;
import java.util.Set;

/**
 * The part of {@link Libvirt} that says what a host could give to a guest
 * (docs/spec/libvirt-capabilities.md). These calls change nothing.
 */
public interface Capabilities {
  /** Returns the limits of an emulator and a machine type; refused if the host lacks either. */
  DomainCapabilities limits(Emulation guest) throws LibvirtException;

  /** Whether the host has all features of a guest's CPU; refused if it cannot compare that CPU. */
  boolean hasCpu(Emulation guest) throws LibvirtException;

  /** Returns the features of a CPU model of x86_64; refused if libvirt does not know the model. */
  List<String> featuresOf(String model) throws LibvirtException;

  /**
   * Says why libvirt would not accept a definition; empty if it would.
   *
   * @param hardware a {@code <domain>} without a name and a UUID
   */
  Optional<String> objectionTo(String hardware) throws LibvirtException;

  /** Returns the UUID and the usage of each secret. */
  Set<String> secrets() throws LibvirtException;

  /** Returns the names of the active storage pools. */
  Set<String> activePools() throws LibvirtException;
}

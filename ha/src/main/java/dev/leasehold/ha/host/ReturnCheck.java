// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.host;

import dev.leasehold.ha.record.FailoverObstacle;
import dev.leasehold.libvirt.client.LibvirtException;
import dev.leasehold.libvirt.client.Virsh;
import dev.leasehold.libvirt.domain.DomainXml;
import dev.leasehold.libvirt.domain.HostNeeds;
import java.util.HashMap;
import java.util.Map;
import java.util.Optional;
import java.util.UUID;
import java.util.function.LongSupplier;

/**
 * Finds out whether this host would take a guest back from a host with another version of libvirt
 * or QEMU, which may add to the guest's definition. Blocks while either libvirt does. Not
 * thread-safe.
 */
public final class ReturnCheck {
  private final Virsh here;
  private final Hypervisor hypervisor;
  private final Map<String, Boolean> differsByUri = new HashMap<>();

  /**
   * Creates the check, without calling libvirt.
   *
   * @param nanos a clock that never jumps
   */
  public ReturnCheck(Virsh here, LongSupplier nanos) {
    this.here = here;
    this.hypervisor = new Hypervisor(here, nanos);
  }

  /** Says why a guest that runs here could not come back from the libvirt at a URI. */
  public synchronized Optional<String> obstacle(UUID guest, String uri) {
    Virsh there = Virsh.at(uri);
    try {
      if (!differsByUri.containsKey(uri)) {
        differsByUri.put(uri, false); // A libvirt that does not answer is asked only once.
        differsByUri.put(uri, !here.versions().equals(there.versions()));
      }
      Optional<HostNeeds> now =
          differsByUri.getOrDefault(uri, false)
              ? HostNeeds.parse(here.migratableXml(guest))
              : Optional.empty();
      if (now.isEmpty()) {
        return Optional.empty();
      }
      return HostNeeds.parse(DomainXml.withoutImpliedParts(there.completed(now.get().hardware())))
          .flatMap(it -> hypervisor.refuses(it.hardware()))
          .filter(it -> !it.equals(FailoverObstacle.LIBVIRT_UNRESPONSIVE))
          .map(FailoverObstacle::message);
    } catch (LibvirtException e) {
      return Optional.empty(); // The result is only a warning, and the move reports such a fault.
    }
  }
}

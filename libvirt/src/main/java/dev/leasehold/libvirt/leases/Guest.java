// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.leases;

import java.util.UUID;

/**
 * A guest as libvirt registers it.
 *
 * @param uuid the guest's UUID
 * @param name the guest's name
 * @param pid the id of its QEMU process
 */
public record Guest(UUID uuid, String name, int pid) {
  @Override
  public String toString() {
    return "guest " + name + " (pid " + pid + ")";
  }
}

// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.leases;

import dev.leasehold.ondisk.ShellWord;

/**
 * Words each advice to end the QEMU of a guest that may run on another host. On {@code virsh
 * destroy} such an old copy writes to its images once more. After that command and after {@code
 * kill -9}, libvirt gives the images of the running guest to root.
 */
public final class OldCopy {
  private OldCopy() {}

  /** Returns the command that ends the paused copy of a guest on the host where it is typed. */
  public static String command(String guest) {
    return "leasehold guests %s --end-copy".formatted(ShellWord.of(guest));
  }

  /** Says how to end a copy without a loss if libvirt refuses {@link #command}. */
  public static String lastResort(Guest copy) {
    return ("If libvirt keeps refusing, suspend the guest on the host where it runs, and run on the"
            + " host of the copy: kill -9 %d. libvirt then gives the guest's images to root."
            + " Wait until \"leasehold status\" shows a chown for them, run it, and only then"
            + " resume the guest")
        .formatted(copy.pid());
  }
}

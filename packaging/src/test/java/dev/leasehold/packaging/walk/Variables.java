// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.packaging.walk;

import java.util.Set;
import java.util.TreeSet;

/**
 * The model of a guest's UEFI variables: a rising pattern in the first byte of its variable store.
 * The firmware is SeaBIOS in a flash chip, which boots at once and never touches that store.
 *
 * <p>The pattern is read and written through the emulated chip, as a guest would do it. A write to
 * the file alone would be undone by the next migration, which carries the chip's content along.
 */
final class Variables {
  /** The store of 128 KiB lies below the firmware of 256 KiB, which ends at 4 GiB. */
  private static final String ADDRESS = "0xfffa0000";

  private final Guest guest;

  /**
   * The patterns that the guest may have: the last one, unless a revert or a fault has undone it.
   */
  private final Set<Integer> allowed = new TreeSet<>(Set.of(0));

  private int lastPattern;

  Variables(Guest guest) {
    this.guest = guest;
  }

  /** The elements for {@code <os>} in the guest's definition. */
  String xml() {
    return """
    <loader readonly='yes' type='pflash' format='raw'>/usr/share/OVMF/walk-code.fd</loader>
    <nvram template='/usr/share/OVMF/walk-vars.fd' format='raw'>%s</nvram>\
    """
        .formatted(file());
  }

  /** The file that each host has of the store. */
  String file() {
    return "/var/lib/libvirt/qemu/nvram/%s_VARS.fd".formatted(guest.name);
  }

  /** Fails unless the guest's QEMU on a host has the last pattern. */
  void assertNewest(Host where) {
    String dump = guest.monitor(where, "xp /1ub " + ADDRESS);
    int pattern = Integer.parseInt(dump.substring(dump.lastIndexOf(':') + 1).strip());
    if (!allowed.contains(pattern)) {
      throw new Finding(
          "the UEFI variables on %s have the pattern %d, and not %s"
              .formatted(where, pattern, allowed));
    }
  }

  /** Checks the pattern of a running guest, and lets its QEMU write the next one. */
  void writeNext(Host where) {
    assertNewest(where);
    String socket = "/var/lib/libvirt/qemu/%s.qtest".formatted(guest.name);
    if (!guest.monitor(where, "info chardev").contains(socket)) {
      guest.monitor(where, "chardev-add socket,id=qtest,server=on,wait=off,path=" + socket);
      guest.monitor(where, "object_add qtest,id=qtest,chardev=qtest,log=none");
    }
    allowed.add(++lastPattern); // A fault may strike before the write or after it.
    where.shell("/usr/local/lib/walk/write-flash %s %s %d".formatted(socket, ADDRESS, lastPattern));
    allowed.retainAll(Set.of(lastPattern));
    assertNewest(where);
  }

  /** Returns the patterns that the guest may have now. */
  Set<Integer> patterns() {
    return Set.copyOf(allowed);
  }

  /** Accepts earlier patterns too, until the next one is written. */
  void allow(Set<Integer> earlier) {
    allowed.addAll(earlier);
  }
}

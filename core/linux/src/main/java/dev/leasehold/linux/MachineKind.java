// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.linux;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/**
 * Tells a physical machine from a virtual machine, which a hypervisor may pause or start twice. In
 * doubt a machine counts as virtual, which is safe and only makes some waits longer.
 *
 * <p>An x86 processor reports whether it runs under a hypervisor. Any other machine is physical if
 * it can run guests with KVM, its firmware describes it, and nothing in that description names a
 * hypervisor.
 *
 * @param root the directory that has {@code proc} and {@code sys}
 */
record MachineKind(Path root) {
  private static final String DEVICE_TREE = "sys/firmware/devicetree/base/";

  /** The files and nodes that only a hypervisor provides. */
  private static final List<String> OF_HYPERVISOR =
      List.of(
          "sys/hypervisor/type", DEVICE_TREE + "hypervisor", DEVICE_TREE + "ibm,partition-name");

  /** The files in which the firmware names the machine. */
  private static final List<String> NAMES =
      List.of(
          DEVICE_TREE + "compatible",
          DEVICE_TREE + "model",
          "sys/class/dmi/id/sys_vendor",
          "sys/class/dmi/id/product_name",
          "sys/class/dmi/id/bios_vendor");

  private static final Pattern VIRTUAL_NAME =
      Pattern.compile(
          "virt|qemu|kvm|xen|vmware|parallels|bhyve|hyper|pseries|openstack|cloud|amazon|google",
          Pattern.CASE_INSENSITIVE);

  /** In the SMBIOS record of the BIOS, the byte and the bit that mark a virtual machine. */
  private static final int SMBIOS_EXTENSION = 0x13;

  private static final int SMBIOS_VIRTUAL = 0x10;

  boolean mayBeVirtual() {
    try (Stream<String> lines = Files.lines(root.resolve("proc/cpuinfo"))) {
      Optional<String> flags = lines.filter(line -> line.startsWith("flags")).findFirst();
      return flags.isPresent() ? (flags.get() + " ").contains(" hypervisor ") : !isPhysical();
    } catch (IOException | UncheckedIOException e) {
      return true;
    }
  }

  private boolean isPhysical() throws IOException {
    if (!has("sys/class/misc/kvm") || OF_HYPERVISOR.stream().anyMatch(this::has)) {
      return false;
    }
    for (String name : NAMES) {
      if (has(name)
          && VIRTUAL_NAME
              .matcher(Files.readString(root.resolve(name), StandardCharsets.ISO_8859_1))
              .find()) {
        return false;
      }
    }
    if (!has("sys/class/dmi/id")) {
      return has(DEVICE_TREE + "compatible");
    }
    // The names may have been copied from the hypervisor's own machine. Only root can read this.
    byte[] bios = Files.readAllBytes(root.resolve("sys/firmware/dmi/entries/0-0/raw"));
    return bios.length > SMBIOS_EXTENSION
        && Byte.toUnsignedInt(bios[1]) > SMBIOS_EXTENSION // the record's length without its strings
        && (bios[SMBIOS_EXTENSION] & SMBIOS_VIRTUAL) == 0;
  }

  private boolean has(String name) {
    return Files.exists(root.resolve(name));
  }
}

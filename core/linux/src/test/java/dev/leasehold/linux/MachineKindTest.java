// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.linux;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class MachineKindTest {
  private static final String COMPATIBLE = "sys/firmware/devicetree/base/compatible";

  @TempDir Path root;

  private void write(String name, String content) throws IOException {
    Files.createDirectories(root.resolve(name).getParent());
    Files.writeString(root.resolve(name), content);
  }

  private boolean mayBeVirtual() {
    return new MachineKind(root).mayBeVirtual();
  }

  private void armWithKvm() throws IOException {
    write("proc/cpuinfo", "processor\t: 0\nFeatures\t: fp asimd\n");
    write("sys/class/misc/kvm/dev", "10:232\n");
  }

  private void bios(char extension) throws IOException {
    write(
        "sys/firmware/dmi/entries/0-0/raw",
        "\0\032" + "\0".repeat(17) + extension + "\0".repeat(6));
  }

  @Test
  void anX86ProcessorTells() throws IOException {
    assertThat(mayBeVirtual()).as("not known").isTrue();
    write("proc/cpuinfo", "processor\t: 0\nflags\t\t: fpu vme hypervisor lahf_lm\n");
    assertThat(mayBeVirtual()).isTrue();
    write("proc/cpuinfo", "processor\t: 0\nflags\t\t: fpu vme lahf_lm\n");
    assertThat(mayBeVirtual()).isFalse();
  }

  @Test
  void anArmServerIsPhysicalIfItsBiosSaysSo() throws IOException {
    armWithKvm();
    assertThat(mayBeVirtual()).as("no firmware describes it").isTrue();
    write("sys/class/dmi/id/sys_vendor", "GIGABYTE\n");
    assertThat(mayBeVirtual()).as("the BIOS cannot be read").isTrue();
    bios((char) 0x1C);
    assertThat(mayBeVirtual()).isTrue();
    bios((char) 0x0C);
    assertThat(mayBeVirtual()).isFalse();
    write("sys/class/dmi/id/product_name", "KVM Virtual Machine\n");
    assertThat(mayBeVirtual()).isTrue();
  }

  @Test
  void aBoardWithoutKvmMayBeEmulated() throws IOException {
    write("proc/cpuinfo", "processor\t: 0\nFeatures\t: fp asimd\n");
    write(COMPATIBLE, "raspberrypi,4-model-b\0brcm,bcm2711\0");
    assertThat(mayBeVirtual()).isTrue();
  }

  @ParameterizedTest
  @CsvSource(
      delimiter = '|',
      value = {
        "sys/hypervisor/type | xen",
        "sys/firmware/devicetree/base/hypervisor/compatible | any",
        "sys/firmware/devicetree/base/ibm,partition-name | lpar1",
        COMPATIBLE + " | linux,dummy-virt"
      })
  void oneSignOfAHypervisorIsEnough(String file, String content) throws IOException {
    armWithKvm();
    write(COMPATIBLE, "raspberrypi,4-model-b\0brcm,bcm2711\0");
    assertThat(mayBeVirtual()).isFalse();
    write(file, content);
    assertThat(mayBeVirtual()).isTrue();
  }
}

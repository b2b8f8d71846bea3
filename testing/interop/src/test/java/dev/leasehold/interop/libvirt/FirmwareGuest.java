// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.interop.libvirt;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.testkit.Needs;
import java.io.IOException;
import java.nio.file.Files;
import java.util.UUID;
import java.util.concurrent.atomic.AtomicReference;

/**
 * A guest that writes a rising number to its UEFI variables and to its TPM, through the emulated
 * devices. Its firmware is SeaBIOS in a flash chip, which boots far faster than OVMF, starts the
 * TPM, and never touches the variable store. Not thread-safe.
 */
final class FirmwareGuest {
  private static final String FIRMWARE = "/usr/share/seabios/bios-256k.bin";
  private static final String TEMPLATE = "/var/lib/libvirt/empty_VARS.fd";
  private static final int STORE_BYTES = 128 << 10;

  /** The variable store lies below the firmware of 256 KiB, which ends at 4 GiB. */
  private static final long STORE_ADDRESS = (4L << 30) - (256 << 10) - STORE_BYTES;

  // The commands of the flash chip (Intel's command set of the Common Flash Interface).
  private static final int PROGRAM = 0x10;
  private static final int READ_ARRAY = 0xff;

  private static final int TPM_SLOT = 1;

  private static final String DEFINITION =
      """
      <domain type='qemu'><name>%s</name><uuid>%s</uuid><memory unit='MiB'>16</memory>
        <os><type arch='x86_64' machine='pc'>hvm</type>
          <loader readonly='yes' type='pflash'>%s</loader>
          <nvram template='%s'>/var/lib/libvirt/qemu/nvram/%1$s_VARS.fd</nvram></os>
        <features><acpi/></features>
        <devices>
          <disk type='file'><driver type='raw' cache='none'/><source file='%s'/><target dev='vda'/></disk>
          <tpm model='tpm-crb'><backend type='emulator' version='2.0'/></tpm>
          <controller type='usb' model='none'/><memballoon model='none'/>
        </devices>
      </domain>
      """;

  private final HaCluster cluster;
  private final LibvirtLab lab;
  private final String name;
  private final String disk;
  private int written;

  /** The numbers that a guest finds in its UEFI variables and in its TPM. */
  record Numbers(int variables, int tpm) {}

  /** Skips the test unless all that such a guest needs is installed. */
  static void require() {
    LibvirtLab.require("swtpm", "swtpm_setup");
    Needs.file(FIRMWARE, "seabios");
  }

  /** Makes the guest's disk, and defines the guest nowhere. */
  FirmwareGuest(HaCluster cluster, String name) throws IOException {
    this.cluster = cluster;
    this.lab = cluster.lab();
    this.name = name;
    this.disk = lab.disk(name + ".raw");
    for (String host : cluster.hosts()) {
      Files.write(lab.file(host, TEMPLATE), new byte[STORE_BYTES]);
    }
  }

  String name() {
    return name;
  }

  private UUID uuid() {
    return UUID.nameUUIDFromBytes(name.getBytes(UTF_8));
  }

  /** Returns the path of the file with the TPM's state. */
  String tpmState() {
    return "/var/lib/libvirt/swtpm/%s/tpm2/tpm2-00.permall".formatted(uuid());
  }

  void defineOn(String host) {
    String xml = DEFINITION.formatted(name, uuid(), FIRMWARE, TEMPLATE, disk);
    lab.sh(host, "virsh define /dev/stdin <<END\n" + xml + "END");
  }

  /** Starts the guest, and waits until it has booted. */
  void startOn(String host, String... options) {
    tryStartOn(host, options).succeeded();
    lab.run("wait-boot", host, name).succeeded();
  }

  /**
   * Tries to start the guest, again and again while its last host still has the disk's lease. The
   * guest is defined again if this host has put it aside while it ran elsewhere.
   */
  LibvirtLab.Result tryStartOn(String host, String... options) {
    String command = "start " + name + " " + String.join(" ", options);
    AtomicReference<LibvirtLab.Result> last = new AtomicReference<>();
    cluster.await(
        host,
        "a free lease for guest " + name,
        () -> {
          last.set(lab.virsh(host, command));
          String said = last.get().output();
          if (said.contains("failed to get domain") || said.contains("is just being removed")) {
            defineOn(host);
            return false;
          }
          return !said.contains("resource busy");
        });
    return last.get();
  }

  /** Destroys the guest, and waits until all hosts have read the record of its end. */
  void stopOn(String host) {
    lab.destroy(host, name);
    cluster.awaitState(name, "stopped");
  }

  /** Writes the next number, beginning with 1, to the TPM and to the variables. */
  void writeOn(String host) throws IOException {
    written++;
    try (GuestTpm tpm = GuestTpm.of(lab, host, name)) {
      if (written == 1) {
        tpm.store(TPM_SLOT, "1");
      } else {
        tpm.replace(TPM_SLOT, Integer.toString(written));
      }
    }
    try (Qtest qemu = Qtest.of(lab, host, name)) {
      for (int value : new int[] {PROGRAM, written, READ_ARRAY}) {
        qemu.ask("writeb 0x%x %d".formatted(STORE_ADDRESS, value));
      }
    }
  }

  /** Returns the last number that the guest has written. */
  int written() {
    return written;
  }

  /** Reads both numbers, and fails if the guest has an empty TPM. */
  Numbers readOn(String host) throws IOException {
    int variables;
    try (Qtest qemu = Qtest.of(lab, host, name)) {
      variables = Integer.decode(qemu.ask("readb 0x%x".formatted(STORE_ADDRESS)));
    }
    try (GuestTpm tpm = GuestTpm.of(lab, host, name)) {
      return new Numbers(variables, Integer.parseInt(tpm.read(TPM_SLOT)));
    }
  }

  /** Fails unless the guest finds the last number in its variables and in its TPM. */
  void assertNewestOn(String host) throws IOException {
    assertThat(readOn(host))
        .as("the firmware state of guest %s on host %s", name, host)
        .isEqualTo(new Numbers(written, written));
  }
}

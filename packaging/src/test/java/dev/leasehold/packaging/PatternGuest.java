// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.packaging;

import static org.assertj.core.api.Assertions.assertThat;

import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.util.ArrayList;
import java.util.HexFormat;
import java.util.List;
import java.util.UUID;

/**
 * A guest of a {@link HostPair} with one qcow2 disk. Its QEMU writes numbered patterns to the disk
 * on request, and the test later checks that the image has all of them.
 */
final class PatternGuest {
  /** The qcow2 option of virt-install. A QEMU that opens such an image in use "repairs" it. */
  static final String LAZY_REFCOUNTS = "lazy_refcounts=on";

  /** The default of {@code qemu-img create}. */
  static final String PLAIN = "lazy_refcounts=off";

  /**
   * A boot sector that enables the ACPI power button, sleeps until it is pressed, and powers off:
   * {@code outw 0x100 -> 0x602; sti; L: hlt; inw 0x600; test ah,1; jz L; outw 0x2000 -> 0x604}.
   */
  private static final String BOOT_CODE = "ba0206b80001effbf4ba0006edf6c40174f6ba0406b80020efebed";

  /** Patterns lie so far apart that each of them needs a new L2 table in the image. */
  private static final int MIB_BETWEEN_PATTERNS = 600;

  private static final String DEFINITION =
      """
      <domain type='qemu'><name>%s</name><uuid>%s</uuid><memory unit='MiB'>32</memory>
      <os><type arch='x86_64' machine='pc'>hvm</type></os><features><acpi/></features>
      <devices><controller type='usb' model='none'/><memballoon model='none'/>
      <disk type='file'><driver type='qcow2' cache='none'/><source file='%s'/>
      <target dev='vda' bus='virtio'/>%s</disk></devices></domain>
      """;

  private final String name;
  private final String image;
  private final List<Integer> flushedPatterns = new ArrayList<>();

  PatternGuest(String name, String image) {
    this.name = name;
    this.image = image;
  }

  /** Creates a shared image with these qcow2 options, and defines the guest on both hosts. */
  static PatternGuest onBothHosts(HostPair hosts, String name, String options) throws Exception {
    PatternGuest guest = new PatternGuest(name, HostPair.IMAGES + "/" + name + ".qcow2");
    Files.write(
        hosts.directory().resolve("share/boot-sector"),
        HexFormat.of().parseHex(BOOT_CODE + "00".repeat(510 - BOOT_CODE.length() / 2) + "55aa"));
    hosts.kvm1().ok("qemu-img create -f qcow2 -o %s %s 40G".formatted(options, guest.image));
    hosts.kvm1().ok("qemu-io -c 'write -s /mnt/share/boot-sector 0 512' " + guest.image);
    guest.define(hosts.kvm1(), "");
    guest.define(hosts.kvm2(), "");
    return guest;
  }

  /** Like {@link #onBothHosts}, and then starts the guest on kvm1 and lets it write. */
  static PatternGuest runningOnKvm1(HostPair hosts, String name, String options) throws Exception {
    PatternGuest guest = onBothHosts(hosts, name, options);
    hosts.kvm1().ok("virsh start " + name);
    guest.write(hosts.kvm1());
    guest.awaitNameInLease(hosts.kvm2());
    return guest;
  }

  /** Waits until the lease names this guest, which is recorded a moment after the grant. */
  void awaitNameInLease(DebianHost reader) throws Exception {
    reader.until("leasehold why --in-use --no-wait %s | grep 'by guest %s'".formatted(image, name));
  }

  /** The path of the image with which the guest was defined. */
  String image() {
    return image;
  }

  /** Defines the guest on a host, with further XML elements inside its {@code <disk>}. */
  void define(DebianHost host, String diskElements) throws Exception {
    UUID uuid = UUID.nameUUIDFromBytes(name.getBytes(StandardCharsets.UTF_8));
    String xml = DEFINITION.formatted(name, uuid, image, diskElements);
    host.ok("virsh define /dev/stdin <<END\n" + xml + "END");
  }

  /** The state as {@code virsh domstate} prints it: "running", "paused" or "shut off". */
  String stateOn(DebianHost host) throws Exception {
    return host.ok("virsh domstate " + name).strip();
  }

  /** Runs {@code virsh reboot}, and waits until the guest has booted again. */
  void reboot(DebianHost host) throws Exception {
    String hasBooted = monitorCommand("i /h 0x602") + " | grep '= 0x0100'";
    host.until(hasBooted);
    // The next boot clears this further bit in the register that enables the power button.
    host.ok(monitorCommand("o /h 0x602 0x0120"));
    host.ok("virsh reboot " + name);
    host.until(hasBooted);
  }

  /** Makes the guest's QEMU write and flush three more patterns. */
  void write(DebianHost host) throws Exception {
    for (int i = 0; i < 3; i++) {
      Tool.Result written = tryToWriteOnePattern(host);
      assertThat(written.code()).as(written.out()).isZero();
    }
  }

  /** Makes the guest's QEMU write and flush one pattern, which counts only if that succeeds. */
  Tool.Result tryToWriteOnePattern(DebianHost host) throws Exception {
    int pattern = flushedPatterns.size() + 1;
    Tool.Result written =
        host.type(qemuIo("write " + patternArguments(pattern)) + " && " + qemuIo("flush"));
    if (written.code() == 0) {
      flushedPatterns.add(pattern);
    }
    return written;
  }

  private static String patternArguments(int pattern) {
    return "-q -P %d %dM 64k".formatted(pattern, pattern * MIB_BETWEEN_PATTERNS);
  }

  private String qemuIo(String command) {
    return monitorCommand(
        "qemu-io -d /machine/peripheral/virtio-disk0/virtio-backend \"" + command + "\"");
  }

  private String monitorCommand(String command) {
    return "virsh qemu-monitor-command %s --hmp '%s'".formatted(name, command);
  }

  /** The command that migrates the running guest to the named host. */
  String migrationTo(String hostName) {
    return ("virsh migrate --live --p2p %s 'qemu+unix:///system?socket=/mnt/share/sockets/%s'"
            + " --migrateuri unix://%s")
        .formatted(name, hostName, newSocket());
  }

  /** A path for a socket that both hosts reach. */
  static String newSocket() {
    return "/mnt/share/sockets/" + UUID.randomUUID();
  }

  /** The checksum, owner, mode and extended attributes of the image, to compare them later. */
  String fingerprint(DebianHost host) throws Exception {
    // The hosts have no getfattr, but tar prints extended attributes into its header.
    return host.ok(
        """
        cksum %1$s && stat -c '%%U:%%G %%a' %1$s &&
        tar -P --xattrs --xattrs-include='*' -cf - %1$s | head -c 2048 | grep -ao 'xattr[.].*' | sort
        """
            .formatted(image));
  }

  /** Runs a command that must fail and leave this guest's image as it is; returns its output. */
  String refused(DebianHost host, String command) throws Exception {
    String before = fingerprint(host);
    Tool.Result result = host.type(command);
    assertThat(fingerprint(host))
        .as("the image after: %s\n%s", command, result.out())
        .isEqualTo(before);
    assertThat(result.code()).as("the exit code of: %s\n%s", command, result.out()).isNotZero();
    return result.out();
  }

  /** Ends the guest, and checks the image to which it has written last. */
  void destroyAndCheckImage(DebianHost host) throws Exception {
    String current = host.ok("virsh domblklist " + name + " | awk '/vda/ {print $2}'").strip();
    host.ok("virsh destroy " + name);
    checkImage(host, current);
  }

  /** Checks that an image is consistent, and has every pattern that this guest has flushed. */
  void checkImage(DebianHost host, String path) throws Exception {
    assertThat(host.type("qemu-img check " + path + " 2>&1 | tail -n 12").out())
        .as("qemu-img check of %s", path)
        .contains("No errors were found");
    StringBuilder read = new StringBuilder("qemu-io -r " + path);
    for (int pattern : flushedPatterns) {
      read.append(" -c 'read ").append(patternArguments(pattern)).append("'");
    }
    assertThat(host.type(read.toString()).out()).as("patterns that %s lacks", path).isEmpty();
  }
}

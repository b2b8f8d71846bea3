// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.interop.libvirt;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.testkit.NeedsRoot;
import dev.leasehold.testkit.Slow;
import java.nio.file.Files;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;

/**
 * A guest of libvirt's sanlock plugin gets its leases from our daemon before QEMU is executed
 * (docs/spec/libvirt-sanlock.md 5.1).
 */
@NeedsRoot
@Slow
class PluginStartsTest {
  private static final String DISK = "/var/lib/libvirt/images/web.qcow2";

  /** The byte of a qcow2 header whose lowest bit tells the next QEMU to repair the refcounts. */
  private static final int DIRTY = 79;

  @BeforeAll
  static void programs() {
    LibvirtLab.require();
  }

  @Test
  void aRefusedStartChangesNoByteOfTheImage() throws Exception {
    HostKind kind = HostKind.PLUGIN_ON_OURS;
    try (LibvirtLab lab = LibvirtLab.up(kind, kind)) {
      lab.on("a", "qemu-img", "create", "-f", "qcow2", "-o", "lazy_refcounts=on", DISK, "8M")
          .succeeded();
      lab.define("a", "web", DISK);
      lab.define("b", "web", DISK);
      lab.virsh("a", "start", "web", "--paused").succeeded();
      kind.assertBusy(lab.start("b", "web"), DISK);
      lab.virsh("a", "resume", "web").succeeded();

      String write = "qemu-io -d /machine/peripheral/virtio-disk0/virtio-backend \"write 1M 64k\"";
      lab.virsh("a", "qemu-monitor-command", "web", "--hmp", write).succeeded();
      byte[] before = Files.readAllBytes(lab.image(DISK));
      assertThat(before[DIRTY] & 1).as("the image is dirty").isOne();

      kind.assertBusy(lab.start("b", "web"), DISK);
      kind.assertBusy(lab.virsh("b", "start", "web", "--paused"), DISK);
      assertThat(lab.image(DISK)).hasBinaryContent(before);
    }
  }
}

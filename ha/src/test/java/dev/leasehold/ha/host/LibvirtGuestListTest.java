// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.host;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.tuple;

import dev.leasehold.cluster.naming.DiskFacts;
import dev.leasehold.cluster.naming.LocalDisks;
import dev.leasehold.ha.record.PublishedGuests.Activity;
import dev.leasehold.ha.record.PublishedGuests.Listed;
import dev.leasehold.ha.record.PublishedGuests.Protection;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Instant;
import java.util.List;
import java.util.UUID;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class LibvirtGuestListTest {
  private static final String DISK =
      "<disk type='file' device='disk'><source file='/nas/web'/><target dev='vda'/></disk>";

  @TempDir Path root;

  private void define(String file, String name, String devices) throws IOException {
    Files.writeString(
        Files.createDirectories(root.resolve("qemu")).resolve(file + ".xml"),
        "<domain type='kvm'><name>%s</name><uuid>%s</uuid><memory unit='KiB'>65536</memory><devices>%s</devices></domain>"
            .formatted(name, new UUID(0, name.hashCode()), devices));
  }

  @Test
  void listsEachDefinitionUnderItsOwnName() throws IOException {
    define("web", "web", DISK);
    define("router", "router", "");
    define("renamed", "other", DISK);
    LibvirtGuestList list =
        new LibvirtGuestList(
            root.resolve("qemu"),
            root.resolve("run"),
            new LocalDisks("kvm1", List.of(), new DiskFacts(root)));

    assertThat(list.read(Instant.EPOCH))
        .extracting(Listed::name, Listed::activity, Listed::protection, Listed::memoryMib)
        .containsExactly(
            tuple("router", Activity.STOPPED, Protection.NOT_NEEDED, 64L),
            tuple("web", Activity.STOPPED, Protection.LEASES, 64L));

    Files.delete(root.resolve("qemu/web.xml"));
    assertThat(list.read(Instant.EPOCH.plusSeconds(600)))
        .extracting(Listed::name)
        .containsExactly("router");
  }
}

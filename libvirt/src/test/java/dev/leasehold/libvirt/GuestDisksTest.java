// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.libvirt.domain.Domain;
import dev.leasehold.libvirt.domain.DomainDisk;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.FileTime;
import java.time.Instant;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class GuestDisksTest {
  @TempDir private Path dir;

  @Test
  void theDisksOfDefinedGuestsAreKnown() throws Exception {
    Files.writeString(
        dir.resolve("guest.xml"),
        "<domain><uuid>00000000-0000-4000-8000-000000000001</uuid><devices>"
            + "<disk type='file'><source file='/srv/a &amp; b.raw'/></disk>"
            + "<disk><source startupPolicy='optional' dev=\"/dev/vg/c\" index='1'/>"
            + "<backingStore><source file='/srv/base'/></backingStore><shareable/></disk>"
            + "<disk><source file='/srv/cd.iso'/><readonly/></disk></devices></domain>");
    for (String unreadable : List.of("a.xml", "y.xml", "z.xml")) {
      Files.createDirectory(dir.resolve(unreadable));
    }
    List<Path> guests = List.of(dir, Path.of("/no/such"));
    assertThat(GuestDisks.in(guests)).contains("/srv/a & b.raw", "/dev/vg/c", "/srv/base");
    assertThat(GuestDisks.ofGuest("guest", guests))
        .hasValue(
            List.of(
                new DomainDisk("/srv/a & b.raw", DomainDisk.Access.EXCLUSIVE, List.of(), List.of()),
                new DomainDisk(
                    "/dev/vg/c", DomainDisk.Access.SHAREABLE, List.of(), List.of("/srv/base"))));
    assertThat(GuestDisks.ofGuest("other", guests)).isEmpty();
  }

  /** The definitions are as libvirt 9.0 writes them. */
  @Test
  void volumesOfPoolsAreKnownToo() throws Exception {
    Path guests = Files.createDirectory(dir.resolve("qemu"));
    Path pools = Files.createDirectory(dir.resolve("storage"));
    Files.writeString(
        pools.resolve("images.xml"),
        """
        <pool type='dir'>
          <name>images</name>
          <source>
          </source>
          <target>
            <path>/srv/images</path>
          </target>
        </pool>
        """);
    Files.writeString(pools.resolve("san.xml"), "<pool type='iscsi'><target><path>/dev/disk");
    Files.writeString(
        guests.resolve("web1.xml"),
        "<domain><uuid>00000000-0000-4000-8000-000000000001</uuid><devices>"
            + "<disk type='volume' device='disk'><source pool='images' volume='a.qcow2'/></disk>"
            + "<disk type='volume'><source pool='san' volume='unit:0:0:1'/></disk>"
            + "<disk type='volume'><source pool='none' volume='b'/></disk></devices></domain>");
    assertThat(GuestDisks.ofGuest("web1", List.of(guests)))
        .hasValue(
            List.of(
                new DomainDisk(
                    "/srv/images/a.qcow2", DomainDisk.Access.EXCLUSIVE, List.of(), List.of())));
    assertThat(GuestDisks.in(List.of(guests))).contains("/srv/images/a.qcow2");
  }

  @Test
  void aPoolThatWasActiveAtBootIsKnownUntilItIsRedefined() throws Exception {
    Instant boot = Instant.parse("2026-05-03T10:00:00Z");
    Path active = Files.createDirectories(dir.resolve("run/libvirt/storage"));
    Files.setLastModifiedTime(Files.createFile(active.resolve("autostarted")), FileTime.from(boot));
    Path pool = Files.createDirectories(dir.resolve("etc/libvirt/storage")).resolve("images.xml");
    Files.writeString(pool, "<pool type='dir'><target><path>/srv/images</path></target></pool>");
    String xml =
        "<domain><uuid>00000000-0000-4000-8000-000000000001</uuid><devices>"
            + "<disk type='volume' device='disk'><source pool='images' volume='a.qcow2'/></disk>"
            + "</devices></domain>";
    Path running = active.resolveSibling("qemu");

    Files.setLastModifiedTime(pool, FileTime.from(boot.minusSeconds(1)));
    assertThat(Domain.parse(xml, running).orElseThrow().disks())
        .extracting(DomainDisk::path)
        .containsExactly("/srv/images/a.qcow2");

    Files.setLastModifiedTime(pool, FileTime.from(boot.plusSeconds(1)));
    assertThat(Domain.parse(xml, running).orElseThrow().unresolvedVolumes())
        .containsExactly("images/a.qcow2");
  }
}

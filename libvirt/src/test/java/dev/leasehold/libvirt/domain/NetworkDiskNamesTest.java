// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.domain;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.cluster.naming.DiskFacts;
import dev.leasehold.cluster.naming.LeaseNaming;
import dev.leasehold.cluster.naming.LocalDisks;
import dev.leasehold.cluster.naming.NetworkDisks;
import dev.leasehold.libvirt.GuestDisks;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.UUID;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** The names of network disks must never change, because their leases are named after them. */
class NetworkDiskNamesTest {
  private static final UUID GUEST = new UUID(1, 1);

  @TempDir private Path libvirt;

  private Domain withDevices(String devices) {
    String xml = "<domain><uuid>%s</uuid><devices>%s</devices></domain>".formatted(GUEST, devices);
    return Domain.parse(xml, libvirt.resolve("qemu")).orElseThrow();
  }

  private static String disk(String attributes, String children) {
    return "<disk type='network'><source %s>%s</source></disk>".formatted(attributes, children);
  }

  @ParameterizedTest
  @CsvSource(
      delimiter = '|',
      quoteCharacter = '"',
      textBlock =
          """
          rbd|vms/a|<host name='mon1'/><host name='mon2' port='3300'/>|rbd:vms/a
          rbd|vms//a|<config file='/etc/ceph/ceph.conf'/>|rbd:vms/a
          rbd|vms/team/a|<host name='mon1'/>|rbd:vms/team/a
          rbd|vms/a|<snapshot name='gold'/>|rbd:vms/a@gold
          iscsi|iqn.2026-01.org.example:SAN/01|<host name='portal1'/>|iscsi:iqn.2026-01.org.example:san/1
          iscsi|iqn.2026-01.org.example:san|<host name='portal2'/>|iscsi:iqn.2026-01.org.example:san/0
          nbd|a|<host name='NAS'/>|nbd://nas:10809/a
          nbd|a|<host name='nas' port='10809'/>|nbd://nas:10809/a
          nbd|""|<host name='fd00::1' port='10810'/>|nbd://[fd00::1]:10810/
          nbd|a|<host transport='unix' socket='/run/a.sock'/>|nbd+unix:/run/a.sock?a
          gluster|gv/dir/a|<host name='s2' port='24007'/><host name='s1'/>|gluster://s1,s2/gv/dir/a
          nfs|/export/a|<host name='nas'/>|nfs://nas/export/a
          """)
  void aDiskIsNamedAfterWhatItIs(String protocol, String name, String children, String expected) {
    Domain domain =
        withDevices(disk("protocol='%s' name='%s'".formatted(protocol, name), children));
    assertThat(GuestDisks.exclusive(domain)).containsExactly(expected);
    assertThat(domain.isAnnounced(expected)).isFalse();
    assertThat(NetworkDisks.ofTyped(expected)).isEqualTo(expected);
  }

  @ParameterizedTest
  @CsvSource(
      delimiter = '|',
      textBlock =
          """
          nbd://NAS|nbd://nas:10809/
          nbd://nas:10810|nbd://nas:10810/
          nbd+tcp://nas/a|nbd://nas:10809/a
          nbd://[fd00::1]/a|nbd://[fd00::1]:10809/a
          nbd+unix:///a?socket=/run/a.sock|nbd+unix:/run/a.sock?a
          nbd+unix://?socket=/run/a.sock|nbd+unix:/run/a.sock
          rbd:vms/a:id=libvirt:conf=/etc/ceph/ceph.conf|rbd:vms/a
          iscsi://me%secret@portal:3260/iqn.2026-01.org:SAN/1|iscsi:iqn.2026-01.org:san/1
          iscsi:iqn.2026-01.org:SAN|iscsi:iqn.2026-01.org:san/0
          gluster+tcp://s1:24007/gv//a|gluster://s1/gv/a
          """)
  void theSpellingsOfQemusToolsLeadToTheSameName(String typed, String expected) {
    assertThat(NetworkDisks.is(typed)).isTrue();
    assertThat(NetworkDisks.ofTyped(typed)).isEqualTo(expected);
  }

  @Test
  void aDiskBehindASocketInALocalDirectoryIsLeasedForThisHostAlone() throws Exception {
    LeaseNaming naming =
        new LeaseNaming(new LocalDisks("kvm1", List.of("/run/own"), new DiskFacts()), "/leases");
    assertThat(naming.keys("nbd+unix:/run/own/a?b")).containsExactly("kvm1:nbd+unix:/run/own/a?b");
    assertThat(naming.keys("nbd+unix:/run/a")).containsExactly("nbd+unix:/run/a");
  }

  @ParameterizedTest
  @CsvSource(
      delimiter = '|',
      quoteCharacter = '"',
      textBlock =
          """
          rbd|<name>vms</name>|volume='a'|rbd:vms/a
          gluster|<host name='s1'/><name>gv</name><dir path='/'/>|volume='a'|gluster://s1/gv/a
          iscsi-direct|<device path='iqn.2026-01.org:san'/>|volume='unit:0:0:2'|iscsi:iqn.2026-01.org:san/2
          iscsi|<device path='iqn.2026-01.org:san'/>|volume='unit:0:0:2' mode='direct'|iscsi:iqn.2026-01.org:san/2
          """)
  void aVolumeHasTheSameNameAsADisk(String type, String source, String volume, String expected)
      throws IOException {
    Files.writeString(
        Files.createDirectory(libvirt.resolve("storage")).resolve("pool.xml"),
        "<poolstate><pool type='%s'><source>%s</source></pool></poolstate>"
            .formatted(type, source));
    Domain domain =
        withDevices("<disk type='volume'><source pool='pool' %s/></disk>".formatted(volume));
    assertThat(GuestDisks.exclusive(domain)).containsExactly(expected);
    assertThat(domain.unresolvedVolumes()).isEmpty();
  }

  @Test
  void aNetworkDiskIsNeverTakenForAMissingFile() {
    assertThat(DomainDisk.mayExist("rbd:vms/a")).isTrue();
    assertThat(DomainDisk.mayExist(libvirt.resolve("gone").toString())).isFalse();
  }

  @Test
  void aLunThatIsPassedThroughIsADisk() {
    Domain domain =
        withDevices(
            "<hostdev mode='subsystem' type='scsi'><source protocol='iscsi'"
                + " name='iqn.a/1'/></hostdev>");
    assertThat(GuestDisks.exclusive(domain)).containsExactly("iscsi:iqn.a/1");
  }

  @Test
  void aLunOnAnAdapterOfTheHostCanHaveNoLease() {
    Domain domain =
        withDevices(
            "<hostdev mode='subsystem' type='scsi'><source><adapter"
                + " name='scsi_host3'/></source></hostdev>");
    assertThat(GuestDisks.unprotected(domain, _ -> false))
        .containsExactly("/sys/class/scsi_host/host3");
    Domain vhost =
        withDevices("<hostdev type='scsi_host'><source protocol='vhost' wwpn='naa.1'/></hostdev>");
    assertThat(vhost.disks()).isEmpty();
    assertThat(vhost.unidentifiedDisks()).containsExactly("/sys/kernel/config/target/vhost/naa.1");
  }

  @Test
  void definitionsWithOneServerInCommonShareALease() throws Exception {
    LeaseNaming naming =
        new LeaseNaming(new LocalDisks("kvm1", List.of("/"), new DiskFacts()), "/leases");
    assertThat(naming.keys("gluster://s2/gv/a")).containsExactly("gluster://s2/gv/a");
    assertThat(naming.keys("gluster://s1,s2/gv/a"))
        .containsExactly("gluster://s1,s2/gv/a", "gluster://s1/gv/a", "gluster://s2/gv/a");
  }
}

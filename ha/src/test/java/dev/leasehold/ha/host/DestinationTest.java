// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.host;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.leasehold.ha.record.GuestArchive;
import dev.leasehold.ha.record.SampleRecords;
import dev.leasehold.libvirt.client.Libvirt;
import dev.leasehold.libvirt.client.LibvirtException;
import dev.leasehold.libvirt.domain.SnapshotList;
import java.io.IOException;
import java.lang.reflect.InvocationHandler;
import java.lang.reflect.Proxy;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Optional;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** A refusal of libvirt does not keep a guest down, whereas a missing answer ends the attempt. */
class DestinationTest {
  private static final String ON_VOLUMES =
      """
      <domain><devices>
      <disk type='volume'><source pool='images' volume='a'/></disk>
      <disk type='volume'><source pool='images' volume='b'/></disk>
      </devices></domain>
      """;

  @TempDir Path directory;
  private int calls;

  private Destination failingWith(LibvirtException failure) {
    InvocationHandler handler =
        (_, _, _) -> {
          calls++;
          throw failure;
        };
    return new Destination(
        (Libvirt)
            Proxy.newProxyInstance(
                Libvirt.class.getClassLoader(), new Class<?>[] {Libvirt.class}, handler));
  }

  private SnapshotList twoSnapshots() throws IOException {
    for (int i = 1; i <= 2; i++) {
      Files.writeString(
          directory.resolve("s" + i + ".xml"),
          "<domainsnapshot><name>s%d</name><creationTime>%1$d</creationTime></domainsnapshot>"
              .formatted(i));
    }
    return SnapshotList.read(directory, GuestArchive.MAX_XML_BYTES);
  }

  @Test
  void afterARefusalTheOtherVolumesAndSnapshotsAreTried() throws IOException {
    Destination host = failingWith(LibvirtException.refused("the cause"));

    host.refreshPools(ON_VOLUMES);
    Optional<String> warning = host.listSnapshots(SampleRecords.of("web"), twoSnapshots());

    assertThat(calls).isEqualTo(4);
    assertThat(warning.orElseThrow()).endsWith("the cause");
  }

  @Test
  void aLibvirtThatDoesNotAnswerIsNotAskedAgain() throws IOException {
    LibvirtException timeout = LibvirtException.unanswered("timeout");
    Destination host = failingWith(timeout);
    SnapshotList snapshots = twoSnapshots();

    assertThatThrownBy(() -> host.refreshPools(ON_VOLUMES)).isSameAs(timeout);
    assertThatThrownBy(() -> host.listSnapshots(SampleRecords.of("web"), snapshots))
        .isSameAs(timeout);
    assertThat(calls).isEqualTo(2);
  }
}

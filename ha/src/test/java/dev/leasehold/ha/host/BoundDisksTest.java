// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.host;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.cluster.config.ConfFile;
import dev.leasehold.cluster.config.ConfigFiles;
import dev.leasehold.libvirt.domain.DomainStatus;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.UUID;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Which network disks keep a guest from failing over. */
class BoundDisksTest {
  private static final UUID GUEST = new UUID(1, 1);

  @TempDir private Path libvirt;

  private static String disk(String attributes, String children) {
    return "<disk type='network'><source %s>%s</source></disk>".formatted(attributes, children);
  }

  private String bound(String devices) throws Exception {
    String xml =
        "<domstatus state='running'"
            + " pid='1'><domain><uuid>%s</uuid><devices>%s</devices></domain></domstatus>";
    DomainStatus status =
        DomainStatus.parse(xml.formatted(GUEST, devices), libvirt.resolve("qemu")).orElseThrow();
    byte[] conf = "local_directories = '/run/own'".getBytes(StandardCharsets.UTF_8);
    return new GuestFiles("web", status)
        .hostBinding(
            ConfigFiles.of(ConfFile.parse("ours", conf), ConfFile.empty("theirs")).config());
  }

  @Test
  void aDiskThatTheHostItselfServesBindsTheGuestToIt() throws Exception {
    assertThat(bound(disk("protocol='nbd'", "<host name='localhost'/>")))
        .isEqualTo("the local disk nbd://localhost:10809/");
    assertThat(bound(disk("protocol='nbd'", "<host transport='unix' socket='/run/a'/>")))
        .isEqualTo("the local disk nbd+unix:/run/a");
    assertThat(bound("<disk type='vhostuser'><source type='unix' path='/run/own/a'/></disk>"))
        .isEqualTo("the local disk /run/own/a");
    assertThat(bound(disk("protocol='nbd'", "<host name='nas'/>"))).isEmpty();
    assertThat(bound(disk("protocol='gluster' name='gv/a'", "<host name='localhost'/>"))).isEmpty();
  }
}

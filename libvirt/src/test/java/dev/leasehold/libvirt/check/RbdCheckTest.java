// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.check;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.cluster.fault.CheckResult;
import dev.leasehold.libvirt.domain.RbdDisk;
import dev.leasehold.linux.Ceph;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** The real libraries are tried by {@code testing/lab/storage.sh rbd}. */
class RbdCheckTest {
  @TempDir private Path guests;
  private final List<Ceph.Login> logins = new ArrayList<>();

  /** A cluster in which the names of clients and images say what they lack. */
  private record Cluster(String user) implements Ceph {
    @Override
    public boolean mayBlocklist() {
      return !user.equals("weak");
    }

    @Override
    public boolean blocklistsOnBreakingALock() {
      return !user.equals("gentle");
    }

    @Override
    public boolean hasExclusiveLock(String image) {
      return !image.endsWith("plain");
    }

    @Override
    public void close() {}
  }

  private Ceph connect(Ceph.Login login) throws IOException {
    logins.add(login);
    if (login.user().equals(Optional.of("unknown"))) {
      throw new IOException("Permission denied");
    }
    return new Cluster(login.user().orElseThrow());
  }

  private void define(String guest, String image, String user, String more) throws IOException {
    Files.writeString(
        guests.resolve(guest + ".xml"),
        """
        <domain><devices><disk type='network'><source protocol='rbd' name='%s'>
        <host name='mon1' port='3300'/><host name='fd00::2'/>
        <auth username='%s'><secret type='ceph' usage='vms'/></auth></source>%s</disk></devices></domain>
        """
            .formatted(image, user, more));
  }

  private List<CheckResult> check() {
    return new RbdCheck(this::connect, secret -> Optional.of("key of " + secret))
        .of(RbdDisk.allIn(guests));
  }

  @Test
  void guestsWithOneClientNeedOneConnection() throws IOException {
    define("a", "vms/a", "libvirt", "");
    define("b", "vms/b", "libvirt", "");
    define("cluster", "vms/plain", "libvirt", "<shareable/>");
    assertThat(check()).singleElement().isInstanceOf(CheckResult.Passed.class);
    assertThat(logins)
        .containsExactly(
            new Ceph.Login(
                Optional.of("libvirt"),
                List.of("mon1:3300", "[fd00::2]"),
                Optional.empty(),
                Optional.of("key of vms")));
  }

  @Test
  void imagesAndClientsThatLetALateWriteLandAreNamed() throws IOException {
    define("a", "vms/plain", "libvirt", "");
    define("b", "vms/b", "weak", "");
    define("c", "vms/c", "gentle", "");
    define("d", "vms/d", "unknown", "");
    assertThat(check())
        .extracting(CheckResult::cause)
        .satisfiesExactlyInAnyOrder(
            it -> assertThat(it).startsWith("RBD image vms/plain of guest a lacks exclusive-lock"),
            it -> assertThat(it).contains("client.weak may not blocklist", "guest b"),
            it -> assertThat(it).contains("client.gentle has rbd_blocklist_on_break_lock = false"),
            it -> assertThat(it).contains("guest d cannot be checked", "Permission denied"));
  }
}

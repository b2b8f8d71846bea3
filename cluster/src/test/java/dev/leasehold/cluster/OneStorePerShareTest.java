// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.leasehold.cluster.config.LeaseholdConfig;
import dev.leasehold.cluster.config.StoreAddress;
import dev.leasehold.cluster.host.HostSystem;
import dev.leasehold.cluster.host.LinuxHost;
import dev.leasehold.cluster.naming.LeaseName;
import dev.leasehold.cluster.store.LeaseStore;
import dev.leasehold.linux.LinuxClock;
import dev.leasehold.linux.io.LinuxStorage;
import dev.leasehold.ondisk.Name;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class OneStorePerShareTest {
  @TempDir Path root;
  private HostSystem host;

  @BeforeEach
  void mount() throws IOException {
    Files.createDirectories(root.resolve("proc/self"));
    Files.writeString(
        root.resolve("proc/self/mountinfo"),
        """
        1 0 8:1 / / rw - ext4 /dev/sda1 rw
        2 1 0:40 / ROOT/share rw - nfs4 nas:/srv/share rw
        3 1 0:41 / ROOT/part rw - nfs nas:/srv/share/part rw
        4 2 0:42 / ROOT/share/foreign rw - nfs4 nas:/srv/shared rw
        5 1 0:40 /bound ROOT/bound rw - nfs4 10.0.0.9:/srv/share rw
        """
            .replace("ROOT", root.toString()));
    for (String point : new String[] {"share/foreign", "part", "bound", "local"}) {
      Files.createDirectories(root.resolve(point));
    }
    host = new LinuxHost(new LinuxStorage(), new LinuxClock(), root.resolve("state"), root);
  }

  /** Makes what sanlock leaves: a lockspace file, and no record. */
  private Path store(String directory) throws IOException {
    Path store = Files.createDirectories(root.resolve(directory));
    Files.write(store.resolve(LeaseholdConfig.LOCKSPACE), new byte[4096]);
    return store;
  }

  private OneStorePerShare rule(String directory) {
    StoreAddress address = new StoreAddress(root.resolve(directory).toString());
    return new OneStorePerShare(host, LeaseStore.at(host, address));
  }

  @ParameterizedTest
  @CsvSource({
    "share/leases, share/lease",
    "share/leases, share",
    "share, share/leases",
    "share/leases, share/leases/leases",
    "share/a/b/c/d/e/f, share/x/y",
    "share/.hidden, share/leases",
    "part, share/leases",
    "share/leases, part/leases",
    "bound/leases, share/leases"
  })
  void aSecondStoreIsRefused(String existing, String typed) throws IOException {
    String named = "has the lease store " + store(existing) + ",";
    assertThatThrownBy(rule(typed)::requireNoOther)
        .hasMessageContainingAll(named, "--second-store");
    assertThatThrownBy(rule(typed)::beginFounding).hasMessageContaining(named);
    assertThat(root.resolve(typed)).isDirectoryNotContaining("glob:**founding*");
  }

  @ParameterizedTest
  @CsvSource({
    "local/one, local/two",
    "local/one, share/leases",
    "share/foreign/leases, share/leases",
    "share/.snapshot/daily/leases, share/leases",
    "share/leases, share/leases"
  })
  void aStoreElsewhereDoesNotCount(String existing, String typed) throws Exception {
    store(existing);
    assertThat(rule(typed).requireNoOther()).isTrue();
  }

  @Test
  void aFileServerSearchesItsExport() throws IOException {
    Files.createDirectories(root.resolve("etc"));
    Files.writeString(root.resolve("etc/exports"), root.resolve("local") + " *(rw)\n");
    Path existing = store("local/leases");
    assertThatThrownBy(rule("local/lease")::requireNoOther).hasMessageContaining(existing + ",");
  }

  @Test
  void aDirectoryOfNamedLeasesCountsOnceItHasADisk() throws Exception {
    Path jobs = store("share/jobs");
    Files.createFile(jobs.resolve(LeaseName.ofName("billing")));
    assertThat(rule("share/leases").requireNoOther()).isTrue();
    Files.createFile(jobs.resolve(LeaseName.ofPath("/disk")));
    assertThatThrownBy(rule("share/leases")::requireNoOther).hasMessageContaining(jobs + ",");
    assertThat(rule("share/leases").otherStoreOfDaemons()).isEmpty();
    Files.createDirectory(jobs.resolve(".leasehold"));
    assertThat(rule("share/leases").otherStoreOfDaemons()).contains(jobs.toString());
  }

  @Test
  void aClusterMayMoveOnItsShare() throws Exception {
    Files.createDirectory(store("share/oldest").resolve(".leasehold"));
    Files.writeString(root.resolve("share/oldest/.leasehold").resolve(StoreSwitch.SUCCESSOR), "x");
    KnownStore old = KnownStore.at(host, new StoreAddress(store("share/old").toString()));
    assertThat(old.rememberMember(3, 1, Name.of("kvm1"), "boot")).isEmpty();
    assertThat(rule("share/new").requireNoOther()).isTrue();
  }

  @Test
  void hostsCreateAStoreAtOnceOnlyInOneDirectory() throws Exception {
    try (var _ = rule("share/leases").beginFounding()) {
      assertThatThrownBy(rule("share/lease")::beginFounding)
          .hasMessageContaining("is creating one in " + root.resolve("share/leases"));
      rule("share/leases").beginFounding().close();
    }
    assertThat(root.resolve("share/leases")).isEmptyDirectory();
    assertThat(root.resolve("share/lease")).isEmptyDirectory();
  }
}

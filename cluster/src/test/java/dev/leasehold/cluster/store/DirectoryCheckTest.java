// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster.store;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatIOException;

import dev.leasehold.cluster.config.StoreAddress;
import dev.leasehold.cluster.fault.CheckResult;
import dev.leasehold.cluster.fault.Problem;
import dev.leasehold.cluster.host.HostSystem;
import dev.leasehold.cluster.host.LinuxHost;
import dev.leasehold.cluster.naming.Sharing;
import dev.leasehold.cluster.state.Records;
import dev.leasehold.linux.LinuxClock;
import dev.leasehold.linux.OpenDirectory;
import dev.leasehold.linux.io.LinuxStorage;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** Whether other hosts see a directory: check, status and verify-storage say it in these words. */
class DirectoryCheckTest {
  @Test
  void tellsWhereARestartOfTheNfsServiceCanCostLeases(@TempDir Path leases) throws Exception {
    HostSystem host = new LinuxHost(new LinuxStorage(), new LinuxClock(), leases);
    DirectoryStore store = new DirectoryStore(host, new StoreAddress(leases.toString()));
    Path lockspace = leases.resolve("__LIBVIRT__DISKS__");
    assertThat(store.withoutSharingBit("nfs4")).as("none there yet").isEmpty();
    Files.createFile(lockspace);
    assertThat(store.withoutSharingBit("nfs4").orElseThrow().cause())
        .startsWith(lockspace + " has no set-group-ID bit");
    assertThat(store.withoutSharingBit("gfs2")).isEmpty();
    Files.setAttribute(lockspace, "unix:mode", 02600);
    assertThat(store.withoutSharingBit("nfs4")).isEmpty();
  }

  @Test
  void warnsOfDirectoryDelegationsOnNfs4(@TempDir Path parameters) throws IOException {
    Path parameter = parameters.resolve("directory_delegations");
    assertThat(DirectoryCheck.delegations("nfs4", parameter)).as("an older kernel").isEmpty();
    Files.writeString(parameter, "N\n");
    assertThat(DirectoryCheck.delegations("nfs4", parameter)).isEmpty();
    Files.writeString(parameter, "Y\n");
    assertThat(DirectoryCheck.delegations("nfs", parameter)).isEmpty();
    assertThat(DirectoryCheck.delegations("nfs4", parameter).orElseThrow().remedy())
        .contains("echo 0 >" + parameter);
  }

  /** The directory is empty while its file server boots, or while it is not mounted. */
  @Test
  void recordsDoNotSeemRemovedWhileTheLockspaceIsMissing(@TempDir Path top) throws Exception {
    HostSystem host = new LinuxHost(new LinuxStorage(), new LinuxClock(), top);
    Path leases = Files.createDirectory(top.resolve("leases"));
    DirectoryStore store = new DirectoryStore(host, new StoreAddress(leases.toString()));
    Records guests = store.guestRecords(Claim.Source.NONE);
    assertThat(guests.names("")).as("a store that is not set up yet").isEmpty();
    Files.createFile(leases.resolve("__LIBVIRT__DISKS__"));
    guests.replace("web", new byte[1]);
    assertThat(guests.read("web")).isPresent();
    assertThat(guests.read("db")).isEmpty();

    Files.move(leases, top.resolve("away"));
    Files.createDirectory(leases);
    assertThatIOException().isThrownBy(() -> guests.read("web"));
    assertThatIOException().isThrownBy(() -> guests.readPart("web", _ -> true));
    assertThatIOException().isThrownBy(() -> guests.stamps(""));
    assertThatIOException().isThrownBy(() -> store.records().names(""));
  }

  @Test
  void warnsOfWhoeverCanReplaceTheLeasesFromAbove(@TempDir Path top) throws Exception {
    Path share = Files.createDirectories(top.resolve("share"));
    Path leases = Files.createDirectories(share.resolve("cluster/leases"));
    Path link = Files.createSymbolicLink(top.resolve("link"), leases);
    for (int mode : List.of(0755, 01777, 0777)) {
      Files.setAttribute(share, "unix:mode", mode);
      try (OpenDirectory open = OpenDirectory.open(link)) {
        assertThat(DirectoryCheck.replaceableFromAbove(link, open.self()))
            .filteredOn(found -> found.cause().startsWith("every user may write to " + share + ","))
            .hasSize(mode == 0777 ? 1 : 0);
      }
    }
  }

  @ParameterizedTest
  @CsvSource({
    "nfs4, SHARED, OK, which hosts share",
    "fuse.glusterfs, SHARED, OK, which hosts share",
    "fuse.ceph-fuse, SHARED, OK, which hosts share",
    "fuse.sshfs, UNKNOWN, WARNING, which does not tell whether other hosts see it",
    "fuseblk, UNKNOWN, WARNING, which does not tell whether other hosts see it",
    "ext4, LOCAL, CRITICAL, which no other host sees"
  })
  void theTypeOfTheFileSystemTells(String type, Sharing sharing, String level, String message) {
    assertThat(Sharing.of(type)).isEqualTo(sharing);
    assertThat(sharing.description()).isEqualTo(message);
    CheckResult finding =
        DirectoryCheck.sharing("/srv/leases", type, verified(Path.of("/nowhere")));
    assertThat(level(finding)).isEqualTo(level);
    assertThat(finding.cause()).startsWith("/srv/leases is on " + type + ", " + message);
  }

  @ParameterizedTest
  @CsvSource({"ceph, 10, WARNING", "fuse.ceph-fuse, 24, WARNING", "ceph, 25, OK"})
  void onCephFsTheIoTimeoutMustOutlastTheDeathOfAnotherHost(
      String type, int ioTimeout, String level) {
    DeadHostStall stall = DeadHostStall.ofType(type).orElseThrow();
    assertThat(level(stall.evaluate(ioTimeout))).isEqualTo(level);
    // The last renewal may be two of the lease's eight io timeouts old when the stall begins.
    assertThat(6 * stall.ioTimeout()).isGreaterThan(2 * stall.seconds());
    assertThat(level(DeadHostStall.ofType("fuse.glusterfs").orElseThrow().evaluate(10)))
        .isEqualTo("OK");
    assertThat(DeadHostStall.ofType("nfs4")).isEmpty();
  }

  /** Some FUSE file systems report no size, and so does /proc. */
  @Test
  void aFileSystemWithoutASizeIsNotFull() {
    assertThat(Path.of("/proc").toFile().getTotalSpace()).isZero();
    assertThat(DirectoryCheck.full("/proc")).isEmpty();
  }

  private static VerifiedStorage verified(Path state) {
    return new VerifiedStorage(new LinuxHost(new LinuxStorage(), new LinuxClock(), state));
  }

  @Test
  void aMountThatHasPassedNeedsNoFurtherVerification(@TempDir Path share) throws IOException {
    String leases = Files.createDirectory(share.resolve("leases")).toString();
    VerifiedStorage verified = verified(share.resolve("state"));
    verified.remember(share.toString());
    assertThat(level(DirectoryCheck.sharing(leases, "cifs", verified))).isEqualTo("OK");
    assertThat(level(DirectoryCheck.sharing(leases, "ext4", verified))).isEqualTo("CRITICAL");
    assertThat(DirectoryCheck.sharing("/proc", "cifs", verified).remedy())
        .contains("verify-storage");
    verified.forget(share.toString());
    assertThat(DirectoryCheck.sharing(leases, "cifs", verified).remedy())
        .contains("verify-storage");
  }

  private static String level(CheckResult result) {
    return result instanceof Problem problem ? problem.severity().name() : "OK";
  }
}

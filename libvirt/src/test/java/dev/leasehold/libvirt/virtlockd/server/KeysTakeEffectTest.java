// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.virtlockd.server;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.cluster.config.ConfFile;
import dev.leasehold.cluster.config.ConfigFiles;
import dev.leasehold.cluster.config.LeaseholdConfig;
import dev.leasehold.cluster.naming.LeaseName;
import dev.leasehold.libvirt.virtlockd.rpc.RpcError;
import dev.leasehold.ondisk.LeaderRecord;
import dev.leasehold.testkit.NeedsRoot;
import java.io.IOException;
import java.lang.foreign.MemorySegment;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Map;
import java.util.Optional;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;

/**
 * What is written into a file is what comes of it: keys of leasehold.conf and qemu-sanlock.conf
 * that are about leases, from their text to the bytes on the disk. Those about the daemon as a
 * whole are in the command's LeaseOptionsTest.
 */
@Execution(ExecutionMode.CONCURRENT) // mostly waits
class KeysTakeEffectTest {
  @TempDir private Path directory;

  private Path leases;

  private LeaseholdConfig config(String original, String ours) throws Exception {
    leases = Files.createDirectories(directory.resolve("leases"));
    return ConfigFiles.of(
            file("l.conf", ours),
            file("q.conf", "disk_lease_dir = \"" + leases + "//\"\n" + original))
        .config();
  }

  private static ConfFile file(String name, String text) throws Exception {
    return ConfFile.parse(name, text.getBytes(StandardCharsets.UTF_8));
  }

  private Path lease(String disk) {
    return leases.resolve(LeaseName.ofPath(disk));
  }

  private static LeaderRecord record(Path file, int sector) throws IOException {
    return LeaderRecord.decode(MemorySegment.ofArray(Files.readAllBytes(file)), 512L * sector);
  }

  private static Optional<RpcError> start(TestHost host, String guest, String disk)
      throws IOException {
    try (LibvirtClient client = host.connect().register(guest, host.guest().pid())) {
      return client.acquire(disk);
    }
  }

  @Test
  @NeedsRoot
  void placeHostIdTimesOwnerAndSize() throws Exception {
    LeaseholdConfig config =
        config(
            "host_id = 5\nio_timeout = 3\nuser = \"+12345\"\ngroup = \"23456\"\n",
            "min_hosts = 30\n");
    try (TestHost host = new TestHost(directory, "kvm5", config)) {
      host.start();
      assertThat(start(host, "web", "/srv/a.raw")).isEmpty();
      Path lockspace = leases.resolve(LeaseholdConfig.LOCKSPACE);
      assertThat(record(lockspace, 4).ownerId()).isEqualTo(5);
      assertThat(record(lockspace, 4).ioTimeout()).isEqualTo(3);
      LeaderRecord leader = record(lease("/srv/a.raw"), 0);
      assertThat(leader.ownerId()).isEqualTo(5);
      assertThat(leader.numHosts()).isEqualTo(30);
      for (Path made : new Path[] {lockspace, lease("/srv/a.raw")}) {
        Map<String, Object> status = Files.readAttributes(made, "unix:uid,gid,mode");
        assertThat(status).containsEntry("uid", 12345).containsEntry("gid", 23456);
        assertThat((int) status.get("mode") & 0777).isEqualTo(0660);
      }
    }
  }

  /** Whoever may write to the lease directory could otherwise be given any file of root's. */
  @Test
  @NeedsRoot
  void noFileIsGivenAwayThroughALink() throws Exception {
    String common = "host_id = 1\nio_timeout = 3\n";
    try (TestHost host = new TestHost(directory, "kvm1", config(common, ""))) {
      host.start();
      assertThat(start(host, "web", "/srv/a.raw")).isEmpty();
    }
    Path lockspace = leases.resolve(LeaseholdConfig.LOCKSPACE);
    Path precious = Files.move(lockspace, directory.resolve("precious"));
    Files.createSymbolicLink(lockspace, precious);
    Path other = Files.createDirectory(directory.resolve("2"));
    String owner = "user = \"+12345\"\ngroup = \"23456\"\n";
    try (TestHost host = new TestHost(other, "kvm1", config(common, owner))) {
      host.start();
      assertThat(start(host, "web", "/srv/b.raw")).isEmpty();
    }
    assertThat(Files.readAttributes(precious, "unix:uid,gid"))
        .containsEntry("uid", 0)
        .containsEntry("gid", 0);
  }

  /** A cluster that will have more hosts than ids have been used. */
  @Test
  void roomForHostsThatAreToCome() throws Exception {
    String common = "host_id = 1\nio_timeout = 3\n";
    try (TestHost host = new TestHost(directory, "kvm1", config(common, "min_hosts = 62\n"))) {
      host.start();
      assertThat(start(host, "web", "/srv/a.raw")).isEmpty();
      assertThat(record(lease("/srv/a.raw"), 0).numHosts()).isEqualTo(62);
    }
  }

  @Test
  void aHostThatALeaseHasNoRoomForIsToldTheKey() throws Exception {
    try (TestHost host =
        new TestHost(directory, "kvm1", config("host_id = 1\nio_timeout = 3\n", ""))) {
      host.start();
      assertThat(start(host, "web", "/srv/a.raw")).isEmpty();
      assertThat(record(lease("/srv/a.raw"), 0).numHosts()).isEqualTo(14);
    }
    Path other = Files.createDirectory(directory.resolve("2"));
    try (TestHost host =
        new TestHost(other, "kvm15", config("host_id = 15\nio_timeout = 3\n", ""))) {
      host.start();
      assertThat(start(host, "web", "/srv/a.raw").orElseThrow().message())
          .contains(lease("/srv/a.raw") + " has room for host ids 1 to 14")
          .contains("this host has id 15")
          .contains("set min_hosts in leasehold.conf");
    }
  }

  @Test
  void leasesThatAreNotByThemselves() throws Exception {
    LeaseholdConfig config = config("host_id = 1\nio_timeout = 3\nauto_disk_leases = 0\n", "");
    assertThat(config.requireLeaseForDisks()).isTrue();
    try (TestHost host = new TestHost(directory, "kvm1", config)) {
      host.start();
      assertThat(start(host, "web", "/srv/a.raw").orElseThrow().message()).contains("has no lease");
      assertThat(lease("/srv/a.raw")).doesNotExist();
    }
    LeaseholdConfig lax =
        config(
            "host_id = 1\nio_timeout = 3\nauto_disk_leases = 0\nrequire_lease_for_disks = 0\n", "");
    try (TestHost host = new TestHost(Files.createDirectory(directory.resolve("2")), "k", lax)) {
      assertThat(start(host, "web", "/srv/a.raw")).isEmpty();
      assertThat(lease("/srv/a.raw")).doesNotExist();
    }
  }
}

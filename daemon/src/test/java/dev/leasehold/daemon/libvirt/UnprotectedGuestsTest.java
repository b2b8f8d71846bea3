// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.libvirt;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.cluster.naming.DiskFacts;
import dev.leasehold.cluster.naming.LeaseName;
import dev.leasehold.cluster.naming.LocalDisks;
import dev.leasehold.daemon.events.EventLog;
import dev.leasehold.daemon.events.ProblemRegistry;
import dev.leasehold.engine.holder.HolderId;
import dev.leasehold.engine.resource.DiskLocation;
import dev.leasehold.engine.resource.LeaseSnapshot;
import dev.leasehold.engine.resource.ResourceId;
import dev.leasehold.engine.resource.ResourceLocation;
import dev.leasehold.engine.resource.ResourceSnapshot;
import dev.leasehold.engine.resource.ResourceState;
import dev.leasehold.lease.HoldMode;
import dev.leasehold.lease.Member;
import dev.leasehold.libvirt.RunningGuest;
import dev.leasehold.libvirt.domain.DomainStatus;
import dev.leasehold.libvirt.domain.StatusFile;
import dev.leasehold.linux.LinuxClock;
import dev.leasehold.report.ProblemText;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.FileTime;
import java.time.Instant;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.UUID;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class UnprotectedGuestsTest {
  private static final LocalDisks LOCAL =
      new LocalDisks("kvm1", List.of("/run/local.sock"), new DiskFacts(Path.of("/")));

  private static final String DISK = "<disk type='file'><source file='/images/a.raw'/></disk>";

  @TempDir Path libvirt;

  private final EventLog events = new EventLog(new LinuxClock(), (level, line) -> {});
  private final ProblemRegistry problems = new ProblemRegistry(events);

  private void guest(String name, String state, long pid, String disk) throws IOException {
    Files.writeString(
        libvirt.resolve(name + ".xml"),
        ("<domstatus state='%s' reason='booted' pid='%d'>\n<domain><uuid>%s</uuid><devices>%s"
                + "</devices></domain></domstatus>")
            .formatted(state, pid, new UUID(1, 1), disk));
  }

  private static LeaseSnapshot lease(String disk, long pid) {
    ResourceId id = ResourceId.of("__LIBVIRT__DISKS__", LeaseName.ofPath(disk));
    return lease(id, Optional.of(disk), pid);
  }

  private static LeaseSnapshot lease(ResourceId id, Optional<String> disk, long pid) {
    return new LeaseSnapshot(
        ResourceLocation.of(id, DiskLocation.of("/lease")),
        ResourceState.HELD,
        HoldMode.EXCLUSIVE,
        new Member(1, 1),
        Optional.empty(),
        Optional.empty(),
        disk,
        Optional.empty(),
        List.of(new LeaseSnapshot.Share(new HolderId(1), (int) pid, 0, false)));
  }

  private String poll(LeaseSnapshot... leases) {
    UnprotectedGuests guests =
        new UnprotectedGuests(
            libvirt, () -> new ResourceSnapshot(List.of(), List.of(leases)), LOCAL, problems);
    guests.poll();
    assertThat(problems.problems()).isEmpty(); // it may just be starting
    guests.poll();
    return String.join(
        "\n",
        ProblemText.lines(problems.problems()).stream().map(ProblemText.Line::labelled).toList());
  }

  @Test
  void whoWritesWithoutALeaseIsNamed() throws Exception {
    long pid = ProcessHandle.current().pid();
    guest("old", "running", pid, DISK);
    guest("paused", "paused", pid, DISK);
    guest("reader", "running", pid, DISK.replace("</disk>", "<readonly/></disk>"));
    assertThat(poll()).startsWith("NOT PROTECTED: guest old runs here without leases");
  }

  /** For the other disk libvirt has asked, and not for what the guest was started with. */
  @Test
  void aDiskThatWasPluggedInSinceProtectsNoOther() throws Exception {
    long pid = ProcessHandle.current().pid();
    guest("old", "running", pid, DISK + DISK.replace("a.raw", "more.raw"));
    LeaseSnapshot more = lease("/images/more.raw", pid);
    assertThat(poll(more)).startsWith("NOT PROTECTED: guest old runs here without leases");
  }

  @Test
  void whoHasALeaseForEachDiskIsProtected() throws Exception {
    long pid = ProcessHandle.current().pid();
    guest("new", "running", pid, DISK + DISK.replace("a.raw", "more.raw"));
    assertThat(poll(lease("/images/more.raw", pid), lease("/images/a.raw", pid))).isEmpty();
  }

  @Test
  void aLeaseForOneDiskDoesNotCoverADiskThatCanHaveNone() throws Exception {
    long pid = ProcessHandle.current().pid();
    String vdpa = "<disk type='vhostvdpa'><source dev='/dev/vhost-vdpa-0'/></disk>";
    guest("new", "running", pid, DISK + vdpa);
    assertThat(poll(lease("/images/a.raw", pid))).contains("the disk behind /dev/vhost-vdpa-0");
  }

  /** With {@code auto_disk_leases = 0}; a UUID without dashes looks like the name for a disk. */
  @Test
  void whoHasALeaseThatItsDefinitionNamesIsProtected() throws Exception {
    long pid = ProcessHandle.current().pid();
    guest("own", "running", pid, DISK);
    ResourceId key = ResourceId.of("vms", "0f5c3e6a8b1d4c27a9e05b7d3f1c8e42");
    assertThat(poll(lease(key, Optional.empty(), pid))).isEmpty();
  }

  @Test
  void aNetworkDiskWithoutItsLeaseIsNotProtected() throws Exception {
    long pid = ProcessHandle.current().pid();
    guest(
        "ceph",
        "running",
        pid,
        "<disk type='network'><source protocol='rbd' name='vms/a'/></disk>");
    assertThat(poll()).startsWith("NOT PROTECTED").contains("guest ceph runs here without leases");
  }

  @Test
  void aDiskThatCanHaveNoLeaseIsNotProtectedUnlessItIsDeclaredLocal() throws Exception {
    long pid = ProcessHandle.current().pid();
    String disk = "<disk type='vhostuser'><source type='unix' path='%s'/></disk>";
    guest("spdk", "running", pid, disk.formatted("/run/local.sock"));
    assertThat(poll()).isEmpty();
    guest("spdk", "running", pid, disk.formatted("/run/spdk.sock"));
    assertThat(poll())
        .startsWith("NOT PROTECTED: guest spdk writes to the disk behind /run/spdk.sock");
  }

  /** As the note of a guest that ends in this moment. */
  @Test
  void aNoteThatCannotBeReadHidesNoOther() throws Exception {
    Files.createDirectory(libvirt.resolve("a.xml"));
    guest("old", "running", ProcessHandle.current().pid(), DISK);
    guest("other", "running", ProcessHandle.current().pid(), DISK);
    Files.createDirectory(libvirt.resolve("z.xml"));
    assertThat(RunningGuest.writers(libvirt, new HashMap<>()))
        .extracting(RunningGuest::name)
        .containsExactlyInAnyOrder("old", "other");
    guest("paused", "paused", ProcessHandle.current().pid(), DISK);
    assertThat(RunningGuest.writers(libvirt, new HashMap<>())).hasSize(2);
    assertThat(RunningGuest.allWriters(libvirt)).hasSize(3);
  }

  @Test
  void aPollParsesOnlyTheStatusFilesThatHaveChanged() throws Exception {
    long pid = ProcessHandle.current().pid();
    guest("same", "running", pid, DISK);
    guest("resumed", "paused", pid, DISK);
    guest("ended", "running", pid, DISK);
    Map<String, StatusFile> files = new HashMap<>();
    assertThat(RunningGuest.writers(libvirt, files)).hasSize(2);
    DomainStatus parsed = files.get("same").read().orElseThrow();

    guest("resumed", "running", pid, DISK);
    Files.delete(libvirt.resolve("ended.xml"));

    assertThat(RunningGuest.writers(libvirt, files))
        .extracting(RunningGuest::name)
        .containsExactly("resumed", "same");
    assertThat(files).containsOnlyKeys("resumed", "same");
    assertThat(files.get("same").read()).containsSame(parsed);
  }

  /** libvirt is down, so it leaves the guest's status file as it is. */
  @Test
  void aGuestThatEndsWithoutAChangeOfTheDirectoryIsNoLongerNamed() throws Exception {
    UnprotectedGuests guests =
        new UnprotectedGuests(
            libvirt, () -> new ResourceSnapshot(List.of(), List.of()), LOCAL, problems);
    Process qemu = new ProcessBuilder("cat").start();
    try {
      guest("old", "running", qemu.pid(), DISK);
      Files.setLastModifiedTime(libvirt, FileTime.from(Instant.now().minusSeconds(60)));
      guests.poll();
      guests.poll();
      assertThat(problems.problems()).hasSize(1);
    } finally {
      qemu.destroyForcibly().waitFor();
    }
    guests.poll();
    assertThat(problems.problems()).isEmpty();
  }

  @Test
  void whoHasEndedIsNot() throws Exception {
    Process ended = new ProcessBuilder("true").start();
    ended.waitFor();
    guest("gone", "running", ended.pid(), DISK);
    assertThat(poll()).isEmpty();
  }
}

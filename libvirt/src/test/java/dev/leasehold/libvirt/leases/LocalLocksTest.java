// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.leases;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.leasehold.cluster.config.ConfFile;
import dev.leasehold.cluster.config.ConfigFiles;
import dev.leasehold.cluster.config.LeaseholdConfig;
import dev.leasehold.cluster.fault.LeaseFailure;
import dev.leasehold.cluster.host.TimedCalls;
import dev.leasehold.cluster.naming.DiskFacts;
import dev.leasehold.cluster.naming.LeaseNaming;
import dev.leasehold.cluster.naming.LocalDisks;
import dev.leasehold.engine.LeaseManager;
import dev.leasehold.engine.Leases;
import dev.leasehold.engine.holder.HolderId;
import dev.leasehold.engine.holder.HolderLabel;
import dev.leasehold.engine.holder.HolderSnapshot;
import dev.leasehold.engine.holder.Lifetime;
import dev.leasehold.engine.holder.Restrictions;
import dev.leasehold.engine.port.Processes;
import dev.leasehold.engine.resource.DiskLocation;
import dev.leasehold.engine.resource.LeaseSnapshot;
import dev.leasehold.engine.resource.ResourceId;
import dev.leasehold.engine.resource.ResourceLocation;
import dev.leasehold.engine.resource.ResourceSnapshot;
import dev.leasehold.engine.resource.ResourceState;
import dev.leasehold.lease.HoldMode;
import dev.leasehold.lease.Member;
import dev.leasehold.libvirt.domain.DomainStatus;
import dev.leasehold.testkit.Waiting;
import java.lang.reflect.InvocationHandler;
import java.lang.reflect.Proxy;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.HashSet;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** No lease protects a local image, so these locks alone keep a second user off it. */
class LocalLocksTest {
  private static final Guest WEB = new Guest(new UUID(1, 1), "web", 101);
  private static final Guest DB = new Guest(new UUID(1, 2), "db", 102);
  private static final Guest MAIL = new Guest(new UUID(1, 3), "mail", 103);

  @TempDir Path root;
  private Path statusFiles;
  private Path image;
  private Path other;
  private LocalDisks disks;
  private LocalLocks locks;
  private final Set<Guest> ended = new HashSet<>();
  private ResourceSnapshot leases = new ResourceSnapshot(List.of(), List.of());

  @BeforeEach
  void createHost() throws Exception {
    Path top = root.toRealPath();
    Files.writeString(
        Files.createDirectories(top.resolve("proc/self")).resolve("mountinfo"),
        "1 0 999:1 / / rw - ext4 source rw\n");
    Path images = Files.createDirectory(top.resolve("images"));
    image = Files.createFile(images.resolve("image"));
    other = Files.createFile(images.resolve("other"));
    statusFiles = Files.createDirectory(top.resolve("running"));
    disks = new LocalDisks("kvm1", List.of(images.toString()), new DiskFacts(top));
    byte[] conf = "auto_disk_leases = 1\n".getBytes(StandardCharsets.UTF_8);
    Planner planner =
        new Planner(
            ConfigFiles.of(ConfFile.empty("l"), ConfFile.parse("q", conf)).config(),
            new LeaseNaming(disks, "/leases"),
            new TimedCalls(Duration.ofMinutes(1)));
    Leases engine = proxy(Leases.class, (_, _, _) -> leases);
    locks =
        new LocalLocks(disks, planner, proxy(LeaseManager.class, (_, _, _) -> engine), statusFiles);
  }

  @Test
  void anImageHasOneWriterUntilThatProcessEnds() throws LeaseFailure {
    lock(WEB, exclusive(image));
    lock(WEB, exclusive(image));
    lock(DB, exclusive(other));
    assertBusy(DB, exclusive(image));
    assertBusy(new Guest(WEB.uuid(), WEB.name(), 104), exclusive(image));

    ended.add(WEB);

    lock(DB, exclusive(image));
  }

  @Test
  void anImageIsSharedOnlyIfAllItsUsersShareIt() throws LeaseFailure {
    lock(WEB, shared(image), exclusive(other));
    lock(DB, shared(image));

    assertBusy(MAIL, exclusive(image));
    assertBusy(WEB, exclusive(image));
    assertBusy(MAIL, shared(other));
  }

  @Test
  void aBackingFileIsNotWrittenTo() throws LeaseFailure {
    lock(WEB, new Wanted.Backing(image.toString(), exclusive(other)));

    assertBusy(DB, exclusive(image));
  }

  @Test
  void aRefusedGuestKeepsNoneOfItsOtherImages() throws LeaseFailure {
    lock(WEB, exclusive(image));
    assertBusy(DB, exclusive(other), exclusive(image));

    lock(MAIL, exclusive(other));
  }

  @Test
  void anImageIsLockedUnderEachOfItsNames() throws Exception {
    lock(WEB, exclusive(image));

    assertBusy(DB, exclusive(Files.createSymbolicLink(image.resolveSibling("symbolic"), image)));
    assertBusy(DB, exclusive(Files.createLink(image.resolveSibling("hard"), image)));
    assertBusy(DB, exclusive(Files.move(image, image.resolveSibling("renamed"))));
  }

  @Test
  void anUnpluggedImageIsFree() throws LeaseFailure {
    lock(WEB, exclusive(image), exclusive(other));

    locks.keepOnly(WEB, List.of(exclusive(other)));

    lock(DB, exclusive(image));
    assertBusy(DB, exclusive(other));
  }

  @Test
  void aRestartedDaemonFindsTheUsersOfAnImageInTheStatusFiles() throws Exception {
    Process qemu = new ProcessBuilder("cat", "-", WEB.uuid().toString()).start();
    try {
      Waiting.until(
          "the command line of the process",
          Duration.ofMinutes(1),
          () -> DomainStatus.isQemuOf(WEB.uuid(), (int) qemu.pid()));
      Files.writeString(
          statusFiles.resolve("web.xml"),
          """
          <domstatus state='running' pid='%d'><domain><name>web</name><uuid>%s</uuid><devices>
          <disk><source file='%s'/><target dev='vda'/></disk></devices></domain></domstatus>
          """
              .formatted(qemu.pid(), WEB.uuid(), image));
      assertBusy(new Guest(DB.uuid(), DB.name(), Integer.MAX_VALUE), exclusive(image));
    } finally {
      qemu.destroyForcibly().waitFor();
    }

    lock(DB, exclusive(image)); // The status file has outlived its process.
  }

  @Test
  void aCommandWithTheLeaseOfAnImageKeepsGuestsOff() throws LeaseFailure {
    leaseImageTo(HolderLabel.command("fsck"), HoldMode.EXCLUSIVE);
    assertBusy(WEB, exclusive(image));
    assertBusy(WEB, shared(image));
    lock(WEB, exclusive(other));

    leaseImageTo(HolderLabel.command("backup"), HoldMode.SHARED);
    assertBusy(WEB, exclusive(image));
    lock(WEB, shared(image));
  }

  @Test
  void aGuestIsNotRefusedBecauseOfItsOwnLease() throws LeaseFailure {
    leaseImageTo(HolderLabel.guest(WEB.name(), Optional.of(WEB.uuid())), HoldMode.EXCLUSIVE);

    lock(WEB, exclusive(image));
  }

  private static Wanted.Disk exclusive(Path file) {
    return new Wanted.Disk(file.toString(), false);
  }

  private static Wanted.Disk shared(Path file) {
    return new Wanted.Disk(file.toString(), true);
  }

  private void lock(Guest guest, Wanted... images) throws LeaseFailure {
    locks.lock(guest, () -> !ended.contains(guest), List.of(images));
  }

  private void assertBusy(Guest guest, Wanted... images) {
    assertThatThrownBy(() -> lock(guest, images))
        .isInstanceOfSatisfying(
            LeaseFailure.class, it -> assertThat(it.kind()).isEqualTo(LeaseFailure.Kind.BUSY));
  }

  private void leaseImageTo(HolderLabel label, HoldMode mode) {
    HolderId id = new HolderId(1);
    HolderSnapshot holder =
        new HolderSnapshot(
            id,
            new Processes.ProcessId(WEB.pid(), 1),
            Lifetime.PROCESS,
            label,
            Restrictions.NONE,
            Optional.empty(),
            false,
            false,
            0,
            "");
    ResourceId name = ResourceId.of(LeaseholdConfig.LOCKSPACE, disks.leaseName(image.toString()));
    LeaseSnapshot lease =
        new LeaseSnapshot(
            ResourceLocation.of(name, DiskLocation.of("/leases/image")),
            ResourceState.HELD,
            mode,
            new Member(1, 1),
            Optional.empty(),
            Optional.empty(),
            Optional.of(image.toString()),
            Optional.empty(),
            List.of(new LeaseSnapshot.Share(id, WEB.pid(), 0, false)));
    leases = new ResourceSnapshot(List.of(holder), List.of(lease));
  }

  private static <T> T proxy(Class<T> type, InvocationHandler handler) {
    return type.cast(Proxy.newProxyInstance(type.getClassLoader(), new Class<?>[] {type}, handler));
  }
}

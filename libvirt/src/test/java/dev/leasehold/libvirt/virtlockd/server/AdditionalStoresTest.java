// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.virtlockd.server;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.leasehold.cluster.Recovery;
import dev.leasehold.cluster.cleanup.Cleaner;
import dev.leasehold.cluster.cleanup.CleanupOptions;
import dev.leasehold.cluster.cleanup.KnownDisks;
import dev.leasehold.cluster.config.ClusterSettings;
import dev.leasehold.cluster.config.LeaseholdConfig;
import dev.leasehold.cluster.fault.LeaseFailure;
import dev.leasehold.cluster.naming.LeaseName;
import dev.leasehold.cluster.state.Fields;
import dev.leasehold.cluster.state.RecordKind;
import dev.leasehold.cluster.store.LeaseStore;
import dev.leasehold.engine.JoinOptions;
import dev.leasehold.engine.LockspaceSpec;
import dev.leasehold.engine.holder.HolderId;
import dev.leasehold.engine.holder.HolderLabel;
import dev.leasehold.engine.holder.Lifetime;
import dev.leasehold.engine.resource.AcquireOptions;
import dev.leasehold.engine.resource.AcquireRequest;
import dev.leasehold.engine.resource.AcquireResult;
import dev.leasehold.engine.resource.DiskLocation;
import dev.leasehold.engine.resource.LeaseRequest;
import dev.leasehold.engine.resource.ResourceId;
import dev.leasehold.engine.resource.ResourceLocation;
import dev.leasehold.lease.HoldMode;
import dev.leasehold.ondisk.AreaImage;
import dev.leasehold.ondisk.AreaImages;
import dev.leasehold.ondisk.Geometry;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.ondisk.LockspaceIdentity;
import dev.leasehold.ondisk.Name;
import dev.leasehold.testkit.Waiting;
import java.io.IOException;
import java.lang.foreign.MemorySegment;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.Set;
import java.util.UUID;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;

/** A host of this version in a cluster to which version 0.4.0 has added a store. */
@Execution(ExecutionMode.CONCURRENT)
class AdditionalStoresTest {
  private static final Duration TIMEOUT = Duration.ofMinutes(3);
  private static final String FAR = "__LEASEHOLD__" + "a".repeat(32);

  @TempDir Path directory;
  private LeaseholdConfig config;
  private TestHost host;
  private String disk;

  @BeforeEach
  void createHost() throws IOException {
    config =
        TestHost.config(Files.createDirectory(directory.resolve("leases")), TestHost.Setting.PLAIN);
    host = new TestHost(directory, "a", config);
    disk = Files.createFile(directory.resolve("a.raw")).toString();
  }

  @AfterEach
  void end() {
    host.close();
    host.awaitEnd();
    assertThat(host.failures).isEmpty();
  }

  private void join() throws LeaseFailure {
    host.start();
    host.cluster.awaitJoin();
  }

  /** Writes an entry of the list as version 0.4.0 does. */
  private void list(String stage) throws IOException {
    Fields fields =
        new Fields().put("path", "/mnt/far").put("primary", new UUID(1, 2)).put("stage", stage);
    host.cluster
        .store()
        .records()
        .replace("store-" + FAR, new RecordKind("store", 1).encode(fields));
  }

  private void awaitRefusal() {
    Waiting.until("the read of the list", TIMEOUT, () -> host.cluster.leaseRefusal().isPresent());
  }

  private Optional<String> refusalOf(String path) throws IOException {
    try (LibvirtClient guest = host.connect().register("new", host.guest().pid())) {
      return guest.acquire(path).map(it -> it.message());
    }
  }

  private static Path write(Path file, AreaImage image) throws IOException {
    byte[] area = new byte[Geometry.SECTOR_512.alignSize()];
    image.writeTo(MemorySegment.ofArray(area), 0);
    return Files.write(file, area);
  }

  private Path writeForwardingRecord() throws IOException {
    String lease = LeaseName.ofPath(disk);
    return write(
        Path.of(config.leasePath(lease)),
        AreaImages.resource(Name.of(FAR), Name.of(lease), Geometry.SECTOR_512, 2000));
  }

  /** Asks the engine directly, as the sanlock socket does. */
  private AcquireResult acquire(Process process, ResourceLocation lease) throws LeaseException {
    HolderId holder =
        host.manager
            .leases()
            .register((int) process.pid(), Lifetime.PROCESS, HolderLabel.command("client"));
    LeaseRequest request = LeaseRequest.of(lease, HoldMode.EXCLUSIVE).creating(config.creation());
    return host.manager
        .leases()
        .acquire(holder, new AcquireRequest(List.of(request), AcquireOptions.DEFAULT));
  }

  @Test
  void noNewLeaseIsGrantedUntilTheStoreIsRemoved() throws Exception {
    join();
    String other = Files.createFile(directory.resolve("b.raw")).toString();
    try (LibvirtClient web = host.connect().register("web", host.guest().pid())) {
      assertThat(web.acquire(disk)).isEmpty();
      list("IN_USE");
      awaitRefusal();

      assertThat(refusalOf(other).orElseThrow()).contains("/mnt/far", "0.4.0", "stores remove");
      assertThat(acquire(host.guest(), config.store().lease("named")))
          .isInstanceOf(AcquireResult.Refused.class);
      assertThat(web.acquire(disk)).as("a running guest keeps its lease").isEmpty();
      assertThatThrownBy(() -> Recovery.begin(host.system, host.cluster.store(), List.of()))
          .hasMessageContaining("/mnt/far");

      list("CLOSING");
      assertThat(refusalOf(other)).isPresent();
      host.cluster.store().records().replace("store-" + FAR, new byte[] {1});
      assertThat(refusalOf(other).orElseThrow()).contains("damaged");
      list("REMOVED");
      assertThat(refusalOf(other)).isEmpty();
    }
  }

  @Test
  void aStoreCountsThatOnlyThisHostRemembers() throws Exception {
    Fields copy = new Fields().put("primary", "/mnt/old").put("store", FAR + " /mnt/far");
    host.system
        .memory(ClusterSettings.MEMORY)
        .replace("stores", new RecordKind("stores", 1).encode(copy));
    join();
    assertThat(refusalOf(disk).orElseThrow()).contains("/mnt/far");

    list("REMOVED");
    assertThat(refusalOf(disk)).isEmpty();
    Path file = Path.of(host.system.memory(ClusterSettings.MEMORY).describe("stores"));
    Waiting.until("the removal of the copy", TIMEOUT, () -> Files.notExists(file));
    assertThat(host.system.memory(ClusterSettings.MEMORY).read("stores")).isEmpty();
  }

  @Test
  void aForwardingRecordIsNeitherGrantedNorCleanedUp() throws Exception {
    join();
    Path record = writeForwardingRecord();
    byte[] before = Files.readAllBytes(record);

    assertThat(refusalOf(disk).orElseThrow()).contains("lies in an additional store");
    Cleaner cleaner =
        new Cleaner(
            host.cluster.store(),
            CleanupOptions.ALL,
            KnownDisks.of(List.of()),
            TIMEOUT,
            java.time.Clock.systemUTC());
    assertThat(cleaner.survey(Set::of)).isZero();
    assertThat(record).hasBinaryContent(before);
  }

  @Test
  void aRecoveryRemovesNoForwardingRecord() throws Exception {
    Path record = writeForwardingRecord();
    var first = new LeaseStore.FirstLockspace(new UUID(1, 2), 3, false, OptionalInt.empty());

    assertThatThrownBy(() -> Recovery.createLockspace(host.cluster.store(), first, config))
        .isInstanceOf(LeaseFailure.class);
    assertThat(record).exists();
  }

  /** The engine has the lockspace before the cluster starts, as it does after reading a journal. */
  @Test
  void aGuestKeepsItsLeaseInAnAdditionalStoreAndIsKilledIfThatIsRemoved() throws Exception {
    Path ids =
        write(
            directory.resolve("ids"),
            AreaImages.lockspace(
                Name.of(FAR),
                Geometry.SECTOR_512,
                3,
                new LockspaceIdentity(new UUID(1, 2), 1),
                false));
    host.manager
        .lockspaces()
        .addLockspace(LockspaceSpec.of(FAR, 1, ids.toString()), JoinOptions.DEFAULT);
    Process guest = host.guest();
    ResourceLocation lease =
        ResourceLocation.of(ResourceId.of(FAR, "a"), DiskLocation.of(directory + "/a"));
    assertThat(acquire(guest, lease)).isInstanceOf(AcquireResult.Granted.class);
    join();
    list("IN_USE");
    awaitRefusal();
    host.manager.lockspaces().ensureValid(Name.of(FAR));
    assertThat(guest.isAlive()).isTrue();

    list("REMOVED");
    Waiting.until("the end of the guest", TIMEOUT, () -> !guest.isAlive());
  }
}

// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.virtlockd.server;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.cluster.config.LeaseholdConfig;
import dev.leasehold.cluster.config.StoreAddress;
import dev.leasehold.cluster.naming.LeaseName;
import dev.leasehold.engine.holder.HolderId;
import dev.leasehold.engine.holder.HolderLabel;
import dev.leasehold.engine.holder.Lifetime;
import dev.leasehold.engine.resource.AcquireOptions;
import dev.leasehold.engine.resource.AcquireRequest;
import dev.leasehold.engine.resource.AcquireResult;
import dev.leasehold.engine.resource.LeaseRequest;
import dev.leasehold.engine.resource.ResourceLocation;
import dev.leasehold.lease.HoldMode;
import dev.leasehold.libvirt.leases.LeaseFileWatch;
import dev.leasehold.testkit.Waiting;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;

/** Which lease files a {@link LeaseFileWatch} puts back. Each test polls a watch of its own. */
@Execution(ExecutionMode.CONCURRENT) // mostly waits
class RemovedLeaseFileTest {
  private static final Duration TIMEOUT = Duration.ofMinutes(2);

  @TempDir private Path directory;
  private LeaseholdConfig config;
  private TestHost host;
  private LeaseFileWatch watch;
  private final List<HolderId> clients = new ArrayList<>();

  @BeforeEach
  void join() throws Exception {
    config =
        TestHost.config(Files.createDirectory(directory.resolve("store")), TestHost.Setting.PLAIN);
    host = new TestHost(directory, "kvm1", config);
    host.cluster.start();
    Waiting.until("the join", TIMEOUT, host.cluster::isJoined);
    watch = new LeaseFileWatch(host.manager, config.store(), config.creation());
  }

  @AfterEach
  void end() {
    clients.forEach(host.manager.leases()::unregister); // The shutdown would wait for them.
    host.close();
    host.awaitEnd();
    assertThat(host.failures).isEmpty();
  }

  @Test
  void allLeasesOfAGuestsDiskArePutBack() throws Exception {
    Path image = Files.createFile(directory.resolve("image")).toRealPath();
    Path link = Files.createSymbolicLink(directory.resolve("link"), image);
    try (LibvirtClient client = host.connect().register("web", host.guest().pid())) {
      assertThat(client.acquire(link.toString())).isEmpty();
    }
    Path ofPath = Path.of(config.store().leasePath(LeaseName.ofPath(link.toString())));
    Path ofIdentity = Path.of(config.store().leasePath(LeaseName.ofPath(image.toString())));
    Files.delete(ofPath);
    Files.delete(ofIdentity);

    awaitRestored(ofPath);
    awaitRestored(ofIdentity);
  }

  @Test
  void theLeaseOfARunIsPutBackButNotThatOfACleanupOrOneOutsideTheStore() throws Exception {
    Path elsewhere = Files.createDirectory(directory.resolve("elsewhere"));
    Path outside = holdAndRemove(new StoreAddress(elsewhere.toString()).lease("outside"));
    Path run = holdAndRemove(config.store().lease("run"));
    assertThat(watch.poll()).isEmpty();
    Path cleanup = holdAndRemove(config.store().lease("cleanup"));

    awaitRestored(run);
    assertThat(cleanup).doesNotExist();
    assertThat(outside).doesNotExist();
  }

  /** Acquires a lease without naming its disk, as a client of the sanlock socket does. */
  private Path holdAndRemove(ResourceLocation lease) throws Exception {
    HolderId holder =
        host.manager
            .leases()
            .register((int) host.guest().pid(), Lifetime.CONNECTION, HolderLabel.NONE);
    clients.add(holder);
    LeaseRequest request = LeaseRequest.of(lease, HoldMode.EXCLUSIVE).creating(config.creation());
    AcquireRequest all = new AcquireRequest(List.of(request), AcquireOptions.DEFAULT);
    assertThat(host.manager.leases().acquire(holder, all))
        .isInstanceOf(AcquireResult.Granted.class);
    Path file = Path.of(lease.disks().getFirst().path());
    Files.delete(file);
    return file;
  }

  private void awaitRestored(Path file) {
    Waiting.until(
        "the return of " + file,
        TIMEOUT,
        () -> {
          assertThat(watch.poll()).allMatch(loss -> loss.fault().isEmpty());
          return Files.exists(file);
        });
  }
}

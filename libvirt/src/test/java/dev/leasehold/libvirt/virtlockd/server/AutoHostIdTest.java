// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.virtlockd.server;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.cluster.config.LeaseholdConfig;
import dev.leasehold.cluster.naming.LeaseName;
import dev.leasehold.engine.LockspaceView;
import dev.leasehold.ondisk.LeaderRecord;
import dev.leasehold.ondisk.Name;
import dev.leasehold.testkit.Slow;
import java.io.IOException;
import java.lang.foreign.MemorySegment;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Optional;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Order;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;

/**
 * {@code host_id = "auto"}, the default: nobody gives hosts numbers
 * (docs/reference/configuration.md).
 */
@Execution(ExecutionMode.CONCURRENT)
@Order(1) // joins five times, one after the other
@Slow
class AutoHostIdTest {
  private static final TestHost.Setting AUTO = new TestHost.Setting(0, true, false);

  @TempDir private Path directory;
  private Path leases;

  @BeforeEach
  void leaseDirectory() throws IOException {
    leases = Files.createDirectory(directory.resolve("leases"));
  }

  /** The same host each time that it has the same name. */
  private TestHost start(String name) throws IOException {
    TestHost host =
        new TestHost(Files.createDirectories(directory.resolve(name)), leases, name, AUTO);
    host.start();
    return host;
  }

  /** Starts a guest and says which host id its lease has on the disk. */
  private long hostIdOfAGuest(TestHost host, String disk) throws IOException {
    try (LibvirtClient client = host.connect().register("guest", host.guest().pid())) {
      assertThat(client.acquire(disk)).isEmpty();
      byte[] lease = Files.readAllBytes(leases.resolve(LeaseName.ofPath(disk)));
      long owner = LeaderRecord.decode(MemorySegment.ofArray(lease), 0).ownerId();
      assertThat(joined(host).orElseThrow().spec().hostId()).isEqualTo(owner);
      return owner;
    }
  }

  private static Optional<LockspaceView> joined(TestHost host) {
    return host.manager.lockspaces().find(Name.of(LeaseholdConfig.LOCKSPACE));
  }

  @Test
  void hostsTakeTheLowestFreeIdAndComeBackWithTheirLast() throws IOException {
    try (TestHost one = start("kvm1")) {
      // The lockspace is being made and joined, which takes two io timeouts: the request waits.
      assertThat(joined(one)).isEmpty();
      assertThat(hostIdOfAGuest(one, "/srv/1.raw")).isEqualTo(1);
      try (TestHost two = start("kvm2")) {
        assertThat(hostIdOfAGuest(two, "/srv/2.raw")).isEqualTo(2);
      }
    }
    // Now 1 is free as well.
    try (TestHost two = start("kvm2")) {
      assertThat(hostIdOfAGuest(two, "/srv/2.raw")).isEqualTo(2);
      try (TestHost three = start("kvm3")) {
        assertThat(hostIdOfAGuest(three, "/srv/3.raw")).isEqualTo(1);
        // The last one is only a preference.
        try (TestHost one = start("kvm1")) {
          assertThat(hostIdOfAGuest(one, "/srv/1.raw")).isEqualTo(3);
        }
      }
    }
  }

  @Test
  void hostsThatStartTogetherGetDifferentIds() throws IOException {
    try (TestHost one = start("kvm1");
        TestHost two = start("kvm2")) {
      assertThat(hostIdOfAGuest(one, "/srv/1.raw")).isNotEqualTo(hostIdOfAGuest(two, "/srv/2.raw"));
    }
  }
}

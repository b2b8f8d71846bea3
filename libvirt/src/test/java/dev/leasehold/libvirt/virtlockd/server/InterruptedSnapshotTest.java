// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.virtlockd.server;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.cluster.config.LeaseholdConfig;
import dev.leasehold.engine.LeaseJournal;
import dev.leasehold.engine.holder.HolderSnapshot;
import dev.leasehold.engine.resource.LeaseSnapshot;
import dev.leasehold.libvirt.leases.DiskLeases;
import dev.leasehold.libvirt.leases.Guest;
import dev.leasehold.libvirt.leases.Wanted;
import dev.leasehold.libvirt.virtlockd.rpc.LockCall;
import dev.leasehold.testkit.Waiting;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** The daemon is killed during an external snapshot, and the next daemon takes the guest over. */
class InterruptedSnapshotTest {
  private static final String BASE = "/srv/base";

  /** The guest's memo in the journal at the moment at which each disk's lease was requested. */
  private final Map<String, String> memoAtRequest = new ConcurrentHashMap<>();

  private volatile String memo = "";
  private LeaseholdConfig config;
  private TestHost host;
  private Guest guest;

  @BeforeEach
  void aGuestIsInASnapshot(@TempDir Path directory) throws Exception {
    config =
        TestHost.config(Files.createDirectory(directory.resolve("leases")), TestHost.Setting.PLAIN);
    host = new TestHost(directory, "kvm1", config, this::note);
    host.start();
    guest = new Guest(LibvirtClient.uuid("web1"), "web1", (int) host.qemu("web1").pid());
    host.notes("web1", GuestState.SNAPSHOT_OF_PAUSED, BASE);
    acquire(BASE);
  }

  @AfterEach
  void end() {
    host.close();
  }

  private void note(LeaseJournal.Changes changes) {
    changes.now().holders().forEach(holder -> memo = holder.memo());
    changes.now().leases().stream()
        .flatMap(lease -> lease.diskPath().stream())
        .forEach(disk -> memoAtRequest.putIfAbsent(disk, memo));
  }

  private void call(LockCall call) throws Exception {
    try (LibvirtClient client = host.connect().register(guest.name(), guest.pid())) {
      assertThat(client.call(call)).isEmpty();
    }
  }

  private void acquire(String disk) throws Exception {
    call(new LockCall.AcquireResource("", disk, 0));
  }

  /** Replaces the daemon by one that finds this memo in the journal. */
  private DiskLeases restartWith(String found) {
    host.stopLeases();
    HolderSnapshot holder = host.manager.leases().snapshot().holders().getFirst();
    host.manager.leases().remember(holder.id(), found);
    DiskLeases next = host.leases(host.cluster, config);
    next.start();
    return next;
  }

  /** The disks whose leases the guest has, after a daemon has compared them with its needs. */
  private List<String> leasedDisks(DiskLeases daemon) throws Exception {
    daemon.release(guest, new Wanted.DiskKey("/srv/unrelated"));
    return host.manager.leases().snapshot().leases().stream()
        .filter(LeaseSnapshot::granted)
        .filter(lease -> !lease.holders().isEmpty())
        .flatMap(lease -> lease.diskPath().stream())
        .toList();
  }

  /** libvirt takes the lost connection for a refusal, and never releases that overlay. */
  @Test
  void onlyTheOverlayWhoseRequestWasAnsweredKeepsItsLease() throws Exception {
    acquire("/srv/answered");
    acquire("/srv/unanswered");

    try (DiskLeases next = restartWith(memoAtRequest.get("/srv/unanswered"))) {
      assertThat(leasedDisks(next)).containsExactlyInAnyOrder(BASE, "/srv/answered");
    }
  }

  @Test
  void theNextDaemonReportsAGuestThatWasLeftPaused() throws Exception {
    host.notes("web1", GuestState.RUNNING, BASE);
    call(new LockCall.ReleaseResource("", BASE, 0));
    host.notes("web1", GuestState.LEFT_PAUSED, BASE);
    try (DiskLeases next = restartWith(memo)) {
      Waiting.until(
          "the problem of the paused guest",
          Duration.ofMinutes(1),
          () ->
              next.problems().stream()
                  .anyMatch(it -> it.urgent() && it.cause().contains("does not know why")));
    }
  }

  /** libvirt releases the overlay of a paused guest also if the snapshot succeeds. */
  @Test
  void aReleasedOverlayKeepsItsLeaseUntilTheSnapshotHasFailed() throws Exception {
    acquire("/srv/overlay");
    call(new LockCall.ReleaseResource("", "/srv/overlay", 0));

    try (DiskLeases next = restartWith(memo)) {
      assertThat(leasedDisks(next)).containsExactlyInAnyOrder(BASE, "/srv/overlay");
      host.notes("web1", GuestState.SUSPENDED, BASE);
      assertThat(leasedDisks(next)).containsExactly(BASE);
    }
  }
}

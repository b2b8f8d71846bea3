// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.outage;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.cluster.OutageStanding;
import dev.leasehold.cluster.config.LeaseholdConfig;
import dev.leasehold.cluster.config.StoreAddress;
import dev.leasehold.engine.LockspaceSpec;
import dev.leasehold.engine.outage.OutageView;
import dev.leasehold.linux.Mounts;
import dev.leasehold.linux.watchdog.Wdmd.ArmedClient;
import java.io.IOException;
import java.net.SocketTimeoutException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Who could have this host reset during an outage that its guests would survive. */
class OtherWatchdogClientsTest {
  private static final LockspaceSpec OF_LVM =
      LockspaceSpec.of("lvm_guests", 1, "/dev/mapper/guests-lvmlock");

  private final FakeSite site = new FakeSite();
  private final OtherWatchdogClients clients = new OtherWatchdogClients(site);
  private Optional<OutageStanding> standing = Optional.empty();

  private static final class FakeSite implements OtherWatchdogClients.ClientsPort {
    final List<LockspaceSpec> joined = new ArrayList<>();
    final List<ArmedClient> armed = new ArrayList<>();
    Optional<IOException> faultOfWdmd = Optional.empty();

    @Override
    public List<LockspaceSpec> guardedLockspaces() {
      return joined;
    }

    @Override
    public List<ArmedClient> clientsOfWdmd() throws IOException {
      if (faultOfWdmd.isPresent()) {
        throw faultOfWdmd.get();
      }
      return armed;
    }

    @Override
    public Mounts mounts() {
      return Mounts.parse(
          List.of(
              "21 1 8:1 / / rw - ext4 /dev/sda1 rw",
              "22 21 0:50 / /mnt/share rw - nfs4 nas:/share rw,addr=192.0.2.7",
              "23 21 0:51 / /mnt/vdsm rw - nfs4 nas:/vdsm rw,addr=192.0.2.7",
              "24 21 0:52 / /mnt/far rw - nfs4 far:/x rw,addr=192.0.2.8",
              "25 21 0:5 / /dev rw - devtmpfs udev rw",
              "26 21 253:3 / /mnt/gfs rw - gfs2 /dev/mapper/cluster-gfs rw"));
    }
  }

  /** Joins a store, and returns the path of its lockspace. */
  private String joinStore(String path) {
    StoreAddress store = new StoreAddress(path);
    OutageView view =
        new OutageView(
            true,
            List.of(),
            Optional.empty(),
            Duration.ZERO,
            false,
            false,
            false,
            false,
            Duration.ZERO,
            Duration.ZERO,
            List.of(),
            Optional.empty());
    standing = Optional.of(new OutageStanding(store, view, List.of(), Map.of(), Optional.empty()));
    site.joined.add(LockspaceSpec.of(LeaseholdConfig.LOCKSPACE, 1, store.lockspacePath()));
    return store.lockspacePath();
  }

  private Optional<String> obstacleAfterPoll(String store) {
    clients.poll(standing);
    return clients.obstacleTo(store);
  }

  @Test
  void theDaemonItselfIsNoOtherClient() {
    String store = joinStore("/mnt/share/leases");
    site.armed.add(new ArmedClient(site.joined.getFirst().watchdogTest(), 7, false, 100));

    assertThat(obstacleAfterPoll(store)).isEmpty();
    assertThat(clients.noteOn(store)).isEmpty();
  }

  @Test
  void aRunWithItsOwnEngineAndAnyOtherClientOfWdmdAreNamed() {
    String store = joinStore("/mnt/share/leases");
    site.armed.add(new ArmedClient("leasehold_kvm1.0123456789ab", 41, false, 100));
    site.armed.add(new ArmedClient("fence", 42, false, 100));

    assertThat(obstacleAfterPoll(store).orElseThrow())
        .contains("\"leasehold run\" (pid 41), wdmd's client fence (pid 42)");
  }

  @Test
  void aLockspaceOnTheSameNfsServerIsAnObstacleAndAnyOtherOneIsWorthANote() {
    String store = joinStore("/mnt/share/leases");
    site.joined.addAll(List.of(LockspaceSpec.of("other", 1, "/mnt/far/ids"), OF_LVM));
    assertThat(obstacleAfterPoll(store)).isEmpty();
    assertThat(clients.noteOn(store).orElseThrow()).contains("other at /mnt/far/ids", "lvm_guests");

    site.joined.add(LockspaceSpec.of("domain", 1, "/mnt/vdsm/ids"));
    assertThat(obstacleAfterPoll(store).orElseThrow())
        .contains("guards the lockspace domain at /mnt/vdsm/ids, whose");
  }

  @ParameterizedTest
  @ValueSource(strings = {"/dev/leases/store", "/mnt/gfs/leases"})
  void anotherVolumeGroupMayBeOnTheSameSan(String path) {
    String store = joinStore(path);
    site.joined.add(OF_LVM);

    assertThat(obstacleAfterPoll(store).orElseThrow())
        .contains("guards the lockspace lvm_guests at /dev/mapper/guests-lvmlock, whose");
  }

  @Test
  void aLateAnswerOfWdmdChangesNothing() {
    String store = joinStore("/mnt/share/leases");
    site.armed.add(new ArmedClient("fence", 42, false, 100));
    site.faultOfWdmd = Optional.of(new SocketTimeoutException());
    clients.poll(standing);
    assertThat(clients.areKnown()).isFalse();

    site.faultOfWdmd = Optional.empty();
    clients.poll(standing);
    site.faultOfWdmd = Optional.of(new SocketTimeoutException());
    assertThat(obstacleAfterPoll(store)).isPresent();

    site.faultOfWdmd = Optional.of(new IOException("connection refused"));
    assertThat(obstacleAfterPoll(store)).isEmpty();
  }
}

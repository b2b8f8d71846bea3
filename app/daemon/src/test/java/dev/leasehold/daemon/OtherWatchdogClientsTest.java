// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.engine.LockspaceSpec;
import dev.leasehold.linux.Mounts;
import dev.leasehold.linux.watchdog.Wdmd.ArmedClient;
import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.Test;

/** Who could have this host reset during an outage that its guests would survive. */
class OtherWatchdogClientsTest {
  private static final String PATH = "/mnt/share/leases/__LIBVIRT__DISKS__";
  private static final LockspaceSpec STORE = LockspaceSpec.of("__LIBVIRT__DISKS__", 1, PATH);
  private static final Mounts MOUNTS =
      Mounts.parse(
          List.of(
              "21 1 8:1 / / rw - ext4 /dev/sda1 rw",
              "22 21 0:50 / /mnt/share rw - nfs4 nas:/share rw,addr=192.0.2.7",
              "23 21 0:51 / /mnt/vdsm rw - nfs4 nas:/vdsm rw,addr=192.0.2.7",
              "24 21 0:52 / /mnt/far rw - nfs4 far:/x rw,addr=192.0.2.8"));

  private static Optional<String> obstacle(List<ArmedClient> armed, LockspaceSpec... joined) {
    return OtherWatchdogClients.of(
            armed,
            List.of(joined),
            List.of(PATH),
            path -> OtherWatchdogClients.storageOf(path, MOUNTS))
        .obstacleTo(PATH);
  }

  @Test
  void theDaemonItselfIsNoOtherClient() {
    assertThat(obstacle(List.of(new ArmedClient(STORE.watchdogTest(), 7)), STORE)).isEmpty();
  }

  @Test
  void aRunWithItsOwnEngineAndAnyOtherClientOfWdmdAreNamed() {
    List<ArmedClient> armed =
        List.of(new ArmedClient("leasehold_kvm1.0123456789ab", 41), new ArmedClient("fence", 42));
    assertThat(obstacle(armed, STORE).orElseThrow())
        .contains("\"leasehold run\" (pid 41), wdmd's client fence (pid 42)");
  }

  @Test
  void aLockspaceOfAClientIsNamedIfItIsOnTheSameServer() {
    LockspaceSpec near = LockspaceSpec.of("domain", 1, "/mnt/vdsm/ids");
    LockspaceSpec far = LockspaceSpec.of("other", 1, "/mnt/far/ids");
    assertThat(obstacle(List.of(), STORE, far)).isEmpty();
    assertThat(obstacle(List.of(), STORE, far, near).orElseThrow())
        .contains("guards the lockspace domain at /mnt/vdsm/ids, whose");
  }
}

// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.virtlockd.server;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.engine.LeaseJournal;
import dev.leasehold.engine.LeaseJournal.Changes;
import dev.leasehold.engine.holder.HolderSnapshot;
import dev.leasehold.libvirt.virtlockd.rpc.RpcError;
import dev.leasehold.ondisk.ErrorCode;
import dev.leasehold.ondisk.LeaseException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Optional;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/**
 * The next daemon must know what leases are for: a guest does not start if that cannot be noted.
 */
class UnnotedLeasesTest {

  /** Has room for leases, and none for longer lines. */
  private static final class NearlyFull implements LeaseJournal {
    private volatile boolean full = true;

    @Override
    public void note(Changes changes) throws LeaseException {
      if (full
          && changes.now().holders().stream()
              .map(HolderSnapshot::memo)
              .anyMatch(NearlyFull::isLong)) {
        throw new LeaseException(ErrorCode.EIO, "No space left on device");
      }
    }

    private static boolean isLong(String memo) {
      return memo.length() > 10;
    }
  }

  @Test
  void aGuestDoesNotStartIfWhatItsLeasesAreForCannotBeNoted(@TempDir Path directory)
      throws Exception {
    NearlyFull journal = new NearlyFull();
    Path leases = Files.createDirectory(directory.resolve("leases"));
    try (TestHost host =
        new TestHost(directory, "kvm1", TestHost.config(leases, TestHost.Setting.PLAIN), journal)) {
      host.start();
      try (LibvirtClient guest = host.connect().register("web1", host.guest().pid())) {
        assertThat(guest.acquire("/srv/a.raw").map(RpcError::message).orElse("granted"))
            .contains("No space left on device");
        assertThat(host.manager.state().resources().leases())
            .allMatch(lease -> lease.holders().isEmpty());
        journal.full = false;
        assertThat(guest.acquire("/srv/a.raw")).isEqualTo(Optional.empty());
        journal.full = true;
        assertThat(guest.acquire("/srv/a.raw")).as("as at a reboot").isEqualTo(Optional.empty());
      }
    }
  }
}

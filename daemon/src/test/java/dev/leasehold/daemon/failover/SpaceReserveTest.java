// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.failover;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.cluster.config.LeaseholdConfig;
import dev.leasehold.cluster.config.StoreAddress;
import dev.leasehold.cluster.host.LinuxHost;
import dev.leasehold.cluster.store.Claim;
import dev.leasehold.cluster.store.LeaseStore;
import dev.leasehold.ha.ports.Ports;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.GuestStore;
import dev.leasehold.lease.Member;
import dev.leasehold.linux.LinuxClock;
import dev.leasehold.linux.io.LinuxStorage;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.UUID;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class SpaceReserveTest {
  private static final GuestRecord WEB = guest(1);
  private static final GuestRecord DB = guest(2);

  @TempDir private Path leases;
  @TempDir private Path state;
  private final List<GuestRecord> released = new ArrayList<>();
  private long now;
  private SpaceReserve reserve;

  private static GuestRecord guest(int number) {
    return GuestRecord.unrun(new UUID(0, number), "m1", "kvm1", new Member(1, 1));
  }

  @BeforeEach
  void createTheReserve() {
    LinuxHost host = new LinuxHost(new LinuxStorage(), new LinuxClock(), state);
    LeaseStore store = LeaseStore.at(host, new StoreAddress(leases.toString()));
    GuestStore records =
        new GuestStore(
            store.guestRecords(Claim.Source.NONE), state.resolve("key"), state, Optional::empty);
    reserve = new SpaceReserve(store, records, this::acquire, () -> now);
  }

  private Optional<Ports.Claim> acquire(GuestRecord guest) throws IOException {
    Files.createFile(leases.resolve(guest.claimLease()));
    return Optional.of(() -> released.add(guest));
  }

  @Test
  void aClaimIsCreatedAtOnceForANewGuestAndAgainAfterItsRemoval() throws IOException {
    Files.createFile(leases.resolve(LeaseholdConfig.LOCKSPACE));
    reserve.update(List.of(WEB));
    reserve.update(List.of(WEB, DB));
    assertThat(released).containsExactly(WEB, DB);
    assertThat(leases.resolve("guests/.spare")).isNotEmptyDirectory();

    Files.delete(leases.resolve(WEB.claimLease()));
    reserve.update(List.of(WEB, DB));
    assertThat(released).containsExactly(WEB, DB);
    now += SpaceReserve.INTERVAL.toNanos();
    reserve.update(List.of(WEB, DB));
    assertThat(released).containsExactly(WEB, DB, WEB);
  }

  @Test
  void nothingIsWrittenIntoAnEmptyMountPoint() {
    reserve.update(List.of(WEB));

    assertThat(leases).isEmptyDirectory();
  }
}

// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.leases;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.cluster.fault.LeaseFailure;
import dev.leasehold.engine.resource.LeaseHolder;
import dev.leasehold.engine.resource.Refusal;
import dev.leasehold.lease.HoldMode;
import dev.leasehold.ondisk.ErrorCode;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.UUID;
import org.junit.jupiter.api.Test;

class RefusalsTest {
  private static final Guest WEB = new Guest(new UUID(1, 1), "web", 42);

  private static LeaseFailure secondMigration(ErrorCode code, Optional<LeaseHolder> holder) {
    return Refusals.stillMigrating(
        WEB, new Refusal(code, OptionalInt.of(0), Optional.empty(), "the cause", holder));
  }

  @Test
  void aSecondMigrationIsToldTheDestinationOfTheFirst() {
    LeaseHolder destination =
        new LeaseHolder(
            2,
            1,
            Optional.of("kvm2"),
            Optional.of(true),
            false,
            HoldMode.EXCLUSIVE,
            OptionalInt.empty(),
            Optional.empty(),
            Optional.empty(),
            Optional.empty(),
            Optional.empty(),
            false);

    LeaseFailure failure = secondMigration(ErrorCode.ACQUIRE_IDLIVE, Optional.of(destination));

    assertThat(failure.kind()).isEqualTo(LeaseFailure.Kind.BUSY);
    assertThat(failure.message()).contains("kvm2", "leasehold why web");
  }

  @Test
  void aMigrationLeaseThatThisHostIsSettlingIsNotBlamedOnAnotherHost() {
    LeaseFailure failure = secondMigration(ErrorCode.EBUSY, Optional.empty());

    assertThat(failure.kind()).isEqualTo(LeaseFailure.Kind.BUSY);
    assertThat(failure.message()).contains("the cause").doesNotContain("leasehold why");
  }

  @Test
  void theFailureOfABackingFileKeepsItsKindAndNamesTheDiskOnce() {
    Wanted.Backing image = new Wanted.Backing("/srv/base", new Wanted.Disk("/srv/web", false));

    LeaseFailure failure =
        Refusals.ofBacking(image, new LeaseFailure(LeaseFailure.Kind.HANGS, "/srv/base"));

    assertThat(failure.kind()).isEqualTo(LeaseFailure.Kind.HANGS);
    assertThat(failure.message()).contains("/srv/web", "/srv/base");
    assertThat(Refusals.ofBacking(image, failure).message()).isEqualTo(failure.message());
  }
}

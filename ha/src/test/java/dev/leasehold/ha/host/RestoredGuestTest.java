// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.host;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.cluster.LeaseVersion;
import dev.leasehold.ha.host.RestoredGuest.Treatment;
import dev.leasehold.ha.record.Definition;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.GuestRecord.End;
import dev.leasehold.ha.record.RunId;
import dev.leasehold.lease.Member;
import dev.leasehold.libvirt.domain.Domain;
import dev.leasehold.libvirt.domain.DomainDisk;
import dev.leasehold.ondisk.LastWriter;
import java.nio.file.Path;
import java.time.Instant;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import org.junit.jupiter.api.Test;

/**
 * At the time of the backup the guest runs on the machine m1, with version 5 of the lease of its
 * disk /base. Each test changes what the restore has left of that and of later times.
 */
class RestoredGuestTest {
  private static final UUID GUEST = new UUID(1, 1);
  private static final UUID OTHER = new UUID(2, 2);
  private static final Member KVM1 = new Member(1, 1);
  private static final Instant STARTED = Instant.parse("2026-01-01T00:00:00Z");
  private static final Instant LATER = STARTED.plusSeconds(1);

  private GuestRecord record = runOn("/base", 5);
  private boolean isCurrent = true;
  private Definition.Local defined = definition("/base", STARTED);
  private List<RestoredLease> leases = List.of(lease("/base", 5, GUEST, ""));
  private List<DomainDisk> chains = List.of(chain("/base"));
  private final Map<UUID, List<String>> lastSeen = new HashMap<>(Map.of(GUEST, List.of("/base")));
  private Set<String> missing = Set.of();
  private Set<String> apart = Set.of();

  private static Definition.Local definition(String disk, Instant written) {
    return new Definition.Local("web", "<domain/>", List.of(disk), written, false);
  }

  private static GuestRecord runOn(String disk, long lver) {
    Definition recorded =
        Definition.UNKNOWN.next(Optional.of(definition(disk, STARTED)), "m1", false, STARTED);
    return GuestRecord.of(
        GuestRecord.Traits.of(GUEST, "web", 1, List.of(disk)).defined("web", recorded),
        new GuestRecord.Run(
            "m1",
            "kvm1",
            KVM1,
            true,
            60,
            RunId.ofPid(7),
            STARTED,
            STARTED,
            false,
            End.NONE,
            Optional.empty(),
            false),
        List.of(new GuestRecord.RecordedLease("lease" + disk, disk, lver)));
  }

  private static RestoredLease lease(String disk, long lver, UUID writer, String overlay) {
    return new RestoredLease(
        "lease" + disk,
        disk,
        Optional.of(new LeaseVersion(KVM1, lver, false)),
        Optional.of(new LastWriter(writer, "web", "kvm1", 7, 0, STARTED, overlay)));
  }

  private static DomainDisk chain(String top, String... backing) {
    return new DomainDisk(top, DomainDisk.Access.EXCLUSIVE, List.of(), List.of(backing));
  }

  private RestoredGuest guest() {
    return new RestoredGuest(
        GUEST,
        "web",
        Optional.of(record),
        isCurrent,
        false,
        Optional.of(defined),
        new RestoredGuest.Evidence(leases, chains, lastSeen, missing, apart));
  }

  private void assertHeld(String cause) {
    assertThat(guest().treatment("m1")).isEqualTo(Treatment.HOLD);
    assertThat(guest().treatment("m2")).isEqualTo(Treatment.HOLD);
    assertThat(guest().doubt().orElseThrow()).contains(cause);
  }

  // ---- the record is the newest one ----

  @Test
  void anUnchangedGuestStays() {
    assertThat(guest().treatment("m1")).isEqualTo(Treatment.KEEP);
  }

  @Test
  void aMissingImageKeepsAGuestDown() {
    missing = Set.of("/base");

    assertHeld("/base is missing");
  }

  private void runOnOverlay(RestoredLease base) {
    record = runOn("/overlay", 1);
    chains = List.of(chain("/overlay", "/base"));
    leases = List.of(base, lease("/overlay", 1, GUEST, ""));
  }

  @Test
  void aLaterOverlayOnARestoredImageKeepsAGuestDown() {
    runOnOverlay(lease("/base", 5, GUEST, ""));

    assertHeld("/overlay is from after the backup, and does not fit the restored /base");
  }

  @Test
  void theNextHostNamesThatOverlayToo() {
    runOnOverlay(lease("/base", 5, GUEST, ""));
    record = record.forgotten();

    assertHeld("/overlay is from after the backup");
  }

  @Test
  void aRestoredImageThatHadAnotherOverlayKeepsAGuestDown() {
    runOnOverlay(lease("/base", 5, GUEST, "/committed"));

    assertHeld("/overlay is from after the backup");
  }

  @Test
  void anOverlayThatTheBackupHasTooIsNoMix() {
    runOnOverlay(lease("/base", 5, GUEST, "/overlay"));

    assertThat(guest().doubt()).isEmpty();
  }

  @Test
  void anOverlayOnATemplateIsNoMix() {
    runOnOverlay(lease("/base", 5, OTHER, ""));

    assertThat(guest().doubt()).isEmpty();
  }

  @Test
  void aFormerDiskIsNoTemplateEvenIfARescueGuestWasItsLastWriter() {
    runOnOverlay(lease("/base", 5, OTHER, ""));
    record = runOn("/base", 6).withDisksOf(definitionOn("/overlay"));

    assertHeld("/overlay is from after the backup");
  }

  @Test
  void aCommitAfterTheBackupIsNamedAsSuch() {
    runOnOverlay(lease("/base", 5, GUEST, "/overlay"));
    record = record.withDisksOf(definitionOn("/overlay"));
    isCurrent = false;

    assertHeld("it has committed its overlay to /base after the backup");
  }

  private static Domain definitionOn(String overlay) {
    String xml =
        "<domain><uuid>%s</uuid><devices><disk><source file='%s'/><backingStore><source"
            + " file='/base'/></backingStore></disk></devices></domain>";
    return Domain.parse(xml.formatted(GUEST, overlay), Path.of("/none")).orElseThrow();
  }

  @Test
  void anOverlayIsAMixOnlyOnceTheGuestHasRunOnIt() {
    record = runOn("/offline", 0).withLeases(List.of()).ended(End.ON_PURPOSE);
    chains = List.of(chain("/offline", "/overlay", "/base"));
    assertThat(guest().doubt()).isEmpty();

    leases = List.of(lease("/base", 5, GUEST, ""), lease("/overlay", 1, GUEST, ""));
    assertHeld("/overlay is from after the backup");
  }

  @Test
  void theRecordOfALaterRunKeepsAGuestDown() {
    record = runOn("/base", 6);

    assertHeld("its record is from after the backup of its disk /base");
  }

  @Test
  void aRecordedStopCountsOnlyIfTheLeaseWasReleased() {
    record = record.ended(End.ON_PURPOSE);
    assertHeld("its record is from after the backup");

    Optional<LeaseVersion> released = Optional.of(new LeaseVersion(KVM1, 5, true));
    leases = List.of(new RestoredLease("lease/base", "/base", released, Optional.empty()));
    assertThat(guest().doubt()).isEmpty();
  }

  // ---- this host has seen a later record ----

  @Test
  void aGuestGoesBackToTheHostAndTheDefinitionOfItsDisks() {
    isCurrent = false;
    defined = definition("/overlay", LATER);
    lastSeen.put(GUEST, List.of("/overlay"));
    missing = Set.of("/overlay");

    assertThat(guest().treatment("m1")).isEqualTo(Treatment.RESTORE);
    assertThat(guest().treatment("m2")).isEqualTo(Treatment.GIVE_BACK);
  }

  @Test
  void aStandbyDefinitionStays() {
    isCurrent = false;
    defined = definition("/base", Instant.EPOCH);

    assertThat(guest().treatment("m2")).isEqualTo(Treatment.KEEP);
  }

  @Test
  void aLaterImageKeepsAGuestDownEvenIfNoDefinitionOfThisHostNamesIt() {
    isCurrent = false;
    lastSeen.put(GUEST, List.of("/overlay"));

    assertHeld("it has used /overlay after the backup");
  }

  @Test
  void aLaterImageKeepsAGuestDownIfOnlyTheDefinitionOfThisHostNamesIt() {
    isCurrent = false;
    defined = definition("/overlay", LATER);

    assertHeld("does not know its image /overlay");
  }

  @Test
  void aDiskThatAnotherGuestHasGotKeepsAGuestDown() {
    isCurrent = false;
    lastSeen.put(OTHER, List.of("/base"));
    assertThat(guest().doubt()).as("the two guests take turns").isEmpty();

    lastSeen.put(GUEST, List.of());
    assertHeld("another guest has had its disk /base");
  }

  @Test
  void aDiskOnAnotherStorageKeepsAGuestDownOnlyIfItsRecordHasGoneBack() {
    apart = Set.of("/base");
    assertThat(guest().doubt()).isEmpty();

    isCurrent = false;
    assertHeld("/base is on another storage");
  }
}

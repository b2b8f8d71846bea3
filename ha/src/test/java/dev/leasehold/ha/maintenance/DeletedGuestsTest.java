// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.maintenance;

import static dev.leasehold.ha.record.SampleRecords.THEN;
import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.cluster.key.ClusterKey;
import dev.leasehold.cluster.state.RecordDirectory;
import dev.leasehold.ha.record.FirmwareKind;
import dev.leasehold.ha.record.GuestArchive;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.GuestStore;
import dev.leasehold.ha.record.SampleOffers;
import dev.leasehold.ha.record.SampleRecords;
import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Path;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import java.util.function.Predicate;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class DeletedGuestsTest {
  private static final GuestRecord RUNNING = SampleRecords.of("web");
  private static final GuestRecord WEB = deleted(RUNNING);
  private static final Instant DUE = THEN.plus(DeletedGuests.RETENTION);

  @TempDir Path home;
  private GuestStore store;
  private GuestArchive withTpm;

  @BeforeEach
  void openTheStore() throws IOException {
    ClusterKey.generate().write(home.resolve("key"));
    store =
        new GuestStore(
            RecordDirectory.readableByAll(home.resolve("guests")),
            home.resolve("key"),
            home.resolve("state"),
            () -> Optional.of(new UUID(1, 1)));
    withTpm =
        GuestArchive.of(
            Map.of(FirmwareKind.TPM_STATE.part(), new ByteArrayInputStream(new byte[] {1})));
  }

  private static GuestRecord deleted(GuestRecord record) {
    GuestRecord.Traits guest = record.guest();
    return record
        .with(guest.defined(guest.name(), guest.definition().deletedSince(THEN)))
        .ended(GuestRecord.End.ON_PURPOSE);
  }

  /** Cleans up, and returns why records were kept. */
  private List<String> clean(Instant now, Predicate<String> isDiskGone) throws IOException {
    return new DeletedGuests(store, isDiskGone, _ -> false)
        .clean(now, false).stream().flatMap(it -> it.keepReason().stream()).toList();
  }

  @Test
  void onlyADeletedGuestLosesItsRecordAndOnlyAfterThirtyDays() throws IOException {
    GuestRecord stopped = SampleRecords.of("db").ended(GuestRecord.End.ON_PURPOSE);
    store.keep(stopped, GuestArchive.EMPTY);
    store.keep(WEB, GuestArchive.EMPTY);
    store.withdraw(WEB.uuid());
    store.change(WEB.uuid().toString(), it -> it.withHa(Optional.of(false)));

    assertThat(clean(DUE.minusSeconds(1), _ -> true))
        .containsExactly("it was deleted less than 30 days ago");
    assertThat(clean(DUE, _ -> false)).isEmpty();

    assertThat(store.records()).containsExactly(stopped);
    assertThat(home.resolve("guests"))
        .isDirectoryNotContaining("glob:**/record-" + WEB.uuid() + "-*");
    assertThat(store.policy(WEB.uuid().toString()).isHaOff()).isTrue();
    store.keep(RUNNING, GuestArchive.EMPTY);
    assertThat(store.record(WEB.uuid())).contains(RUNNING);
  }

  @Test
  void aRecordStaysUntilTheHostWithALeftoverIsBack() throws IOException {
    store.keep(WEB.with(WEB.leftovers().with("m2", THEN)), GuestArchive.EMPTY);
    store.offer(SampleOffers.of("m2", SampleRecords.KVM1, THEN.minusSeconds(1), List.of()));
    assertThat(clean(DUE, _ -> true)).hasSize(1);

    store.offer(SampleOffers.of("m2", SampleRecords.KVM1, DUE, List.of()));
    assertThat(clean(DUE, _ -> true)).isEmpty();
  }

  @Test
  void aDryRunRemovesNothing() throws IOException {
    store.keep(WEB, GuestArchive.EMPTY);

    assertThat(new DeletedGuests(store, _ -> true, _ -> false).clean(DUE, true))
        .containsExactly(new DeletedGuests.Result(WEB, Optional.empty()));
    assertThat(store.records()).containsExactly(WEB);
  }

  @Test
  void aTpmIsKeptUntilThePresentAndTheFormerDisksAreGone() throws IOException {
    store.keep(WEB, withTpm);

    assertThat(clean(DUE, "/left"::equals))
        .containsExactly("its record has its TPM state, and its disk /web may still exist");
    assertThat(clean(DUE, "/web"::equals)).singleElement().asString().contains("/left");
    assertThat(clean(DUE, _ -> true)).isEmpty();
    assertThat(store.records()).isEmpty();
  }

  @Test
  void aLocalDiskOfAnotherHostOnlySeemsToBeGone() throws IOException {
    store.keep(deleted(SampleRecords.of("web", 1, "a local disk", 0)), withTpm);

    assertThat(clean(DUE, _ -> true)).singleElement().asString().contains("only its last host");
  }

  @Test
  void aGuestThatThisHostDefinesKeepsItsRecord() throws IOException {
    store.keep(WEB, GuestArchive.EMPTY);

    assertThat(new DeletedGuests(store, _ -> true, WEB::equals).clean(DUE, false)).hasSize(1);
    assertThat(store.records()).containsExactly(WEB);
  }

  @Test
  void aGuestThatStartsDuringTheCleanupKeepsItsRecord() throws IOException {
    store.keep(WEB, GuestArchive.EMPTY);
    Predicate<String> startsMeanwhile =
        _ -> {
          try {
            store.keep(RUNNING, GuestArchive.EMPTY);
            return true;
          } catch (IOException e) {
            throw new UncheckedIOException(e);
          }
        };

    assertThat(clean(DUE, startsMeanwhile)).hasSize(1);
    assertThat(store.records()).containsExactly(RUNNING);
  }

  @Test
  void aDeletedGuestDoesNotBlockTheRetirementOfItsHost() {
    GuestRecord db = SampleRecords.of("db");
    List<GuestStore.Offer> offers =
        List.of(SampleOffers.of("m1", SampleRecords.KVM1, THEN, List.of()));

    assertThat(
            Retirement.of(offers.getFirst().host(), offers, List.of(WEB, db), _ -> false).guests())
        .containsExactly(db);
  }

  @Test
  void aRetirementCannotBeForcedWhileAGuestIsLost() {
    GuestRecord rebooted = RUNNING.ended(GuestRecord.End.HOST_SHUTDOWN);
    assertThat(List.of(RUNNING, RUNNING.withoutHa(), rebooted))
        .noneMatch(it -> new Retirement(Set.of("m1"), List.of(it)).areAllStopped());
    assertThat(List.of(RUNNING.ended(GuestRecord.End.ON_PURPOSE), rebooted.withoutHa()))
        .allMatch(it -> new Retirement(Set.of("m1"), List.of(it)).areAllStopped());
  }

  @Test
  void aNameMeansADeletedGuestOnlyIfNoListedGuestHasIt() {
    GuestRecord db = SampleRecords.of("db");
    GuestRecord successor = db.with(db.guest().defined("web", db.guest().definition()));

    assertThat(GuestRecord.called("web", List.of(WEB, db))).containsExactly(WEB);
    assertThat(GuestRecord.called("web", List.of(WEB, successor))).containsExactly(successor);
    assertThat(GuestRecord.called(WEB.uuid().toString(), List.of(WEB, successor)))
        .containsExactly(WEB);
  }
}

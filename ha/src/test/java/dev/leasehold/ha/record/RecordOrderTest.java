// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.record;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.leasehold.cluster.key.ClusterKey;
import dev.leasehold.cluster.state.Records;
import dev.leasehold.ha.record.GuestRecord.End;
import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.UUID;
import java.util.function.UnaryOperator;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;

/** The order of a guest's records under late writes. */
class RecordOrderTest {
  private static final UUID CLUSTER = new UUID(1, 1);
  private static final GuestRecord WEB = SampleRecords.of("web");
  private static final UUID GUEST = WEB.uuid();
  private static final GuestArchive NONE = GuestArchive.EMPTY;

  private final ClusterKey key = ClusterKey.generate();
  private final Memory share = new Memory();
  private final Map<String, Memory> disks = new HashMap<>();
  private int ids;

  private final GuestStore kvm1 = daemonOn("kvm1");
  private final GuestStore kvm2 = daemonOn("kvm2");
  private final GuestStore kvm3 = daemonOn("kvm3");

  /** Records in memory, whose writes can be held back. */
  private static final class Memory implements Records {
    final SortedMap<String, byte[]> files = new TreeMap<>();
    final List<Runnable> held = new ArrayList<>();
    boolean holdsWrites;
    int blindListings;
    Write beforeRemoval = () -> {};

    @Override
    public Optional<byte[]> read(String name) {
      return Optional.ofNullable(files.get(name));
    }

    @Override
    public void replace(String name, byte[] content) throws IOException {
      if (holdsWrites) {
        held.add(() -> files.put(name, content));
        throw new IOException("no answer");
      }
      files.put(name, content);
    }

    @Override
    public boolean rename(String from, String to) {
      throw new UnsupportedOperationException();
    }

    @Override
    public void remove(String name) throws IOException {
      Write once = beforeRemoval;
      beforeRemoval = () -> {};
      once.run();
      files.remove(name);
    }

    @Override
    public List<String> names(String prefix) {
      return blindListings-- > 0
          ? List.of()
          : files.keySet().stream().filter(name -> name.startsWith(prefix)).toList();
    }

    @Override
    public String describe(String name) {
      return name;
    }
  }

  @FunctionalInterface
  private interface Write {
    void run() throws IOException;
  }

  private GuestStore daemonOn(String host) {
    return new GuestStore(
        share,
        () -> key,
        disks.computeIfAbsent(host, _ -> new Memory()),
        () -> Optional.of(CLUSTER),
        // Later files get lower ids, so that no tie is decided rightly by chance.
        () -> --ids);
  }

  private static GuestRecord runOn(int host, long lver) {
    return SampleRecords.on(host, true, WEB)
        .withLeases(List.of(WEB.leases().getFirst().with(lver)));
  }

  private static GuestRecord attemptOn(GuestRecord lost) {
    return lost.attempted(lost.leases(), List.of(), Optional.of(SampleRecords.KVM1));
  }

  private static void run(GuestStore host, GuestRecord next) throws IOException {
    assertThat(host.recordRun(host.record(GUEST), next, NONE)).isTrue();
  }

  private static void amend(GuestStore host, GuestRecord next) throws IOException {
    assertThat(host.amend(host.record(GUEST).orElseThrow(), next, NONE)).isTrue();
  }

  /** Makes a write that fails for now, and lands at {@link #land}. */
  private void late(Write write) {
    share.holdsWrites = true;
    assertThatThrownBy(write::run).hasMessage("no answer");
    share.holdsWrites = false;
  }

  private void land() {
    share.held.forEach(Runnable::run);
    share.held.clear();
  }

  private void assertAllRead(GuestRecord expected) throws IOException {
    for (GuestStore host : List.of(kvm1, kvm2, kvm3, daemonOn("new" + ids))) {
      assertThat(host.record(GUEST)).contains(expected);
      assertThat(host.records()).containsExactly(expected);
    }
  }

  private static void tidy(GuestStore host, GuestRecord ofItsMachine) throws IOException {
    var _ = host.records();
    host.tidy(ofItsMachine.run().machine());
  }

  // ---- late writes ----

  @Test
  void aLateStopOutranksWhatHasFollowedAnUnknownEnd() throws IOException {
    GuestRecord unknown = runOn(1, 5).ended(End.UNKNOWN);
    run(kvm1, runOn(1, 5));
    amend(kvm1, unknown);
    late(() -> amend(kvm2, unknown.forgotten()));
    amend(kvm1, unknown.with(unknown.firmwareVersion()));
    amend(kvm1, runOn(1, 5).ended(End.CRASHED));

    land();

    assertAllRead(unknown.forgotten());
  }

  @Test
  void theLateEndOfASourceDoesNotHideItsDestination() throws IOException {
    run(kvm1, runOn(1, 5));
    late(() -> amend(kvm1, runOn(1, 5).ended(End.ON_PURPOSE)));
    run(kvm2, runOn(2, 6));
    tidy(kvm2, runOn(2, 6));

    land();

    assertAllRead(runOn(2, 6));
  }

  @Test
  void ofTwoRunsWithOnePredecessorTheOneWithTheLaterLeaseCounts() throws IOException {
    run(kvm1, runOn(1, 5));
    late(() -> run(kvm2, runOn(2, 6)));
    run(kvm3, runOn(3, 7));

    land();

    assertAllRead(runOn(3, 7));
  }

  @Test
  void aStopOutlastsAnyNumberOfAttemptsThatHaveMissedIt() throws IOException {
    GuestRecord lost = runOn(1, 5);
    run(kvm1, lost);
    late(() -> amend(kvm1, lost.ended(End.ON_PURPOSE)));
    amend(kvm2, attemptOn(lost));
    amend(kvm3, attemptOn(lost).withoutHa());

    land();

    assertAllRead(lost.ended(End.ON_PURPOSE));
  }

  static Stream<UnaryOperator<GuestRecord>> amendmentsOfOtherHosts() {
    return Stream.of(
        RecordOrderTest::attemptOn, it -> it.ended(End.ON_PURPOSE), GuestRecord::forgotten);
  }

  @ParameterizedTest
  @MethodSource("amendmentsOfOtherHosts")
  void theLastFirmwareStateCountsBesideWhatHasMissedIt(UnaryOperator<GuestRecord> amendment)
      throws IOException {
    GuestRecord lost = runOn(1, 5).with(runOn(1, 5).firmwareVersion());
    FirmwareVersion last = lost.firmwareVersion().savedAfterEnd(Map.of());
    assertThat(kvm1.recordRun(Optional.empty(), lost, archive(1, 1))).isTrue();
    late(() -> assertThat(kvm2.amend(lost, amendment.apply(lost), archive(2, 1))).isTrue());
    assertThat(kvm1.amend(lost, lost.with(last), archive(1, 3))).isTrue();

    land();

    assertAllRead(amendment.apply(lost).with(last));
    GuestArchive merged = kvm3.kept(GUEST).orElseThrow().archive();
    assertThat(merged.xml(GuestArchive.DEFINED).orElseThrow()).containsExactly(2);
    assertThat(merged.xml(FirmwareKind.TPM_STATE.part()).orElseThrow()).containsExactly(3);
  }

  private static GuestArchive archive(int definition, int tpm) throws IOException {
    return GuestArchive.of(
        Map.of(
            GuestArchive.DEFINED,
            new ByteArrayInputStream(new byte[] {(byte) definition}),
            FirmwareKind.TPM_STATE.part(),
            new ByteArrayInputStream(new byte[] {(byte) tpm})));
  }

  @Test
  void aLateUpdateOfAnEarlierDaemonDoesNotUndoThatOfTheNext() throws IOException {
    run(kvm1, runOn(1, 5));
    late(() -> run(kvm1, runOn(1, 5)));
    run(daemonOn("kvm1"), runOn(1, 5).withoutHa());

    land();

    assertAllRead(runOn(1, 5).withoutHa());
  }

  @Test
  void aLateUpdateFromAnotherProcessDoesNotUndoTheEndOfItsRun() throws IOException {
    run(kvm1, runOn(1, 5));
    GuestStore restarted = daemonOn("kvm1");
    late(() -> run(restarted, runOn(1, 5).withoutHa()));
    amend(restarted, runOn(1, 5).ended(End.CRASHED));

    land();

    assertAllRead(runOn(1, 5).ended(End.CRASHED));
  }

  @Test
  void aFileIsNotWrittenAgainAfterAWriteToItHasFailed() throws IOException {
    run(kvm1, runOn(1, 5));
    late(() -> run(kvm1, runOn(1, 5).withoutHa()));
    amend(kvm1, runOn(1, 5).ended(End.ON_PURPOSE));

    land();

    assertAllRead(runOn(1, 5).ended(End.ON_PURPOSE));
  }

  @Test
  void nothingIsWrittenOnTheBasisOfARecordThatHasChanged() throws IOException {
    run(kvm1, runOn(1, 5));
    run(kvm2, runOn(2, 6));

    assertThat(kvm1.recordRun(Optional.of(runOn(1, 5)), runOn(1, 5).withoutHa(), NONE)).isFalse();
    assertThat(kvm3.recordRun(Optional.empty(), runOn(3, 1), NONE)).isFalse();
    assertThat(kvm3.amend(runOn(1, 5), runOn(1, 5).forgotten(), NONE)).isFalse();

    assertAllRead(runOn(2, 6));
  }

  // ---- old files ----

  @Test
  void aRunningGuestKeepsOneFileThroughMigrationsAndRestartsOfItsDaemon() throws IOException {
    run(kvm1, runOn(1, 5));
    kvm2.announceArrival(GUEST, runOn(2, 6).run());
    assertThat(kvm3.arrivals(GUEST)).containsExactly(runOn(2, 6).run());
    amend(kvm1, runOn(1, 5).ended(End.MIGRATED));
    run(kvm2, runOn(2, 6));
    tidy(kvm2, runOn(2, 6));
    run(daemonOn("kvm2"), runOn(2, 6).withoutHa());
    run(daemonOn("kvm2"), runOn(2, 6));

    assertThat(share.names(RecordName.PREFIX)).hasSize(1);
    assertAllRead(runOn(2, 6));
  }

  @Test
  void aCleanupSparesARunThatBeginsBeforeOrDuringIt() throws IOException {
    GuestRecord stopped = runOn(1, 5).ended(End.ON_PURPOSE);
    run(kvm1, runOn(1, 5));
    amend(kvm1, stopped);
    share.beforeRemoval = () -> run(kvm2, runOn(2, 6));

    assertThat(kvm3.removeUnchanged(stopped)).isTrue();
    assertThat(kvm3.removeUnchanged(stopped)).isFalse();

    assertAllRead(runOn(2, 6));
  }

  @Test
  void aListingThatMissesTheFilesIsRepeated() throws IOException {
    run(kvm1, runOn(1, 5));
    assertThat(kvm2.records()).hasSize(1);

    share.blindListings = 1;
    assertThat(kvm3.record(GUEST)).contains(runOn(1, 5));
    share.blindListings = 1;
    assertThat(kvm2.records()).containsExactly(runOn(1, 5));
  }

  // ---- what other hosts have seen ----

  @Test
  void aRunAfterTheRemovalOfAllFilesGetsAboveWhatOtherHostsRemember() throws IOException {
    run(kvm1, runOn(1, 5));
    run(kvm1, runOn(1, 6));
    kvm1.remove(GUEST);
    run(kvm2, runOn(2, 1));
    assertThat(kvm1.record(GUEST)).isEmpty();

    tidy(kvm1, runOn(1, 6));
    assertThat(kvm2.record(GUEST)).as("it is refused where nothing newer was seen").isEmpty();
    run(kvm2, runOn(2, 1));

    assertAllRead(runOn(2, 1));
  }

  @Test
  void aRestoredRecordCountsAgainAndTheNextRunOutranksWhatWasLost() throws IOException {
    run(kvm1, runOn(1, 5));
    Map<String, byte[]> backup = Map.copyOf(share.files);
    run(kvm1, runOn(1, 9));
    Map<String, byte[]> lost = Map.copyOf(share.files);
    share.files.clear();
    share.files.putAll(backup);
    tidy(kvm1, runOn(1, 9));
    assertThat(daemonOn("scratch").ignoringOtherHosts().record(GUEST)).contains(runOn(1, 5));

    kvm1.acceptRestored();
    assertAllRead(runOn(1, 5));
    run(kvm1, runOn(1, 6));
    share.files.putAll(lost);

    assertAllRead(runOn(1, 6));
  }

  @Test
  void aHostRemembersTheDisksOfARecordThatARestoreHasRemoved() throws IOException {
    GuestRecord first = runOn(1, 5);
    run(kvm1, first);
    Map<String, byte[]> backup = Map.copyOf(share.files);
    List<String> overlays = IntStream.range(0, 100).mapToObj(it -> "/overlay" + it).toList();
    run(kvm1, runOn(1, 9).with(GuestRecord.Traits.of(GUEST, "web", 1, overlays)));
    assertThat(kvm2.record(GUEST)).isPresent();
    share.files.clear();
    share.files.putAll(backup);

    assertThat(kvm2.record(GUEST)).isEmpty();
    assertThat(kvm2.lastSeenDisks()).isEqualTo(Map.of(GUEST, overlays));

    kvm2.acceptRestored();
    assertThat(kvm2.record(GUEST)).contains(first);
    assertThat(kvm2.lastSeenDisks()).isEqualTo(Map.of(GUEST, first.guest().disks()));
  }
}

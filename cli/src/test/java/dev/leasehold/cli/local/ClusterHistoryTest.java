// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.local;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.cluster.key.ClusterKey;
import dev.leasehold.cluster.state.RecordDirectory;
import dev.leasehold.cluster.state.Records;
import dev.leasehold.cluster.store.HistoryArea;
import dev.leasehold.daemon.files.DaemonEvent;
import dev.leasehold.daemon.files.EventFile;
import dev.leasehold.daemon.files.EventName;
import dev.leasehold.daemon.files.SealedHistory;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Instant;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Hosts publish their events in a directory, and host kvm1 merges them with its own. */
class ClusterHistoryTest {
  private static final UUID CLUSTER = new UUID(1, 2);
  private static final Instant START = Instant.parse("2027-01-01T02:00:00Z");

  @TempDir private Path directory;
  private ClusterKey key = ClusterKey.generate();
  private final Map<String, Boolean> hosts = new HashMap<>();

  @Test
  void eventsAreMergedOnceAndEachHostKeepsItsOrder() throws IOException {
    publish("kvm1", event(1));
    publish("former-name-of-kvm1", event(1));
    publish("kvm2", event(2), event(5));
    publish("kvm2", event(2), event(5), event(4)); // its clock was set back

    assertThat(shown(event(1), event(3), event(6)))
        .containsExactly("kvm1 1", "kvm2 2", "kvm1 3", "kvm2 5", "kvm2 4", "kvm1 6");
  }

  @Test
  void aDeadHostAndAHostThatPublishesNothingLeaveGaps() throws IOException {
    publish("kvm2", event(2));
    publish("retired", event(1));
    hosts.remove("retired");
    hosts.putAll(Map.of("kvm1", false, "kvm2", false, "kvm3", true));

    List<String> shown = shown();

    assertThat(shown).hasSize(4).startsWith("retired 1", "kvm2 2");
    assertThat(shown.get(2)).matches("kvm2 events of host kvm2 after .* may be missing: .*");
    assertThat(shown.get(3)).contains("host kvm3 are missing: it has published none");
  }

  @Test
  void aPartIsWrittenOnlyAfterAChangeOfItsEventsOrOfTheKey() throws IOException {
    publish("kvm2", event(1));
    byte[] first = Files.readAllBytes(fileOf("kvm2"));
    publish("kvm2", event(1), event(1));
    assertThat(fileOf("kvm2")).hasBinaryContent(first);

    key = key.withNewKey();
    publish("kvm2", event(1));
    key = key.withoutOldKey();
    assertThat(shown()).containsExactly("kvm2 1");
  }

  @Test
  void aForgedOrReplayedPartIsRepairedByItsHost() throws IOException {
    publish("kvm2", event(1));
    byte[] old = Files.readAllBytes(fileOf("kvm2"));
    byte[] changed = old.clone();
    changed[30] = (byte) ~changed[30];
    List<String> lie = List.of(EventFile.line(event(9)));
    byte[] ofOtherHost = history(key, CLUSTER).publish("kvm3", lie, START);
    Files.delete(fileOf("kvm3"));
    for (byte[] forged :
        List.of(
            new byte[0],
            changed,
            ofOtherHost,
            history(key, new UUID(3, 4)).publish("kvm2", lie, START),
            history(ClusterKey.generate(), CLUSTER).publish("kvm2", lie, START))) {
      Files.write(fileOf("kvm2"), forged);
      assertThat(shown()).singleElement().asString().contains("their record cannot be used");
      publish("kvm2", event(1), event(2));
      assertThat(shown()).containsExactly("kvm2 1", "kvm2 2");
    }
    Files.write(fileOf("kvm2"), old);
    publish("kvm2", event(1), event(2));
    assertThat(shown()).containsExactly("kvm2 1", "kvm2 2");
  }

  @Test
  void aReinstalledHostContinuesItsPartBehindAGap() throws IOException {
    publish("kvm1", event(1));
    publish("kvm1", event(7));
    publish("kvm1", event(7), event(8));

    List<String> shown = shown(event(7), event(8));

    assertThat(shown).hasSize(4).startsWith("kvm1 1").endsWith("kvm1 7", "kvm1 8");
    assertThat(shown.get(1)).contains("it was reinstalled");
  }

  @Test
  void theOldestEventsGiveWayToOneGapThatTheirOwnHostDoesNotShow() throws IOException {
    DaemonEvent[] events =
        IntStream.range(0, 5000).mapToObj(ClusterHistoryTest::event).toArray(DaemonEvent[]::new);
    publish("kvm1", Arrays.copyOf(events, 4000));
    publish("kvm1", events);

    List<String> shown = shown();

    assertThat(shown).hasSizeBetween(1000, 3000).endsWith("kvm1 4999");
    assertThat(shown).filteredOn(it -> it.contains("earlier")).containsExactly(shown.getFirst());
    assertThat(shown(events)).hasSize(events.length);
  }

  @Test
  void aGuestsHistorySaysWhyAndForHowLongItWasDown() throws IOException {
    publish(
        "kvm2",
        event(10, EventName.HOLDER_KILLED, Map.of("holder", "guest web1"), "killed"),
        event(20, EventName.GUEST_CRASHED, Map.of("guest", "web10"), "another guest"));
    DaemonEvent restart =
        event(70, EventName.GUEST_RESTARTED, Map.of("guest", "web1"), "restarted");
    hosts.put("kvm3", true);

    assertThat(merged(restart).ofGuest("web1").paragraph())
        .containsSubsequence(
            "kvm2  killed\n",
            "kvm1  about 60 s after its last recorded stop, restarted\n",
            "host kvm3 are missing")
        .doesNotContain("another guest");
    assertThat(merged(restart).ofGuest("db2").paragraph()).isEmpty();
    assertThat(
            ClusterHistory.merge("kvm1", List.of(restart), SharedEvents.unreadable("no key"), START)
                .ofGuest("web1")
                .paragraph())
        .endsWith("kvm1  restarted\nonly the events of this host are shown: no key\n");
  }

  @Test
  void aProblemThatAllHostsRecordIsShownOnceForItsGuest() throws IOException {
    Map<String, Object> facts =
        Map.of(
            "guest",
            "web1",
            DaemonEvent.ABOUT,
            "guest_down web1",
            DaemonEvent.PROBLEM,
            "guest_down");
    for (int host = 2; host < 12; host++) {
      publish(
          "kvm" + host,
          new DaemonEvent(START.plusSeconds(host), "guest_down", "LS", facts, "down"),
          new DaemonEvent(
              START.plusSeconds(60L + host), DaemonEvent.RESOLVED, "LS", facts, "over"));
    }

    assertThat(merged().ofGuest("web1").entries())
        .extracting(it -> it.event().message())
        .containsExactly("down", "over");
  }

  @Test
  void aGuestWithoutLeasesIsShownForEachHostThatRunsIt() throws IOException {
    String kind = "guest_without_leases";
    Map<String, Object> facts = Map.of("guest", "web1", DaemonEvent.ABOUT, kind + " web1");
    publish("kvm2", new DaemonEvent(START.plusSeconds(1), kind, "LS", facts, "on kvm2"));
    publish("kvm3", new DaemonEvent(START.plusSeconds(2), kind, "LS", facts, "on kvm3"));

    assertThat(merged().ofGuest("web1").entries())
        .extracting(it -> it.event().message())
        .containsExactly("on kvm2", "on kvm3");
  }

  @Test
  void aDrainIsShownOnceAlthoughEachHostRecordsIt() throws IOException {
    String kind = "host_drained";
    Map<String, Object> facts =
        Map.of(DaemonEvent.ABOUT, kind + " kvm2", DaemonEvent.QUIET, "notice");
    publish("kvm2", new DaemonEvent(START.plusSeconds(1), kind, "LS", facts, "drained"));
    publish("kvm3", new DaemonEvent(START.plusSeconds(2), kind, "LS", facts, "drained"));

    assertThat(merged().withoutEchoes())
        .extracting(ClusterHistory.Entry::host)
        .containsExactly("kvm2");
  }

  private static DaemonEvent event(int second) {
    return event(second, EventName.GUEST_MOVED, Map.of(), "" + second);
  }

  private static DaemonEvent event(
      int second, EventName name, Map<String, Object> facts, String message) {
    return new DaemonEvent(START.plusSeconds(second), name, "LS", facts, message);
  }

  private Path fileOf(String host) {
    return directory.resolve("history").resolve(SealedHistory.idOf(host).toString());
  }

  private SealedHistory history(ClusterKey with, UUID cluster) {
    Records files = RecordDirectory.onStorage(directory.resolve("history"), 4096);
    return new SealedHistory(new HistoryArea.InDirectory(files), with, cluster);
  }

  private void publish(String host, DaemonEvent... own) throws IOException {
    hosts.put(host, true);
    List<String> lines = Stream.of(own).map(EventFile::line).toList();
    var _ = history(key, CLUSTER).publish(host, lines, own[own.length - 1].at());
  }

  private ClusterHistory merged(DaemonEvent... own) throws IOException {
    SharedEvents shared = SharedEvents.of(history(key, CLUSTER), hosts);
    return ClusterHistory.merge("kvm1", List.of(own), shared, START.plusSeconds(9999));
  }

  private List<String> shown(DaemonEvent... own) throws IOException {
    return merged(own).entries().stream()
        .map(it -> it.host() + " " + it.event().message())
        .toList();
  }
}

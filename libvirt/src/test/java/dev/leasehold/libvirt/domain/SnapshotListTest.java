// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.domain;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.libvirt.domain.SnapshotList.Snapshot;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.FileTime;
import java.time.Instant;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class SnapshotListTest {
  @TempDir Path directory;

  private void snapshot(String name, String parent, boolean isCurrent) throws IOException {
    Files.writeString(
        directory.resolve(name + ".xml"),
        "<domainsnapshot><name>%s</name><parent><name>%s</name></parent><active>%d</active></domainsnapshot>"
            .formatted(name, parent, isCurrent ? 1 : 0));
  }

  private List<Snapshot> carried() {
    return SnapshotList.read(directory, 10_000).snapshots();
  }

  @Test
  void eachSnapshotComesAfterItsParent() throws IOException {
    snapshot("a", "b", true);
    snapshot("b", "c", false);
    snapshot("c", "", false);
    assertThat(carried()).extracting(Snapshot::name).containsExactly("c", "b", "a");
    assertThat(carried()).extracting(Snapshot::isCurrent).containsExactly(false, false, true);
  }

  private static Snapshot taken(String name, String parent, long created, boolean isCurrent) {
    return new Snapshot(name, parent, created, isCurrent, "<domainsnapshot/>");
  }

  @Test
  void aParkedListGainsWhatWasTakenMeanwhileAndNothingFromAnEarlierStay() {
    SnapshotList parked =
        new SnapshotList(
            List.of(taken("a", "", 1, false), taken("b", "a", 5, true), taken("c", "a", 6, false)));
    Instant arrival = Instant.ofEpochSecond(10);
    SnapshotList stale =
        new SnapshotList(List.of(taken("b", "", 2, false), taken("deleted", "b", 3, true)));
    assertThat(parked.withTakenSince(arrival, stale)).isEqualTo(parked);

    SnapshotList meanwhile =
        new SnapshotList(List.of(taken("d", "", 10, false), taken("c", "d", 11, true)));
    SnapshotList merged = parked.withTakenSince(arrival, meanwhile);
    assertThat(merged.snapshots())
        .extracting(
            it -> it.parent() + ">" + it.name() + it.created() + (it.isCurrent() ? "*" : ""))
        .containsExactly(">a1", "a>b5", "a>c11*", "b>d10");
    assertThat(merged.snapshots().getLast().xml()).contains("<parent><name>b</name></parent>");
    assertThat(parked.withTakenSince(arrival, merged)).isEqualTo(merged);
  }

  @Test
  void garbageAndCyclesHoldNothingUp() throws IOException {
    snapshot("a", "b", false);
    snapshot("b", "a", false);
    Files.writeString(directory.resolve("garbage.xml"), "<domainsnap");
    assertThat(carried()).extracting(Snapshot::name).containsExactly("a", "b");
  }

  @Test
  void ofAListThatIsTooLongTheFilesAreReadThatWereWrittenLast() throws IOException {
    snapshot("a", "", false);
    snapshot("b", "", false);
    Files.setLastModifiedTime(directory.resolve("a.xml"), FileTime.fromMillis(0));
    assertThat(SnapshotList.read(directory, 150).snapshots())
        .extracting(Snapshot::name)
        .containsExactly("b");
  }
}

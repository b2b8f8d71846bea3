// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.host;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.libvirt.domain.SnapshotList;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class RecordedSnapshotsTest {
  @TempDir Path directory;

  /** Writes the snapshots s1, s2 and so on, each of which is the child of the one before. */
  private void chain(int count, int bytesEach, int current) throws IOException {
    for (int i = 1; i <= count; i++) {
      Files.writeString(
          directory.resolve("s" + i + ".xml"),
          ("<domainsnapshot><name>s%d</name>%s<creationTime>%d</creationTime><active>%d</active>"
                  + "<description>%s</description></domainsnapshot>")
              .formatted(
                  i,
                  i == 1 ? "" : "<parent><name>s" + (i - 1) + "</name></parent>",
                  i,
                  i == current ? 1 : 0,
                  "x".repeat(bytesEach)));
    }
  }

  /** The snapshots as another host reads them, each as {@code PARENT>NAME}. */
  private static List<String> tree(RecordedSnapshots recorded) {
    return SnapshotList.parse(recorded.kept().toBytes()).snapshots().stream()
        .map(it -> it.parent() + ">" + it.name())
        .toList();
  }

  @Test
  void aWholeListAndAMissingListGiveNoWarning() throws IOException {
    chain(2, 10, 2);
    RecordedSnapshots recorded = RecordedSnapshots.of(directory, it -> it);
    assertThat(tree(recorded)).containsExactly(">s1", "s1>s2");
    assertThat(recorded.leftOut()).isEmpty();
    assertThat(RecordedSnapshots.of(directory.resolve("none"), it -> it).leftOut()).isEmpty();
  }

  @Test
  void ofALongListTheCurrentAndTheNewestSnapshotsAreKept() throws IOException {
    chain(6, 300_000, 2);
    RecordedSnapshots recorded = RecordedSnapshots.of(directory, it -> it);
    assertThat(tree(recorded)).containsExactly(">s2", "s2>s5", "s5>s6");
    assertThat(recorded.leftOut()).singleElement().asString().startsWith("3 of its snapshots");
  }

  @Test
  void aFileThatIsNotReadIsReported() throws IOException {
    chain(1, 10, 1);
    Files.createLink(directory.resolve("second-name"), directory.resolve("s1.xml"));
    assertThat(RecordedSnapshots.of(directory, it -> it).leftOut())
        .singleElement()
        .asString()
        .contains("do not belong to root");
  }
}

// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.files;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** What is kept of events, within bounds, whatever there was before. */
class EventFileTest {
  private static final Instant AT = Instant.parse("2026-12-20T01:50:10.123456789Z");

  @TempDir Path dir;
  private final List<String> warnings = new ArrayList<>();

  private EventFile book(Path path) {
    return new EventFile(path, warnings::add);
  }

  private static DaemonEvent event(int number) {
    return new DaemonEvent(
        AT.plusSeconds(number),
        EventName.HOLDER_KILLED,
        "LS",
        Map.of("pid", (long) number),
        "guest \"web\\" + number + "\" = 'ä' is killed");
  }

  @Test
  void theNextDaemonHasThemAll() throws Exception {
    Path path = dir.resolve("events");
    assertThatThrownBy(() -> EventFile.read(path)).isInstanceOf(IOException.class);
    EventFile first = book(path);
    first.keep(event(1), 0);
    first.keep(event(2), 0);
    assertThat(EventFile.read(path)).containsExactly(event(1), event(2));
    EventFile second = book(path);
    assertThat(second.events()).containsExactly(event(1), event(2));
    second.keep(event(3), 0);
    second.keep(event(4), 0);
    assertThat(EventFile.read(path)).containsExactly(event(1), event(2), event(3), event(4));
    assertThat(warnings).isEmpty();
  }

  @Test
  void theOlderHalfGoesWhenItIsFull() throws Exception {
    Path path = dir.resolve("events");
    EventFile book = book(path);
    long max = 0;
    int number = 0;
    while (Files.notExists(path) || Files.size(path) >= max) {
      max = Files.exists(path) ? Files.size(path) : 0;
      book.keep(event(++number), 0);
    }
    assertThat(max).isBetween(EventFile.MAX_CHARS * 9L / 10, EventFile.MAX_CHARS * 11L / 10);
    assertThat(Files.size(path)).isBetween(max * 4 / 10, max * 6 / 10);
    List<DaemonEvent> left = EventFile.read(path);
    assertThat(left.getLast()).isEqualTo(event(number));
    assertThat(left.getFirst()).isEqualTo(event(number - left.size() + 1));
    assertThat(book(path).events()).isEqualTo(left);
  }

  @Test
  void theBeginningOfAnOpenProblemOutlivesTheOlderHalf() throws Exception {
    Path path = dir.resolve("events");
    EventFile book = book(path);
    for (String kind : List.of("no_watchdog", "lease_lost")) {
      book.keep(
          new DaemonEvent(AT, kind, "LS", Map.of("severity", "warning", "about", kind), ""), 0);
    }
    book.keep(new DaemonEvent(AT, "resolved", "LS", Map.of("about", "lease_lost"), ""), 0);
    for (int i = 0; i < 30; i++) {
      String message = "x".repeat(EventFile.MAX_CHARS / 10);
      book.keep(new DaemonEvent(AT, EventName.GUEST_MOVED, "LS", Map.of(), message), 0);
    }
    assertThat(EventFile.read(path))
        .extracting(DaemonEvent::name)
        .startsWith("no_watchdog", "guest_moved");
  }

  @Test
  void eventsOfKindsThatNoLongerExistAreKept() throws Exception {
    Path path = dir.resolve("events");
    String old =
        """
        2026-12-20T01:50:10Z event=lease_at_risk lockspace="LS" remaining_seconds=40 msg="at risk"
        2026-12-20T01:50:20Z event=lease_safe_again lockspace="LS" msg="none was lost"
        """;
    Files.writeString(path, old);
    book(path).keep(event(1), 0);
    assertThat(Files.readString(path)).startsWith(old);
    assertThat(DaemonEvent.unresolved(EventFile.read(path))).isEmpty();
  }

  @Test
  void whatMakesNoSenseIsSkipped() throws Exception {
    Path path = dir.resolve("events");
    book(path).keep(event(1), 0);
    String good = Files.readString(path);
    String half = good.substring(0, good.length() - 5);
    byte[] noise = {0, (byte) 0xff, '\n', '=', ' ', '"', '\n', ' ', '\n', (byte) 0xc3, '\n'};
    Files.write(path, noise, StandardOpenOption.APPEND);
    Files.writeString(
        path,
        good.replace("holder_killed", "no-name")
            + good.replace("pid=1", "pid=x")
            + good.replace(" msg=", " words=")
            + good.replace("2026-", "")
            + good
            + half,
        StandardOpenOption.APPEND);
    assertThat(EventFile.read(path)).containsExactly(event(1), event(1));
    book(path).keep(event(2), 0);
    assertThat(EventFile.read(path)).containsExactly(event(1), event(1), event(2));
    assertThat(Files.readString(path)).hasLineCount(3);
  }

  @Test
  void ofAFileThatIsMuchTooLongTheEndIsRead() throws Exception {
    Path path = dir.resolve("events");
    book(path).keep(event(1), 0);
    String good = Files.readString(path);
    Files.writeString(path, "x".repeat(10 * EventFile.MAX_CHARS) + "\n" + good);
    assertThat(EventFile.read(path)).containsExactly(event(1));
  }

  /** As on a full disk: it is said once, and nothing is missing when there is room again. */
  @Test
  void whatCannotBeWrittenIsWrittenLater() throws Exception {
    Path path = dir.resolve("missing").resolve("events");
    EventFile book = book(path);
    book.keep(event(1), 0);
    book.keep(event(2), 0);
    assertThat(warnings)
        .containsExactly(
            "events are not kept for \"leasehold events\" in "
                + path
                + ": "
                + path.getParent()
                + ": no such file or directory");
    Files.createDirectory(dir.resolve("missing"));
    book.keep(event(3), 0);
    assertThat(EventFile.read(path)).containsExactly(event(1), event(2), event(3));
    Files.delete(path); // by hand
    book.keep(event(4), 0);
    assertThat(EventFile.read(path)).hasSize(4);
    book.keep(event(5), 7);
    assertThat(warnings.subList(1, warnings.size()))
        .containsExactly("7 events are missing in " + path + ": its disk is too slow");
  }

  @Test
  void aDirectoryInItsPlaceIsNoHarm() throws Exception {
    Path path = Files.createDirectory(dir.resolve("events"));
    Files.writeString(path.resolve("file"), "", StandardCharsets.UTF_8);
    EventFile book = book(path);
    book.keep(event(1), 0);
    assertThat(warnings).hasSize(1);
    assertThatThrownBy(() -> EventFile.read(path)).hasMessage(path + " is not a file");
  }
}

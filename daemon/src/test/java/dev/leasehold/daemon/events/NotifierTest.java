// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.events;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.daemon.files.DaemonEvent;
import dev.leasehold.daemon.files.EventName;
import dev.leasehold.linux.LinuxClock;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** What {@code notify_command} is told, and what becomes of what it does not take. */
class NotifierTest {
  private static final String ALL =
      "$LEASEHOLD_EVENT|$LEASEHOLD_LEVEL|$LEASEHOLD_ABOUT|$LEASEHOLD_HOST|$LEASEHOLD_TEXT";

  @TempDir Path dir;
  private final List<String> warnings = new ArrayList<>();

  private Notifier notifier(String command) {
    return new Notifier(command, "kvm1", new LinuxClock(), warnings::add);
  }

  private static DaemonEvent event(EventName name, String message, Duration ago) {
    return new DaemonEvent(Instant.now().minus(ago), name, "LS", Map.of("host_id", 2L), message);
  }

  private static DaemonEvent event(EventName name, String message) {
    return event(name, message, Duration.ZERO);
  }

  @Test
  void itIsToldWhatHappenedAndThatItIsOver() throws Exception {
    Path told = dir.resolve("told");
    Notifier notifier = notifier("printf '%s\\n' \"" + ALL + "\" >>" + told);
    notifier.take(event(EventName.LEASE_LOST, "lost: \"$(id)\"\n`id`"), 0);
    notifier.take(event(EventName.HOST_DEAD, "dead"), 0);
    notifier.take(event(EventName.HOST_BACK, "back"), 0);
    assertThat(Files.readAllLines(told))
        .containsExactly(
            "lease_lost|error|LS|kvm1|lost: \"$(id)\"\\n`id`",
            "host_dead|warning|LS host 2|kvm1|dead",
            "host_back|ok|LS host 2|kvm1|back");
    assertThat(warnings).isEmpty();
  }

  @Test
  void whatItDidNotTakeIsSaidOnceAndCounted() throws Exception {
    Path works = dir.resolve("works");
    Path told = dir.resolve("told");
    Notifier notifier =
        notifier(
            "test -e %s || { echo no route; exit 7; }; printf '%%s\\n' \"$LEASEHOLD_TEXT\" >>%s"
                .formatted(works, told));
    notifier.take(event(EventName.LEASE_AT_RISK, "at risk"), 0);
    notifier.take(event(EventName.LEASE_LOST, "lost"), 3);
    assertThat(warnings)
        .containsExactly(
            "notify_command failed, so nobody was told of an event: exit code 7, no route; it is"
                + " tried again");
    notifier.take(event(EventName.HOST_DEAD, "long ago", Duration.ofHours(1)), 0);
    Files.createFile(works);
    notifier.take(event(EventName.LOCKSPACE_JOINED_AGAIN, "joined again"), 0);
    notifier.take(event(EventName.NO_WATCHDOG, "no watchdog"), 0);
    assertThat(Files.readAllLines(told))
        .containsExactly(
            "joined again (events before this one that could not be told: 6; see \"leasehold"
                + " events\")",
            "no watchdog");
    assertThat(warnings).hasSize(1);
  }

  /** A host that is cut off from its storage may be cut off from people as well. */
  @Test
  void theLastOneIsToldAgainUntilItIsTaken() throws Exception {
    Path works = dir.resolve("works");
    Path told = dir.resolve("told");
    Notifier notifier =
        notifier("test -e " + works + " && printf '%s\\n' \"$LEASEHOLD_TEXT\" >>" + told);
    notifier.take(event(EventName.LEASE_AT_RISK, "at risk"), 0);
    DaemonEvent lost = event(EventName.LEASE_LOST, "lost", Duration.ofMinutes(30));
    notifier.take(lost, 0);
    for (int seconds : List.of(10, 20, 40, 80, 160, 320, 600, 600)) {
      assertThat(notifier.again()).contains(Duration.ofSeconds(seconds));
    }
    notifier.take(lost, 0);
    assertThat(notifier.again()).isPresent();
    Files.createFile(works);
    notifier.take(lost, 0);
    assertThat(notifier.again()).isEmpty();
    assertThat(Files.readString(told))
        .matches(
            "lost \\(this was at ([0-9-]{10} )?[0-9:]{8} and could not be told before\\)"
                + " \\(events before this one that could not be told: 1; see .*\\)\n");
    assertThat(warnings).hasSize(1);
  }

  @Test
  void whatIsOfYesterdayIsNotToldAnyMore() {
    Notifier notifier = notifier("exit 1");
    notifier.take(event(EventName.LEASE_LOST, "lost", Duration.ofHours(7)), 0);
    assertThat(notifier.again()).isEmpty();
  }
}

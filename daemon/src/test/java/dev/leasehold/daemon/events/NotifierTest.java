// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.events;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.daemon.files.DaemonEvent;
import dev.leasehold.daemon.files.DeliveryMark;
import dev.leasehold.linux.LinuxClock;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** What {@code notify_command} is told, and what becomes of what it does not take. */
class NotifierTest {
  private static final String ALL =
      "$LEASEHOLD_EVENT|$LEASEHOLD_LEVEL|$LEASEHOLD_ABOUT|$LEASEHOLD_HOST|$LEASEHOLD_TEXT";

  @TempDir Path dir;
  private final List<String> warnings = new ArrayList<>();

  private Notifier notifier(String command) {
    return new Notifier(
        Optional.empty(), Optional.of(command), "kvm1", new LinuxClock(), warnings::add);
  }

  /** Returns a notifier whose mailer appends its arguments and each mail to the file "mails". */
  private Notifier mailing(Optional<String> command) throws Exception {
    Path sendmail = dir.resolve("sendmail");
    Files.writeString(sendmail, "#!/bin/sh\n{ echo \"$*\"; cat; } >>" + dir.resolve("mails"));
    assertThat(sendmail.toFile().setExecutable(true)).isTrue();
    Mail mail = new Mail(sendmail.toString(), "ops@example.org");
    return new Notifier(Optional.of(mail), command, "kvm1", new LinuxClock(), warnings::add);
  }

  @Test
  void aMailHasAShortSubjectAndTheWholeTextWhichAddsNoHeader() throws Exception {
    String text =
        "w\u00e9b '$(id)'\rBcc: x@evil\nBcc: y@evil\n.\n" + "word ".repeat(600) + "remedy";
    mailing(Optional.empty()).take(begin("guest_down", "critical", text, 0), 0);

    String[] mail = Files.readString(dir.resolve("mails")).split("\n\n", 2);
    assertThat(mail[0].lines())
        .startsWith(
            "-i -- ops@example.org",
            "To: ops@example.org",
            "Subject: Leasehold error: w?b '$(id)'?Bcc: x@evil")
        .noneMatch(line -> line.startsWith("Bcc"));
    assertThat(mail[1].lines()).allMatch(line -> line.length() < 998);
    assertThat(mail[1].replace(" \n", " "))
        .startsWith("w\u00e9b '$(id)'")
        .contains("word ".repeat(600) + "remedy");
  }

  @Test
  void aRetryOfTheCommandDoesNotRepeatTheMail() throws Exception {
    Notifier notifier = mailing(Optional.of("test -e " + dir.resolve("works")));
    List<DaemonEvent> delivered = new ArrayList<>();
    notifier.onDelivery(delivered::add);
    DaemonEvent event = begin("lease_lost", "critical", "lost; do this", 0);
    notifier.take(event, 0);
    notifier.take(event, 0);
    assertThat(delivered).isEmpty();
    assertThat(notifier.problem()).isPresent();

    repair();
    notifier.take(event, 0);
    assertThat(delivered).containsExactly(event);
    assertThat(notifier.problem()).isEmpty();
    assertThat(Files.readAllLines(dir.resolve("mails")))
        .containsOnlyOnce("Subject: Leasehold error: lost");
  }

  /** Returns a notifier that fails until {@link #repair}, and always for the text "refused". */
  private Notifier broken() {
    return notifier(
        """
        cd %s; test -e works && test "$LEASEHOLD_TEXT" != refused || { echo no route; exit 7; }
        echo "$LEASEHOLD_TEXT" >>told
        """
            .formatted(dir));
  }

  private void repair() throws Exception {
    Files.createFile(dir.resolve("works"));
  }

  private List<String> told() throws Exception {
    return Files.readAllLines(dir.resolve("told"));
  }

  private static DaemonEvent begin(String kind, String severity, String message, int minutesAgo) {
    Map<String, Object> facts =
        Map.of(
            DaemonEvent.SEVERITY, severity, DaemonEvent.PROBLEM, kind, DaemonEvent.INCIDENT, kind);
    return new DaemonEvent(
        Instant.now().minusSeconds(60L * minutesAgo), DaemonEvent.INCIDENT, "LS", facts, message);
  }

  private static DaemonEvent end(String kind) {
    Map<String, Object> facts =
        Map.of(
            DaemonEvent.PROBLEM,
            kind,
            DaemonEvent.INCIDENT,
            kind,
            DaemonEvent.STAGE,
            DaemonEvent.OVER);
    return new DaemonEvent(Instant.now(), DaemonEvent.INCIDENT, "LS", facts, "over");
  }

  /** Starts a daemon that finds these events in its file, and waits for its deliveries. */
  private void restart(String command, DaemonEvent... before) {
    EventLog events = new EventLog(new LinuxClock(), (_, _) -> {});
    events.notifyBy(notifier(command), 10);
    DeliveryMark mark = new DeliveryMark(dir.resolve("events"), warnings::add);
    events.redeliver(mark.resume(List.of(before)), mark::advanceTo);
    events.flush(Duration.ofMinutes(1));
  }

  private String printEvent() {
    return "echo $LEASEHOLD_EVENT >>" + dir.resolve("told");
  }

  @Test
  void theNextDaemonSendsOnlyWhatWasNotDelivered() throws Exception {
    DaemonEvent lost = begin("lease_lost", "critical", "lost", 0);
    DaemonEvent killed = new DaemonEvent(lost.at(), "holder_killed", "LS", Map.of(), "killed");
    restart(printEvent());
    restart(printEvent(), lost);
    restart("false", lost, killed);
    restart(printEvent(), lost, killed);
    restart(printEvent(), lost, killed);
    assertThat(told()).containsExactly("lease_lost", "holder_killed");
  }

  @Test
  void aNewCommandIsToldOnlyOfOpenProblemsAndOnlyOnce() throws Exception {
    DaemonEvent[] before = {begin("a", "warning", "a", 0), begin("b", "warning", "b", 0), end("b")};
    restart(printEvent(), before);
    restart(printEvent(), before);
    assertThat(told()).containsExactly("a");
  }

  @Test
  void anAlarmIsSentAfterItsHostWasOffForADay() throws Exception {
    List<DaemonEvent> marks = new ArrayList<>();
    Notifier notifier = notifier(printEvent());
    notifier.resume(marks::add);
    DaemonEvent lost = begin("lease_lost", "critical", "lost", 24 * 60);
    notifier.take(lost, 0);
    assertThat(marks).isEmpty();
    notifier.take(lost, 0);
    assertThat(told()).containsExactly("lease_lost");
    assertThat(marks).containsExactly(lost);
  }

  @Test
  void itIsToldWhatHappenedAndThatItIsOver() throws Exception {
    Notifier notifier = notifier("printf '%s\\n' \"" + ALL + "\" >>" + dir.resolve("told"));
    notifier.take(begin("lease_lost", "critical", "lost: \"$(id)\"\n`id`", 0), 0);
    notifier.take(end("lease_lost"), 0);
    assertThat(notifier.test()).isEmpty();
    assertThat(told())
        .containsExactly(
            "lease_lost|error|lease_lost|kvm1|lost: \"$(id)\"\\n`id`",
            "lease_lost|ok|lease_lost|kvm1|over",
            "test|warning|test|kvm1|this is a test, and no alarm");
    assertThat(warnings).isEmpty();
  }

  @Test
  void aForgedAlarmIsSentAndDoesNotHoldUpTheNextOne() throws Exception {
    Notifier notifier = notifier("printenv LEASEHOLD_LEVEL >>" + dir.resolve("told"));
    String forged = "\0\ud800\uffff'" + "x".repeat(1 << 20);
    notifier.take(begin(forged, "critical", forged, 0), 0);
    notifier.take(end(forged), 0);
    assertThat(told()).containsExactly("error", "ok");
    assertThat(notifier.again()).isEmpty();
  }

  @Test
  void anUnsentErrorArrivesBeforeItsEndAndTheFailureIsAProblem() throws Exception {
    Notifier notifier = broken();
    notifier.take(begin("lease_lost", "warning", "at risk", 0), 0);
    notifier.take(begin("lease_lost", "critical", "lost", 0), 3);
    notifier.take(end("lease_lost"), 0);
    assertThat(notifier.problem().orElseThrow().fields().values())
        .containsExactly("notify_command: exit code 7");
    repair();
    notifier.take(begin("no_watchdog", "warning", "new", 0), 0);
    assertThat(told())
        .containsExactly(
            "new (events before this one that could not be told: 4; see \"leasehold events\")",
            "lost",
            "over");
    assertThat(notifier.problem()).isEmpty();
    assertThat(warnings)
        .containsExactly("a notification has failed: notify_command: exit code 7, no route");
    assertThat(Notifier.wants(end("notify_fails"))).isFalse();
  }

  @Test
  void aFloodOfWarningsDisplacesNoError() throws Exception {
    Notifier notifier = broken();
    notifier.take(begin("lease_lost", "critical", "lost", 30), 0);
    for (int i = 0; i < 100; i++) {
      notifier.take(begin("kind" + i, "warning", "minor", 20), 0);
    }
    repair();
    notifier.take(end("no_watchdog"), 0);
    assertThat(told()).hasSize(Notifier.MAX_UNSENT).anyMatch(it -> it.startsWith("lost"));
  }

  /** A host that is cut off from its storage may be cut off from people as well. */
  @Test
  void anEventIsRetriedEvenBehindOneThatIsAlwaysRefused() throws Exception {
    Notifier notifier = broken();
    notifier.take(begin("no_watchdog", "warning", "refused", 0), 0);
    DaemonEvent lost = begin("lease_lost", "critical", "lost", 5);
    notifier.take(lost, 0);
    for (int seconds : List.of(10, 20, 40, 80, 160, 320, 600, 600)) {
      assertThat(notifier.again()).contains(Duration.ofSeconds(seconds));
    }
    repair();
    notifier.take(lost, 0);
    notifier.take(lost, 0);
    assertThat(String.join("\n", told()))
        .matches("lost \\(this was at ([0-9-]{10} )?[0-9:]{8} and could not be told before\\)");
  }

  @Test
  void anAlarmArrivesAfterAWeekendWithoutMail() throws Exception {
    Notifier notifier = broken();
    DaemonEvent lost = begin("lease_lost", "critical", "lost", 3 * 24 * 60);
    notifier.take(lost, 0);
    assertThat(notifier.again()).isPresent();
    repair();
    notifier.take(lost, 0);
    assertThat(told()).singleElement().asString().startsWith("lost (this was at ");
  }
}

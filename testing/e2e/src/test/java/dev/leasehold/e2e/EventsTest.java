// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.testkit.JsonReader;
import dev.leasehold.testkit.Slow;
import dev.leasehold.testkit.Waiting;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.time.LocalDate;
import java.time.ZoneId;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;

/** What has happened, for who comes later, and for who is woken by {@code notify_command}. */
@Execution(ExecutionMode.CONCURRENT)
@Slow
class EventsTest {
  private static final String TIME = "[0-9-]{10} [0-9:]{8}";
  private static final String CLOCK = "[0-9]{2}:[0-9]{2}:[0-9]{2}";

  /** The names of the events, in order. */
  private static List<String> names(String out) {
    return out.lines().map(line -> line.split(" +(- )?")[2]).toList();
  }

  private static String notifyCommand(Path told) {
    String message = "$LEASEHOLD_LEVEL $LEASEHOLD_EVENT \"$LEASEHOLD_TEXT\"";
    return "notify_command = 'printf \"%s %s: %s\\n\" " + message + " >>" + told + "'";
  }

  /** The lockspace file is cut off for a while: no renewal can succeed. */
  @Test
  void aNightWithoutStorage() throws Exception {
    try (Sandbox box = Sandbox.create()) {
      Path told = box.newFile("told");
      GuestHost host =
          GuestHost.of(
              box,
              "watchdog = \"none\"",
              "io_timeout = 5", // no renewal fails before
              "watchdog_fire_timeout = 60",
              "grace_period = 20", // a busy machine may look late, and kills at once then
              notifyCommand(told));
      Cli daemon = host.daemon();
      assertThat(host.start("web1", host.process(), box.disk("a.img"))).isEmpty();
      Cli follower = box.start("events", "--local", "--follow").awaitOut("lockspace_joined");
      byte[] lockspace = Files.readAllBytes(box.lockspace());
      try (FileChannel file = FileChannel.open(box.lockspace(), StandardOpenOption.WRITE)) {
        file.truncate(0);
      }
      follower.awaitOut("holder_killed");
      try (FileChannel file = FileChannel.open(box.lockspace(), StandardOpenOption.WRITE)) {
        file.write(ByteBuffer.wrap(lockspace));
      }
      follower.awaitOut("guests of this host can get leases");
      Waiting.until(
          "the last event to be told",
          Cli.TIMEOUT,
          () -> Files.readString(told).contains("ok lease_lost"));
      List<String> notified = Files.readAllLines(told);
      assertThat(notified)
          .map(line -> line.replaceFirst(":.*", ""))
          .containsExactly("error lease_at_risk", "error lease_lost", "ok lease_lost");
      assertThat(notified.getFirst())
          .contains("guest web1 is stopped at ", "What to do: ")
          .containsPattern(CLOCK);
      assertThat(notified.getLast()).contains("stay stopped until you start them");

      daemon.awaitErr("stage=\"over\""); // its log is written by another thread
      daemon.signal("KILL");
      daemon.code();
      String out = box.start("events", "--local").expect(0).out();
      assertThat(out)
          .startsWith(follower.out().lines().findFirst().orElseThrow() + "\n")
          .containsPattern(
              "(?m)^" + TIME + "  - lease_lost            the leases of this host in ");
      assertThat(names(out))
          .filteredOn(name -> !name.equals("incident"))
          .startsWith(
              "lockspace_joined", "renewal_failed", "lease_at_risk", "lease_lost", "holder_killed")
          .endsWith("lockspace_joined", "resolved", "resolved", "resolved");
      assertThat(names(out)).filteredOn("incident"::equals).hasSameSizeAs(notified);
      assertThat(daemon.err().lines().filter(line -> line.contains("event=")))
          .hasSameSizeAs(names(out));

      // The next daemon adds to them.
      host.daemon().awaitErr("event=");
      String more =
          box.pollUntil(text -> text.lines().count() > out.lines().count(), "events", "--json");
      Map<?, ?> first = (Map<?, ?>) JsonReader.read(more.lines().findFirst().orElseThrow());
      assertThat(first.get("event")).isEqualTo("lockspace_joined");
      assertThat(first.get("facts")).isEqualTo(Map.of("host_id", 1L, "generation", 1L));
      String since = (String) first.get("time");
      assertThat(box.start("events", "--json", "--since", since).expect(0).out()).startsWith(more);
    }
  }

  /** Both a hanging command and a broken file: the daemon does its work. */
  @Test
  void whatIsBrokenHarmsNothing() throws Exception {
    try (Sandbox box = Sandbox.create()) {
      Path asked = box.newFile("asked");
      GuestHost host =
          GuestHost.of(
              box,
              "watchdog_device = \"/dev/none\"",
              "notify_command = \"touch " + asked + "; sleep 300\"");
      Path events = Path.of(box.environment().get("SANLOCK_RUN_DIR")).resolve("leasehold.events");
      Files.createDirectories(events.resolve("a directory"));
      Cli daemon = host.daemon().awaitErr("event=lockspace_joined");
      daemon.awaitErr("events are not kept for \"leasehold events\" in ");
      daemon.await("the command", () -> Files.exists(asked));
      Process guest = host.process();
      assertThat(host.start("web1", guest, box.disk("a.img"))).isEmpty();
      assertThat(box.start("events").expect(74).err()).contains(events + " is not a file");
      guest.destroyForcibly().waitFor();
      daemon.signal("TERM");
      daemon.expect(0);
    }
  }

  @Test
  void sinceWhen() throws Exception {
    try (Sandbox box = Sandbox.create()) {
      Path file = Path.of(box.environment().get("SANLOCK_RUN_DIR")).resolve("leasehold.events");
      assertThat(box.start("events").expect(0).err())
          .contains("only the events of this host are shown: ", "no event yet", file.toString());
      Files.createDirectories(file.getParent());
      ZoneId zone = ZoneId.systemDefault();
      LocalDate today = LocalDate.now(zone);
      StringBuilder lines = new StringBuilder();
      for (int ago = 9; ago >= 2; ago--) {
        lines
            .append(today.minusDays(ago).atTime(12, 0).atZone(zone).toInstant())
            .append(" event=host_dead lockspace=\"LS\" host_id=2 msg=\"\u001b[31mkvm2\"\n");
      }
      Files.writeString(file, lines);
      assertThat(box.start("events").expect(0).out()).hasLineCount(8).contains("  \\u001b[31mkvm2");
      for (String since : List.of(today.minusDays(3) + "", today.minusDays(4) + " 12:00:01")) {
        assertThat(box.start("events", "--since", since).expect(0).out()).hasLineCount(2);
      }
      assertThat(box.start("events", "--since", "30d").expect(0).out()).hasLineCount(8);
      for (String since : List.of("00:00", "3h")) {
        assertThat(box.start("events", "--since", since).expect(0).err())
            .contains("no event since then; the last one was at " + today.minusDays(2) + " 12:00");
      }
      assertThat(box.start("events", "--since", "noon").expect(64).err())
          .contains("--since noon: expected a time such as 02:50, ");
    }
  }
}

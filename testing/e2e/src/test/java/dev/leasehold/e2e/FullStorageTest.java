// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.testkit.Needs;
import dev.leasehold.testkit.NeedsRoot;
import dev.leasehold.testkit.Slow;
import dev.leasehold.testkit.Waiting;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.time.Instant;
import java.util.List;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.junit.jupiter.api.Test;

/** A share that copies on write fills up, so that even the renewals of a real daemon fail. */
@Slow
class FullStorageTest {
  @Test
  @NeedsRoot
  void aFullShareIsAnnouncedAndThenCalledFull() throws Exception {
    try (Sandbox box = Sandbox.create()) {
      Path pid = box.newFile("pid");
      Sandbox machine = withFaultyShare(box, pid).withKey();
      Path faults =
          Path.of("/proc", Files.readString(pid).strip(), "root" + box.leases(), ".fault");
      Path told = box.newFile("told");
      GuestHost host =
          GuestHost.of(
              machine,
              "watchdog = \"none\"",
              "outage_tolerance = 600",
              "witness_listen = \"127.0.0.1:0\"",
              "notify_command = 'echo $LEASEHOLD_LEVEL $LEASEHOLD_EVENT >>" + told + "'");
      StatusOutputs all = StatusOutputs.of(machine, host);
      Process guest = host.process();
      assertThat(host.start("web1", guest, box.disk("a.img"))).isEmpty();
      machine.startWith(host.configuration(), "stores", "convert", "--to", "leasehold").expect(0);
      all.ask("status", "is survived for");

      command(faults, "space 9000 1000000");
      all.ask("status", "is running out of space: 9000 MiB are free");
      all.ask("check", "is running out of space");
      command(faults, "space 11000 1000000"); // Just above the threshold, the warning stays.
      all.ask("status", "is running out of space: 11000 MiB are free");

      Instant filled = Instant.now();
      command(faults, "write enospc");
      String full = "the storage of " + box.leases() + " is full";
      assertThat(all.assertAllShow(full, 2, false, "events")).startsWith("STORAGE FULL: ");
      String json = all.ask("status --json", "\"storage_full\"").out();
      Matcher until = Pattern.compile("\"until\": ?\"([^\"]+)\"").matcher(json);
      assertThat(until.find()).as(json).isTrue();
      assertThat(Instant.parse(until.group(1)))
          .isBetween(filled.plusSeconds(590), filled.plusSeconds(630));
      all.awaitPage(() -> secondsUnrenewed(all.served("status.json")) > 4 * Sandbox.IO_TIMEOUT);
      for (String command : List.of("status", "events", "check")) {
        assertThat(all.ask(command, full).out()).doesNotContain("has not answered", "AT RISK");
      }

      command(faults, "space 20000 1000000"); // Only 2 % are free, but that is plenty.
      command(faults, "write ok");
      Waiting.until(
          "the end to be notified",
          Cli.TIMEOUT,
          () ->
              Files.readAllLines(told)
                  .containsAll(List.of("ok storage_full", "ok storage_nearly_full")));
      assertThat(Files.readAllLines(told))
          .filteredOn(event -> event.endsWith("_full"))
          .startsWith("warning storage_nearly_full", "error storage_full")
          .hasSize(4);
      assertThat(all.ask("status", "protected").out()).doesNotContain(full, "out of space");
      assertThat(guest.isAlive()).isTrue();
    }
  }

  /** Returns a machine that has faultfs as its lease directory, and writes that program's pid. */
  private static Sandbox withFaultyShare(Sandbox box, Path pid) throws IOException {
    Needs.compiler();
    Needs.file("/usr/bin/pkg-config", "pkg-config");
    Needs.file("/usr/include/fuse3/fuse.h", "libfuse3-dev");
    String script =
        """
        gcc -o %1$s ../lab/faultfs/faultfs.c $(pkg-config --cflags --libs fuse3) || exit
        mkdir %2$s
        %1$s %2$s %3$s &
        until [ -e %3$s/.fault ]; do kill -0 $! || exit; sleep 0.1; done
        echo $! >%4$s\
        """
            .formatted(box.newFile("faultfs"), box.newFile("backing"), box.leases(), pid);
    return box.mounting(script);
  }

  private static long secondsUnrenewed(String json) {
    Matcher age = Pattern.compile("\"unrenewed\": ?([0-9]+)").matcher(json);
    return age.find() ? Long.parseLong(age.group(1)) : 0;
  }

  private static void command(Path faults, String command) throws IOException {
    Files.writeString(faults, command + "\n", StandardOpenOption.WRITE);
  }
}

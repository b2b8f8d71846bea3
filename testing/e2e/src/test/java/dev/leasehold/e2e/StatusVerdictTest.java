// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.e2e;

import static dev.leasehold.e2e.Cli.CLOCK;
import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.testkit.JsonReader;
import dev.leasehold.testkit.Slow;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;

/**
 * Broken situations, as somebody meets them who has no document at hand: the first line of {@code
 * status}, and what a refused guest is told, must say what is wrong and what to do.
 */
@Slow
@Execution(ExecutionMode.CONCURRENT)
class StatusVerdictTest {
  private static String[] status(Sandbox box, String... more) {
    String[] line = new String[more.length + 3];
    System.arraycopy(
        new String[] {"status", "--lease-dir", box.leases().toString()}, 0, line, 0, 3);
    System.arraycopy(more, 0, line, 3, more.length);
    return line;
  }

  /** The first line, once it says this. */
  private static String verdict(Sandbox box, String message) throws Exception {
    return box.pollUntil(out -> first(out).contains(message), status(box, "--no-wait"));
  }

  private static String first(String out) {
    return out.lines().findFirst().orElse("");
  }

  @Test
  void theDaemonDiedAndItsGuestsRunOn() throws Exception {
    try (Sandbox box = Sandbox.create()) {
      GuestHost host = GuestHost.of(box, "watchdog = \"none\"");
      Cli daemon = host.daemon();
      assertThat(host.start("web1", host.process(), box.disk("a.img"))).isEmpty();
      assertThat(host.start("db2", host.process(), box.disk("b.img"))).isEmpty();
      assertThat(first(verdict(box, "protected: guests")))
          .isEqualTo("protected: guests db2 and web1");
      box.pollUntilResult(out -> out.startsWith("protected: "), status(box)).expect(0);
      Cli well = box.pollUntilResult(out -> out.contains("OK"), status(box, "--monitor")).expect(0);
      assertThat(well.out()).isEqualTo("LEASEHOLD OK - protected: guests db2 and web1\n");

      Processes.killWithGuard(daemon.pid());
      daemon.code();
      Cli dead = box.start(status(box, "--no-wait")).expect(1);
      assertThat(first(dead.out()))
          .startsWith("NOT PROTECTED: the daemon does not run, but guests db2 and web1 do: ")
          .containsPattern(CLOCK);
      assertThat(dead.out()).contains(": systemctl start leasehold\n");
      Cli alarm = box.start(status(box, "--monitor")).expect(2);
      assertThat(alarm.out()).startsWith("LEASEHOLD CRITICAL - NOT PROTECTED: ").hasLineCount(1);
      Cli json = box.start(status(box, "--json", "--no-wait")).expect(1);
      Map<?, ?> verdict = (Map<?, ?>) ((Map<?, ?>) JsonReader.read(json.out())).get("verdict");
      assertThat(verdict.get("level")).isEqualTo("critical");
      assertThat(json.out()).containsPattern("\"action\": \".*systemctl start leasehold\"");

      Cli check = box.start("check", "--config", "" + host.configuration()).expect(78);
      assertThat(check.out())
          .startsWith("UNSAFE   daemon: the daemon does not run, but guests db2 and web1 do: ");

      // The next one goes on with them, or stops them if it comes too late.
      host.daemon();
      verdict(box, "protected");
    }
  }

  @Test
  void twoHostsHaveOneHostId() throws Exception {
    try (Sandbox box = Sandbox.create()) {
      GuestHost one =
          GuestHost.of(box, "watchdog = \"none\"", "host_name = \"kvm1\"", "host_id = 1");
      one.daemon().awaitErr("event=lockspace_joined");
      Sandbox machine = box.otherMachine("two");
      GuestHost two = GuestHost.of(machine, "watchdog = \"none\"", "host_id = 1");
      two.daemon();
      String what = "host id 1 of lockspace __LIBVIRT__DISKS__ is in use by host kvm1";
      String refused = verdict(machine, "host id 1 of the lease store is in use by host kvm1");
      assertThat(first(refused))
          .doesNotContain("__LIBVIRT__DISKS__", "generation")
          .startsWith("NOT PROTECTED: no guest can be started: ");
      assertThat(refused).contains("; give this host another host id, or stop the other host\n");
      machine.pollUntil(
          out ->
              out.contains("warning  daemon: no guest can be started: ")
                  && out.contains("is in use by host kvm1"),
          "check",
          "--config",
          "" + two.configuration());
      assertThat(two.start("web1", two.process(), box.disk("a.img"))).contains(what);
      Path other = Files.createDirectory(box.directory().resolve("other"));
      machine.pollUntil(
          out -> out.startsWith("no daemon of this host uses this directory"),
          "status",
          "--lease-dir",
          "" + other);
    }
  }

  @Test
  void thereIsNoWatchdog() throws Exception {
    try (Sandbox box = Sandbox.create()) {
      GuestHost host = GuestHost.of(box, "watchdog_device = \"/dev/none\"");
      host.daemon();
      assertThat(host.start("web1", host.process(), box.disk("a.img"))).isEmpty();
      assertThat(verdict(box, "WATCHDOG"))
          .startsWith("protected, but NO WATCHDOG resets this host if ")
          .contains("; find the cause and its remedy: leasehold check\n");
      box.pollUntilResult(out -> out.startsWith("protected, but"), status(box)).expect(0);
      box.pollUntilResult(out -> out.contains("WARNING"), status(box, "--monitor")).expect(1);
    }
  }

  private static boolean isOnPage(StatusOutputs all, String verdict) {
    try {
      return all.verdict().equals(verdict);
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  /** The lockspace file is cut off for a while: no renewal can succeed. */
  @Test
  void leasesAreLostAndTheHostJoinsAgain() throws Exception {
    try (Sandbox box = Sandbox.create()) {
      // So that what is only so for a while is seen on a busy machine, too.
      GuestHost host = GuestHost.of(box, "watchdog = \"none\"", "io_timeout = 6");
      StatusOutputs all = StatusOutputs.of(box, host);
      Path disk = box.disk("a.img");
      Process guest = host.process();
      assertThat(host.start("web1", guest, disk)).isEmpty();
      all.assertAllShow("protected: guest web1", 0, true);
      byte[] lockspace = Files.readAllBytes(box.lockspace());
      try (FileChannel file = FileChannel.open(box.lockspace(), StandardOpenOption.WRITE)) {
        file.truncate(0);
      }
      assertThat(first(verdict(box, "AT RISK")))
          .containsPattern(
              "no renewal has succeeded for [0-9]+ s; guest web1 is stopped at " + CLOCK);
      assertThat(first(verdict(box, "guest web1 was stopped")))
          .containsPattern("^LEASES LOST since " + CLOCK + ": no renewal has succeeded");
      // Why it cannot join again is known a moment later.
      box.pollUntil(out -> isOnPage(all, first(out)), status(box, "--no-wait"));
      // The daemon may forget its lease a moment later.
      box.pollUntil(
          out -> out.contains("guest web1 was stopped") && !out.contains("exclusive"),
          status(box, "--all", "--no-wait"));
      assertThat(box.start("why", "web1", "--lease-dir", "" + box.leases()).code()).isNotZero();

      try (FileChannel file = FileChannel.open(box.lockspace(), StandardOpenOption.WRITE)) {
        file.write(ByteBuffer.wrap(lockspace));
      }
      assertThat(verdict(box, "protected, but"))
          .containsPattern("protected, but guest web1 was stopped at " + CLOCK)
          .contains("; start it again\n");
      String[] ask = {"why", "web1", "--lease-dir", "" + box.leases()};
      Cli why = box.pollUntilResult(out -> out.startsWith("guest web1 was stopped"), ask).expect(0);
      assertThat(why.out())
          .containsPattern("guest web1 was stopped at " + CLOCK + ": no renewal has succeeded for ")
          .containsSubsequence(
              "; start it on a host where it is defined\n\nlast events:\n",
              ", because its leases are lost\n",
              "only the events of this host are shown: ");
      Process again = host.process();
      assertThat(host.start("web1", again, disk)).isEmpty();
      verdict(box, "protected: guest web1");
      again.destroyForcibly(); // on purpose: that is no news
      box.pollUntil(out -> first(out).equals("protected"), status(box, "--no-wait"));
    }
  }

  @Test
  void guestsAreFoundByTheirNames() throws Exception {
    try (Sandbox box = Sandbox.create()) {
      String dir = box.leases().toString();
      Path disk = box.disk("a.img");
      String patient = "watchdog_fire_timeout = 15"; // a busy machine looks seldom
      GuestHost one = GuestHost.of(box, "watchdog = \"none\"", patient, "host_name = \"kvm1\"");
      one.daemon();
      Process guest = one.process();
      assertThat(one.start("web1", guest, disk)).isEmpty();
      Sandbox machine = box.otherMachine("two");
      GuestHost two = GuestHost.of(machine, "watchdog = \"none\"", patient, "host_name = \"kvm2\"");
      two.daemon().awaitErr("event=lockspace_joined");

      machine.query("why", "--in-use", "web1", "--lease-dir", dir).expect(0);
      String[] why = {"why", "web1", "--lease-dir", dir};
      assertThat(machine.pollUntilResult(out -> out.contains(" runs on "), why).expect(0).out())
          .containsPattern("^guest web1 runs on host kvm1 \\(host id 1\\) since " + CLOCK);
      String first = "; shut that guest down first\n"; // unless a renewal is late
      machine
          .pollUntilResult(out -> out.contains(first), "why", disk.toString(), "--lease-dir", dir)
          .expect(1);
      String[] stranger = {"why", "db9", "--lease-dir", dir};
      assertThat(machine.pollUntilResult(out -> !out.contains("NOT"), stranger).expect(66).err())
          .contains("guest db9 is not known");
    }
  }
}

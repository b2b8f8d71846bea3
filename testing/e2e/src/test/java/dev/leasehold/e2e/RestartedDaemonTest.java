// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.cluster.config.LeaseholdConfig;
import dev.leasehold.cluster.fault.Problem;
import dev.leasehold.cluster.fault.Problem.Field;
import dev.leasehold.cluster.fault.ProblemKind;
import dev.leasehold.daemon.files.JournalFile;
import dev.leasehold.testkit.InUse;
import dev.leasehold.testkit.Slow;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Comparator;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Guests keep their disks, however often the daemon is started anew, and whatever they do. */
@Slow
@Execution(ExecutionMode.CONCURRENT)
class RestartedDaemonTest {

  /** A daemon has 40 s to come back, also on a busy machine. */
  private static GuestHost host(Sandbox machine, String... more) throws Exception {
    Stream<String> lines = Stream.of("io_timeout = 5", "watchdog = \"none\"");
    return GuestHost.of(machine, Stream.concat(lines, Stream.of(more)).toArray(String[]::new));
  }

  private static Cli killedAndStarted(GuestHost host, Cli daemon) throws Exception {
    daemon.signal("KILL");
    daemon.code();
    return host.daemon();
  }

  private static Path leaseOf(Sandbox box, String key) throws Exception {
    Path file = Files.write(box.newFile("lease"), new byte[1 << 20]);
    String resource = LeaseholdConfig.LOCKSPACE + ":" + key + ":" + file + ":0";
    box.start("sanlock", "direct", "init", "-r", resource).expect(0);
    return file;
  }

  /** A disk and a lease element; between two restarts another disk is plugged in. */
  @Test
  void twoRestartsAndAHotplugTakeNoDiskFromAGuest() throws Exception {
    try (Sandbox box = Sandbox.create()) {
      GuestHost one = host(box);
      GuestHost two = host(box.otherMachine("two"));
      two.daemon();
      Path disk = box.disk("a.img");
      Path plugged = box.disk("b.img");
      Path element = leaseOf(box, "web");
      Cli daemon = one.daemon();
      Process guest = one.process();
      assertThat(one.start("web1", guest, disk)).isEmpty();
      assertThat(one.addLease("web1", guest, element, "web")).isEmpty();
      daemon = killedAndStarted(one, daemon);
      assertThat(one.start("web1", guest, plugged)).isEmpty();
      daemon = killedAndStarted(one, daemon);
      for (Path its : new Path[] {disk, plugged}) {
        box.pollUntil(
            out -> out.contains("by guest web1"),
            "why",
            "" + its,
            "--lease-dir",
            "" + box.leases());
        assertThat(two.start("web1", two.process(), its)).contains(InUse.byGuest("web1"));
      }
      assertThat(two.addLease("web1", two.process(), element, "web")).contains("in use");
      assertThat(daemon.err()).doesNotContain("words that this one does not know");

      // What it gives up is free.
      assertThat(one.pause("web1", guest, disk)).isEmpty();
      assertThat(two.start("web2", two.process(), disk)).isEmpty();
      assertThat(two.start("web2", two.process(), plugged)).contains(InUse.byGuest("web1"));
    }
  }

  /** The watchdog is armed with the old timeout, so other hosts must go on waiting by that. */
  @Test
  void newTimeoutsAndNamesTakeEffectOnlyWhenTheHostHasNoGuests() throws Exception {
    try (Sandbox box = Sandbox.create()) {
      GuestHost host = host(box, "watchdog_fire_timeout = 90");
      Cli daemon = host.daemon();
      Process guest = host.process();
      assertThat(host.start("web1", guest, box.disk("a.img"))).isEmpty();
      Path file = host.configuration();
      Files.writeString(
          file,
          Files.readString(file)
                  .replace("timeout = 90", "timeout = 30")
                  .replace("io_timeout = 5", "io_timeout = 4")
              + "host_id = 7\nhost_name = \"renamed\"\n");

      daemon = killedAndStarted(host, daemon);
      assertThat(daemon.err()).contains("watchdog_fire_timeout stays 90 s");
      assertThat(fireTimeoutOf(box)).isEqualTo("90");
      assertThat(box.awaitProblems(ProblemKind.SETTING_NOT_APPLIED, 4))
          .map(problem -> problem.get(Field.SETTINGS) + "=" + problem.get(Field.VALUE))
          .contains("watchdog_fire_timeout=90", "io_timeout=5", "host_id=1")
          .anyMatch(setting -> setting.startsWith("host_name="));

      guest.destroyForcibly().waitFor();
      daemon.signal("TERM");
      daemon.code();
      host.daemon();
      assertThat(fireTimeoutOf(box)).isEqualTo("30");
      String applied =
          box.query("status", "--json", "--no-wait", "--lease-dir", "" + box.leases()).out();
      assertThat(applied).isNotBlank();
      assertThat(Sandbox.problemsIn(applied, ProblemKind.SETTING_NOT_APPLIED)).isEmpty();
    }
  }

  private static String fireTimeoutOf(Sandbox box) throws Exception {
    Cli status = box.start("sanlock", "client", "status", "-D");
    status.expect(0);
    return status.out().replaceFirst("(?s).*watchdog_fire_timeout=([0-9]+).*", "$1");
  }

  @Test
  void aMistakeInTheConfigurationStopsNoDaemonThatHasGuests() throws Exception {
    try (Sandbox box = Sandbox.create()) {
      GuestHost host = host(box);
      Path file = host.configuration();
      String right = Files.readString(file);
      String wrong = right + "auto_disk_leases = maybe\n";
      String mistake = file + ":" + wrong.lines().count() + ": ";
      Cli daemon = host.daemon();
      Process guest = host.process();
      assertThat(host.start("web1", guest, box.disk("a.img"))).isEmpty();

      Files.writeString(file, wrong);
      daemon = killedAndStarted(host, daemon);
      String[] status = {"status", "--lease-dir", "" + box.leases()};
      assertThat(box.pollUntil(out -> out.contains("is ignored"), status))
          .startsWith("protected, but the configuration is ignored since ")
          .contains(mistake);
      assertThat(daemon.err()).contains("event=configuration_ignored").contains(mistake);

      // Right, but it cannot be served.
      try (ServerSocket taken = new ServerSocket(0, 1, InetAddress.getLoopbackAddress())) {
        String address = "127.0.0.1:" + taken.getLocalPort();
        Files.writeString(file, right + "metrics_listen = \"" + address + "\"\n");
        assertThat(box.pollUntil(out -> out.contains("is valid again"), status))
            .contains("the configuration is valid again: restart the daemon");
        daemon = killedAndStarted(host, daemon);
        awaitNoHttp(box, address);
      }
      daemon.awaitErr("event=resolved problem=service_unavailable");

      Files.writeString(file, wrong);
      guest.destroyForcibly().waitFor();
      daemon.signal("TERM");
      daemon.expect(0);
      assertThat(box.start("daemon", "--leases", "" + file).expect(78).err()).contains(mistake);
    }
  }

  /** Any user can listen there while no daemon runs. */
  @Test
  void aPortThatIsTakenKeepsNoDaemonFromStarting() throws Exception {
    try (Sandbox box = Sandbox.create();
        ServerSocket taken = new ServerSocket(0, 1, InetAddress.getLoopbackAddress())) {
      String address = "127.0.0.1:" + taken.getLocalPort();
      GuestHost host = host(box);
      host.daemon("--metrics-listen", address);
      assertThat(host.start("web1", host.process(), box.disk("a.img"))).isEmpty();
      awaitNoHttp(box, address);
    }
  }

  private static void awaitNoHttp(Sandbox box, String address) throws Exception {
    Problem problem = box.awaitProblems(ProblemKind.SERVICE_UNAVAILABLE).getFirst();
    assertThat(problem.get(Field.SERVICE)).startsWith("http");
    assertThat(problem.cause()).contains(address);
  }

  /** Somebody wants to begin from scratch, and forgets the guest. */
  @Test
  void allThatThisHostKnowsIsRemovedWhileAGuestRuns() throws Exception {
    try (Sandbox box = Sandbox.create()) {
      // The guard leaves guests alone while a daemon is starting: seconds, on a busy machine.
      String fire = "watchdog_fire_timeout = 20";
      GuestHost one = host(box, fire);
      GuestHost two = host(box.otherMachine("two"), fire);
      two.daemon();
      Path disk = box.disk("a.img");
      Process guest = one.process();
      Cli daemon = one.daemon();
      assertThat(one.start("web1", guest, disk)).isEmpty();
      daemon.signal("KILL");
      daemon.code();
      for (String directory : new String[] {"SANLOCK_RUN_DIR", "LEASEHOLD_STATE_DIR"}) {
        remove(Path.of(box.environment().get(directory)));
      }
      String refusal = "guests have leases of the previous daemon";
      Cli next;
      do {
        next = box.start("daemon", "--leases", "" + one.configuration()).awaitErr(refusal, "ready");
        boolean isRefused = !two.start("web1", two.process(), disk).isEmpty();
        assertThat(isRefused || !guest.isAlive()).isTrue();
      } while (next.err().contains(refusal));
      assertThat(guest.isAlive()).isFalse();
    }
  }

  private static void remove(Path directory) throws Exception {
    try (Stream<Path> files = Files.walk(directory)) {
      for (Path file : files.sorted(Comparator.reverseOrder()).toList()) {
        Files.delete(file);
      }
    }
  }

  /** Its journal was removed, or somebody wrote to it: the leases themselves tell who has them. */
  @ParameterizedTest
  @ValueSource(strings = {"", "nonsense\n"})
  void aGuestKeepsItsDiskIfTheJournalIsLost(String left) throws Exception {
    try (Sandbox box = Sandbox.create()) {
      GuestHost one = host(box);
      GuestHost two = host(box.otherMachine("two"));
      two.daemon();
      Path disk = box.disk("a.img");
      Path shared = box.disk("s.img");
      Cli daemon = one.daemon();
      Process guest = one.process();
      assertThat(one.start("web1", guest, disk)).isEmpty();
      assertThat(one.startSharing("web1", guest, shared)).isEmpty();
      for (Path its : new Path[] {disk, shared}) {
        box.pollUntil(
            out -> out.contains("by guest web1"),
            "why",
            "--lease-dir",
            "" + box.leases(),
            "" + its);
      }
      daemon.signal("KILL");
      daemon.code();
      Path journal = Path.of(box.environment().get("SANLOCK_RUN_DIR")).resolve(JournalFile.HOLDERS);
      Files.delete(journal);
      if (!left.isEmpty()) {
        Files.writeString(journal, left);
      }
      daemon = one.daemon();
      assertThat(daemon.err()).contains("Who has leases was read from " + box.leases());
      assertThat(two.start("web1", two.process(), disk))
          .as(daemon.err())
          .contains(InUse.byGuest("web1"));
      assertThat(two.start("web1", two.process(), shared)).contains(InUse.sharedByGuest("web1"));

      // What it gives up is free, and so is everything when it ends.
      assertThat(one.pause("web1", guest, disk)).isEmpty();
      assertThat(two.start("web2", two.process(), disk)).isEmpty();
      guest.destroyForcibly().waitFor();
      // A lease that was given back is free some milliseconds later.
      String refused = two.start("web3", two.process(), shared);
      while (!refused.isEmpty()) {
        assertThat(refused).contains("shared use");
        refused = two.start("web3", two.process(), shared);
      }
    }
  }

  /** With another lockspace in the place of the lost one the guests of this host would be ended. */
  @Test
  void aRunMakesNoLockspaceWhereTheDaemonHadOne() throws Exception {
    try (Sandbox box = Sandbox.create()) {
      GuestHost host = host(box);
      host.daemon();
      Process guest = host.process();
      assertThat(host.start("web1", guest, box.disk("a.img"))).isEmpty();
      try (Stream<Path> files = Files.list(box.leases())) {
        for (Path file : files.filter(Files::isRegularFile).toList()) {
          Files.delete(file);
        }
      }
      String[] status = {"status", "--lease-dir", "" + box.leases()};
      assertThat(box.pollUntil(out -> out.startsWith("NOT PROTECTED"), status))
          .contains("NOT THERE ANY MORE")
          .doesNotContain("creates it");
      assertThat(box.run("--disk", "" + box.disk("b.img"), "--", "true").expect(78).err())
          .contains("" + box.leases(), "leasehold setup --recover");
      assertThat(box.leases()).isDirectoryNotContaining(Files::isRegularFile);
      assertThat(guest.isAlive()).isTrue();
    }
  }
}

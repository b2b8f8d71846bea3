// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.daemon.files.JournalFile;
import dev.leasehold.testkit.Needs;
import dev.leasehold.testkit.Slow;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.LocalTime;
import java.time.temporal.ChronoUnit;
import java.util.List;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** A daemon that is restarted is the same one to other hosts, to libvirt, and to itself. */
@Execution(ExecutionMode.CONCURRENT)
@Slow
class AlwaysThereTest {
  private static final String NO_WATCHDOG = "watchdog = \"none\"";
  private static final long DAY = ChronoUnit.DAYS.getDuration().toSeconds();

  private static void kill(Cli daemon) throws Exception {
    daemon.signal("KILL");
    daemon.code();
  }

  private static Path runDirectory(Sandbox machine) {
    return Path.of(machine.environment().get("SANLOCK_RUN_DIR"));
  }

  /** Each restart would take another host id, and leave one behind that looks like a dead host. */
  @Test
  void restartsInTheMiddleOfAJoinLeaveOneHostId() throws Exception {
    try (Sandbox box = Sandbox.create()) {
      GuestHost host = GuestHost.of(box, NO_WATCHDOG, "io_timeout = 5");
      Path journal = runDirectory(box).resolve(JournalFile.HOLDERS);
      Cli daemon = host.daemon();
      for (int i = 0; i < 3; i++) {
        daemon.await(
            "the beginning of the join", () -> Files.readString(journal).contains("\nlockspace "));
        kill(daemon);
        assertThat(daemon.err()).doesNotContain("event=join_failed");
        daemon = host.daemon();
      }
      daemon.awaitErr("event=lockspace_joined");
      assertThat(daemon.err())
          .doesNotContain("event=join_failed")
          .containsPattern("event=lockspace_joined \\S+ host_id=1 ");
      Cli hosts = box.query("status", "--all", "--no-wait", "--lease-dir", "" + box.leases());
      assertThat(hosts.out()).containsPattern("(?m)^1 ").doesNotContainPattern("(?m)^2 ");
    }
  }

  @Test
  void anUnresponsiveHostIsDeadAtTheSameTimeAfterARestartOfTheDaemon() throws Exception {
    try (Sandbox box = Sandbox.create()) {
      String patient = "watchdog_fire_timeout = 60"; // a busy machine looks seldom
      GuestHost one = GuestHost.of(box, NO_WATCHDOG, patient, "host_name = \"kvm1\"");
      Sandbox machine = box.otherMachine("two");
      GuestHost two = GuestHost.of(machine, NO_WATCHDOG, patient, "io_timeout = 10");
      Cli lost = one.daemon();
      Process guest = one.process();
      assertThat(one.start("web1", guest, box.disk("a.img"))).isEmpty();
      Cli daemon = two.daemon().awaitErr("event=lockspace_joined ");
      kill(lost);
      guest.destroyForcibly();
      LocalTime before = free(machine);
      kill(daemon);
      two.daemon().awaitErr("event=lockspace_resumed ");
      long later = Math.floorMod(before.until(free(machine), ChronoUnit.SECONDS), DAY);
      assertThat(Math.min(later, DAY - later)).isLessThan(3);
    }
  }

  /** When the disks of the silent host are free, as status says it. */
  private static LocalTime free(Sandbox machine) throws Exception {
    Pattern pattern = Pattern.compile("web1 are free (?:at|since) .*?(\\d\\d:\\d\\d:\\d\\d)");
    String[] status = {"status", "--no-wait", "--lease-dir", "" + machine.leases()};
    Matcher found = pattern.matcher(machine.pollUntil(out -> pattern.matcher(out).find(), status));
    assertThat(found.find()).isTrue();
    return LocalTime.parse(found.group(1));
  }

  /**
   * systemd keeps the socket that it has made, and hands it over at each start, whatever has become
   * of its file: somebody has removed it, or it is that of a daemon before.
   */
  @ParameterizedTest
  @ValueSource(strings = {"unlink $ARGV[0];", "unlink $ARGV[0]; listening(T); close(T);"})
  void libvirtFindsTheDaemonThoughTheFileOfTheSocketWasRemoved(String since) throws Exception {
    Path perl = Needs.program("perl");
    String systemd =
        "use Socket; $^F = 255; sub listening { my $s = shift; socket($s, PF_UNIX, SOCK_STREAM, 0)"
            + " && bind($s, sockaddr_un($ARGV[0])) && listen($s, 4) or die; }"
            + " no strict; listening(S); die if fileno(S) != 3; "
            + since
            + " shift; $ENV{LISTEN_PID} = $$; $ENV{LISTEN_FDS} = 1;"
            + " $ENV{LISTEN_FDNAMES} = 'virtlockd.socket'; exec @ARGV;";
    try (Sandbox box = Sandbox.create()) {
      GuestHost host = GuestHost.of(box, NO_WATCHDOG);
      host.daemonOf(List.of(perl.toString(), "-e", systemd, host.socket().toString()));
      assertThat(host.start("web1", host.process(), box.disk("a.img"))).isEmpty();
    }
  }

  /** Two with one host lease would take it from each other, and end all guests. */
  @Test
  void aSecondDaemonDoesNotStartThoughTheFilesOfTheFirstAreGone() throws Exception {
    try (Sandbox box = Sandbox.create()) {
      GuestHost host = GuestHost.of(box, NO_WATCHDOG);
      Cli first = host.daemon();
      Process guest = host.process();
      assertThat(host.start("web1", guest, box.disk("a.img"))).isEmpty();
      for (int i = 0; i < 2; i++) {
        remove(runDirectory(box));
        Cli second = box.start("daemon", "--leases", "" + host.configuration());
        assertThat(second.expect(1).err()).contains("" + first.pid());
      }
      assertThat(first.isAlive() && guest.isAlive()).isTrue();
    }
  }

  /** Also what is written or removed there meanwhile. */
  private static void remove(Path directory) throws Exception {
    List<String> command = List.of("rm", "-rf", directory.toString());
    while (new ProcessBuilder(command).start().waitFor() != 0) {
      Thread.sleep(20);
    }
  }

  /** Other hosts see the old one still, and could take the disks of the guests here. */
  @Test
  void aRestartedDaemonDoesNotResumeInACopyOfTheLeaseDirectory() throws Exception {
    try (Sandbox box = Sandbox.create()) {
      GuestHost host = GuestHost.of(box, NO_WATCHDOG, "io_timeout = 5");
      Cli daemon = host.daemon();
      Process guest = host.process();
      assertThat(host.start("web1", guest, box.disk("a.img"))).isEmpty();
      kill(daemon);
      Path old = Files.move(box.leases(), box.directory().resolve("old"));
      Files.createDirectory(box.leases());
      try (Stream<Path> files = Files.list(old)) {
        for (Path file : files.toList()) {
          Files.copy(file, box.leases().resolve(file.getFileName()));
        }
      }
      host.daemon().awaitErr(" was replaced (a backup");
      assertThat(guest.waitFor()).isNotZero();
    }
  }
}

// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.e2e;

import static org.assertj.core.api.Assertions.as;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.InstanceOfAssertFactories.PATH;

import dev.leasehold.testkit.NeedsRoot;
import dev.leasehold.testkit.Slow;
import dev.leasehold.testkit.Waiting;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;

/**
 * A run is under wdmd while its command could write, and no longer: whoever is killed, the host is
 * not reset once the command has ended.
 */
@Execution(ExecutionMode.CONCURRENT)
@Slow
class RunWatchdogTest {
  /** The shortest with which wdmd can be used. */
  private static final int IO_TIMEOUT = 3;

  private static Cli run(Sandbox box, Path wdmd, String... args) throws Exception {
    String[] arguments = {
      "run", "--lease-dir", box.leases().toString(), "--io-timeout", "" + IO_TIMEOUT
    };
    List<String> line = new ArrayList<>(Arrays.asList(arguments));
    line.addAll(Arrays.asList(args));
    return box.start(List.of("env", "LEASEHOLD_WDMD_SOCKET=" + wdmd), line);
  }

  private static Cli longRun(Sandbox box, FakeWdmd wdmd) throws Exception {
    String disk = box.disk("a.img").toString();
    return run(
        box, wdmd.socket(), "--disk", disk, "--", "sh", "-c", "echo started; exec sleep 300");
  }

  /** It is not answered that a test is alive: our wdmd may hear of it after the start. */
  private static void awaitArmed(FakeWdmd wdmd) {
    Waiting.until("the test to be armed", Cli.TIMEOUT, () -> wdmd.armed() == 1);
  }

  private static void awaitHangUp(FakeWdmd wdmd) {
    Waiting.until("the last copy to be closed", Cli.TIMEOUT, () -> wdmd.connected() == 0);
  }

  @Test
  void isArmedWhileTheCommandRunsAndClearedInOrder() throws Exception {
    try (Sandbox box = Sandbox.create(IO_TIMEOUT);
        FakeWdmd wdmd = new FakeWdmd(box.directory().resolve("wdmd"))) {
      Cli run = longRun(box, wdmd).awaitOut("started");
      awaitArmed(wdmd);
      assertThat(run.err()).contains("wdmd resets this host if").doesNotContain("no watchdog");
      String[] status = {"status", "--no-wait", "--lease-dir", box.leases().toString()};
      assertThat(box.start(status).expect(0).out())
          .contains("own watchdog     wdmd, for the run of \"leasehold run\" on this host\n");
      run.signal("TERM");
      run.expect(143);
      awaitHangUp(wdmd);
      assertThat(wdmd.resets()).isZero();
    }
  }

  @Test
  @NeedsRoot
  void othersAreToldToWaitForAChipThatCountsTwice() throws Exception {
    try (Sandbox box = Sandbox.create(IO_TIMEOUT);
        FakeWdmd wdmd = new FakeWdmd(box.directory().resolve("wdmd"))) {
      Path classes = box.directory().resolve("class");
      Path chip = Files.createDirectories(classes.resolve("watchdog/watchdog0"));
      Files.writeString(chip.resolve("identity"), "iTCO_wdt\n");
      Files.writeString(chip.resolve("state"), "active\n");
      Files.writeString(chip.resolve("timeout"), "60\n");
      String mount = "mount --bind " + classes + " /sys/class && exec \"$@\"";
      String socket = "LEASEHOLD_WDMD_SOCKET=" + wdmd.socket();
      List<String> line = new ArrayList<>(List.of("run", "--lease-dir", "" + box.leases()));
      line.addAll(List.of("--io-timeout", "" + IO_TIMEOUT, "--disk", "" + box.disk("a.img")));
      line.addAll(List.of("--", "sh", "-c", "echo started; exec sleep 300"));
      Cli run =
          box.start(List.of("unshare", "-m", "sh", "-c", mount, "sh", "env", socket), line)
              .awaitOut("started");
      awaitArmed(wdmd);
      assertThat(run.err()).contains("/dev/watchdog may take 120 s for that");
      try (Stream<Path> files = Files.walk(box.leases())) {
        assertThat(files.filter(it -> it.getFileName().toString().matches("host-\\d+")))
            .singleElement(as(PATH))
            .content()
            .containsPattern("fire_timeout\\W+120\\b");
      }
      run.signal("TERM");
      run.expect(143);
      awaitHangUp(wdmd);
      assertThat(wdmd.resets()).isZero();
    }
  }

  @Test
  void aKilledRunLeavesNothingArmed() throws Exception {
    try (Sandbox box = Sandbox.create(IO_TIMEOUT);
        FakeWdmd wdmd = new FakeWdmd(box.directory().resolve("wdmd"))) {
      Cli run = longRun(box, wdmd).awaitOut("started");
      run.signal("KILL");
      run.code();
      awaitHangUp(wdmd);
      assertThat(wdmd.resets()).isZero();
    }
  }

  /** The leases may just be taken, and the command is not there yet. */
  @Test
  void norDoesOneThatIsKilledAsSoonAsItIsArmed() throws Exception {
    try (Sandbox box = Sandbox.create(IO_TIMEOUT);
        FakeWdmd wdmd = new FakeWdmd(box.directory().resolve("wdmd"))) {
      Cli run = longRun(box, wdmd);
      awaitArmed(wdmd);
      run.signal("KILL");
      run.code();
      awaitHangUp(wdmd);
      assertThat(wdmd.resets()).isZero();
    }
  }

  /** Ctrl-Z: nobody renews, so the guard ends the command; the test must not be left to expire. */
  @Test
  void aFrozenRunIsNoReasonForAReset() throws Exception {
    try (Sandbox box = Sandbox.create(IO_TIMEOUT);
        FakeWdmd wdmd = new FakeWdmd(box.directory().resolve("wdmd"))) {
      Cli run = longRun(box, wdmd).awaitOut("started");
      awaitArmed(wdmd);
      run.signal("STOP");
      Waiting.until("the test to be cleared", Cli.TIMEOUT, () -> wdmd.armed() == 0);
      assertThat(wdmd.resets()).isZero();
      run.signal("CONT");
      run.expect(79);
      awaitHangUp(wdmd);
      assertThat(wdmd.resets()).isZero();
    }
  }

  @Test
  void theGuardThatTakesThePlaceOfAKilledOneHasTheTestToo() throws Exception {
    try (Sandbox box = Sandbox.create(IO_TIMEOUT);
        FakeWdmd wdmd = new FakeWdmd(box.directory().resolve("wdmd"))) {
      Cli run = longRun(box, wdmd).awaitOut("started");
      Processes.signal(Processes.guardOf(run.pid()), "KILL");
      run.awaitErr("a new guard process has replaced it");
      run.signal("KILL");
      run.code();
      awaitHangUp(wdmd);
      assertThat(wdmd.resets()).isZero();
    }
  }

  /** Nobody is left who could end the command: it goes on writing, so the reset is right. */
  @Test
  void aCommandThatNobodyGuardsAnyMoreIsLeftToTheWatchdog() throws Exception {
    try (Sandbox box = Sandbox.create(IO_TIMEOUT);
        FakeWdmd wdmd = new FakeWdmd(box.directory().resolve("wdmd"))) {
      Cli run = longRun(box, wdmd).awaitOut("started");
      awaitArmed(wdmd);
      long guard = Processes.guardOf(run.pid());
      run.signal("STOP"); // so that it starts no other guard
      Processes.signal(guard, "KILL");
      run.signal("KILL");
      run.code();
      awaitHangUp(wdmd);
      assertThat(wdmd.resets()).isEqualTo(1);
    }
  }

  @Test
  void anIoTimeoutThatIsTooShortForOneIsNamed() throws Exception {
    try (Sandbox box = Sandbox.create()) {
      String disk = box.disk("a.img").toString();
      assertThat(box.run("--disk", disk, "--", "true").expect(0).err())
          .contains("no watchdog (wdmd needs an --io-timeout of 3 or more): if");
    }
  }

  @Test
  void withoutOneTheFirstLineSaysWhatMayHappen() throws Exception {
    try (Sandbox box = Sandbox.create(IO_TIMEOUT)) {
      String disk = box.disk("a.img").toString();
      Path nobody = box.directory().resolve("nobody");
      assertThat(run(box, nobody, "--disk", disk, "--", "true").expect(0).err())
          .contains("no watchdog (wdmd does not run; systemctl start wdmd): if this host loses")
          .contains("may land after another host took the disk over");
      assertThat(run(box, nobody, "--quiet", "--disk", disk, "--", "true").expect(0).err())
          .isEmpty();
    }
  }
}

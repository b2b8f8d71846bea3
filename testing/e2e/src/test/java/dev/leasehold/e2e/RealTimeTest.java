// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.engine.port.Tasks;
import dev.leasehold.linux.HostLimits;
import dev.leasehold.linux.LinuxClock;
import dev.leasehold.linux.SystemProgram;
import dev.leasehold.linux.Threads;
import dev.leasehold.linux.VirtualTasks;
import dev.leasehold.testkit.NeedsRoot;
import dev.leasehold.testkit.Slow;
import java.io.File;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Set;
import java.util.TreeSet;
import org.junit.jupiter.api.Test;

/** Checks which threads of a real daemon have real-time priority. */
@NeedsRoot
@Slow
class RealTimeTest {
  private static final String WITH_PROCESSORS =
      "env LEASEHOLD_HIGH_PRIORITY=1 JAVA_TOOL_OPTIONS=-XX:ActiveProcessorCount=";
  private static final String AS_PACKAGED = WITH_PROCESSORS + 4;
  private static final String ORDINARY = "0 0";
  private static final String ROUND_ROBIN_1 = "1 2";
  private static final String LEAST_NICE = "nice -20";
  private static final String WARNING = "without real-time priority";

  /**
   * Returns the names of the threads with this priority and policy, or nice value
   * (proc_pid_stat(5)).
   */
  private static Set<String> threads(long pid, String scheduling) {
    Set<String> names = new TreeSet<>();
    File[] threads = new File("/proc/" + pid + "/task").listFiles();
    for (File thread : threads == null ? new File[0] : threads) {
      try {
        String stat = Files.readString(thread.toPath().resolve("stat"));
        int endOfName = stat.lastIndexOf(')');
        String[] fields = stat.substring(endOfName + 2).split(" ");
        if (scheduling.equals(fields[37] + " " + fields[38])
            || scheduling.equals("nice " + fields[16])) {
          names.add(stat.substring(stat.indexOf('(') + 1, endOfName));
        }
      } catch (IOException e) {
        // That thread has ended meanwhile.
      }
    }
    return names;
  }

  private static Cli daemonWithGuest(Sandbox box, String by, String sanlockConf) throws Exception {
    GuestHost host = GuestHost.of(box, "host_id = 1");
    Path conf = Files.writeString(box.directory().resolve("priority.conf"), sanlockConf);
    Cli daemon =
        box.start(
            List.of(by.split(" ")),
            List.of("daemon", "--leases", "" + host.configuration(), "--config", "" + conf));
    daemon.awaitErr("ready");
    assertThat(host.start("web", host.stubborn(), box.disk("a.img"))).isEmpty();
    return daemon;
  }

  @Test
  void onlyVitalThreadsAndThoseThatTheyWaitForAreRealTime() throws Exception {
    try (Sandbox box = Sandbox.create()) {
      Cli daemon = daemonWithGuest(box, AS_PACKAGED, "");
      List<String> needed =
          List.of(
              "VM Thread",
              "lockspace ",
              "check ",
              "leasehold-io",
              "leasehold-dead",
              "leasehold-read");
      for (String name : needed) {
        daemon.await(
            "real-time priority of " + name,
            () ->
                threads(daemon.pid(), ROUND_ROBIN_1).stream().anyMatch(it -> it.startsWith(name)));
      }

      assertThat(threads(daemon.pid(), ROUND_ROBIN_1))
          .noneMatch(name -> name.matches("java|C1 .*|ForkJoin.*|leasehold-(scan|write|repor).*"));
      assertThat(threads(daemon.pid(), ORDINARY)).anyMatch(name -> name.startsWith("ForkJoin"));
      assertThat(daemon.err()).doesNotContain(WARNING);
    }
  }

  @Test
  void aHostWithFewProcessorsGetsNoRealTimeThreadThatCouldFreezeIt() throws Exception {
    try (Sandbox box = Sandbox.create()) {
      Cli daemon = daemonWithGuest(box, WITH_PROCESSORS + 2, "");

      assertThat(threads(daemon.pid(), ROUND_ROBIN_1)).isEmpty();
      assertThat(threads(daemon.pid(), LEAST_NICE))
          .contains("VM Thread")
          .anyMatch(name -> name.startsWith("lockspace "))
          .noneMatch(name -> name.matches("java|C1 .*|ForkJoin.*"));
      assertThat(daemon.err()).doesNotContain(WARNING);
    }
  }

  @Test
  void aRefusalByTheKernelIsOneWarning() throws Exception {
    try (Sandbox box = Sandbox.create()) {
      String unable = "prlimit --rtprio=0 setpriv --bounding-set=-sys_nice,-sys_resource";
      Cli daemon = daemonWithGuest(box, unable, "high_priority = 1");

      assertThat(daemon.err()).containsOnlyOnce(WARNING);
      assertThat(threads(daemon.pid(), ROUND_ROBIN_1)).isEmpty();
    }
  }

  @Test
  void sanlockConfOverridesTheDefaultOfThePackage() throws Exception {
    try (Sandbox box = Sandbox.create()) {
      Cli daemon = daemonWithGuest(box, AS_PACKAGED, "high_priority = 0");

      assertThat(threads(daemon.pid(), ROUND_ROBIN_1)).isEmpty();
    }
  }

  @Test
  void threadsAndProgramsThatAVitalTaskStartsAreOrdinary() throws Exception {
    try (Sandbox box = Sandbox.create()) {
      Cli parent = box.startMain(VitalParent.class).awaitOut("scheduling priority");

      assertThat(parent.out()).contains("SCHED_OTHER");
      parent.await("an ordinary thread", () -> threads(parent.pid(), ORDINARY).contains("child"));
      assertThat(threads(parent.pid(), ROUND_ROBIN_1)).contains("parent");
    }
  }

  /** A program whose vital task starts another vital task, a thread, and a program. */
  static final class VitalParent {
    public static void main(String[] arguments) {
      HostLimits.highPriority(1, 4).forEach(System.err::println);
      Tasks tasks = new VirtualTasks(new LinuxClock(), (_, failure) -> failure.printStackTrace());
      Runnable stay = () -> tasks.sleep(Duration.ofMinutes(5));
      tasks.startVital(
          "parent",
          () -> {
            tasks.startVital("vital child", stay);
            Threads.start("child", stay);
            System.out.println(SystemProgram.within(60).run("sh", "-c", "chrt --pid $$"));
            stay.run();
          });
      stay.run();
    }
  }
}

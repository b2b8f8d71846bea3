// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.interop.libvirt;

import static dev.leasehold.interop.libvirt.LibvirtLab.eventually;
import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.testkit.NeedsRoot;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;

/**
 * Measures the time from a power cut until the guest runs on the other host, with {@code
 * isolation_tolerance = 5} and the usual io timeout (docs/reference/performance.md). Run by name
 * only, on a quiet machine; it takes four minutes.
 */
@NeedsRoot
class FastFailoverRuns {
  private static final Duration LONG = Duration.ofMinutes(4);
  private static final List<String> HOSTS = List.of("a", "b");

  /** A daemon that has just started leaves the guests of other hosts alone for a minute. */
  private static final Duration SETTLING = Duration.ofSeconds(60);

  private static final String CONF =
      """
      restart_guests = "all"
      restart_reserve = 0
      io_timeout = 10
      watchdog_fire_timeout = 15
      """;

  @Test
  void theGuestOfADeadHostRunsOnTheOtherOne() throws Exception {
    LibvirtLab.require();
    try (LibvirtLab lab = LibvirtLab.up(Map.of("WDMD_FIRE", "15", "CONF_LINES", CONF))) {
      lab.explained(() -> {
        prepare(lab);
        long cut = System.nanoTime();
        lab.run("cut", "a").succeeded();
        showsTheFailoverOnceItIsNotified(lab);
        eventually("web runs on b", LONG, () -> lab.log("b").contains("guest web was restarted"));
        Duration down = Duration.ofNanos(System.nanoTime() - cut);
        assertThat(lab.state("b", "web")).isEqualTo("running");
        System.out.println("from the power cut to the running guest: " + down.toSeconds() + " s");
      });
    }
  }

  /** From the event host_silent on, neither the dead host nor its guest may be shown as alive. */
  private static void showsTheFailoverOnceItIsNotified(LibvirtLab lab) {
    lab.awaitLog("b", "event=host_silent");
    String status = status(lab, "b");
    String guests = lab.leasehold("b", "guests").output();
    assertThat(status.lines().findFirst().orElseThrow())
        .as("the first line of %s", status)
        .contains("laba")
        .doesNotContain("UDP");
    assertThat(status).doesNotContainPattern("laba +.*alive");
    assertThat(guests).doesNotContainPattern("web +running +laba");
    System.out.println(status + guests);
  }

  private static String status(LibvirtLab lab, String host) {
    return lab.leasehold(host, "status", "--no-wait").output();
  }

  private static void prepare(LibvirtLab lab) {
    lab.run("connect").succeeded();
    lab.shareNewKey();
    lab.define("a", "web", lab.disk("web.raw"));
    lab.start("a", "web").succeeded(); // this waits for the join
    lab.destroy("a", "web");
    assertThat(lab.leasehold("a", "settings", "isolation_tolerance", "5").failed().output())
        .contains("convert it first");
    lab.leasehold("a", "stores", "convert", "--to", "leasehold").succeeded();
    lab.leasehold("a", "settings", "isolation_tolerance", "5").succeeded();
    for (String host : HOSTS) {
      eventually(
          "host " + host + " has read the setting",
          LONG,
          () -> status(lab, host).contains("isolation_tolerance has changed"));
      lab.run("stop-svc", host, "virtlockd", "TERM").succeeded();
      lab.run("start-svc", host, "virtlockd").succeeded();
    }
    long settled = System.nanoTime() + SETTLING.toNanos();
    lab.start("a", "web").succeeded();
    for (String host : HOSTS) {
      eventually(
          "host " + host + " states the short time",
          LONG,
          () ->
              System.nanoTime() > settled
                  && lab.leasehold(host, "status", "--all", "--no-wait")
                      .output()
                      .contains("without a promise for 16 s"));
    }
  }
}

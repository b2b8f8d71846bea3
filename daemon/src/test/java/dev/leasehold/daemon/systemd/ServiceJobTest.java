// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.systemd;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.List;
import org.junit.jupiter.api.Test;

class ServiceJobTest {
  private static final String UNIT = "leasehold.service";

  private static ServiceJob of(String jobs) {
    return ServiceJob.of(UNIT, jobs.lines().toList());
  }

  /** As systemd 252 prints them. */
  @Test
  void theListOfJobsTellsAStopFromARestartAndAShutdown() {
    assertThat(of("")).isEqualTo(ServiceJob.STOP);
    assertThat(of("  812 leasehold.service stop running\n")).isEqualTo(ServiceJob.STOP);
    assertThat(of("  813 leasehold.service restart running\n")).isEqualTo(ServiceJob.RESTART);
    assertThat(of("  814 leasehold.service start waiting\n")).isEqualTo(ServiceJob.RESTART);
    assertThat(of("  815 leasehold.service stop running\n  820 shutdown.target start waiting"))
        .isEqualTo(ServiceJob.LAST_OF_SHUTDOWN);
    assertThat(
            of(
                """
                815 leasehold.service stop running
                820 shutdown.target start waiting
                831 own-guest.service stop running
                """))
        .isEqualTo(ServiceJob.SHUTDOWN);
    assertThat(of("815 leasehold.service stop running\n831 other.service restart running"))
        .isEqualTo(ServiceJob.STOP);
    assertThat(of("No jobs listed.")).isEqualTo(ServiceJob.STOP);
  }

  @Test
  void aStopOfAnyUnitMayDelayASuccessor() {
    assertThat(ServiceJob.delayingJob(UNIT, List.of("7 libvirt-guests.service restart running")))
        .contains("systemd is stopping libvirt-guests.service");
    assertThat(
            ServiceJob.delayingJob(
                UNIT, List.of("7 a.service stop running", "8 shutdown.target start waiting")))
        .contains("this host is shutting down");
    assertThat(
            ServiceJob.delayingJob(
                UNIT, List.of("7 backup.service start running", "No jobs listed.")))
        .isEmpty();
  }

  @Test
  void aRestartIsDelayedOnlyByJobsThatDoNotWaitForThisService() {
    String restart = "7 leasehold.service restart running\n";
    assertThat(of(restart + "8 libvirt-guests.service stop running"))
        .isEqualTo(ServiceJob.DELAYED_RESTART);
    assertThat(of(restart + "8 remote-fs.target start waiting"))
        .isEqualTo(ServiceJob.DELAYED_RESTART);
    assertThat(of(restart + "8 remote-fs.target restart waiting")).isEqualTo(ServiceJob.RESTART);
  }

  @Test
  void aRestartTogetherWithWdmdIsDelayed() {
    assertThat(of("7 leasehold.service restart running\n8 wdmd.service restart waiting"))
        .isEqualTo(ServiceJob.DELAYED_RESTART);
  }
}

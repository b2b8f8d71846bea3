// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.report.verdict;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.cluster.Heartbeat.Mark;
import dev.leasehold.cluster.Liveness;
import dev.leasehold.cluster.config.LeaseholdConfig;
import dev.leasehold.cluster.config.StoreAddress;
import dev.leasehold.cluster.fault.Problem;
import dev.leasehold.cluster.fault.ProblemKind;
import dev.leasehold.console.HostPorts;
import dev.leasehold.engine.HostState;
import dev.leasehold.engine.HostView;
import dev.leasehold.engine.outage.Respite;
import dev.leasehold.ondisk.Name;
import dev.leasehold.report.Report;
import dev.leasehold.report.hostdaemon.DaemonReport;
import dev.leasehold.report.hostdaemon.DaemonSpace;
import dev.leasehold.report.hostdaemon.DaemonWatchdog;
import dev.leasehold.report.verdict.HostAge.Known;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** Which hosts are listed, and in which state. The io timeout is 10 s. */
class SeenHostTest {
  private static final Instant NOW = Instant.parse("2026-01-02T12:04:05Z");

  private static SeenHost host(int id, String name, Liveness state, int age) {
    HostAge time =
        HostAge.of(Mark.HELD, Duration.ofSeconds(age), Known.SEEN, 10, 60, Duration.ZERO, NOW);
    return new SeenHost(
        id, "%016x.%s".formatted(id, name), 1, 1000, 10, state, time, Optional.empty());
  }

  /** Returns the host ids that have rows. */
  private static List<Long> rows(SeenHost... hosts) {
    return SeenHost.listed(List.of(hosts)).stream().map(SeenHost::hostId).sorted().toList();
  }

  @Test
  void aFormerHostIdHasNoRow() {
    SeenHost other = host(2, "kvm2", Liveness.ALIVE, 3);
    SeenHost back = host(3, "kvm1", Liveness.ALIVE, 3);
    assertThat(rows(host(1, "kvm1", Liveness.UNKNOWN, 2), other, back)).containsExactly(2L, 3L);
    assertThat(rows(host(1, "kvm1", Liveness.UNRESPONSIVE, 70), other, back))
        .containsExactly(2L, 3L);
    assertThat(rows(host(1, "kvm1", Liveness.DEAD, 200), other, back)).containsExactly(2L, 3L);
  }

  @Test
  void anOutageNamesNoTimeForTheDisksOfASilentHostAndRevivesNoDeadOne() {
    SeenHost silent = host(2, "kvm2", Liveness.UNRESPONSIVE, 70).inOutage();
    assertThat(silent.stateText()).isEqualTo("unknown");
    assertThat(silent.free(Instant.EPOCH)).isEmpty();
    assertThat(host(2, "kvm2", Liveness.DEAD, 200).inOutage().stateText()).isEqualTo("down");
  }

  /** The present promise ends in 20 s, and the tolerance in 15 minutes. */
  @Test
  void aHostThatSurvivesAnOutageIsAliveUntilTheToleranceEnds() {
    StoreAddress store = new StoreAddress("/leases");
    Report.Builder report = new Report.Builder("kvm1");
    report.addProblem(
        ProblemKind.STORAGE_OUTAGE
            .problem()
            .with(Problem.Field.STORE, store.path())
            .with(Problem.Field.UNTIL, HostPorts.clock().wallTime().plusSeconds(900)));
    DaemonSpace space =
        new DaemonSpace(
            LeaseholdConfig.LOCKSPACE,
            store.lockspacePath(),
            1,
            1,
            10,
            DaemonSpace.Health.OUTAGE,
            /* hangs= */ true,
            Duration.ofSeconds(100),
            Optional.of(Duration.ofSeconds(20)));
    DaemonWatchdog watchdog =
        new DaemonWatchdog(Optional.empty(), true, Optional.empty(), 1, 60, Optional.empty());
    SeenHost own =
        SeenHost.ofDaemon(
            DaemonReport.of(
                "kvm1", watchdog, List.of(space), "", store.lockspacePath(), report.build()),
            HostPorts.clock());

    assertThat(own.stateText()).isEqualTo("alive");
    assertThat(own.free(NOW)).isEmpty();
    assertThat(own.age().lostAfter()).isBetween(500L, 1000L);
  }

  @Test
  void aCloneAndItsOriginalAreBothListed() {
    assertThat(rows(host(1, "kvm1", Liveness.ALIVE, 9), host(3, "kvm1", Liveness.ALIVE, 3)))
        .containsExactly(1L, 3L);
  }

  /** sanlock's daemon keeps ten characters of its host's name. */
  @Test
  void aDeadHostIsNotHiddenBehindAnotherWhoseNameBeginsAlike() {
    SeenHost dead = ofSanlock(1, "kvm-prod-a01", Liveness.DEAD);
    SeenHost alive = ofSanlock(2, "kvm-prod-a02", Liveness.ALIVE);
    assertThat(rows(dead, alive)).containsExactly(1L, 2L);
    assertThat(dead.successor(List.of(dead, alive))).isEmpty();
  }

  private static SeenHost ofSanlock(int id, String name, Liveness state) {
    Name signed = Name.ofOwner("3f1c2b00-9a8d-4c5e-8f00-%012x.%s".formatted(id, name));
    HostAge time = HostAge.of(Mark.HELD, Duration.ZERO, Known.SEEN, 10, 60, Duration.ZERO, NOW);
    return new SeenHost(id, signed.toString(), 1, 1000, 10, state, time, Optional.empty());
  }

  @Test
  void aHostThatHasDiedTwiceIsListedOnce() {
    assertThat(rows(host(1, "kvm1", Liveness.DEAD, 900), host(3, "kvm1", Liveness.DEAD, 200)))
        .containsExactly(3L);
  }

  /** The state at second 500 of a host whose last renewal was seen at second 100. */
  private static Liveness unreadSince100(Duration respite) {
    HostView host =
        new HostView(
            2,
            2,
            1,
            Name.of("kvm2"),
            9,
            10,
            1,
            100,
            100,
            0,
            HostState.FAIL,
            false,
            false,
            60,
            new Respite(respite, Duration.ZERO, false, false));
    return SeenHost.of(host, 10, Duration.ofSeconds(500).toNanos(), NOW).liveness();
  }

  @Test
  void duringAnOutageOnlyAHostThatAsksForPromisesIsAlive() {
    assertThat(unreadSince100(Duration.ofSeconds(400))).isEqualTo(Liveness.ALIVE);
    assertThat(unreadSince100(Duration.ZERO)).isEqualTo(Liveness.UNKNOWN);
  }

  private static SeenHost seen(Liveness liveness, long generation, long timestamp) {
    HostAge age =
        HostAge.of(
            Mark.HELD, Duration.ZERO, HostAge.Known.AT_LEAST, 10, 60, Duration.ZERO, Instant.EPOCH);
    return new SeenHost(2, "kvm2", generation, timestamp, 10, liveness, age, Optional.empty());
  }

  @ParameterizedTest
  @CsvSource({
    // The engine has generation 2 and timestamp 100.
    "an unchanged record,       UNRESPONSIVE, UNKNOWN,      2, 100, true,  UNRESPONSIVE",
    "a renewal,                 UNRESPONSIVE, UNKNOWN,      2, 120, true,  ALIVE",
    "a renewal of unknown age,  UNRESPONSIVE, UNKNOWN,      2, 120, false, UNKNOWN",
    "a last renewal,            UNKNOWN,      UNRESPONSIVE, 2, 120, true,  UNKNOWN",
    "a release,                 ALIVE,        LEFT,         2, 0,   true,  LEFT",
    "a new join,                LEFT,         UNKNOWN,      3, 5,   true,  ALIVE",
    "a read before the release, LEFT,         ALIVE,        2, 120, true,  LEFT",
    "a read before the join,    ALIVE,        LEFT,         1, 0,   true,  ALIVE",
    "a long watch,              UNKNOWN,      UNRESPONSIVE, 2, 100, false, UNRESPONSIVE"
  })
  void aDirectReadCountsOnlyForWhatTheEngineHasNotSeen(
      String what,
      Liveness watched,
      Liveness read,
      long generation,
      long timestamp,
      boolean isRecent,
      Liveness shown) {
    assertThat(
            seen(watched, 2, 100).updatedBy(seen(read, generation, timestamp), isRecent).liveness())
        .as(what)
        .isEqualTo(shown);
  }
}

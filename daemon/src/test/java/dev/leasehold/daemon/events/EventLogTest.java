// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.events;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.cluster.fault.Problem;
import dev.leasehold.cluster.fault.ProblemKind;
import dev.leasehold.daemon.files.DaemonEvent;
import dev.leasehold.daemon.files.EventName;
import dev.leasehold.engine.HostState;
import dev.leasehold.engine.HostView;
import dev.leasehold.engine.LockspaceSpec;
import dev.leasehold.engine.LockspaceState;
import dev.leasehold.engine.LockspaceView;
import dev.leasehold.engine.LossReason;
import dev.leasehold.engine.TakeOver;
import dev.leasehold.engine.holder.HolderId;
import dev.leasehold.engine.holder.HolderLabel;
import dev.leasehold.engine.holder.HolderSnapshot;
import dev.leasehold.engine.holder.Lifetime;
import dev.leasehold.engine.holder.Restrictions;
import dev.leasehold.engine.outage.Respite;
import dev.leasehold.engine.port.Processes.ProcessId;
import dev.leasehold.engine.resource.AcquireOptions;
import dev.leasehold.engine.resource.AcquireRequest;
import dev.leasehold.engine.resource.DiskLocation;
import dev.leasehold.engine.resource.LeaseRequest;
import dev.leasehold.engine.resource.Refusal;
import dev.leasehold.engine.resource.ResourceId;
import dev.leasehold.engine.resource.ResourceLocation;
import dev.leasehold.engine.spi.LateWriter;
import dev.leasehold.lease.HoldMode;
import dev.leasehold.lease.LostOwner;
import dev.leasehold.linux.LinuxClock;
import dev.leasehold.ondisk.ErrorCode;
import dev.leasehold.ondisk.Geometry;
import dev.leasehold.ondisk.HostNames;
import dev.leasehold.ondisk.LeaderRecord;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.ondisk.Name;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.OptionalLong;
import org.junit.jupiter.api.Test;

/** The line, and the level, of what the engine tells. */
class EventLogTest {
  private static final Name LS = Name.of("LS");
  private static final LeaseException VERSION =
      new LeaseException(ErrorCode.LEADER_VERSION, "written by a newer sanlock");

  private final List<String> lines = new ArrayList<>();
  private final EventLog events =
      new EventLog(new LinuxClock(), (level, line) -> lines.add(level + " " + line));

  private final ProblemRegistry registry = new ProblemRegistry(events);

  private static LeaseRequest lease() {
    return LeaseRequest.of(
            ResourceLocation.of(ResourceId.of("LS", "web1"), DiskLocation.of("/leases/web1")),
            HoldMode.EXCLUSIVE)
        .forDisk("/srv/\"a\".qcow2");
  }

  private static LeaderRecord leader() {
    return LeaderRecord.freshPaxos(LS, Name.of("web1"), Geometry.SECTOR_512, 0).toBuilder()
        .ownerId(2)
        .ownerGeneration(7)
        .build();
  }

  private static HostView host(HostState state) {
    // As daemons sign: people are told the rest.
    Name signed = Name.of("3f1c2b00-9a8d-4c5e-8f00-0123456789ab.kvm2");
    return new HostView(
        2,
        2,
        7,
        signed,
        99,
        10,
        1,
        2,
        state == HostState.LIVE ? 2 : 1,
        0,
        state,
        false,
        false,
        60,
        Respite.NONE);
  }

  private static LockspaceView joined(int hostId) {
    return new LockspaceView(
        new LockspaceSpec(LS, hostId, "/leases/ls", 0),
        LockspaceState.JOINED,
        4,
        10,
        Optional.empty(),
        false,
        false,
        false,
        false,
        false,
        Optional.empty(),
        1,
        1,
        Optional.empty(),
        0,
        1,
        Duration.ofSeconds(80),
        false,
        Optional.empty(),
        OptionalLong.empty(),
        false);
  }

  /** The lines without their times of day, and without the keys that every problem has. */
  private List<String> lines() {
    List<String> all =
        lines.stream()
            .map(line -> line.replaceAll("[0-9]{2}:[0-9]{2}:[0-9]{2}", "TIME"))
            .map(line -> line.replaceAll(" (since|severity|about)=\"[^\"]*\"", ""))
            .toList();
    lines.clear();
    return all;
  }

  @Test
  void whatGoesOnIsToldOnce() {
    LeaseException no = new LeaseException(ErrorCode.EIO, "no");
    events.joined(joined(1));
    assertThat(lines())
        .containsExactly(
            "INFO event=lockspace_joined lockspace=\"LS\" host_id=1 generation=4"
                + " msg=\"this host has joined /leases/ls as host id 1\"");
    events.renewalFailed(LS, no, Duration.ofSeconds(51));
    events.renewalFailed(LS, no, Duration.ofSeconds(41));
    assertThat(lines())
        .containsExactly(
            "INFO event=renewal_failed lockspace=\"LS\" quiet=\"notice\" msg=\"a renewal failed,"
                + " and is repeated; the leases of this host last at least until TIME: no (EIO,"
                + " -5)\"");
    events.atRisk(LS, Duration.ofSeconds(40));
    events.renewalFailed(LS, no, Duration.ofSeconds(31));
    events.atRisk(LS, Duration.ofSeconds(30));
    assertThat(lines())
        .containsExactly(
            "ERROR event=lease_at_risk lockspace=\"LS\" incident=\"storage in LS\""
                + " msg=\"this host"
                + " cannot renew its leases; they are lost at TIME unless it can by then\"");
    assertThat(events.count("lease_at_risk")).isEqualTo(1);
    assertThat(events.count("host_dead")).isZero();
  }

  @Test
  void aFailedJoinAfterALossIsOnlyLogged() {
    events.lost(LS, LossReason.EXPIRED, "no renewal for 80 s");
    events.cannotJoin(LS, "the storage does not answer");
    assertThat(lines())
        .containsExactly(
            "ERROR event=lease_lost lockspace=\"LS\" incident=\"storage in LS\""
                + " msg=\"the leases of this host are lost, and"
                + " guests that have them are stopped: no renewal for 80 s\"",
            "WARNING the storage does not answer; retrying");
  }

  @Test
  void aHostThatCannotJoinSaysWhyOnce() {
    events.cannotJoin(LS, "host id 1 is in use by host kvm1");
    events.cannotJoin(LS, "the storage does not answer");
    events.joined(joined(1));
    assertThat(lines())
        .satisfiesExactly(
            line ->
                assertThat(line)
                    .isEqualTo(
                        "ERROR event=join_failed lockspace=\"LS\" incident=\"storage in LS\""
                            + " msg=\"no guest can be started"
                            + " here: host id 1 is in use by host kvm1\""),
            line -> assertThat(line).startsWith("WARNING the storage does not answer"),
            line -> assertThat(line).startsWith("INFO event=lockspace_joined "));
  }

  /** The daemon is restarted while something is wrong: that is not told again. */
  @Test
  void theNextDaemonResumesWhereItWas() {
    events.atRisk(LS, Duration.ofSeconds(40));
    events.hostChanged(LS, host(HostState.DEAD));
    events.watchdog(false, "NO WATCHDOG");
    EventLog next = new EventLog(new LinuxClock(), (level, line) -> lines.add(level + " " + line));
    next.resume(events.last().reversed());
    lines.clear();
    next.resumed(joined(1), Duration.ofSeconds(3));
    next.hostChanged(LS, host(HostState.FAIL));
    next.hostChanged(LS, host(HostState.DEAD));
    next.atRisk(LS, Duration.ofSeconds(30));
    next.watchdog(false, "NO WATCHDOG");
    assertThat(lines())
        .extracting(line -> line.replaceAll(" (lockspace|host_id)=.*", ""))
        .containsExactly("INFO event=lockspace_resumed", "WARNING NO WATCHDOG");
    assertThat(next.last()).hasSize(4);
  }

  private static final AcquireRequest REQUEST =
      new AcquireRequest(List.of(), AcquireOptions.DEFAULT);

  private static HolderSnapshot holder(int pid) {
    return new HolderSnapshot(
        new HolderId(1),
        new ProcessId(pid, 1),
        Lifetime.PROCESS,
        HolderLabel.guest("web1", Optional.empty()),
        Restrictions.NONE,
        Optional.empty(),
        false,
        false,
        0,
        "");
  }

  @Test
  void whatBecomesOfAGuest() {
    for (int i = 0; i < 3; i++) { // it is told again every second
      events.holderStopped(LS, holder(4242), "SIGTERM");
    }
    events.holderStopped(LS, holder(4242), "SIGKILL");
    registry.holderStuck(LS, 4243);
    String guest = " lockspace=\"LS\" pid=4242 holder=\"guest web1\" msg=\"";
    String stuck = " does not end; only its end or a reset of this host frees its leases\"";
    assertThat(lines())
        .containsExactly(
            "WARNING event=holder_killed"
                + guest
                + "guest web1 is told to end, because its leases are lost\"",
            "WARNING event=holder_killed"
                + guest
                + "guest web1 is killed, because its leases are lost\"",
            "ERROR event=holder_stuck lockspace=\"LS\" pid=4243 incident=\"storage in LS\""
                + " msg=\"process 4243"
                + stuck);
  }

  @Test
  void anotherHostIsListedUntilItIsBackOrDead() {
    for (HostState next : List.of(HostState.LIVE, HostState.DEAD)) {
      events.hostChanged(LS, host(HostState.FAIL));
      events.hosts().fenceFailed(LS, host(HostState.FAIL), "exit code 1");
      assertThat(registry.problems())
          .extracting(Problem::kind)
          .containsExactly(ProblemKind.HOST_SILENT, ProblemKind.FENCE_FAILED);
      events.hostChanged(LS, host(next));
      assertThat(registry.problems()).isEmpty();
    }
    assertThat(events.last().reversed())
        .extracting(event -> event.name() + ": " + event.about())
        .containsExactly(
            "host_silent: host_silent kvm2 in LS",
            "fence_failed: fence_failed kvm2 in LS",
            "host_dead: host kvm2 in LS");
  }

  /** Whether the problem of the first host may persist while the engine has these views. */
  private boolean isStillMissing(HostView... hosts) {
    Problem problem =
        ProblemKind.HOST_SILENT
            .problem()
            .with(Problem.Field.HOST, HostNames.displayName(hosts[0].ownerName()))
            .with(Problem.Field.HOST_ID, hosts[0].hostId());
    return new HostAlarms(events, new LinuxClock(), _ -> List.of(hosts)).mayPersist(LS, problem);
  }

  private static HostView signed(int id, String name, HostState state) {
    return new HostView(
        id, id, 1, Name.ofOwner(name), 99, 10, 1, 2, 2, 0, state, false, false, 60, Respite.NONE);
  }

  @Test
  void aHostIsMissingUntilItRenewsUnderSomeHostId() {
    assertThat(isStillMissing(host(HostState.UNKNOWN))).isTrue();
    assertThat(isStillMissing(host(HostState.DEAD))).isTrue();
    assertThat(isStillMissing(host(HostState.LIVE))).isFalse();
    HostView back = signed(3, "0123456789abcdef.kvm2", HostState.LIVE);
    assertThat(isStillMissing(host(HostState.DEAD), back)).isFalse();
  }

  /** sanlock's daemon keeps ten characters of its host's name. */
  @Test
  void aHostWhoseNameBeginsAlikeIsNotTheDeadHostComingBack() {
    String name = "3f1c2b00-9a8d-4c5e-8f00-%1$012x.kvm-prod-a0%1$d";
    HostView dead = signed(1, name.formatted(1), HostState.DEAD);
    assertThat(isStillMissing(dead, signed(2, name.formatted(2), HostState.LIVE))).isTrue();
  }

  @Test
  void theSentenceOfAnEventNamesNoLockspaceOfAStore() {
    events.cannotJoin(
        LS,
        "the lockspace /srv/l/__LIBVIRT__DISKS__ cannot be joined: host id 1 of lockspace"
            + " __LIBVIRT__DISKS__ is in use");
    assertThat(events.last().getFirst().message())
        .endsWith(
            "the lockspace of /srv/l cannot be joined: host id 1 of the lease store is in use");
  }

  /** A switch has failed, or somebody has written them into the lockspace. */
  @Test
  void manyHostsAtOnceAreFewEvents() {
    events.lost(LS, LossReason.EXPIRED, "no renewal");
    for (HostState state : List.of(HostState.FAIL, HostState.DEAD)) {
      for (int id = 2; id < 2000; id++) {
        events.hostChanged(LS, signed(id, "kvm" + id, state));
      }
    }
    assertThat(lines())
        .hasSize(1 + HostAlarms.MAX_LISTED + ProblemTracker.MAX_NOTIFIED)
        .filteredOn(line -> line.startsWith("WARNING"))
        .hasSize(2 * ProblemTracker.MAX_NOTIFIED)
        .last()
        .asString()
        .contains("more");
  }

  /** Its host may be well, and has a daemon that says so. */
  @Test
  void aRunThatIsGoneIsNoDeadHost() {
    Name run = Name.of("kvm2.0123456789ab");
    events.hostChanged(
        LS,
        new HostView(
            2, 2, 7, run, 99, 10, 1, 2, 1, 0, HostState.DEAD, false, false, 60, Respite.NONE));
    assertThat(lines()).isEmpty();
  }

  private static HostView fenced(HostState state) {
    return new HostView(
        2,
        2,
        7,
        HostNames.fencedBy("kvm1"),
        99,
        10,
        1,
        2,
        1,
        0,
        state,
        false,
        false,
        60,
        Respite.NONE);
  }

  @Test
  void whoHasSaidThatAHostIsOff() {
    events.hostChanged(LS, host(HostState.FAIL));
    events.hostChanged(LS, fenced(HostState.DEAD));
    assertThat(lines())
        .last()
        .isEqualTo(
            "WARNING event=host_fenced lockspace=\"LS\" host_id=2 generation=7 host=\"kvm2\""
                + " by=\"kvm1\" msg=\"host kvm2 (host id 2) was confirmed"
                + " as fenced on kvm1, so its disks are free\"");
    events.hostChanged(LS, host(HostState.FREE));
    // In the old format its record is free, in the new one it is declared dead.
    for (HostState state : List.of(HostState.FREE, HostState.FAIL, HostState.DEAD)) {
      events.hostChanged(LS, fenced(state));
    }
    assertThat(lines())
        .containsExactly(
            "WARNING event=host_fenced lockspace=\"LS\" host_id=2 generation=7 by=\"kvm1\""
                + " msg=\"host id 2 was confirmed as fenced on kvm1, so its disks are free\"");
  }

  @Test
  void whatADeadGuestWroteMayStillLand() {
    LateWriter guest = new LateWriter(4242, "process 4242 (guest web1)", "nas:/images (nfs4)");
    registry.writesMayLand(LS, guest, Optional.of(Duration.ofSeconds(50)));
    registry.writesMayLand(LS, new LateWriter(4243, "process 4243", ""), Optional.empty());
    List<String> told = lines();
    assertThat(told.getFirst())
        .startsWith(
            "ERROR event=late_writes lockspace=\"LS\" pid=4242 storage=\"nas:/images (nfs4)\""
                + " incident=\"storage in LS\" msg=\"process 4242 (guest")
        .contains("nas:/images (nfs4)", "reset at TIME unless");
    assertThat(told.getLast()).contains("there is no watchdog", "Power it off");
    assertThat(registry.problems()).hasSize(2);
    registry.gone(LS);
    assertThat(registry.problems()).isEmpty();
  }

  @Test
  void aTakeOver() {
    LostOwner dead =
        new LostOwner(leader(), Optional.of(Name.of("3ff2a64f0317ae4b.kvm2")), LostOwner.End.DEAD);
    LostOwner unnamed = new LostOwner(leader(), Optional.empty(), LostOwner.End.JOINED_ANEW);
    HolderLabel guest = HolderLabel.guest("web1", Optional.empty());
    events.leaseTakenOver(new TakeOver(lease(), dead, 4242, guest));
    events.leaseTakenOver(new TakeOver(lease(), unnamed, 4242, HolderLabel.NONE));
    String lease = " lockspace=\"LS\" lease=\"web1\" file=\"/leases/web1\"";
    String disk = " disk=\"/srv/\\\"a\\\".qcow2\" host_id=2 generation=7";
    assertThat(lines)
        .containsExactly(
            "INFO event=lease_taken_over"
                + lease
                + disk
                + " host=\"kvm2\" pid=4242 holder=\"guest web1\" msg=\"disk /srv/\\\"a\\\".qcow2"
                + " taken from host kvm2 (host id 2), which is down, for guest web1, pid 4242\"",
            "INFO event=lease_taken_over"
                + lease
                + disk
                + " pid=4242 msg=\"disk /srv/\\\"a\\\".qcow2 taken from host (host id 2), which has"
                + " rejoined since, for pid 4242\"");
  }

  @Test
  void theMarkOfAFencingIsNoHostNameInATakeOver() {
    Optional<Name> mark = Optional.of(Name.of("fenced by kvm1"));
    LostOwner fenced = new LostOwner(leader(), mark, LostOwner.End.LEFT);
    events.leaseTakenOver(new TakeOver(lease(), fenced, 4242, HolderLabel.NONE));
    assertThat(lines.getFirst())
        .contains("taken from host (host id 2), which was confirmed as fenced on kvm1, for pid")
        .doesNotContain(" host=");
  }

  @Test
  void anUnknownFormatNamesFileAndLease() {
    events.acquireEnded(
        REQUEST,
        Optional.of(
            new Refusal(
                ErrorCode.LEADER_VERSION,
                OptionalInt.of(0),
                Optional.of(lease()),
                "written by a newer sanlock",
                Optional.empty())),
        Duration.ZERO);
    for (int i = 0; i < 3; i++) { // tried again and again
      events.joinFailed(new LockspaceSpec(LS, 1, "/leases/ls", 1 << 20), VERSION);
    }
    events.joinFailed(
        new LockspaceSpec(LS, 1, "/leases/ls", 0), new LeaseException(ErrorCode.EIO, "no"));
    events.acquireEnded(REQUEST, Optional.empty(), Duration.ZERO);
    assertThat(lines).hasSize(2);
    assertThat(lines.get(0))
        .startsWith(
            "ERROR event=unknown_lease_format lockspace=\"LS\" lease=\"web1\""
                + " file=\"/leases/web1\" disk=")
        .endsWith("msg=\"a lease was refused: written by a newer sanlock\"");
    assertThat(lines.get(1))
        .startsWith(
            "ERROR event=unknown_lease_format lockspace=\"LS\" file=\"/leases/ls:1048576\" msg=");
  }

  @Test
  void theLastOnesAreRememberedNewestFirst() {
    for (int i = 0; i < 100; i++) {
      events.holderStopped(LS, holder(i), "SIGTERM");
    }
    assertThat(events.last()).hasSize(30);
    assertThat(events.last().getFirst().facts()).containsEntry("pid", 99);
    assertThat(events.count("holder_killed")).isEqualTo(100);
  }

  /** Each event has a row with its level and its meaning, and no section has an unknown name. */
  @Test
  void everyEventIsInTheManual() throws Exception {
    Path root = Path.of(System.getProperty("leasehold.root"));
    String page = Files.readString(root.resolve("docs/guide/troubleshooting.md"));
    for (EventName name : EventName.values()) {
      String level = name.level().getName().toLowerCase(Locale.ROOT);
      assertThat(page)
          .containsPattern(
              "\n\\| `" + name.text() + "` \\| " + level + "[ ,].*\\| [^|\n]+\\. \\|\n");
    }
    List<String> names = new ArrayList<>(List.of(DaemonEvent.RESOLVED));
    List.of(EventName.values()).forEach(name -> names.add(name.text()));
    List.of(ProblemKind.values()).forEach(kind -> names.add(kind.text()));
    assertThat(names).doesNotHaveDuplicates();
    assertThat(page.lines().filter(line -> line.startsWith("### `")))
        .map(line -> line.substring(5, line.length() - 1))
        .isNotEmpty()
        .isSubsetOf(names);
  }
}

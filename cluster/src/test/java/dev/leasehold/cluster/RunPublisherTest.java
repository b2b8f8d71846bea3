// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.leasehold.cluster.config.ClusterSettings;
import dev.leasehold.cluster.config.ConfFile;
import dev.leasehold.cluster.config.ConfigFiles;
import dev.leasehold.cluster.config.Key;
import dev.leasehold.cluster.config.LeaseholdConfig;
import dev.leasehold.cluster.config.StoreAddress;
import dev.leasehold.cluster.fault.LeaseFailure;
import dev.leasehold.cluster.host.HostSystem;
import dev.leasehold.cluster.host.LinuxHost;
import dev.leasehold.cluster.state.RecordKind;
import dev.leasehold.cluster.state.Records;
import dev.leasehold.cluster.store.LeaseStore;
import dev.leasehold.engine.EngineConfig;
import dev.leasehold.engine.HostState;
import dev.leasehold.engine.HostView;
import dev.leasehold.engine.LeaseManager;
import dev.leasehold.engine.LockspaceSpec;
import dev.leasehold.engine.LockspaceState;
import dev.leasehold.engine.LockspaceView;
import dev.leasehold.engine.Lockspaces;
import dev.leasehold.engine.outage.Respite;
import dev.leasehold.engine.port.Tasks;
import dev.leasehold.lease.HostPublications;
import dev.leasehold.lease.HostPublications.Fencing;
import dev.leasehold.lease.Member;
import dev.leasehold.linux.LinuxClock;
import dev.leasehold.linux.VirtualTasks;
import dev.leasehold.linux.io.LinuxStorage;
import dev.leasehold.ondisk.HostEvent;
import dev.leasehold.ondisk.LeaderRecord;
import dev.leasehold.ondisk.Name;
import dev.leasehold.testkit.Waiting;
import java.io.IOException;
import java.lang.reflect.Proxy;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.OptionalLong;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** A run with host id 2 beside daemons whose files have a fire timeout of 10 s. */
class RunPublisherTest {
  private static final Name RUN = Name.ofOwner("backup.0123456789ab");
  private static final long GENERATION = 5;
  private static final HostFacts FACTS = new HostFacts("1", true, 0);

  private final Tasks tasks = new VirtualTasks(new LinuxClock(), (_, _) -> {});
  @TempDir private Path directory;
  private HostSystem host;
  private StoreAddress address;
  private Records records;

  /** What every engine has seen of the delta leases. */
  private volatile List<HostView> seen = List.of(seen(1, HostState.LIVE), seen(2, HostState.LIVE));

  /** What the engine of the run waits by. */
  private volatile HostPublications ofRun = HostPublications.NONE;

  @BeforeEach
  void createStore() throws Exception {
    host = new LinuxHost(new LinuxStorage(), new LinuxClock(), directory.resolve("state"));
    address = new StoreAddress(directory.toString());
    Files.createFile(Path.of(address.lockspacePath()));
    records = LeaseStore.at(host, address).records();
  }

  private static HostView seen(long hostId, HostState state) {
    return new HostView(
        hostId,
        hostId,
        GENERATION,
        RUN,
        900,
        10,
        0,
        0,
        0,
        0,
        state,
        false,
        false,
        60,
        Respite.NONE);
  }

  private LockspaceView joined() {
    return new LockspaceView(
        LockspaceSpec.of(LeaseholdConfig.LOCKSPACE, 2, address.lockspacePath()),
        LockspaceState.JOINED,
        GENERATION,
        1,
        Optional.empty(),
        false,
        false,
        false,
        false,
        false,
        Optional.empty(),
        0,
        0,
        Optional.empty(),
        0,
        0,
        Duration.ZERO,
        false,
        Optional.empty(),
        OptionalLong.empty(),
        false);
  }

  private LeaseManager engine(Name name, int fireTimeout) {
    Object lockspaces =
        Proxy.newProxyInstance(
            Lockspaces.class.getClassLoader(),
            new Class<?>[] {Lockspaces.class},
            (_, method, arguments) -> {
              if (method.getName().equals("waitBy")) {
                ofRun = (HostPublications) arguments[2];
              }
              return method.getName().equals("find") ? Optional.of(joined()) : seen;
            });
    EngineConfig config = EngineConfig.of(name).withIoTimeout(1).withWatchdog(fireTimeout, 0);
    return (LeaseManager)
        Proxy.newProxyInstance(
            LeaseManager.class.getClassLoader(),
            new Class<?>[] {LeaseManager.class},
            (_, method, _) -> method.getName().equals("config") ? config : lockspaces);
  }

  private RunPublisher run(int fireTimeout) {
    return new RunPublisher(engine(RUN, fireTimeout), host, tasks, address);
  }

  private void publishRun(int fireTimeout) throws LeaseFailure {
    try (RunPublisher run = run(fireTimeout)) {
      assertThat(run.publish(joined())).isEmpty();
    }
  }

  /** The registry of a daemon that has just read the records. */
  private HostRegistry daemon() throws Exception {
    LeaseholdConfig config = ConfigFiles.of(ConfFile.empty("l"), ConfFile.empty("q")).config();
    ClusterServices services =
        new ClusterServices(
            engine(Name.of("kvm1"), 10), host, tasks, config, PromiseNetwork.NONE, (_, _) -> {});
    HostRegistry registry =
        new HostRegistry(services, LeaseStore.at(host, address), () -> FACTS, OptionalInt::empty);
    registry.refresh(Optional.empty());
    return registry;
  }

  private void publishDaemon(Member member, int fireTimeout, ExpiredRenewal... dead)
      throws Exception {
    publishAs(Optional.of(RUN.toString()), member, fireTimeout, dead);
  }

  private void publishAs(
      Optional<String> owner, Member member, int fireTimeout, ExpiredRenewal... dead)
      throws Exception {
    new HostRecord(
            member, owner, "kvm", FACTS, fireTimeout, ClusterSettings.NONE, List.of(dead), false)
        .write(records);
  }

  @Test
  void aDaemonWaitsForARunByTheTimeoutOfThatRun() throws Exception {
    publishRun(90);
    assertThat(daemon().fireTimeoutOf(2)).isEqualTo(90);
    publishRun(20);
    assertThat(daemon().fireTimeoutOf(2)).isEqualTo(20);
  }

  @Test
  void onlyADaemonThatHasPublishedTheLackOfAWatchdogNeedsFencing() throws Exception {
    LeaderRecord delta = LeaderRecord.ofHost(1, GENERATION, RUN);
    assertThat(daemon().fencingOf(1, delta)).as("sanlock").isEqualTo(Fencing.WATCHDOG);
    publishRun(60);
    assertThat(daemon().fencingOf(2, LeaderRecord.ofHost(2, GENERATION, RUN)))
        .isEqualTo(Fencing.WATCHDOG);
    publishDaemon(new Member(1, GENERATION), 60);
    assertThat(daemon().fencingOf(1, delta)).isEqualTo(Fencing.WATCHDOG);

    HostFacts without = new HostFacts("1", false, 0);
    Optional<String> owner = Optional.of(RUN.toString());
    new HostRecord(
            new Member(1, GENERATION),
            owner,
            "kvm",
            without,
            60,
            ClusterSettings.NONE,
            List.of(),
            false)
        .write(records);
    assertThat(daemon().fencingOf(1, delta)).isEqualTo(Fencing.MANUAL);
    assertThat(daemon().fencingOf(1, LeaderRecord.ofHost(1, GENERATION + 1, RUN)))
        .as("a later member with that host id")
        .isEqualTo(Fencing.WATCHDOG);
  }

  @Test
  void aMemberWithoutARecordOfItsOwnCountsAsAMinuteAtLeast() throws Exception {
    assertThat(daemon().fireTimeoutOf(2)).isEqualTo(60);
    publishDaemon(new Member(2, GENERATION - 1), 10);
    assertThat(daemon().fireTimeoutOf(2)).as("the record of a former owner").isEqualTo(60);
    publishDaemon(new Member(1, GENERATION), 120);
    assertThat(daemon().fireTimeoutOf(2)).as("it may have the files of host 1").isEqualTo(120);
  }

  /** Generations begin again in a new lockspace, and a host with sanlock replaces no record. */
  @Test
  void aMemberDoesNotInheritTheRecordOfAnEarlierLockspace() throws Exception {
    publishDaemon(new Member(1, GENERATION), 10);
    publishAs(Optional.of("0123456789abcdef.kvm2"), new Member(2, GENERATION), 15);

    HostRegistry daemon = daemon();
    assertThat(daemon.fireTimeoutOf(1)).isEqualTo(10);
    assertThat(daemon.fireTimeoutOf(2)).isEqualTo(60);
    assertThat(daemon.doAllMembersPublish()).isFalse();
    assertThat(daemon.hosts()).extracting(it -> it.member().hostId()).containsExactly(1L);
    assertThat(HostRecord.readFor(records, LeaderRecord.ofHost(1, GENERATION, RUN))).isPresent();
    assertThat(HostRecord.readFor(records, LeaderRecord.ofHost(2, GENERATION, RUN))).isEmpty();
  }

  @Test
  void aRecordWithoutAnOwnerLengthensTheWaitButNeverShortensIt() throws Exception {
    publishDaemon(new Member(1, GENERATION), 10);
    publishAs(Optional.empty(), new Member(2, GENERATION), 15);
    assertThat(daemon().fireTimeoutOf(2)).isEqualTo(60);
    assertThat(daemon().doAllMembersPublish()).isFalse();
    assertThat(daemon().hosts()).hasSize(1);

    publishAs(Optional.empty(), new Member(2, GENERATION), 90);
    assertThat(daemon().fireTimeoutOf(2)).isEqualTo(90);
  }

  /** No host counts as dead before its record has been read. */
  @Test
  void aDamagedRecordOrAnUnknownVersionNeverShortensTheWait() throws Exception {
    publishRun(90);
    byte[] intact = records.read("host-2").orElseThrow();
    byte[] later = new RecordKind("host", 2).encode(new RecordKind("host", 1).decode(intact));

    for (byte[] unreadable : List.of(later, new byte[intact.length])) {
      records.replace("host-2", unreadable);
      HostRegistry daemon = daemon();
      assertThat(daemon.isReadSince(2, 0)).isFalse();
      assertThat(daemon.isReadSince(1, 0)).isTrue();
      assertThat(daemon.fault().orElseThrow()).contains("host id 2", "not taken over");

      try (RunPublisher run = run(90)) {
        assertThat(run.publish(joined())).isPresent();
      }
      assertThat(daemon().fireTimeoutOf(2)).as("its owner has replaced it").isEqualTo(90);
    }
  }

  @Test
  void theMarkOfARetiredHostIsNoDamagedRecord() throws Exception {
    RetiredHosts.mark(records, new Member(2, GENERATION - 1));
    assertThat(daemon().isReadSince(2, 0)).isTrue();
    assertThat(daemon().fireTimeoutOf(2)).isEqualTo(60);
  }

  /** A join waits for the owner of a host id, whose generation it may not have seen yet. */
  @Test
  void aRecordCountsOnlyIfItsGenerationWasSeen() throws Exception {
    publishDaemon(new Member(3, GENERATION), 10);
    HostRegistry daemon = daemon();
    assertThat(daemon.isReadSince(3, 0)).isFalse();
    daemon.refresh(Optional.empty());
    assertThat(daemon.fireTimeoutOf(3)).isEqualTo(60);
  }

  @Test
  void aRunFollowsTheRecordsAndTheSettingsOfTheCluster() throws Exception {
    publishDaemon(new Member(1, GENERATION), 150);
    publishRun(60);
    assertThat(ofRun.fireTimeoutOf(1)).isEqualTo(150);
    new ClusterSettings(Map.of(Key.WATCHDOG_FIRE_TIMEOUT, "200")).write(records);
    publishRun(60);
    assertThat(ofRun.fireTimeoutOf(3)).isEqualTo(200);
  }

  @Test
  void aWaitingRunLearnsOfADeathThatIsPublishedAfterItsJoin() throws Exception {
    LeaderRecord last =
        LeaderRecord.ofHost(3, GENERATION, Name.ofOwner("kvm3"))
            .deltaRenewed(900, 10, HostEvent.NONE);
    try (RunPublisher run = run(60)) {
      assertThat(run.publish(joined())).isEmpty();
      seen = List.of(seen(1, HostState.LIVE), seen(2, HostState.LIVE), seen(3, HostState.FAIL));
      assertThat(ofRun.isFoundDead(3, last)).isFalse();
      publishDaemon(new Member(1, GENERATION), 10, ExpiredRenewal.of(3, last));
      Waiting.until(
          "the death to be known", Duration.ofMinutes(3), () -> ofRun.isFoundDead(3, last));
      assertThat(ofRun.isFoundDead(3, last.deltaRenewed(920, 10, HostEvent.NONE))).isFalse();
    }
  }

  @Test
  void nobodyTakesARunForAHost() throws Exception {
    publishRun(90);
    assertThat(daemon().hosts()).isEmpty();
    assertThat(HostRecord.read(records, 2)).isEmpty();
    assertThat(HostRecord.readAll(records)).isEmpty();
  }

  @Test
  void aRunThatCannotPublishIsRefusedOnlyIfOthersWouldNotWaitForIt() throws Exception {
    Files.createDirectories(directory.resolve(".leasehold/host-2/in-the-way"));
    try (RunPublisher run = run(60)) {
      assertThat(run.publish(joined()).orElseThrow()).contains("host id 2", "cannot be read");
    }
    assertThatThrownBy(() -> publishRun(61))
        .isInstanceOf(LeaseFailure.class)
        .hasMessageContaining("cannot be written");
  }

  @Test
  void aRunIsRefusedIfItCannotReplaceAShorterTimeoutOfItsOwnGeneration() throws Exception {
    publishAs(Optional.of("0123456789abcdef.kvm2"), new Member(2, GENERATION), 15);
    host = withReadOnlyRecords(HostSystem.class, host);

    assertThatThrownBy(() -> publishRun(60))
        .isInstanceOf(LeaseFailure.class)
        .hasMessageContaining("cannot be written");
  }

  private static <T> T withReadOnlyRecords(Class<T> type, T real) {
    return type.cast(
        Proxy.newProxyInstance(
            type.getClassLoader(),
            new Class<?>[] {type},
            (_, method, arguments) -> {
              if (method.getName().equals("replace")) {
                throw new IOException("Permission denied");
              }
              Object result = method.invoke(real, arguments);
              return result instanceof Records found
                  ? withReadOnlyRecords(Records.class, found)
                  : result;
            }));
  }

  @Test
  void aRunWithARecordIsKnownToReadTheRecordsOfOthers() throws Exception {
    publishDaemon(new Member(1, GENERATION), 10);
    publishDaemon(new Member(2, GENERATION - 1), 10);
    assertThat(daemon().doAllMembersPublish()).isFalse();

    publishRun(60);

    assertThat(daemon().doAllMembersPublish()).isTrue();
  }
}

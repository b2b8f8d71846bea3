// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.sanlock.server;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.engine.JoinOptions;
import dev.leasehold.engine.LockspaceFormat;
import dev.leasehold.engine.LockspaceSpec;
import dev.leasehold.engine.holder.HolderId;
import dev.leasehold.engine.holder.HolderLabel;
import dev.leasehold.engine.holder.Lifetime;
import dev.leasehold.engine.resource.AcquireOptions;
import dev.leasehold.engine.resource.AcquireRequest;
import dev.leasehold.engine.resource.AcquireResult;
import dev.leasehold.engine.resource.DiskLocation;
import dev.leasehold.engine.resource.LeaseRequest;
import dev.leasehold.engine.resource.ResourceId;
import dev.leasehold.engine.resource.ResourceLocation;
import dev.leasehold.lease.HoldMode;
import dev.leasehold.ondisk.Geometry;
import dev.leasehold.ondisk.LeaderRecord;
import dev.leasehold.ondisk.Name;
import dev.leasehold.sanlock.Recording;
import dev.leasehold.sanlock.client.SanlockClient;
import dev.leasehold.sanlock.wire.Flags;
import dev.leasehold.sanlock.wire.WireCommand;
import dev.leasehold.sanlock.wire.WireDisk;
import dev.leasehold.sanlock.wire.WireHost;
import dev.leasehold.sanlock.wire.WireLockspace;
import dev.leasehold.sanlock.wire.WireMessage;
import dev.leasehold.sanlock.wire.WirePart;
import dev.leasehold.sanlock.wire.WireRecord;
import dev.leasehold.testkit.Slow;
import java.io.RandomAccessFile;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.OptionalLong;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/**
 * What clients of sanlock 5 ask, as recorded with its own daemon, is answered by ours in the same
 * way (docs/spec/sanlock-5.md 5): but for timestamps, byte for byte. Hosts 1 and 2 have joined.
 */
class NewCommandsTest {
  private static final int PID = (int) ProcessHandle.current().pid();
  private static final Name LS0 = Name.of("LS0");
  private static final int MIB = 1 << 20;

  private static Path dir;
  private static RealEngine engine;
  private static RealEngine other;
  private static TestServer server;

  @BeforeAll
  static void join(@TempDir Path temporary) throws Exception {
    dir = temporary;
    try (RandomAccessFile file = new RandomAccessFile(path(), "rw")) {
      file.setLength(4L * MIB);
    }
    engine = new RealEngine("g1");
    other = new RealEngine("g2");
    engine
        .manager()
        .lockspaces()
        .formatLockspace(new LockspaceFormat(LS0, path(), 0, Geometry.SECTOR_512, 1));
    engine.manager().leases().writeResource(lease(), Geometry.SECTOR_512, 0, false);
    server = new TestServer(dir, engine.manager(), ServerLimits.DEFAULT);
    same("acquire2_error_not_joined");
    JoinOptions options = JoinOptions.DEFAULT.withIoTimeout(1);
    other.manager().lockspaces().startAddLockspace(LockspaceSpec.of("LS0", 2, path()), options);
    engine.manager().lockspaces().addLockspace(LockspaceSpec.of("LS0", 1, path()), options);
    for (long host : List.of(1L, 2L)) {
      while (!isSeen(host)) {
        Thread.sleep(50);
      }
    }
  }

  private static boolean isSeen(long host) throws Exception {
    return engine.manager().lockspaces().hosts(LS0, OptionalLong.of(host)).getFirst().state()
        == dev.leasehold.engine.HostState.LIVE;
  }

  @AfterAll
  static void stop() {
    server.close();
    engine.close();
    other.close();
    assertThat(engine.failures()).isEmpty();
    assertThat(server.daemon().lines()).noneMatch(line -> line.contains("fault in the daemon"));
  }

  private static String path() {
    return dir.resolve("ls").toString();
  }

  private static ResourceLocation lease() {
    return ResourceLocation.of(ResourceId.of("LS0", "R1"), new DiskLocation(path(), MIB));
  }

  /** Plays recordings, and waits until what they acquired is free again. */
  private static void same(String... names) throws Exception {
    Replay replay = new Replay(dir, PID);
    for (String name : names) {
      for (Recording.Connection connection : Recording.readOfFive(name).connections()) {
        try (RawClient client = server.connect()) {
          for (Replay.Exchange exchange : replay.play(connection, client)) {
            assertThat(timeless(exchange.actual()))
                .as(name)
                .isEqualTo(timeless(exchange.expected()));
          }
        }
      }
    }
  }

  private static WireMessage timeless(WireMessage reply) {
    List<WirePart> parts = new ArrayList<>();
    for (WirePart part : reply.parts()) {
      parts.add(
          switch (part) {
            case WireHost host -> timeless(host);
            // The recorded one has leases that never expire.
            case WireLockspace lockspace ->
                lockspace.withFlags(lockspace.flags() & ~Flags.LS_NO_TIMEOUT);
            default -> part;
          });
    }
    return new WireMessage(reply.header(), parts);
  }

  private static WireHost timeless(WireHost host) {
    long held = Math.min(1, host.timestamp());
    return new WireHost(host.hostId(), host.generation(), held, host.ioTimeout(), host.flags());
  }

  private static void awaitNobodyHere() throws Exception {
    server.awaitConnections(0);
    while (!engine.manager().leases().snapshot().leases().isEmpty()) {
      Thread.sleep(5);
    }
  }

  @Test
  void aClientThatAsksWhichCommandsThereAreIsNoNews() throws Exception {
    assertThat(SanlockClient.at(server.path()).has(WireCommand.SET_HOST)).isTrue();
    assertThat(server.daemon().awaitLine("command 0 is not known")).startsWith("DEBUG");
  }

  private static HolderId heldByTheOther(HoldMode mode) throws Exception {
    HolderId id = other.manager().leases().register(PID, Lifetime.CONNECTION, HolderLabel.NONE);
    AcquireResult result =
        other
            .manager()
            .leases()
            .acquire(
                id,
                new AcquireRequest(
                    List.of(LeaseRequest.of(lease(), mode)), AcquireOptions.DEFAULT));
    assertThat(result).isInstanceOf(AcquireResult.Granted.class);
    return id;
  }

  @Test
  void whoIsRefusedALeaseLearnsWhoHasIt() throws Exception {
    same("acquire2_granted");
    awaitNobodyHere();
    HolderId holder = heldByTheOther(HoldMode.EXCLUSIVE);
    same("acquire2_refused");
    other.manager().leases().releaseAll(holder);
    HolderId sharer = heldByTheOther(HoldMode.SHARED);
    same("acquire2_refused_shared");
    other.manager().leases().releaseAll(sharer);
    awaitNobodyHere();
  }

  @Test
  void aConnectionIsNamedByItsSlot() throws Exception {
    server.awaitConnections(0);
    try (RawClient holder = server.connect().register()) {
      assertThat(holder.isAlive()).isTrue();
      same("acquire_client_id", "acquire2_error_exists", "convert_client_id");
      assertThat(engine.manager().leases().snapshot().leases().getFirst().mode())
          .isEqualTo(HoldMode.SHARED);
      same("release_client_id");
      holder.send(WireCommand.INQUIRE, Flags.FOR_CLIENT_ID, 0, 77);
      assertThat(holder.result(WireCommand.INQUIRE)).isEqualTo(-16);
    }
    awaitNobodyHere();
  }

  @Test
  void aLeaseThatIsOnlyForgottenStaysOursOnTheStorage() throws Exception {
    awaitNobodyHere();
    same("acquire_release_no_disk");
    awaitNobodyHere();
    LeaderRecord leader = engine.manager().leases().readResource(lease());
    assertThat(leader.isFree()).isFalse();
    assertThat(leader.ownerId()).isEqualTo(1);
    HolderId id = other.manager().leases().register(PID, Lifetime.CONNECTION, HolderLabel.NONE);
    AcquireRequest request =
        new AcquireRequest(
            List.of(LeaseRequest.of(lease(), HoldMode.EXCLUSIVE)), AcquireOptions.DEFAULT);
    assertThat(other.manager().leases().acquire(id, request))
        .isInstanceOf(AcquireResult.Refused.class);
    same("acquire2_granted");
    awaitNobodyHere();
    assertThat(engine.manager().leases().readResource(lease()).isFree()).isTrue();
  }

  @Test
  void hostsAreReadAndMadeAnew() throws Exception {
    same("get_hosts_local", "read_lockspace_host", "init_lockspace_host");
    try (RawClient client = server.connect()) {
      // Made in the format of the lockspace, not in one that other hosts cannot read.
      LeaderRecord made = record(5);
      assertThat(made.version()).isEqualTo(LeaderRecord.DELTA_VERSION);
      assertThat(made.ownerGeneration()).isEqualTo(3);
      assertThat(made.isFree()).isTrue();
      assertThat(initHost(client, 5, 2)).as("back to an old generation").isEqualTo(-280);
      assertThat(initHost(client, 2, 9)).as("of a host that has joined").isEqualTo(-16);
      assertThat(initHost(client, 2001, 9)).as("no host id").isEqualTo(-22);
      assertThat(initHost(client, 5, -1)).as("the next generation would be 0").isEqualTo(-22);
    }
    try (RawClient stranger = server.connectAs(60_001)) {
      assertThat(initHost(stranger, 5, 9)).as("of a lockspace of root's").isEqualTo(-1);
    }
    assertThat(record(2).ownerGeneration()).isEqualTo(1);
  }

  private static LeaderRecord record(int hostId) throws Exception {
    byte[] bytes = new byte[LeaderRecord.SIZE];
    try (RandomAccessFile file = new RandomAccessFile(path(), "r")) {
      file.seek((hostId - 1) * 512L);
      file.readFully(bytes);
    }
    return LeaderRecord.decode(java.lang.foreign.MemorySegment.ofArray(bytes), 0);
  }

  private static int initHost(RawClient client, long hostId, long generation) throws Exception {
    WireLockspace lockspace = new WireLockspace(LS0, hostId, 0, WireDisk.of(path(), 0));
    LeaderRecord host = LeaderRecord.ofHost(hostId, generation, Name.of("x"));
    client.send(
        WireMessage.request(
            WireCommand.INIT_LOCKSPACE_HOST, 0, 0, 1, List.of(lockspace, new WireRecord(host))));
    return client.result(WireCommand.INIT_LOCKSPACE_HOST);
  }

  @Test
  @Slow
  void leasesOfALockspaceNeverExpireOrDo(@TempDir Path elsewhere) throws Exception {
    Path file = elsewhere.resolve("ls");
    try (RandomAccessFile sparse = new RandomAccessFile(file.toFile(), "rw")) {
      sparse.setLength(4L * MIB);
    }
    Replay replay = new Replay(elsewhere, PID);
    LeaderRecord made = written(replay, "write_lockspace_no_timeout", file);
    assertThat(made.hasFlag(LeaderRecord.NO_TIMEOUT)).isTrue();
    // Who does not know the flag is kept out by the version.
    assertThat(made.version()).isEqualTo(0x00050000);
    LeaderRecord changed = written(replay, "write_lockspace_update_flags", file);
    assertThat(changed).isEqualTo(made.toBuilder().flags(0x10).build());
    assertThat(written(replay, "write_lockspace_update_flags_error", file)).isEqualTo(changed);
  }

  /** Plays a recording whose answers must be the recorded ones; the record of host id 2000 then. */
  private static LeaderRecord written(Replay replay, String name, Path file) throws Exception {
    for (Recording.Connection connection : Recording.readOfFive(name).connections()) {
      try (RawClient client = server.connect()) {
        Replay.assertSame(replay.play(connection, client));
      }
    }
    byte[] bytes = new byte[LeaderRecord.SIZE];
    try (RandomAccessFile area = new RandomAccessFile(file.toFile(), "r")) {
      area.seek(1999 * 512L);
      area.readFully(bytes);
    }
    return LeaderRecord.decode(java.lang.foreign.MemorySegment.ofArray(bytes), 0);
  }

  /** Differs from sanlock 5: what keeps hosts apart is not changed under running leases. */
  @Test
  void theIoTimeoutOfAJoinedLockspaceStays() throws Exception {
    List<? extends WirePart> body = List.of(WireLockspace.named(LS0));
    try (RawClient client = server.connect()) {
      client.send(WireMessage.request(WireCommand.SET_CONFIG, 0, 16, 1, body));
      assertThat(client.result(WireCommand.SET_CONFIG)).isZero();
    }
    try (RawClient client = server.connect()) {
      client.send(WireMessage.request(WireCommand.SET_CONFIG, 0, 16, 2, body));
      assertThat(client.result(WireCommand.SET_CONFIG)).isEqualTo(-95);
    }
    assertThat(server.daemon().awaitLine("keeps its io timeout")).contains("leave it and join it");
  }

  @Test
  void inAnOldFormatNoHostIsDeclaredDead() throws Exception {
    try (RawClient client = server.connect()) {
      List<? extends WirePart> body =
          List.of(WireLockspace.named(LS0), new WireHost(2, 1, 0, 0, 0));
      client.send(WireMessage.request(WireCommand.SET_HOST, 0, 1, 0, body));
      assertThat(client.result(WireCommand.SET_HOST)).isEqualTo(-204);
      client.send(WireMessage.request(WireCommand.SET_HOST, 0, 2, 0, body));
      assertThat(client.result(WireCommand.SET_HOST)).isEqualTo(-22);
    }
  }
}

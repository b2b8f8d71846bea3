// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.sanlock.server;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.engine.AreaCheck;
import dev.leasehold.engine.JoinOptions;
import dev.leasehold.engine.LeaseManager;
import dev.leasehold.engine.LockspaceFormat;
import dev.leasehold.engine.LockspaceSpec;
import dev.leasehold.engine.resource.DiskLocation;
import dev.leasehold.engine.resource.ResourceId;
import dev.leasehold.engine.resource.ResourceLocation;
import dev.leasehold.ondisk.ErrorCode;
import dev.leasehold.ondisk.Geometry;
import dev.leasehold.ondisk.Name;
import dev.leasehold.sanlock.wire.Flags;
import dev.leasehold.sanlock.wire.Header;
import dev.leasehold.sanlock.wire.RequestReader;
import dev.leasehold.sanlock.wire.WireCommand;
import dev.leasehold.sanlock.wire.WireDisk;
import dev.leasehold.sanlock.wire.WireEntry;
import dev.leasehold.sanlock.wire.WireIndex;
import dev.leasehold.sanlock.wire.WireLockspace;
import dev.leasehold.sanlock.wire.WireMessage;
import dev.leasehold.sanlock.wire.WireOptions;
import dev.leasehold.sanlock.wire.WirePart;
import dev.leasehold.sanlock.wire.WireResource;
import dev.leasehold.sanlock.wire.WireState;
import dev.leasehold.testkit.NeedsRoot;
import dev.leasehold.testkit.Slow;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.EnumSet;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Clients who may open the socket, and do to others what they could not do themselves. */
class HostileClientsTest {
  private static final int MALLORY = 60_001;
  private static final int EPERM = ErrorCode.EPERM.number();
  private static final int AREA = 1 << 20;

  @TempDir Path dir;
  private final Scripted engine = new Scripted();

  private static WireResource resource(String space, String name, Path file) {
    return WireResource.of(Name.of(space), Name.of(name), List.of(WireDisk.of(file.toString(), 0)));
  }

  private static int write(RawClient client, String space, String name, Path file)
      throws IOException {
    client.send(
        WireMessage.request(
            WireCommand.WRITE_RESOURCE, 0, 0, 0, List.of(resource(space, name, file))));
    return client.result(WireCommand.WRITE_RESOURCE);
  }

  /** He can make a read take minutes, and renewals need the carriers of virtual threads. */
  @Test
  void whoMayOnlyReadIsServedByAThreadOfTheSystem() throws Exception {
    try (TestServer server = new TestServer(dir, engine.manager(), ServerLimits.DEFAULT);
        RawClient client = server.connectAs(MALLORY)) {
      assertThat(client.isAlive()).isTrue();
      assertThat(Thread.getAllStackTraces().keySet()) // has no virtual ones
          .extracting(Thread::getName)
          .contains("sanlock listener", "sanlock " + ClientTable.FIRST_SLOT);
    }
  }

  @Test
  void whoMayOnlyReadLeavesConnectionsForRoot() throws Exception {
    ServerLimits limits = OtherLimits.withConnections(ServerLimits.DEFAULT, 100, 5);
    try (TestServer server = new TestServer(dir, engine.manager(), limits)) {
      List<RawClient> clients = new ArrayList<>();
      for (int i = 0; i < 5; i++) {
        clients.add(server.connectAs(MALLORY + i));
        assertThat(clients.getLast().isAlive()).isTrue();
      }
      try (RawClient more = server.connectAs(MALLORY)) {
        assertThat(more.isClosedByDaemon()).isTrue();
      }
      for (int i = 0; i < 20; i++) { // the limit is not one for us
        clients.add(server.connect());
        assertThat(clients.getLast().isAlive()).isTrue();
      }
      clients.forEach(RawClient::close);
    }
  }

  /** A hundred logs that nobody reads are more than the daemon's memory. */
  @Test
  void whoMayOnlyReadGetsFewLongAnswersAtATime() throws Exception {
    CountDownLatch mayEnd = new CountDownLatch(1);
    engine.on(
        "all",
        arguments -> {
          mayEnd.await();
          return List.of();
        });
    try (TestServer server = new TestServer(dir, engine.manager(), ServerLimits.DEFAULT)) {
      List<RawClient> clients = new ArrayList<>();
      for (int i = 0; i < 20; i++) {
        clients.add(server.connectAs(MALLORY + i));
        clients.getLast().send(WireCommand.GET_LOCKSPACES, 0, 0, 0);
      }
      while (waiting(server, WireCommand.GET_LOCKSPACES) < 20) {
        Thread.sleep(1);
      }
      engine.awaitCalls("all", SanlockServer.LONG_ANSWERS);
      assertThat(engine.count("all")).isEqualTo(SanlockServer.LONG_ANSWERS);
      mayEnd.countDown();
      for (RawClient client : clients) {
        assertThat(client.result(WireCommand.GET_LOCKSPACES)).isZero();
        client.close();
      }
    }
  }

  /** How many connections wait for the answer to a command; root is told at once. */
  private static long waiting(TestServer server, WireCommand command) throws IOException {
    String number = Integer.toString(command.number());
    try (RawClient root = server.connect()) {
      root.send(WireCommand.STATUS, 0, WireState.CLIENT, 0);
      return root.reply(WireCommand.STATUS).all(WireState.class).stream()
          .filter(state -> state.property("cmd_last").equals(number))
          .filter(state -> state.property("suspend").equals("1"))
          .count();
    }
  }

  /** Each of them once had the memory for its whole list, for as long as it liked. */
  @Test
  void aListIsNotGivenMemoryBeforeItHasCome() throws Exception {
    AtomicInteger max = new AtomicInteger();
    Header header =
        Header.request(WireCommand.RELEASE, Flags.RELEASE_ALL, 0, 1024, -1)
            .withLength(32 + 1024 * 128);
    RequestReader.read(
        WireCommand.RELEASE,
        header,
        count -> {
          max.accumulateAndGet(count, Math::max);
          return new byte[count];
        });
    assertThat(max).hasValueLessThanOrEqualTo(1024);
  }

  /** Whatever they send with it. */
  @Test
  void onlyRootAndOperatorsChangeAnythingOrHaveFilesOpened() throws Exception {
    Set<WireCommand> readOnly =
        EnumSet.of(
            WireCommand.VERSION,
            WireCommand.STATUS,
            WireCommand.HOST_STATUS,
            WireCommand.RENEWAL,
            WireCommand.LOG_DUMP,
            WireCommand.INQUIRE,
            WireCommand.INQ_LOCKSPACE,
            WireCommand.GET_LOCKSPACES,
            WireCommand.GET_HOSTS);
    try (TestServer server = new TestServer(dir, engine.manager(), ServerLimits.DEFAULT)) {
      for (WireCommand command : EnumSet.complementOf(EnumSet.copyOf(readOnly))) {
        try (RawClient mallory = server.connectAs(MALLORY)) {
          mallory.send(Header.request(command, 0, 0, 0, -1).encode());
          switch (command) {
            case REGISTER -> assertThat(mallory.isAlive()).isTrue();
            case SHUTDOWN -> assertThat(mallory.isClosedByDaemon()).isTrue();
            default -> {
              mallory.send(new byte[8 << 10]); // its body, and more
              Header reply = Header.decode(mallory.source().take(Header.SIZE), 0);
              assertThat(reply.data()).as(command.name()).isEqualTo(EPERM);
            }
          }
        }
      }
      assertThat(engine.count("register")).isZero();
      assertThat(engine.count("shutdown")).isZero();
      assertThat(server.daemon().awaitLine("operator = " + MALLORY)).contains("sanlock.conf");
    }
  }

  @Test
  void everybodyMayLook() throws Exception {
    int pid = (int) ProcessHandle.current().pid();
    try (TestServer server = new TestServer(dir, engine.manager(), ServerLimits.DEFAULT);
        RawClient holder = server.connect().register()) {
      assertThat(holder.isAlive()).isTrue();
      for (WireCommand query :
          List.of(WireCommand.STATUS, WireCommand.GET_LOCKSPACES, WireCommand.INQUIRE)) {
        try (RawClient mallory = server.connectAs(MALLORY)) {
          mallory.send(query, 0, 0, query == WireCommand.INQUIRE ? pid : 0);
          assertThat(mallory.result(query)).as(query.name()).isZero();
        }
      }
    }
  }

  /** Files of root's, disks of guests: the daemon could write to all of them. */
  @Test
  @NeedsRoot
  void filesAreOpenedWithTheRightsOfTheOperator() throws Exception {
    Files.setPosixFilePermissions(dir, PosixFilePermissions.fromString("rwxr-xr-x"));
    Path secret = dir.resolve("secret");
    Path own = dir.resolve("own");
    byte[] content = new byte[AREA];
    Arrays.fill(content, (byte) 7);
    for (Path file : List.of(secret, own)) {
      Files.write(file, content);
      Files.setPosixFilePermissions(file, PosixFilePermissions.fromString("rw-------"));
    }
    Files.setAttribute(own, "unix:uid", MALLORY);
    Path link = Files.createSymbolicLink(dir.resolve("link"), secret);
    try (RealEngine real = new RealEngine("hostA");
        TestServer server = new TestServer(dir, real.manager(), ServerLimits.DEFAULT);
        RawClient mallory = server.connectAs(MALLORY);
        RawClient root = server.connect()) {
      server.daemon().operator(MALLORY);
      for (Path path : List.of(secret, link)) {
        assertThat(write(mallory, "S", "r", path)).isEqualTo(ErrorCode.EACCES.number());
        assertThat(Files.readAllBytes(secret)).isEqualTo(content);
      }
      assertThat(server.daemon().awaitLine("with the rights of user " + MALLORY))
          .contains("secret");
      assertThat(write(mallory, "S", "r", own)).isZero();
      assertThat(write(root, "S", "r", secret)).isZero();
    }
  }

  @Test
  @Slow
  void whatALivingHostHoldsIsNotFormatted() throws Exception {
    Path space = dir.resolve("space");
    Path lease = dir.resolve("lease");
    for (Path file : List.of(space, lease)) {
      Files.write(file, new byte[AREA]);
    }
    Path alias = Files.createLink(dir.resolve("alias"), lease);
    try (RealEngine one = new RealEngine("hostA");
        RealEngine two = new RealEngine("hostB");
        TestServer first = new TestServer(dir, one.manager(), ServerLimits.DEFAULT);
        TestServer second =
            new TestServer(
                Files.createDirectory(dir.resolve("2")), two.manager(), ServerLimits.DEFAULT);
        RawClient holder = first.connect().register();
        RawClient here = first.connect();
        RawClient there = second.connect()) {
      one.manager()
          .lockspaces()
          .formatLockspace(
              new LockspaceFormat(Name.of("S"), space.toString(), 0, Geometry.SECTOR_512, 1));
      join(one.manager(), 1, space);
      assertThat(write(here, "S", "r", lease)).isZero();
      holder.send(
          WireMessage.request(
              WireCommand.ACQUIRE,
              0,
              1,
              -1,
              WireOptions.NONE.after(List.of(resource("S", "r", lease)))));
      assertThat(holder.result(WireCommand.ACQUIRE)).isZero();
      byte[] held = leader(lease);
      int busy = ErrorCode.EBUSY.number();
      assertThat(write(there, "S", "r", lease)).as("not joined").isEqualTo(busy);
      join(two.manager(), 2, space);
      assertThat(write(there, "S", "r", lease)).as("joined").isEqualTo(busy);
      assertThat(write(here, "S", "other", alias)).as("under other names").isEqualTo(busy);
      assertThat(leader(lease)).isEqualTo(held);
      assertThat(writeLockspace(there, space)).as("a joined lockspace").isEqualTo(busy);
      assertThat(writeLockspace(there, lease)).as("a held lease").isEqualTo(busy);
      assertThat(write(there, "S", "r", space)).as("a joined lockspace").isEqualTo(busy);
      assertThat(format(there, lease)).as("a held lease").isEqualTo(busy);
      holder.send(WireMessage.request(WireCommand.RELEASE, Flags.RELEASE_ALL, 0, -1, List.of()));
      assertThat(holder.result(WireCommand.RELEASE)).isZero();
      assertThat(write(there, "S", "r", lease)).as("released").isZero();
    }
  }

  private static int writeLockspace(RawClient client, Path file) throws IOException {
    client.send(
        WireMessage.request(
            WireCommand.WRITE_LOCKSPACE, 0, 0, 0, List.of(lockspace("T", 0, file))));
    return client.result(WireCommand.WRITE_LOCKSPACE);
  }

  private static int format(RawClient client, Path file) throws IOException {
    WireIndex index = WireIndex.of(Name.of("S"), WireDisk.of(file.toString(), 0));
    client.send(WireMessage.request(WireCommand.FORMAT_RINDEX, 0, 0, 0, List.of(index)));
    return client.result(WireCommand.FORMAT_RINDEX);
  }

  private static WireLockspace lockspace(String name, long hostId, Path file) {
    return new WireLockspace(Name.of(name), hostId, 0, WireDisk.of(file.toString(), 0));
  }

  private static int ask(RawClient client, WireCommand command, List<? extends WirePart> body)
      throws IOException {
    client.send(WireMessage.request(command, 0, 0, 0, body));
    return client.result(command);
  }

  private static WireResource resource(String name, Path file, long offset) {
    return WireResource.of(
        Name.of("S"), Name.of(name), List.of(WireDisk.of(file.toString(), offset)));
  }

  private static int acquire(RawClient holder, WireResource... resources) throws IOException {
    holder.send(acquisition(resources));
    return holder.result(WireCommand.ACQUIRE);
  }

  private static WireMessage acquisition(WireResource... resources) {
    return WireMessage.request(
        WireCommand.ACQUIRE, 0, resources.length, -1, WireOptions.NONE.after(List.of(resources)));
  }

  private static int releaseAll(RawClient holder) throws IOException {
    holder.send(WireMessage.request(WireCommand.RELEASE, Flags.RELEASE_ALL, 0, -1, List.of()));
    return holder.result(WireCommand.RELEASE);
  }

  /** It is written with its own lease behind it, and has places for others. */
  @Test
  @Slow
  void anIndexWritesOverNoHeldLease() throws Exception {
    Path space = Files.write(dir.resolve("space"), new byte[AREA]);
    Path file = Files.write(dir.resolve("index"), new byte[4 * AREA]);
    int busy = ErrorCode.EBUSY.number();
    WireIndex index = WireIndex.of(Name.of("S"), WireDisk.of(file.toString(), 0));
    List<? extends WirePart> entry = List.of(index, WireEntry.of(Name.of("r"), 0));
    List<? extends WirePart> place = List.of(index, WireEntry.of(Name.EMPTY, 2 * AREA));
    try (RealEngine real = new RealEngine("hostA");
        TestServer server = new TestServer(dir, real.manager(), ServerLimits.DEFAULT);
        RawClient holder = server.connect().register();
        RawClient client = server.connect()) {
      real.manager()
          .lockspaces()
          .formatLockspace(
              new LockspaceFormat(Name.of("S"), space.toString(), 0, Geometry.SECTOR_512, 1));
      join(real.manager(), 1, space);
      WireResource behind = resource("behind", file, AREA);
      assertThat(ask(client, WireCommand.WRITE_RESOURCE, List.of(behind))).isZero();
      assertThat(acquire(holder, behind)).isZero();
      assertThat(format(client, file)).as("behind the index").isEqualTo(busy);
      assertThat(releaseAll(holder)).isZero();
      assertThat(format(client, file)).isZero();
      assertThat(ask(client, WireCommand.CREATE_RESOURCE, entry)).isZero();
      assertThat(acquire(holder, resource("r", file, 2 * AREA))).isZero();
      assertThat(ask(client, WireCommand.DELETE_RESOURCE, entry)).as("held").isEqualTo(busy);
      client.send(WireMessage.request(WireCommand.UPDATE_RINDEX, Flags.INDEX_REM, 0, 0, place));
      assertThat(client.result(WireCommand.UPDATE_RINDEX)).isZero();
      assertThat(ask(client, WireCommand.CREATE_RESOURCE, entry)).as("not free").isEqualTo(busy);
      assertThat(releaseAll(holder)).isZero();
      assertThat(ask(client, WireCommand.CREATE_RESOURCE, entry)).isZero();
      assertThat(ask(client, WireCommand.DELETE_RESOURCE, entry)).isZero();
    }
  }

  /** Whoever may change the path could lead the write elsewhere after the look. */
  @Test
  void whatWasLookedAtIsWhatIsWritten() throws Exception {
    Path held = Files.write(dir.resolve("held"), new byte[AREA]);
    Path own = Files.write(dir.resolve("own"), new byte[AREA]);
    Path link = dir.resolve("link");
    AreaCheck swap =
        (store, offset, length) -> {
          try {
            Files.delete(link);
            Files.createSymbolicLink(link, held);
          } catch (IOException e) {
            throw new UncheckedIOException(e);
          }
        };
    try (RealEngine real = new RealEngine("hostA")) {
      Files.createSymbolicLink(link, own);
      real.manager()
          .leases()
          .writeResource(
              ResourceLocation.of(ResourceId.of("S", "r"), DiskLocation.of(link.toString())),
              Geometry.SECTOR_512,
              0,
              false,
              swap);
      Files.delete(link);
      Files.createSymbolicLink(link, own);
      real.manager()
          .lockspaces()
          .formatLockspace(
              new LockspaceFormat(Name.of("S"), link.toString(), 0, Geometry.SECTOR_512, 1), swap);
    }
    assertThat(Files.readAllBytes(held)).containsOnly(0);
  }

  @Test
  void whoLooksAtAProcessDoesNotKeepItsCommandsOut() throws Exception {
    CountDownLatch scans = new CountDownLatch(1);
    CountDownLatch mayEnd = new CountDownLatch(1);
    engine.on("releaseAll", arguments -> null);
    engine.on(
        "inquire",
        arguments -> {
          boolean mallorys = scans.getCount() > 0;
          scans.countDown();
          if (mallorys) {
            mayEnd.await();
          }
          return List.of();
        });
    int pid = (int) ProcessHandle.current().pid();
    try (TestServer server = new TestServer(dir, engine.manager(), ServerLimits.DEFAULT);
        RawClient mallory = server.connectAs(MALLORY);
        RawClient other = server.connectAs(MALLORY);
        RawClient holder = server.connect().register()) {
      assertThat(holder.isAlive()).isTrue();
      mallory.send(WireCommand.INQUIRE, 0, 0, pid);
      scans.await();
      assertThat(releaseAll(holder)).isZero();
      mayEnd.countDown();
      assertThat(mallory.result(WireCommand.INQUIRE)).isZero();
      // Neither does a request that makes no sense.
      other.send(Header.request(WireCommand.ACQUIRE, 0, 0, 9, pid).encode());
      assertThat(other.result(WireCommand.ACQUIRE)).isEqualTo(EPERM);
    }
  }

  /** The rest may have a note of who holds it. */
  private static byte[] leader(Path lease) throws IOException {
    return Arrays.copyOf(Files.readAllBytes(lease), 512);
  }

  private static void join(LeaseManager manager, int hostId, Path space) throws Exception {
    manager
        .lockspaces()
        .addLockspace(LockspaceSpec.of("S", hostId, space.toString()), JoinOptions.DEFAULT);
  }
}

// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.sanlock.server;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.ondisk.LeaderRecord;
import dev.leasehold.ondisk.Name;
import dev.leasehold.sanlock.Recording;
import dev.leasehold.sanlock.wire.Header;
import dev.leasehold.sanlock.wire.Octets;
import dev.leasehold.sanlock.wire.WireCommand;
import dev.leasehold.sanlock.wire.WireDisk;
import dev.leasehold.sanlock.wire.WireEntry;
import dev.leasehold.sanlock.wire.WireHost;
import dev.leasehold.sanlock.wire.WireHostEvent;
import dev.leasehold.sanlock.wire.WireIndex;
import dev.leasehold.sanlock.wire.WireLockspace;
import dev.leasehold.sanlock.wire.WireMessage;
import dev.leasehold.sanlock.wire.WireOptions;
import dev.leasehold.sanlock.wire.WirePart;
import dev.leasehold.sanlock.wire.WireProgram;
import dev.leasehold.sanlock.wire.WireRecord;
import dev.leasehold.sanlock.wire.WireResource;
import java.nio.file.Path;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;
import org.junit.jupiter.params.provider.ValueSource;

/**
 * What a newer client asks by a flag that we do not know is refused, and nothing is written: the
 * engine of these tests fails when it is asked for more than a registration.
 */
class UnknownFlagsTest {
  private static final int NEVER_GIVEN_OUT = 0x4000_0000;
  private static final int EINVAL = -22;
  private static final WireDisk DISK = WireDisk.of("/mnt/ls", 0);
  private static final WireLockspace LOCKSPACE = new WireLockspace(Name.of("LS0"), 1, 0, DISK);
  private static final WireResource RESOURCE =
      WireResource.of(Name.of("LS0"), Name.of("R1"), List.of(DISK));

  @TempDir Path dir;
  private final Scripted engine = new Scripted();
  private TestServer server;

  @BeforeEach
  void open() throws Exception {
    server = new TestServer(dir, engine.manager(), ServerLimits.DEFAULT);
  }

  @AfterEach
  void nothingWasAskedOfTheEngine() {
    server.close();
    assertThat(server.daemon().lines()).noneMatch(line -> line.contains("fault in the daemon"));
  }

  static Stream<WireCommand> commandsThatWrite() {
    return Stream.of(WireCommand.values())
        .filter(command -> command.unknownFlags(NEVER_GIVEN_OUT) != 0);
  }

  @Test
  void everyCommandThatWritesToTheStorageKnowsItsFlags() {
    assertThat(commandsThatWrite())
        .contains(
            WireCommand.ADD_LOCKSPACE,
            WireCommand.REM_LOCKSPACE,
            WireCommand.ACQUIRE,
            WireCommand.RELEASE,
            WireCommand.CONVERT,
            WireCommand.REQUEST,
            WireCommand.WRITE_LOCKSPACE,
            WireCommand.WRITE_RESOURCE,
            WireCommand.SET_LVB,
            WireCommand.SET_EVENT,
            WireCommand.FORMAT_RINDEX,
            WireCommand.UPDATE_RINDEX,
            WireCommand.CREATE_RESOURCE,
            WireCommand.DELETE_RESOURCE,
            WireCommand.REBUILD_RINDEX,
            WireCommand.ACQUIRE2,
            WireCommand.INIT_LOCKSPACE_HOST,
            WireCommand.SET_HOST);
  }

  @ParameterizedTest
  @MethodSource("commandsThatWrite")
  void anUnknownFlagOfACommandThatWritesIsRefused(WireCommand command) throws Exception {
    assertThat(result(WireMessage.request(command, NEVER_GIVEN_OUT, 1, -1, body(command))))
        .isEqualTo(EINVAL);
    assertThat(server.daemon().awaitLine("flags 0x40000000"))
        .contains("command " + command, "nothing was done");
  }

  private static List<? extends WirePart> body(WireCommand command) {
    return switch (command.shape()) {
      case NONE -> List.of();
      case LOCKSPACE -> List.of(LOCKSPACE);
      case LOCKSPACE_EVENT -> List.of(LOCKSPACE, WireHostEvent.NONE);
      case LOCKSPACE_HOST -> List.of(LOCKSPACE, WireHost.NONE);
      case LOCKSPACE_RECORD ->
          List.of(LOCKSPACE, new WireRecord(LeaderRecord.ofHost(1, 1, Name.of("a"))));
      case RESOURCE -> List.of(RESOURCE.withoutDisks());
      case RESOURCE_DISKS -> List.of(RESOURCE);
      case ACQUIRE -> WireOptions.NONE.after(List.of(RESOURCE));
      case RELEASE -> List.of(RESOURCE.withoutDisks());
      case KILLPATH -> List.of(new WireProgram(Octets.of("/bin/true"), Octets.NONE));
      case DISK -> List.of(DISK);
      case VALUE -> List.of(RESOURCE.withoutDisks(), Octets.of("value"));
      case INDEX -> List.of(WireIndex.of(Name.of("LS0"), DISK));
      case INDEX_ENTRY -> List.of(WireIndex.of(Name.of("LS0"), DISK), WireEntry.NONE);
    };
  }

  private int result(WireMessage request) throws Exception {
    try (RawClient client = server.connect().register()) {
      WireCommand command = WireCommand.ofNumber(request.header().command()).orElseThrow();
      int result = client.send(request).result(command);
      assertThat(client.isAlive()).isTrue();
      return result;
    }
  }

  /** 0x8: compare-and-write; and one nobody knows yet. */
  @ParameterizedTest
  @ValueSource(ints = {0x8, NEVER_GIVEN_OUT})
  void noLockspaceIsMadeOrJoinedWithAPropertyThatItWouldNotHave(int flag) throws Exception {
    List<? extends WirePart> body = List.of(LOCKSPACE.withFlags(flag));
    assertThat(result(WireMessage.request(WireCommand.WRITE_LOCKSPACE, 0, 0, 0, body)))
        .isEqualTo(EINVAL);
    assertThat(result(WireMessage.request(WireCommand.ADD_LOCKSPACE, 0, 0, 0, body)))
        .isEqualTo(EINVAL);
  }

  @ParameterizedTest
  @ValueSource(ints = {0x400, NEVER_GIVEN_OUT})
  void noLeaseIsMadeOrTakenWithAPropertyThatItWouldNotHave(int flag) throws Exception {
    WireResource resource = RESOURCE.withFlags(flag);
    List<? extends WirePart> write = List.of(resource);
    List<? extends WirePart> acquire = WireOptions.NONE.after(List.of(resource));
    assertThat(result(WireMessage.request(WireCommand.WRITE_RESOURCE, 0, 0, 0, write)))
        .isEqualTo(EINVAL);
    assertThat(result(WireMessage.request(WireCommand.ACQUIRE, 0, 1, -1, acquire)))
        .isEqualTo(EINVAL);
  }

  /** What libsanlock 5 sends for that: once taken for a format, it cost every host its host id. */
  @Test
  void toChangeTheFlagsOfALockspaceIsNotToFormatIt() throws Exception {
    engine.on("changeExpiry", arguments -> null);
    for (Recording.Connection connection :
        Recording.readOfFive("write_lockspace_update_flags").connections()) {
      try (RawClient client = server.connect()) {
        client.send(connection.sent());
        assertThat(Header.decode(connection.sent(), 0).flags()).isEqualTo(1);
        assertThat(client.result(WireCommand.WRITE_LOCKSPACE)).isZero();
      }
    }
    assertThat(engine.count("changeExpiry")).isEqualTo(1);
    assertThat(engine.count("formatLockspace")).isZero();
  }
}

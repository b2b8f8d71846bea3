// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.sanlock.server;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.engine.resource.AcquireResult;
import dev.leasehold.engine.resource.Refusal;
import dev.leasehold.ondisk.ErrorCode;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.ondisk.Name;
import dev.leasehold.sanlock.wire.Flags;
import dev.leasehold.sanlock.wire.Header;
import dev.leasehold.sanlock.wire.Octets;
import dev.leasehold.sanlock.wire.WireCommand;
import dev.leasehold.sanlock.wire.WireDisk;
import dev.leasehold.sanlock.wire.WireLockspace;
import dev.leasehold.sanlock.wire.WireMessage;
import dev.leasehold.sanlock.wire.WireOptions;
import dev.leasehold.sanlock.wire.WirePart;
import dev.leasehold.sanlock.wire.WireProgram;
import dev.leasehold.sanlock.wire.WireResource;
import dev.leasehold.sanlock.wire.WireState;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Arrays;
import java.util.Collections;
import java.util.List;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.concurrent.CountDownLatch;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;

/** What holds on every connection, whatever is asked (docs/spec/wire.md 1.3 – 1.6). */
class ConversationTest {
  private static final int PID = (int) ProcessHandle.current().pid();
  private static final WireResource RESOURCE =
      WireResource.of(Name.of("LS1"), Name.of("RA"), List.of(WireDisk.of("/mnt/res", 0)));
  private static final ServerLimits LIMITS =
      OtherLimits.withTimes(
          ServerLimits.DEFAULT,
          Duration.ofSeconds(60),
          Duration.ofSeconds(30),
          Duration.ofSeconds(30));

  /** Where a test waits until it has been too long. */
  private static final ServerLimits SHORT =
      OtherLimits.withTimes(
          ServerLimits.DEFAULT,
          Duration.ofSeconds(5),
          Duration.ofMillis(200),
          Duration.ofMillis(200));

  @TempDir Path dir;
  private final Scripted engine = new Scripted();
  private TestServer server;

  @BeforeEach
  void open() throws Exception {
    server = new TestServer(dir, engine.manager(), LIMITS);
  }

  private void beImpatient() throws Exception {
    server.close();
    // A process that another test is spawning may have a copy of the old socket until its exec.
    Files.deleteIfExists(server.path());
    server = new TestServer(dir, engine.manager(), SHORT);
  }

  @AfterEach
  void nothingIsLeft() throws Exception {
    server.awaitConnections(0);
    server.close();
    assertThat(server.daemon().lines()).noneMatch(line -> line.contains("fault in the daemon"));
  }

  private static WireMessage acquire(int data2, WireResource... resources) {
    return WireMessage.request(
        WireCommand.ACQUIRE,
        0,
        resources.length,
        data2,
        WireOptions.NONE.after(List.of(resources)));
  }

  private static byte[] header(WireCommand command, int length, int data, int data2) {
    return Header.request(command, 0, 0, data, data2).withLength(length).encode();
  }

  @Test
  void requestsInOneBatchAreAnsweredInOrder() throws Exception {
    try (RawClient client = server.connect()) {
      byte[] version = header(WireCommand.VERSION, 32, 0, 0);
      byte[] inquire = header(WireCommand.INQUIRE, 32, 0, 999_999);
      byte[] batch = new byte[96];
      System.arraycopy(version, 0, batch, 0, 32);
      System.arraycopy(inquire, 0, batch, 32, 32);
      System.arraycopy(version, 0, batch, 64, 32);
      client.send(batch);
      assertThat(client.result(WireCommand.VERSION)).isZero();
      assertThat(client.result(WireCommand.INQUIRE)).isEqualTo(-3);
      assertThat(client.result(WireCommand.VERSION)).isZero();
    }
  }

  @Test
  void halfAHeaderDelaysNobodyElse() throws Exception {
    beImpatient();
    try (RawClient half = server.connect();
        RawClient other = server.connect()) {
      half.send(new byte[] {0x10, 0x20, 0x28});
      assertThat(other.isAlive()).isTrue();
      // It has had its time; that is said once.
      assertThat(half.isClosedByDaemon()).isTrue();
      assertThat(server.daemon().awaitLine("did not get through in time")).contains("pid " + PID);
      assertThat(other.isAlive()).isTrue();
    }
  }

  @Test
  void halfABodyDelaysNobodyElseAndBlocksNoTarget() throws Exception {
    beImpatient();
    try (RawClient holder = server.connect().register();
        RawClient half = server.connect()) {
      assertThat(holder.isAlive()).isTrue();
      half.send(header(WireCommand.ACQUIRE, 32 + 1168 + 56, 1, PID));
      holder.send(WireCommand.INQUIRE, 0, 0, -1);
      assertThat(holder.result(WireCommand.INQUIRE)).isZero();
      assertThat(half.isClosedByDaemon()).isTrue();
    }
  }

  @Test
  void aRegisteredConnectionMayTakeAsLongAsItLikes() throws Exception {
    beImpatient();
    try (RawClient holder = server.connect().register()) {
      byte[] inquire = header(WireCommand.INQUIRE, 32, 0, -1);
      holder.send(Arrays.copyOf(inquire, 10));
      try (RawClient other = server.connect()) {
        other.send(new byte[1]);
        assertThat(other.isClosedByDaemon()).isTrue();
      }
      holder.send(Arrays.copyOfRange(inquire, 10, 32));
      assertThat(holder.result(WireCommand.INQUIRE)).isZero();
      assertThat(engine.count("unregister")).isZero();
    }
    engine.awaitCalls("unregister", 1);
  }

  @Test
  void whatIsNoRequestIsDroppedAndTooMuchOfItEndsTheConnection() throws Exception {
    byte[] wrongMagic = new byte[32];
    byte[] unknown = header(WireCommand.VERSION, 32, 0, 0);
    unknown[8] = 99;
    byte[] tooNew = header(WireCommand.INQUIRE, 32, 0, 0);
    tooNew[6] = 1;
    try (RawClient client = server.connect()) {
      client.send(wrongMagic).send(unknown).send(tooNew);
      assertThat(client.resultOfUnknown()).isEqualTo(-95);
      assertThat(client.isAlive()).isTrue();
      for (int i = 0; i <= LIMITS.badHeaders(); i++) {
        client.send(wrongMagic);
      }
      assertThat(client.isClosedByDaemon()).isTrue();
    }
    assertThat(server.daemon().awaitLine("is not the sanlock protocol")).contains("pid " + PID);
    try (RawClient client = server.connect().register()) {
      for (int i = 0; i < 100; i++) {
        client.send(wrongMagic);
      }
      assertThat(client.isAlive()).isTrue();
    }
  }

  @Test
  void theBodyOfAnUnknownCommandIsNotTakenForHeaders() throws Exception {
    byte[] unknown = header(WireCommand.VERSION, 32 + 45, 0, 0);
    unknown[8] = 99;
    try (RawClient client = server.connect()) {
      client.send(unknown).send(new byte[45]);
      assertThat(client.resultOfUnknown()).isEqualTo(-95);
      assertThat(client.isAlive()).isTrue();
    }
  }

  @Test
  void aRefusedBodyIsReadToItsEnd() throws Exception {
    try (RawClient client = server.connect().register()) {
      client.send(header(WireCommand.ACQUIRE, 32 + 9 * 1168 + 56, 9, -1));
      client.send(new byte[9 * 1168 + 56]);
      assertThat(client.result(WireCommand.ACQUIRE)).isEqualTo(-7);
      WireResource five = new WireResource(Name.of("L"), Name.of("R"), 0, 0, 0, 0, 0, 5, List.of());
      client.send(
          WireMessage.request(WireCommand.READ_RESOURCE, 0, 0, 0, List.of(five.withoutDisks())));
      WireMessage reply = client.reply(WireCommand.READ_RESOURCE);
      assertThat(reply.header().data()).isEqualTo(-34);
      assertThat(reply.parts()).isEqualTo(List.of(five));
      client.send(header(WireCommand.SET_LVB, 160 + 4099, 0, 0)).send(new byte[128 + 4099]);
      assertThat(client.result(WireCommand.SET_LVB)).isEqualTo(-7);
      assertThat(client.isAlive()).isTrue();
    }
  }

  @Test
  void theServersChecksComeBeforeThoseOfTheBody() throws Exception {
    try (RawClient client = server.connect()) {
      byte[] body = new byte[9 * 1168 + 56];
      client.send(header(WireCommand.ACQUIRE, 32 + body.length, 9, -1)).send(body);
      assertThat(client.result(WireCommand.ACQUIRE)).isEqualTo(-16);
      client.send(header(WireCommand.ACQUIRE, 32 + body.length, 9, 0)).send(body);
      assertThat(client.result(WireCommand.ACQUIRE)).isEqualTo(-3);
      assertThat(client.isAlive()).isTrue();
    }
  }

  @Test
  void aBodyThatEndsTooEarlyIsAnsweredIfTheClientStillListens() throws Exception {
    try (RawClient client = server.connect()) {
      client.send(header(WireCommand.ADD_LOCKSPACE, 32 + 1104, 1, 0)).send(new byte[3]);
      client.connection().shutdownOutput();
      assertThat(client.result(WireCommand.ADD_LOCKSPACE)).isEqualTo(-107);
      assertThat(client.isClosedByDaemon()).isTrue();
    }
  }

  @ParameterizedTest
  @EnumSource(
      value = WireCommand.class,
      names = {"ACQUIRE", "RELEASE", "INQUIRE", "CONVERT", "KILLPATH"})
  void tiedCommandsNeedARegistration(WireCommand command) throws Exception {
    List<? extends WirePart> body =
        switch (command) {
          case ACQUIRE -> WireOptions.NONE.after(List.of(RESOURCE));
          case RELEASE -> List.of(RESOURCE.withoutDisks());
          case CONVERT -> List.of(RESOURCE.withoutDisks());
          case KILLPATH -> List.of(new WireProgram(Octets.of("/bin/x"), Octets.NONE));
          default -> List.of();
        };
    try (RawClient client = server.connect()) {
      client.send(WireMessage.request(command, 0, 1, -1, body));
      assertThat(client.result(command)).isEqualTo(-16);
      client.send(WireMessage.request(command, 0, 1, 999_999, body));
      assertThat(client.result(command)).isEqualTo(-3);
      client.send(WireMessage.request(command, 0, 1, 0, body));
      assertThat(client.result(command)).isEqualTo(-3);
      assertThat(client.isAlive()).isTrue();
    }
  }

  @Test
  void oneTiedCommandAtATimeFromWhateverConnection() throws Exception {
    CountDownLatch begun = new CountDownLatch(1);
    CountDownLatch mayEnd = new CountDownLatch(1);
    engine.on(
        "acquire",
        arguments -> {
          begun.countDown();
          mayEnd.await();
          return new AcquireResult.Granted(List.of());
        });
    try (RawClient holder = server.connect().register();
        RawClient other = server.connect()) {
      holder.send(acquire(-1, RESOURCE));
      begun.await();
      other.send(WireCommand.INQUIRE, 0, 0, PID);
      assertThat(other.result(WireCommand.INQUIRE)).isEqualTo(-16);
      other.send(acquire(PID, RESOURCE));
      assertThat(other.result(WireCommand.ACQUIRE)).isEqualTo(-16);
      // A body that is refused does not free the target either.
      other.send(header(WireCommand.ACQUIRE, 32, 9, PID));
      assertThat(other.result(WireCommand.ACQUIRE)).isEqualTo(-16);
      mayEnd.countDown();
      assertThat(holder.result(WireCommand.ACQUIRE)).isZero();
      other.send(WireCommand.INQUIRE, 0, 0, PID);
      assertThat(other.result(WireCommand.INQUIRE)).isZero();
    }
  }

  @Test
  void everyFailureLeavesTheTargetFree() throws Exception {
    engine.on(
        "convert",
        arguments -> {
          throw new IllegalStateException("a fault");
        });
    engine.on(
        "inquire",
        arguments -> {
          throw new LeaseException(ErrorCode.ESTALE, "gone");
        });
    try (RawClient holder = server.connect().register()) {
      holder.send(
          WireMessage.request(WireCommand.CONVERT, 0, 0, -1, List.of(RESOURCE.withoutDisks())));
      assertThat(holder.result(WireCommand.CONVERT)).isEqualTo(-22);
      holder.send(WireCommand.INQUIRE, 0, 0, -1);
      assertThat(holder.result(WireCommand.INQUIRE)).isEqualTo(-116);
      engine.on("inquire", arguments -> List.of());
      holder.send(WireCommand.INQUIRE, 0, 0, -1);
      assertThat(holder.result(WireCommand.INQUIRE)).isZero();
    }
    // That one was the test's.
    server.awaitConnections(0);
    server.close();
    server = new TestServer(dir, engine.manager(), LIMITS);
  }

  @Test
  void theEndOfTheConnectionIsTheEndOfTheHolderAndOnlyThat() throws Exception {
    try (RawClient one = server.connect().register();
        RawClient other = server.connect().register()) {
      assertThat(one.isAlive()).isTrue();
      assertThat(other.isAlive()).isTrue();
      one.hangUp();
      engine.awaitCalls("unregister", 1);
      other.send(WireCommand.INQUIRE, 0, 0, -1);
      assertThat(other.result(WireCommand.INQUIRE)).isZero();
      other.connection().shutdownOutput();
      engine.awaitCalls("unregister", 2);
    }
  }

  @Test
  void aTargetThatGoesAwayDuringACommandIsForgottenAfterIt() throws Exception {
    CountDownLatch begun = new CountDownLatch(1);
    CountDownLatch mayEnd = new CountDownLatch(1);
    engine.on(
        "acquire",
        arguments -> {
          begun.countDown();
          mayEnd.await();
          return refused(ErrorCode.ENOTTY);
        });
    try (RawClient holder = server.connect().register();
        RawClient other = server.connect()) {
      assertThat(holder.isAlive()).isTrue();
      other.send(acquire(PID, RESOURCE));
      begun.await();
      holder.hangUp();
      engine.awaitCalls("unregister", 1);
      try (RawClient third = server.connect()) {
        third.send(WireCommand.INQUIRE, 0, 0, PID);
        assertThat(third.result(WireCommand.INQUIRE)).isEqualTo(-16);
        mayEnd.countDown();
        assertThat(other.result(WireCommand.ACQUIRE)).isEqualTo(-25);
        third.send(WireCommand.INQUIRE, 0, 0, PID);
        assertThat(third.result(WireCommand.INQUIRE)).isEqualTo(-3);
      }
    }
  }

  private static AcquireResult refused(ErrorCode code) {
    return new AcquireResult.Refused(
        new Refusal(code, OptionalInt.empty(), Optional.empty(), "no", Optional.empty()));
  }

  @Test
  void aSecondRegistrationChangesNothing() throws Exception {
    try (RawClient holder = server.connect().register().register()) {
      holder.send(WireCommand.INQUIRE, 0, 0, -1);
      assertThat(holder.result(WireCommand.INQUIRE)).isZero();
      assertThat(engine.count("register")).isEqualTo(1);
      assertThat(engine.count("unregister")).isZero();
    }
  }

  @Test
  void aProcessThatCannotBeRegisteredIsLetGo() throws Exception {
    engine.on(
        "register",
        arguments -> {
          throw new LeaseException(ErrorCode.ESRCH, "there is no such process");
        });
    try (RawClient client = server.connect().register()) {
      assertThat(client.isClosedByDaemon()).isTrue();
    }
    server.daemon().awaitLine("not registered, closed: there is no such process");
  }

  @Test
  void restrictAllDropsEverythingOnThatConnectionOnly() throws Exception {
    try (RawClient holder = server.connect().register();
        RawClient other = server.connect()) {
      holder.send(WireCommand.RESTRICT, Flags.RESTRICT_ALL, 0, -1);
      assertThat(holder.result(WireCommand.RESTRICT)).isZero();
      holder.send(WireCommand.VERSION, 0, 0, 0).send(WireCommand.RESTRICT, 0, 0, -1);
      assertThat(holder.isUnresponsive()).isTrue();
      other.send(WireCommand.INQUIRE, 0, 0, PID);
      assertThat(other.result(WireCommand.INQUIRE)).isZero();
      assertThat(engine.count("unregister")).isZero();
    }
    engine.awaitCalls("unregister", 1);
  }

  @ParameterizedTest
  @EnumSource(
      value = WireCommand.class,
      names = {"STATUS", "LOG_DUMP", "GET_LOCKSPACES"})
  void inlineCommandsCloseTheConnectionUnlessItIsRegistered(WireCommand command) throws Exception {
    try (RawClient client = server.connect()) {
      client.send(twice(header(command, 32, 0, 0)));
      assertThat(client.result(command)).isGreaterThanOrEqualTo(0);
      if (command != WireCommand.STATUS) {
        assertThat(client.isClosedByDaemon()).isTrue();
      }
    }
    try (RawClient holder = server.connect().register()) {
      if (command == WireCommand.STATUS) {
        holder.send(command, 0, 1, 0);
        Header header = Header.decode(holder.source().take(Header.SIZE), 0);
        assertThat(header.data()).isZero();
        WireState.read(holder.source().take(WireState.SIZE), holder.source());
      } else {
        holder.send(command, 0, 0, 0);
        assertThat(holder.result(command)).isGreaterThanOrEqualTo(0);
      }
      assertThat(holder.isAlive()).isTrue();
      assertThat(engine.count("unregister")).isZero();
    }
  }

  private static byte[] twice(byte[] bytes) {
    byte[] both = Arrays.copyOf(bytes, 2 * bytes.length);
    System.arraycopy(bytes, 0, both, bytes.length, bytes.length);
    return both;
  }

  @Test
  void aShutdownEndsNoRegisteredConnection() throws Exception {
    engine.on(
        "shutdown",
        arguments -> {
          throw new LeaseException(ErrorCode.EBUSY, "a lockspace is joined");
        });
    try (RawClient holder = server.connect().register();
        RawClient other = server.connect()) {
      holder.send(WireCommand.SHUTDOWN, 0, 0, 0);
      assertThat(holder.isAlive()).isTrue();
      other.send(WireCommand.SHUTDOWN, 0, 0, 0);
      assertThat(other.isClosedByDaemon()).isTrue();
      assertThat(server.daemon().ended().getCount()).isEqualTo(1);
    }
  }

  @Test
  void whoeverReadsNothingLosesItsConnectionUnlessRegistered() throws Exception {
    beImpatient();
    List<WireLockspace> many = Collections.nCopies(600, WireLockspace.named(Name.of("LS")));
    engine.on("all", arguments -> many.stream().map(one -> Scripted.lockspace("LS")).toList());
    try (RawClient idle = server.connect();
        RawClient other = server.connect()) {
      idle.send(WireCommand.GET_LOCKSPACES, 0, 0, 0);
      server.daemon().awaitLine("did not get through in time");
      assertThat(other.isAlive()).isTrue();
    }
    try (RawClient holder = server.connect().register()) {
      holder.send(WireCommand.GET_LOCKSPACES, 0, 0, 0);
      assertThat(holder.reply(WireCommand.GET_LOCKSPACES).all(WireLockspace.class)).hasSize(600);
      assertThat(holder.isAlive()).isTrue();
    }
  }

  @Test
  void aKillProgramIsForOneselfOnly() throws Exception {
    List<? extends WirePart> program =
        List.of(new WireProgram(Octets.of("/bin/x"), Octets.of("a b")));
    try (RawClient holder = server.connect().register();
        RawClient other = server.connect()) {
      holder.send(WireMessage.request(WireCommand.KILLPATH, Flags.KILLPATH_PID, 0, -1, program));
      assertThat(holder.result(WireCommand.KILLPATH)).isZero();
      other.send(WireMessage.request(WireCommand.KILLPATH, 0, 0, PID, program));
      assertThat(other.result(WireCommand.KILLPATH)).isEqualTo(-22);
      assertThat(engine.count("setKillPath")).isEqualTo(1);
    }
  }

  /** When it is needed it is too late to say so. */
  @Test
  void aKillProgramThatCannotRunIsSaidWhenItIsSet() throws Exception {
    List<? extends WirePart> program =
        List.of(new WireProgram(Octets.of("/nowhere/x"), Octets.NONE));
    try (RawClient holder = server.connect().register()) {
      holder.send(WireMessage.request(WireCommand.KILLPATH, 0, 0, -1, program));
      assertThat(holder.result(WireCommand.KILLPATH)).isZero();
      assertThat(server.daemon().awaitLine("kill program /nowhere/x")).startsWith("WARNING");
    }
  }

  @Test
  void aStoppingDaemonGivesNoHolderUp() throws Exception {
    try (RawClient holder = server.connect().register()) {
      assertThat(holder.isAlive()).isTrue();
      server.server().close();
      assertThat(holder.isClosedByDaemon()).isTrue();
      server.awaitConnections(0);
      assertThat(engine.count("unregister")).isZero();
    }
  }
}

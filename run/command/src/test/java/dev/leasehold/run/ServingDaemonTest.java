// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.run;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.leasehold.console.Failure;
import dev.leasehold.console.Terminal;
import dev.leasehold.console.disk.LeaseDirectory;
import dev.leasehold.linux.socket.SocketFile;
import dev.leasehold.linux.socket.StreamConnection;
import dev.leasehold.linux.socket.StreamListener;
import dev.leasehold.linux.socket.UnixSockets;
import dev.leasehold.ondisk.Name;
import dev.leasehold.sanlock.wire.Header;
import dev.leasehold.sanlock.wire.WireCommand;
import dev.leasehold.sanlock.wire.WireDisk;
import dev.leasehold.sanlock.wire.WireLockspace;
import dev.leasehold.sanlock.wire.WireMessage;
import dev.leasehold.sanlock.wire.WireState;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.PrintStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** When a run leaves its leases to the daemon, by what that says of the lockspace. */
class ServingDaemonTest {
  private static final int ENOSPC = -28;
  private static final int ROOM = 4096;

  private final ByteArrayOutputStream said = new ByteArrayOutputStream();
  private final UnixSockets sockets = new UnixSockets();

  @TempDir private Path directory;
  private StreamListener listener;
  private int questions;

  /** What the daemon says of its lockspace, at each question; the last answer stays. */
  private List<String> answers = List.of();

  private String path = "";

  @BeforeEach
  void listen() throws IOException {
    path = directory.resolve(LeaseDirectory.LOCKSPACE).toString();
    listener = sockets.listen(SocketFile.ownedByUs(directory.resolve("sanlock.sock")));
    Thread.ofPlatform().daemon().start(this::serve);
  }

  @AfterEach
  void close() {
    listener.close();
    sockets.close();
  }

  private void serve() {
    while (true) {
      StreamConnection client;
      try {
        client = listener.accept();
      } catch (IOException e) {
        return;
      }
      try (client) {
        byte[] request = new byte[ROOM]; // header and body come in one piece
        int _ = client.read(request, 0, request.length);
        if (!answers.isEmpty()) {
          byte[] reply = reply(Header.decode(request, 0)).encode();
          client.write(reply, 0, reply.length);
        }
      } catch (IOException e) {
        // On a busy machine it has not waited for the answer, and asks again.
      }
    }
  }

  private WireMessage reply(Header request) {
    if (request.command() != WireCommand.STATUS.number()) {
      return WireMessage.result(request, ENOSPC);
    }
    String message = answers.get(Math.min(questions, answers.size() - 1));
    questions++;
    WireLockspace space = new WireLockspace(Name.of(LeaseDirectory.LOCKSPACE), 5, 0, disk());
    return new WireMessage(
        request.reply(0),
        List.of(
            WireState.of(WireState.DAEMON, 0, 0, Name.of("kvm1"), "use_watchdog=1 monotime=1000"),
            WireState.of(WireState.LOCKSPACE, 0, 5, space.name(), message).with(space)));
  }

  private WireDisk disk() {
    return WireDisk.of(path, 0);
  }

  private static String space(String list, int renewed) {
    return "list=" + list + " io_timeout=10 host_generation=1 renewal_last_success=" + renewed;
  }

  private Optional<ServingDaemon> find(String... options) throws Exception {
    PrintStream err = new PrintStream(said, true, StandardCharsets.UTF_8);
    List<String> args = Stream.concat(Stream.of(options), Stream.of("--", "true")).toList();
    return ServingDaemon.find(
        RunOptionsTest.parse(directory.toString(), 60, args),
        Map.of("SANLOCK_RUN_DIR", directory.toString()),
        new Terminal(err, err, false));
  }

  @Test
  void oneThatHasJoinedHoldsTheLeases() throws Exception {
    answers = List.of(space("spaces", 995));
    ServingDaemon found = find().orElseThrow();
    assertThat(found.space().hostId()).isEqualTo(5);
    assertThat(found.message()).contains("(host id 5)").contains("its watchdog resets this host");
    assertThat(said.toString(StandardCharsets.UTF_8)).isEmpty();
  }

  /** The watchdog of a run that joins by itself would reset the host in a storage outage. */
  @Test
  void noOptionMakesTheRunJoinByItself() throws Exception {
    answers = List.of(space("spaces", 995));
    assertThat(find("--io-timeout", "5")).isPresent();
    assertThat(find("--host-id", "7")).isPresent();
    assertThat(find("--no-watchdog")).isPresent();
  }

  /** The user may look there, and no more. */
  @Test
  void oneThatRefusesThisProcessIsDoneWithoutAndSaid() throws Exception {
    answers = List.of(space("spaces", 995));
    PrintStream err = new PrintStream(said, true, StandardCharsets.UTF_8);
    RunOptions options = RunOptionsTest.parse(directory.toString(), 60, List.of("--", "true"));
    assertThat(find().orElseThrow().connect(options, new Terminal(err, err, false))).isEmpty();
    assertThat(said.toString(StandardCharsets.UTF_8))
        .contains("this user has read-only access there")
        .contains("joins by itself");
  }

  @Test
  void anotherDirectoryIsNotThisOne() throws Exception {
    answers = List.of(space("spaces", 995));
    path = "/elsewhere/" + LeaseDirectory.LOCKSPACE;
    assertThat(find()).isEmpty();
    assertThat(said.toString(StandardCharsets.UTF_8)).isEmpty();
  }

  @Test
  void oneThatIsJoiningIsWaitedFor() throws Exception {
    answers = List.of(space("add", 0), space("add", 0), space("add", 0), space("spaces", 999));
    assertThat(find()).isPresent();
  }

  @Test
  void oneThatIsLeavingIsNotUsed() throws Exception {
    answers = List.of(space("rem", 999));
    assertThat(find()).isEmpty();
  }

  @Test
  void withOneThatHasLostTheLockspaceNothingIsStarted() {
    answers = List.of(space("spaces", 900));
    assertThatThrownBy(this::find)
        .isInstanceOf(Failure.class)
        .hasMessageContaining("has lost the lockspace");
  }

  @Test
  void oneThatHangsUpIsDoneWithoutAndSaid() throws Exception {
    answers = List.of();
    assertThat(find()).isEmpty();
    assertThat(said.toString(StandardCharsets.UTF_8))
        .contains("cannot be found out")
        .contains("joins by itself");
  }
}

// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.status;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.cluster.fault.Problem;
import dev.leasehold.cluster.fault.Problem.Field;
import dev.leasehold.cluster.fault.ProblemKind;
import dev.leasehold.daemon.events.EventLog;
import dev.leasehold.daemon.events.Notifier;
import dev.leasehold.daemon.files.DaemonEvent;
import dev.leasehold.daemon.files.EventName;
import dev.leasehold.linux.LinuxClock;
import dev.leasehold.linux.LinuxPorts;
import dev.leasehold.linux.socket.StreamConnection;
import dev.leasehold.linux.socket.UnixSockets;
import dev.leasehold.report.Report;
import dev.leasehold.report.status.StatusSocket;
import dev.leasehold.report.status.UserCommand;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.OptionalInt;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class ReportServerTest {
  private static final Duration LIMIT = Duration.ofSeconds(30);

  @TempDir Path directory;

  private ReportServer serve(Report report, UnixSockets sockets) throws IOException {
    Path sanlock = Files.createFile(directory.resolve("sanlock.sock"));
    Files.setPosixFilePermissions(sanlock, PosixFilePermissions.fromString("rw-rw----"));
    return ReportServer.startWithReport(
            new ReportServer.Beside(
                sanlock, sockets, new LinuxPorts((_, _) -> {}).tasks(), _ -> {}),
            report)
        .orElseThrow();
  }

  private Path socket() {
    return directory.resolve("status.sock");
  }

  @Test
  void onlyRootMayRecordACommandAndEachNamedGuestGetsAnEvent() {
    EventLog events = new EventLog(new LinuxClock(), (_, _) -> {});
    String line =
        new UserCommand("alice", "leasehold home a 'b c'", List.of("a", "b c"), OptionalInt.of(1))
            .line();
    assertThat(UserCommand.parse(line.substring(0, line.length() - 1))).isEmpty();
    UserCommand command = UserCommand.parse(line).orElseThrow();

    assertThat(ReportServer.record(command, 107, events)).isEmpty();
    assertThat(events.last()).isEmpty();

    assertThat(ReportServer.record(command, 0, events)).isPresent();
    assertThat(events.last())
        .allMatch(it -> it.is(EventName.COMMAND_FAILED) && it.fact("user").equals("alice"))
        .noneMatch(DaemonEvent::notifies)
        .extracting(it -> it.fact("guest"))
        .containsExactly("b c", "a");
  }

  @Test
  void onlyRootMayRunTheNotifyCommand() {
    Optional<Notifier> notifier =
        Optional.of(
            new Notifier(
                Optional.empty(),
                Optional.of("echo secret; exit 3"),
                "kvm1",
                new LinuxClock(),
                _ -> {}));
    assertThat(ReportServer.test(notifier, 107).orElseThrow()).startsWith("only root");
    assertThat(ReportServer.test(notifier, 0)).contains("notify_command: exit code 3, secret");
    assertThat(ReportServer.test(Optional.empty(), 0).orElseThrow())
        .contains("without notify_mail and notify_command");
  }

  /** The report is much larger than the buffer of a socket. */
  @Test
  void aClientThatDoesNotReadKeepsNobodyFromTheWholeReport() throws IOException {
    Report.Builder builder = new Report.Builder("kvm1");
    for (int i = 0; i < 500; i++) {
      builder.addProblem(
          ProblemKind.GUEST_DOWN
              .problem()
              .with(Field.GUEST, "guest" + i)
              .because("x".repeat(1000)));
    }
    Report report = builder.build();
    try (UnixSockets sockets = new UnixSockets();
        ReportServer _ = serve(report, sockets);
        StreamConnection lazy = sockets.connect(socket(), LIMIT)) {
      byte[] request = StatusSocket.REPORT.getBytes(StandardCharsets.UTF_8);
      lazy.write(request, 0, request.length);
      assertThat(StatusSocket.report(directory.resolve("sanlock.sock"), LIMIT)).isEqualTo(report);
    }
  }

  @Test
  void theSocketHasThePermissionsOfTheSanlockSocketAndIsRemovedAtTheEnd() throws IOException {
    try (UnixSockets sockets = new UnixSockets();
        ReportServer _ = serve(new Report.Builder("kvm1").build(), sockets)) {
      assertThat(Files.getPosixFilePermissions(socket()))
          .isEqualTo(PosixFilePermissions.fromString("rw-rw----"));
    }
    assertThat(socket()).doesNotExist();
  }

  @Test
  void aDaemonThatCannotStartTellsCommandsWhy() throws IOException {
    Report.Builder report = new Report.Builder("kvm1");
    report.obstacle(Problem.joinFailed("the daemon cannot start", false));
    try (UnixSockets sockets = new UnixSockets();
        ReportServer _ = serve(report.build(), sockets)) {
      assertThat(
              StatusSocket.state(directory.resolve("sanlock.sock"), "/l/x")
                  .orElseThrow()
                  .problems())
          .extracting(Problem::kind)
          .containsExactly(ProblemKind.JOIN_FAILED);
    }
  }
}

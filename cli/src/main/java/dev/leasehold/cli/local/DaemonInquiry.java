// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.local;

import dev.leasehold.console.HostPorts;
import dev.leasehold.console.Printable;
import dev.leasehold.console.TimedFileAccess;
import dev.leasehold.console.disk.LeaseDirectory;
import dev.leasehold.daemon.files.NotedHolders;
import dev.leasehold.report.hostdaemon.DaemonAnswer;
import dev.leasehold.report.hostdaemon.DaemonReport;
import dev.leasehold.report.hostdaemon.DaemonSocket;
import dev.leasehold.report.hostdaemon.DaemonSpace;
import dev.leasehold.report.status.StatusSocket;
import dev.leasehold.sanlock.client.ClientTimeouts;
import dev.leasehold.sanlock.client.SanlockClient;
import dev.leasehold.sanlock.wire.WireCommand;
import dev.leasehold.sanlock.wire.WireMessage;
import java.io.IOException;
import java.net.ConnectException;
import java.net.SocketTimeoutException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Optional;

/** Asks this host's daemon for its state, with a short timeout in case that daemon hangs. */
public final class DaemonInquiry {
  private DaemonInquiry() {}

  /** Asks the daemon about itself, and about the lockspace of a directory. */
  public static DaemonAnswer ask(LeaseDirectory directory) {
    return ask(directory, System.getenv());
  }

  /** Like {@link #ask(LeaseDirectory)}, with the variables that say where the daemon listens. */
  public static DaemonAnswer ask(LeaseDirectory directory, Map<String, String> environment) {
    Path socket = DaemonSocket.of(environment);
    // Not exists(), which is also false if the socket is hidden from this user.
    if (!Files.notExists(socket) && !Files.isWritable(socket)) {
      return new DaemonAnswer.NoAnswer(socket, true, "this user may not ask it");
    }
    try {
      Optional<DaemonAnswer> answer = askIfListening(socket, directory);
      if (answer.isPresent()) {
        return answer.get();
      }
      // If systemd listens at the sanlock socket, this request has it start the daemon.
      boolean hasSanlockSocket = answersAt(socket);
      return askIfListening(socket, directory)
          .orElseGet(() -> withoutStatusSocket(socket, hasSanlockSocket));
    } catch (SocketTimeoutException e) {
      String why = "no answer within " + StatusSocket.LIMIT.toSeconds() + " s";
      return new DaemonAnswer.NoAnswer(socket, false, why);
    } catch (IOException e) {
      String why = Printable.line(String.valueOf(e.getMessage()));
      return new DaemonAnswer.NoAnswer(socket, false, why);
    }
  }

  private static Optional<DaemonAnswer> askIfListening(Path socket, LeaseDirectory directory)
      throws IOException {
    try {
      Optional<DaemonReport> state = StatusSocket.state(socket, directory.lockspacePath());
      Optional<String> other = state.isPresent() ? otherPath(state.get()) : Optional.empty();
      if (other.isPresent()) {
        state = StatusSocket.state(socket, other.get());
      }
      return Optional.of(
          state.isPresent()
              ? new DaemonAnswer.Answered(socket, state.get())
              : new DaemonAnswer.OtherVersion(socket));
    } catch (ConnectException | NoSuchFileException e) {
      return Optional.empty();
    }
  }

  /** Returns the daemon's path of the queried lockspace, if the command has another path for it. */
  private static Optional<String> otherPath(DaemonReport state) throws IOException {
    String asked = state.askedPath();
    for (DaemonSpace space : state.lockspaces()) {
      if (space.name().equals(LeaseDirectory.LOCKSPACE) && !space.path().equals(asked)) {
        Optional<Boolean> isSame =
            TimedFileAccess.call(() -> Optional.of(space.isAt(asked)), Optional.empty());
        if (isSame.orElseThrow(() -> new IOException("the storage does not answer"))) {
          return Optional.of(space.path());
        }
      }
    }
    return Optional.empty();
  }

  private static boolean answersAt(Path sanlockSocket) throws IOException {
    try {
      DaemonSocket.requireDaemon(sanlockSocket, StatusSocket.LIMIT);
      WireMessage _ =
          SanlockClient.at(sanlockSocket)
              .with(ClientTimeouts.all(StatusSocket.LIMIT))
              .exchange(WireCommand.VERSION, 0, 0, 0, List.of());
      return true;
    } catch (ConnectException | NoSuchFileException e) {
      return false;
    }
  }

  private static DaemonAnswer withoutStatusSocket(Path socket, boolean hasSanlockSocket) {
    if (NotedHolders.read(socket, HostPorts.processes())
        .filter(NotedHolders::running)
        .isPresent()) {
      return new DaemonAnswer.NoAnswer(
          socket, false, "it has no socket, as during its start, or with sanlock_socket = \"\"");
    }
    return hasSanlockSocket ? new DaemonAnswer.Sanlock(socket) : new DaemonAnswer.Absent(socket);
  }

  /**
   * Whether this host's daemon keeps its leases in this directory; also true if the daemon does not
   * answer.
   */
  public static boolean uses(LeaseDirectory directory) {
    DaemonAnswer answer = ask(directory);
    return !answer.isComplete()
        || answer.reportIfAnswered().filter(DaemonReport::usesAskedStore).isPresent();
  }
}

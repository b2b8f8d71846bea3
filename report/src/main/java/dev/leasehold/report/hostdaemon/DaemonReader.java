// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.report.hostdaemon;

import dev.leasehold.console.HostPorts;
import dev.leasehold.console.Printable;
import dev.leasehold.console.disk.LeaseDirectory;
import dev.leasehold.ondisk.Geometry;
import dev.leasehold.ondisk.Name;
import dev.leasehold.sanlock.client.ClientTimeouts;
import dev.leasehold.sanlock.client.SanlockClient;
import dev.leasehold.sanlock.client.SanlockException;
import dev.leasehold.sanlock.wire.WireState;
import java.io.IOException;
import java.net.ConnectException;
import java.net.SocketTimeoutException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;

/**
 * Asks a daemon, Leasehold's or sanlock's, for its STATUS (docs/spec/wire.md 4.21). This is only
 * for programs that take leases at the sanlock socket: {@code leasehold run} and the library, which
 * have no JSON, and a cleanup beside sanlock's daemon.
 */
public final class DaemonReader {
  /**
   * The limit for one request. A healthy daemon answers within milliseconds, whatever its storage
   * does, but on an overloaded host both it and this command are slower.
   */
  private static final Duration LIMIT = Duration.ofSeconds(3);

  /**
   * The limit for a whole query. It exceeds the sum of its requests' limits, because a daemon that
   * answers each request of an overloaded host must not be reported as hanging.
   */
  private static final Duration TOTAL_TIMEOUT = Duration.ofSeconds(20);

  private final Path socket;
  private final SanlockClient client;

  /** Creates a reader for the daemon at a socket. */
  public DaemonReader(Path socket) {
    this.socket = socket;
    this.client = SanlockClient.at(socket).with(ClientTimeouts.all(LIMIT));
  }

  /**
   * Queries the daemon about itself and about the lockspace of a directory. It waits at most three
   * seconds for each answer and 20 in all, and returns at once if no daemon listens.
   */
  public static DaemonAnswer ask(LeaseDirectory directory, Map<String, String> environment) {
    Path socket = DaemonSocket.of(environment);
    if (Files.notExists(
        socket)) { // not !exists(), which is also true if the socket is hidden from this user
      return new DaemonAnswer.Absent(socket);
    }
    if (!Files.isWritable(socket)) {
      return new DaemonAnswer.NoAnswer(socket, true, "this user may not ask it");
    }
    FutureTask<DaemonAnswer> answer = new FutureTask<>(() -> asked(socket, directory));
    Thread.ofPlatform().daemon().start(answer);
    try {
      return answer.get(TOTAL_TIMEOUT.toMillis(), TimeUnit.MILLISECONDS);
    } catch (TimeoutException e) {
      return late(socket, TOTAL_TIMEOUT);
    } catch (ExecutionException | InterruptedException e) {
      return new DaemonAnswer.NoAnswer(socket, false, "its answer is invalid");
    }
  }

  private static DaemonAnswer asked(Path socket, LeaseDirectory directory) {
    try {
      return new DaemonAnswer.Answered(socket, new DaemonReader(socket).read(directory));
    } catch (ConnectException | NoSuchFileException e) {
      return new DaemonAnswer.Absent(socket); // the socket of a daemon that has exited
    } catch (SocketTimeoutException e) {
      return late(socket, LIMIT);
    } catch (IOException | SanlockException e) {
      return new DaemonAnswer.NoAnswer(
          socket, false, Printable.line(String.valueOf(e.getMessage())));
    }
  }

  private static DaemonAnswer late(Path socket, Duration limit) {
    return new DaemonAnswer.NoAnswer(socket, false, "no answer within " + limit.toSeconds() + " s");
  }

  /** Reads the state of the daemon, and of its lockspace in this directory. */
  public DaemonReport read(LeaseDirectory directory) throws IOException, SanlockException {
    DaemonSocket.requireDaemon(socket, LIMIT);
    List<WireState> status = client.status(0);
    long bootNanos = HostPorts.clock().bootNanos();
    StatusReplyParser parser = new StatusReplyParser(status);
    Optional<WireState> here =
        of(directory, parser).filter(one -> !one.property("list").equals("add"));
    Name name = Name.of(LeaseDirectory.LOCKSPACE);
    return new DaemonReport(
        parser.hostName(),
        parser.watchdog(),
        parser.lockspaces().stream().map(parser::space).toList(),
        here.map(parser::space),
        Map.of(),
        here.isPresent() ? parser.held(name) : List.of(),
        /* resumed= */ "",
        directory.lockspacePath(),
        Optional.empty(),
        bootNanos);
  }

  /**
   * Reads only the lockspace in this directory, in any state. This is faster than {@link #read}.
   */
  public Optional<DaemonSpace> space(LeaseDirectory directory)
      throws IOException, SanlockException {
    DaemonSocket.requireDaemon(socket, LIMIT);
    StatusReplyParser parser = withoutResources();
    return of(directory, parser).map(parser::space);
  }

  /**
   * Returns the sector and alignment sizes of the lockspace in this directory, if the daemon has
   * that lockspace.
   */
  public Optional<Geometry> geometry(LeaseDirectory directory)
      throws IOException, SanlockException {
    return of(directory, withoutResources()).flatMap(StatusReplyParser::geometry);
  }

  /**
   * Returns the highest host id that the daemon has seen in the lease store; 0 if it has seen none.
   */
  public int highestHostId() throws IOException {
    try {
      return client.hostStatus(Name.of(LeaseDirectory.LOCKSPACE)).keySet().stream()
          .max(Integer::compare)
          .orElse(0);
    } catch (SanlockException e) {
      return 0; // The daemon has yet to read the lockspace, or has left it.
    }
  }

  /** Reads the status without the resources, of which there may be many. */
  private StatusReplyParser withoutResources() throws IOException, SanlockException {
    return new StatusReplyParser(client.status(WireState.LOCKSPACE));
  }

  private static Optional<WireState> of(LeaseDirectory directory, StatusReplyParser parser) {
    return parser.lockspaces().stream()
        .filter(one -> one.name().sameName(Name.of(LeaseDirectory.LOCKSPACE)))
        .filter(one -> parser.space(one).isAt(directory.lockspacePath()))
        .findFirst();
  }
}

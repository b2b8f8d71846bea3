// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.status;

import dev.leasehold.console.FailureMessages;
import dev.leasehold.console.HolderNames;
import dev.leasehold.daemon.events.EventLog;
import dev.leasehold.daemon.events.Notifier;
import dev.leasehold.daemon.files.EventName;
import dev.leasehold.engine.port.Tasks;
import dev.leasehold.linux.Account;
import dev.leasehold.linux.RateLimiter;
import dev.leasehold.linux.Threads;
import dev.leasehold.linux.socket.RebindingListener;
import dev.leasehold.linux.socket.SocketFile;
import dev.leasehold.linux.socket.StreamConnection;
import dev.leasehold.linux.socket.StreamListener;
import dev.leasehold.linux.socket.UnixSockets;
import dev.leasehold.report.Report;
import dev.leasehold.report.hostdaemon.DaemonReport;
import dev.leasehold.report.hostdaemon.DaemonWatchdog;
import dev.leasehold.report.json.Json;
import dev.leasehold.report.status.ReportMaker;
import dev.leasehold.report.status.StatusSocket;
import dev.leasehold.report.status.UserCommand;
import dev.leasehold.report.verdict.DaemonStanding;
import dev.leasehold.report.verdict.StopOutcomes;
import java.io.IOException;
import java.nio.channels.ClosedChannelException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.function.Supplier;

/**
 * Serves the daemon's one JSON socket ({@link StatusSocket}, docs/reference/report.md). A client
 * sends one line, receives one line of JSON, and then sees the end of the stream.
 *
 * <p>Each client is served on a platform thread of its own and for a limited time. A client that
 * does not read therefore delays neither renewals nor other clients.
 */
public final class ReportServer implements AutoCloseable {
  /** The most clients that are served at once. Further clients wait in the backlog. */
  private static final int MAX_CLIENTS = 32;

  /**
   * The most clients for which the store is read at once. Their answers can be many times as large
   * as a report.
   */
  private static final int MAX_COMMANDS = 8;

  /** The most bytes of a question, which has one path and the leases of one guest. */
  private static final int MAX_REQUEST_BYTES = 16 * 1024;

  private static final int CLIENTS_PER_SECOND = 100;
  private static final int BACKLOG = 128;
  private static final int PERMISSION_BITS = 0777;
  private static final Duration WRITE_LIMIT = Duration.ofSeconds(5);
  private static final long RETRY_MILLIS = 100;

  /**
   * If a thread makes no progress on an answer for this long, its client gets no more keep-alives,
   * and times out.
   */
  private static final Duration MAX_WORK = Duration.ofSeconds(20);

  private final Path path;
  private final StreamListener listener;
  private final RequestHandler answerer;
  private final Semaphore clients = new Semaphore(MAX_CLIENTS);
  private final Semaphore commands = new Semaphore(MAX_COMMANDS, /* fair= */ true);
  private final RateLimiter pace = new RateLimiter(CLIENTS_PER_SECOND);

  @FunctionalInterface
  private interface RequestHandler {
    /** Returns the supplier of the answer to a request; empty if the client gets no answer. */
    Optional<Supplier<?>> answer(String request, int uid, ReportMaker.Client client)
        throws IOException;
  }

  private ReportServer(Path path, StreamListener listener, RequestHandler answerer) {
    this.path = path;
    this.listener = listener;
    this.answerer = answerer;
  }

  /**
   * The sanlock socket, beside which a server listens with the same owner, group and mode.
   *
   * @param warning takes lines for the log
   */
  public record Beside(Path socket, UnixSockets sockets, Tasks tasks, Consumer<String> warning) {}

  /**
   * Begins to serve.
   *
   * @return empty if the socket cannot be made. Guests need their leases more than the report, so
   *     that does not keep the daemon from starting
   */
  public static Optional<ReportServer> start(
      Beside sanlock, StatusProvider status, Optional<Notifier> notifier) {
    return listen(
        sanlock, (request, uid, client) -> answer(request, uid, client, status, notifier));
  }

  /** Like {@link #start}, for a daemon that cannot start, and so has only an unchanging report. */
  public static Optional<ReportServer> startWithReport(Beside sanlock, Report report) {
    return listen(
        sanlock,
        (request, _, _) ->
            fromMemory(request, () -> report, path -> stateWithoutEngine(report, path)));
  }

  private static DaemonReport stateWithoutEngine(Report report, String path) {
    DaemonWatchdog idle =
        new DaemonWatchdog(
            Optional.empty(),
            /* protects= */ true,
            Optional.of(0L),
            0,
            DaemonWatchdog.DEFAULT_FIRE_TIMEOUT,
            Optional.empty());
    DaemonReport facts = DaemonReport.of(report.host().name(), idle, List.of(), "", path, report);
    StopOutcomes none = new StopOutcomes(_ -> false, _ -> false);
    DaemonStanding standing =
        DaemonStanding.of(facts, /* slow= */ false, path, _ -> new HolderNames(), List.of(), none);
    return facts.with(standing.problems(Instant.now()), Map.of(), List.of(), 0);
  }

  /** Answers the requests for the report and for the daemon's state; empty for any other. */
  private static Optional<Supplier<?>> fromMemory(
      String request, Supplier<Report> report, Function<String, DaemonReport> state) {
    if (request.startsWith(StatusSocket.STATE) && request.endsWith("\n")) {
      String path = request.substring(StatusSocket.STATE.length(), request.length() - 1);
      return Optional.of(() -> state.apply(path));
    }
    return request.equals(StatusSocket.REPORT) ? Optional.of(report) : Optional.empty();
  }

  private static Optional<Supplier<?>> answer(
      String request,
      int uid,
      ReportMaker.Client client,
      StatusProvider status,
      Optional<Notifier> notifier)
      throws IOException {
    if (request.equals(StatusSocket.TEST_NOTIFICATION)) {
      Optional<String> failure = test(notifier, uid);
      return Optional.of(() -> new StatusSocket.TestOutcome(failure));
    }
    Optional<UserCommand> command = UserCommand.parse(request);
    if (command.isPresent()) {
      return record(command.get(), uid, status.daemon().context().events());
    }
    if (request.equals(StatusSocket.RENEWALS)) {
      return Optional.of(status::renewalRecords);
    }
    if (isPage(request)) {
      return Optional.of(status.pageForUser(uid, request.equals(StatusSocket.PAGE)));
    }
    Optional<StatusSocket.Question> question = StatusSocket.Question.parse(request);
    return question.isPresent()
        ? status.answer(question.get(), client).map(it -> () -> it)
        : fromMemory(request, status.daemon().context().report(), status.daemon()::stateFor);
  }

  private static boolean isPage(String request) {
    return request.equals(StatusSocket.PAGE) || request.equals(StatusSocket.HIDDEN_PAGE);
  }

  /** Records a command. Any user but root could forge the history, and gets no answer. */
  static Optional<Supplier<?>> record(UserCommand command, int uid, EventLog events) {
    if (uid != Account.ROOT.uid()) {
      return Optional.empty();
    }
    EventName name =
        command.exitCode().isEmpty() ? EventName.COMMAND_RUN : EventName.COMMAND_FAILED;
    Map<String, Object> facts = new LinkedHashMap<>();
    facts.put("user", command.user());
    facts.put("command", command.typed());
    command.exitCode().ifPresent(code -> facts.put("exit_code", code));
    if (command.guests().isEmpty()) {
      events.ofCluster(name, facts, command.message());
    }
    for (String guest : command.guests()) {
      facts.put("guest", guest);
      events.ofCluster(name, facts, command.message());
    }
    return Optional.of(() -> true);
  }

  /** Sends a test notification for a user, and returns why that has failed. */
  static Optional<String> test(Optional<Notifier> notifier, int uid) {
    if (uid != Account.ROOT.uid()) {
      return Optional.of("only root may send a test notification");
    }
    return notifier.isEmpty()
        ? Optional.of("the daemon was started without notify_mail and notify_command")
        : notifier.get().test();
  }

  private static Optional<ReportServer> listen(Beside sanlock, RequestHandler answerer) {
    Path path = StatusSocket.beside(sanlock.socket());
    UnixSockets sockets = sanlock.sockets();
    Consumer<String> warning = sanlock.warning();
    try {
      SocketFile file =
          new SocketFile(
              path,
              attribute(sanlock.socket(), "mode") & PERMISSION_BITS,
              OptionalInt.of(attribute(sanlock.socket(), "uid")),
              OptionalInt.of(attribute(sanlock.socket(), "gid")),
              BACKLOG);
      StreamListener listener =
          new RebindingListener(sockets.listen(file), file, sockets, sanlock.tasks(), warning);
      ReportServer server = new ReportServer(path, listener, answerer);
      Threads.start("leasehold-report", server::acceptClients);
      return Optional.of(server);
    } catch (IOException e) {
      warning.accept(
          "commands such as \"leasehold status\" cannot ask this daemon, because "
              + path
              + " cannot be created: "
              + FailureMessages.describe(e));
      return Optional.empty();
    }
  }

  private static int attribute(Path file, String name) throws IOException {
    return (int) Files.getAttribute(file, "unix:" + name);
  }

  private void acceptClients() {
    while (true) {
      pace.await();
      clients.acquireUninterruptibly();
      try {
        StreamConnection client = listener.accept();
        Threads.start("leasehold-report-client", () -> serve(client));
      } catch (ClosedChannelException e) {
        return;
      } catch (IOException e) {
        clients.release();
        Threads.sleep(RETRY_MILLIS); // The process may be out of descriptors for a moment.
      }
    }
  }

  private void serve(StreamConnection client) {
    try (client) {
      byte[] bytes = new byte[MAX_REQUEST_BYTES];
      // A client sends its request with one write, so it cannot hold its thread for long.
      int length = Math.max(0, client.read(bytes, 0, bytes.length, WRITE_LIMIT));
      String request = new String(bytes, 0, length, StandardCharsets.UTF_8);
      if (isPage(request) || StatusSocket.Question.parse(request).isPresent()) {
        replyInTurn(request, client);
      } else {
        reply(request, client);
      }
    } catch (IOException e) {
      // The client has gone or does not read. It can tell an incomplete report by its syntax.
    } finally {
      clients.release();
    }
  }

  /** Replies as one of {@link #MAX_COMMANDS}. */
  private void replyInTurn(String request, StreamConnection client) throws IOException {
    try (KeepAlive keepAlive = new KeepAlive(client, MAX_WORK)) {
      while (!commands.tryAcquire(1, TimeUnit.SECONDS)) {
        keepAlive.keepWaiting();
      }
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      return;
    }
    try {
      reply(request, client);
    } finally {
      commands.release();
    }
  }

  private void reply(String request, StreamConnection client) throws IOException {
    Optional<byte[]> answer;
    try (KeepAlive keepAlive = new KeepAlive(client, MAX_WORK)) {
      answer = answerer.answer(request, client.peer().uid(), keepAlive).map(this::encoded);
    }
    if (answer.isPresent()) {
      client.write(answer.get(), 0, answer.get().length, WRITE_LIMIT);
    }
  }

  /** Builds one report at a time, because a large one needs many times its size in heap. */
  private synchronized byte[] encoded(Supplier<?> report) {
    String line = Json.line(report.get()) + "\n";
    return line.getBytes(StandardCharsets.UTF_8);
  }

  /** Stops listening, and removes the socket's file. */
  @Override
  public void close() {
    listener.close();
    try {
      Files.deleteIfExists(path);
    } catch (IOException e) {
      // The next daemon replaces the file.
    }
  }
}

// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.report.status;

import dev.leasehold.engine.RenewalRecord;
import dev.leasehold.linux.socket.StreamConnection;
import dev.leasehold.linux.socket.UnixSockets;
import dev.leasehold.report.Report;
import dev.leasehold.report.hostdaemon.DaemonReport;
import dev.leasehold.report.hostdaemon.DaemonSocket;
import dev.leasehold.report.json.Json;
import dev.leasehold.report.json.ReportJson;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.stream.Stream;

/**
 * The client's side of the one socket at which commands, scripts and Cockpit ask the daemon
 * (docs/decisions/0134-one-socket.md). The client sends one line. The daemon sends spaces while it
 * works, and then one line of JSON, or nothing if it has no answer to that line.
 */
public final class StatusSocket {
  /** The socket's file name, which is no longer than "sanlock.sock", and so fits beside it. */
  private static final String NAME = "status.sock";

  /** Separates the fields of a question. No path and no name can contain this character. */
  private static final String SEPARATOR = "\0";

  /**
   * Changes whenever the records of the {@link StatusDocument} do. A daemon of another format
   * answers nothing, and the command then says that it needs a restart.
   */
  private static final String FORMAT = "10";

  /** The line with which scripts and commands ask for the {@link Report}. */
  public static final String REPORT = "report\n";

  /** The line that asks for the last renewals in the lease store, the oldest first. */
  public static final String RENEWALS = "renewals\n";

  /** Begins the line that asks for a {@link DaemonReport}. The path of a lockspace follows. */
  public static final String STATE = "state" + SEPARATOR + FORMAT + SEPARATOR;

  /** The line with which root asks for a test notification, instead of a {@link Question}. */
  public static final String TEST_NOTIFICATION = "test-notify\n";

  /** The line with which the page in Cockpit asks for what it shows. */
  public static final String PAGE = "page\n";

  /** Like {@link #PAGE}, from a hidden page, for which the daemon reads no lease. */
  public static final String HIDDEN_PAGE = "hidden-page\n";

  /**
   * For how long a daemon may send nothing. A healthy daemon sends a space twice a second until it
   * has the answer, whatever its storage does, but on an overloaded host both it and this command
   * are slower.
   */
  public static final Duration LIMIT = Duration.ofSeconds(3);

  /** This exceeds the time for two notifications, each by mail and by command. */
  private static final Duration TEST_LIMIT = Duration.ofMinutes(5);

  private static final int CHUNK = 64 * 1024;

  private StatusSocket() {}

  /** Reads the daemon's report, for which the daemon accesses no storage. */
  public static Report report(Path sanlockSocket, Duration limit) throws IOException {
    return ReportJson.parse(requireAnswer(exchange(sanlockSocket, REPORT, limit)));
  }

  /** Reads the last renewals in the lease store, the oldest first. */
  public static List<RenewalRecord> renewals(Path sanlockSocket) throws IOException {
    String answer = requireAnswer(exchange(sanlockSocket, RENEWALS, LIMIT));
    return List.of(Json.parse(answer, RenewalRecord[].class));
  }

  /**
   * Reads the daemon's state with regard to a lockspace. The daemon accesses no storage for it.
   *
   * @return empty if the daemon has another format, or has ended before its answer
   */
  public static Optional<DaemonReport> state(Path sanlockSocket, String lockspacePath)
      throws IOException {
    String answer = exchange(sanlockSocket, STATE + lockspacePath + "\n", LIMIT);
    return answer.isBlank()
        ? Optional.empty()
        : Optional.of(Json.parse(answer, DaemonReport.class));
  }

  private static String requireAnswer(String answer) throws IOException {
    if (answer.isBlank()) {
      throw new IOException("it has ended, or has an older version");
    }
    return answer;
  }

  /**
   * The answer to {@link #TEST_NOTIFICATION}.
   *
   * @param failure why no notification was sent; empty if one was
   */
  public record TestOutcome(Optional<String> failure) {}

  /** Has the daemon send a test notification, and waits for the outcome. */
  public static TestOutcome testNotification(Path sanlockSocket) throws IOException {
    String answer = requireAnswer(exchange(sanlockSocket, TEST_NOTIFICATION, TEST_LIMIT));
    return Json.parse(answer, TestOutcome.class);
  }

  /**
   * Has the daemon record a command as an event.
   *
   * @throws IOException if the daemon has not confirmed that. It does so only for root
   */
  public static void record(Path sanlockSocket, UserCommand command) throws IOException {
    String _ = requireAnswer(exchange(sanlockSocket, command.line(), LIMIT));
  }

  /**
   * What a command asks of the daemon.
   *
   * @param store the path of the store that the command is about
   */
  public record Question(String store, Detail detail, LeaseQuery query) {
    /** Returns the line that the command sends. */
    public String line() {
      String leases = String.join(" ", query.leases());
      String guest = query.guest().orElse("");
      return String.join(SEPARATOR, detail.name(), store, leases, guest, FORMAT, "\n");
    }

    /** Parses a {@link #line}; empty if the text is no whole question. */
    public static Optional<Question> parse(String line) {
      String[] fields = line.split(SEPARATOR, -1);
      if (fields.length != 6 || !fields[4].equals(FORMAT) || !fields[5].equals("\n")) {
        return Optional.empty();
      }
      LeaseQuery query =
          new LeaseQuery(
              Stream.of(fields[2].split(" ", -1)).filter(name -> !name.isEmpty()).toList(),
              Optional.of(fields[3]).filter(name -> !name.isEmpty()));
      return Stream.of(Detail.values())
          .filter(detail -> detail.name().equals(fields[0]))
          .map(detail -> new Question(fields[1], detail, query))
          .findFirst();
    }
  }

  /** Returns the path of the status socket of the daemon that has this sanlock socket. */
  public static Path beside(Path sanlockSocket) {
    return sanlockSocket.resolveSibling(NAME);
  }

  /**
   * Asks the daemon about a store.
   *
   * @return empty if the daemon does not use that store, or gives no answer that this command can
   *     read
   */
  public static Optional<StatusDocument> ask(Path sanlockSocket, Question question) {
    try {
      String answer = requireAnswer(exchange(sanlockSocket, question.line(), LIMIT));
      return Optional.of(Json.parse(answer, StatusDocument.class));
    } catch (IOException e) {
      return Optional.empty();
    }
  }

  /**
   * Sends a question to the daemon, and returns all that the daemon answers.
   *
   * @param limit for the connection, and for each read
   * @throws IOException also if the listener is no daemon
   */
  private static String exchange(Path sanlockSocket, String question, Duration limit)
      throws IOException {
    try (UnixSockets sockets = new UnixSockets();
        StreamConnection connection = sockets.connect(beside(sanlockSocket), limit)) {
      DaemonSocket.requireDaemonUser(connection.peer().uid());
      byte[] asked = question.getBytes(StandardCharsets.UTF_8);
      connection.write(asked, 0, asked.length, limit);
      ByteArrayOutputStream all = new ByteArrayOutputStream();
      byte[] chunk = new byte[CHUNK];
      int count = connection.read(chunk, 0, CHUNK, limit);
      while (count != StreamConnection.END) {
        all.write(chunk, 0, count);
        count = connection.read(chunk, 0, CHUNK, limit);
      }
      return all.toString(StandardCharsets.UTF_8);
    }
  }
}

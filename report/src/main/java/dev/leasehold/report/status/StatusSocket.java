// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.report.status;

import dev.leasehold.report.hostdaemon.ReportSocket;
import dev.leasehold.report.json.Json;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Optional;
import java.util.stream.Stream;

/**
 * The client's side of the socket at which a daemon serves its {@link StatusDocument}. The client
 * sends one line with a {@link Detail}, the path of a store, and a {@link LeaseQuery}. The daemon
 * sends spaces while it reads the storage, and then one line of JSON, or nothing if it does not use
 * that store.
 */
public final class StatusSocket {
  /** The socket's file name, which is no longer than "sanlock.sock", and so fits beside it. */
  private static final String NAME = "status.sock";

  /** Separates the fields of a question. No path and no name can contain this character. */
  private static final String SEPARATOR = "\0";

  /**
   * Changes whenever the records of the {@link StatusDocument} do. A daemon of another format
   * answers nothing, and the command then makes the report itself.
   */
  private static final String FORMAT = "7";

  /** The line with which root asks for a test notification, instead of a {@link Question}. */
  public static final String TEST_NOTIFICATION = "test-notify\n";

  /** The line with which the page in Cockpit asks for what it shows. */
  public static final String PAGE = "page\n";

  /** Like {@link #PAGE}, from a hidden page, for which the daemon reads no lease. */
  public static final String HIDDEN_PAGE = "hidden-page\n";

  /** This exceeds the time for two runs of {@code notify_command}. */
  private static final Duration TEST_LIMIT = Duration.ofMinutes(3);

  private StatusSocket() {}

  /**
   * The answer to {@link #TEST_NOTIFICATION}.
   *
   * @param failure why no notification was sent; empty if one was
   */
  public record TestOutcome(Optional<String> failure) {}

  /** Has the daemon run its {@code notify_command}, and waits for the outcome. */
  public static TestOutcome testNotification(Path sanlockSocket) throws IOException {
    String answer = ReportSocket.exchange(beside(sanlockSocket), TEST_NOTIFICATION, TEST_LIMIT);
    if (answer.isBlank()) {
      throw new IOException("it has ended, or has an older version");
    }
    return Json.parse(answer, TestOutcome.class);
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
   * @param limit for how long the daemon may send nothing at all
   * @return empty if no daemon gives an answer that this command can read. That is the case if the
   *     daemon is sanlock's, has another format, does not use that store, is busy or hangs, or if
   *     this user may not ask it. The caller then learns more at the sanlock socket
   */
  public static Optional<StatusDocument> ask(
      Path sanlockSocket, Question question, Duration limit) {
    Path socket = beside(sanlockSocket);
    if (!Files.isWritable(socket)) {
      return Optional.empty();
    }
    try {
      String answer = ReportSocket.exchange(socket, question.line(), limit);
      return answer.isBlank()
          ? Optional.empty()
          : Optional.of(Json.parse(answer, StatusDocument.class));

    } catch (IOException e) {
      return Optional.empty();
    }
  }
}

// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon;

import dev.leasehold.console.hostdaemon.ReportSocket;
import dev.leasehold.console.json.JsonWriter;
import dev.leasehold.console.report.Report;
import dev.leasehold.console.report.ReportJson;
import dev.leasehold.engine.port.Tasks;
import dev.leasehold.linux.Pace;
import dev.leasehold.linux.Threads;
import dev.leasehold.linux.socket.SocketFile;
import dev.leasehold.linux.socket.StreamConnection;
import dev.leasehold.linux.socket.StreamListener;
import dev.leasehold.linux.socket.UnixSockets;
import java.io.IOException;
import java.nio.channels.ClosedChannelException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.concurrent.Semaphore;
import java.util.function.Consumer;
import java.util.function.Supplier;

/**
 * Serves the daemon's {@link Report} at a Unix socket (docs/reference/report.md). A client
 * connects, receives the report as one line of JSON, and then sees the end of the stream. No input
 * is read.
 *
 * <p>Each client is served on a platform thread of its own and for a limited time. A client that
 * does not read therefore delays neither renewals nor other clients.
 */
final class ReportServer implements AutoCloseable {
  /** The most clients that are served at once. Further clients wait in the backlog. */
  private static final int MAX_CLIENTS = 32;

  private static final int CLIENTS_PER_SECOND = 100;
  private static final int BACKLOG = 128;
  private static final int PERMISSION_BITS = 0777;
  private static final Duration WRITE_LIMIT = Duration.ofSeconds(5);
  private static final long RETRY_MILLIS = 100;

  private final Path path;
  private final StreamListener listener;
  private final Supplier<Report> reports;
  private final Semaphore clients = new Semaphore(MAX_CLIENTS);
  private final Pace pace = new Pace(CLIENTS_PER_SECOND);

  private ReportServer(Path path, StreamListener listener, Supplier<Report> reports) {
    this.path = path;
    this.listener = listener;
    this.reports = reports;
  }

  /**
   * Begins to serve beside the sanlock socket, with the owner, group and mode of that socket.
   *
   * @param warning takes lines for the log
   * @return empty if the socket cannot be made. Guests need their leases more than the report, so
   *     that does not keep the daemon from starting
   */
  static Optional<ReportServer> start(
      Path sanlockSocket,
      Supplier<Report> reports,
      UnixSockets sockets,
      Tasks tasks,
      Consumer<String> warning) {
    Path path = ReportSocket.beside(sanlockSocket);
    try {
      SocketFile file =
          new SocketFile(
              path,
              attribute(sanlockSocket, "mode") & PERMISSION_BITS,
              OptionalInt.of(attribute(sanlockSocket, "uid")),
              OptionalInt.of(attribute(sanlockSocket, "gid")),
              BACKLOG);
      StreamListener listener =
          new LastingListener(sockets.listen(file), file, sockets, tasks, warning);
      ReportServer server = new ReportServer(path, listener, reports);
      Threads.start("leasehold-report", server::acceptClients);
      return Optional.of(server);
    } catch (IOException e) {
      warning.accept(
          "\"leasehold status\" cannot show problems, because the report socket cannot be created: "
              + WhyNot.words(e));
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
      byte[] bytes = encodedReport();
      client.write(bytes, 0, bytes.length, WRITE_LIMIT);
    } catch (IOException e) {
      // The client has gone or does not read. It can tell an incomplete report by its syntax.
    } finally {
      clients.release();
    }
  }

  /** Builds one report at a time, because a large one needs many times its size in heap. */
  private synchronized byte[] encodedReport() {
    String line = JsonWriter.line(ReportJson.encode(reports.get())) + "\n";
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

// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.report.hostdaemon;

import dev.leasehold.cluster.fault.Problem.Field;
import dev.leasehold.cluster.fault.ProblemKind;
import dev.leasehold.linux.socket.StreamConnection;
import dev.leasehold.linux.socket.UnixSockets;
import dev.leasehold.report.Report;
import dev.leasehold.report.json.ReportJson;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.Duration;

/** The client's side of the socket at which a daemon serves its {@link Report}. */
public final class ReportSocket {
  /**
   * The socket's file name. The length of a socket's path is limited, so this name must not be
   * longer than "sanlock.sock": it then fits in every directory in which that socket fits.
   */
  private static final String NAME = "report.sock";

  private static final int CHUNK = 64 * 1024;

  private ReportSocket() {}

  /** Returns the path of the report socket of the daemon that has this sanlock socket. */
  public static Path beside(Path sanlockSocket) {
    return sanlockSocket.resolveSibling(NAME);
  }

  /**
   * Reads the report. If that fails, the result has the one problem {@link
   * ProblemKind#REPORT_UNAVAILABLE}, so that nobody takes the host for healthy.
   *
   * @param limit for the connection, and for each read
   */
  public static Report read(Path socket, Duration limit) {
    try {
      return ReportJson.parse(exchange(socket, "", limit));
    } catch (IOException e) {
      Report.Builder report = new Report.Builder("");
      report.addProblem(
          ProblemKind.REPORT_UNAVAILABLE
              .problem()
              .with(Field.FILE, socket)
              .because(String.valueOf(e.getMessage())));
      return report.build();
    }
  }

  /**
   * Sends a question to a socket of the daemon, and returns all that the daemon answers.
   *
   * @param limit for the connection, and for each read
   * @throws IOException also if the listener is no daemon
   */
  public static String exchange(Path socket, String question, Duration limit) throws IOException {
    try (UnixSockets sockets = new UnixSockets();
        StreamConnection connection = sockets.connect(socket, limit)) {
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

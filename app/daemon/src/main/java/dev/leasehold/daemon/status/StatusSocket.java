// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.status;

import dev.leasehold.console.hostdaemon.ReportSocket;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Optional;

/**
 * The client's side of the socket at which a daemon serves its {@link FullReport}. The client sends
 * one line with a {@link Detail} and the path of a store. The daemon sends spaces while it reads
 * the storage, and then one line of JSON, or nothing if it does not use that store.
 */
public final class StatusSocket {
  /** The socket's file name, which is no longer than "sanlock.sock", and so fits beside it. */
  private static final String NAME = "status.sock";

  private StatusSocket() {}

  /** Returns the path of the status socket of the daemon that has this sanlock socket. */
  public static Path beside(Path sanlockSocket) {
    return sanlockSocket.resolveSibling(NAME);
  }

  /**
   * Asks the daemon about a store.
   *
   * @param limit for how long the daemon may send nothing at all
   * @return empty if no daemon gives an answer that this command can read. That is the case if the
   *     daemon is sanlock's, has version 0.2.0, does not use that store, is busy or hangs, or if
   *     this user may not ask it. The caller then learns more at the sanlock socket
   */
  public static Optional<FullReport> ask(
      Path sanlockSocket, String store, Detail detail, Duration limit) {
    Path socket = beside(sanlockSocket);
    if (!Files.isWritable(socket)) {
      return Optional.empty();
    }
    try {
      return Optional.of(
          StatusJson.parse(
              ReportSocket.exchange(socket, detail.name() + " " + store + "\n", limit)));

    } catch (IOException e) {
      return Optional.empty();
    }
  }
}

// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.sanlockcommand;

import dev.leasehold.ondisk.ErrorCode;
import dev.leasehold.sanlock.client.ClientTimeouts;
import dev.leasehold.sanlock.client.SanlockClient;
import dev.leasehold.sanlock.wire.Header;
import dev.leasehold.sanlock.wire.WireCommand;
import dev.leasehold.sanlock.wire.WireMessage;
import dev.leasehold.sanlock.wire.WirePart;
import java.io.EOFException;
import java.io.IOException;
import java.io.PrintStream;
import java.net.ConnectException;
import java.nio.file.NoSuchFileException;
import java.time.Duration;
import java.util.List;
import java.util.Map;

/**
 * Sends single requests to a daemon, and returns the result codes that libsanlock would. Like the
 * original {@code sanlock} command, it waits as long as the daemon takes, because an interrupted
 * command would not be undone.
 */
final class Caller {
  private static final Duration FOREVER = Duration.ofDays(36_500);
  private static final ClientTimeouts TIMEOUTS =
      new ClientTimeouts(Duration.ofSeconds(30), FOREVER, FOREVER);

  private static final int ECONNREFUSED = -111;

  private final SanlockClient client;
  private final PrintStream out;

  /**
   * @param out where to report a command that the daemon does not support
   */
  Caller(Map<String, String> environment, PrintStream out) {
    this.client = SanlockClient.of(environment).with(TIMEOUTS);
    this.out = out;
  }

  SanlockClient client() {
    return client;
  }

  /** Sends a request that has no arguments in its header. */
  WireMessage ask(WireCommand command, int flags, WirePart... parts) {
    return ask(command, flags, 0, 0, parts);
  }

  /**
   * Sends a request on a new connection and reads the reply. If the daemon sends no reply, the
   * returned message has only a result code, and no magic number.
   */
  WireMessage ask(WireCommand command, int flags, int data, int data2, WirePart... parts) {
    try {
      if (!client.has(command)) {
        out.println(
            "this daemon does not have the command: sanlock has indexes of resources up to version"
                + " 3.9, and commands about other hosts from version 5 on");
        return unanswered(ErrorCode.EOPNOTSUPP.number());
      }
      return client.exchange(command, flags, data, data2, List.of(parts));
    } catch (IOException e) {
      // The daemon does not answer SHUTDOWN, but closes the connection.
      boolean done = command == WireCommand.SHUTDOWN && e instanceof EOFException;
      return unanswered(done ? 0 : number(e));
    }
  }

  private static WireMessage unanswered(int result) {
    return new WireMessage(new Header(0, 0, 0, 0, 0, 0, result, 0), List.of());
  }

  /**
   * Returns the result code that libsanlock returns when the connection fails with this exception.
   */
  static int number(IOException failure) {
    return switch (failure) {
      case NoSuchFileException _ -> ErrorCode.ENOENT.number();
      case ConnectException _ -> ECONNREFUSED;
      default -> ErrorCode.EPERM.number();
    };
  }
}

// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.guard;

import dev.leasehold.cluster.state.Fields;
import dev.leasehold.cluster.state.RecordKind;
import dev.leasehold.engine.port.Processes.ProcessId;
import dev.leasehold.linux.socket.StreamConnection;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.OptionalInt;

/**
 * The messages on the guard's socket. Each is a length of four bytes and a record of fields. A
 * guard outlives an upgrade, so later versions may add fields but must keep the meaning of the
 * existing fields. A daemon replaces a guard whose records have another version.
 */
final class GuardProtocol {
  /** The name of the socket in the daemon's run directory. */
  static final String SOCKET = "guard.sock";

  /** The key under which a message of the daemon has its {@link Request}. */
  static final String REQUEST = "request";

  private static final RecordKind KIND = new RecordKind("guard", 1);
  private static final int MAX_BYTES = 8 << 20;

  /** What the daemon can ask of the guard. */
  enum Request {
    /** The answer is a {@link GuardState}. */
    STATE,
    /** The message has {@link Orders}, and the answer is a {@link DeviceState}. */
    OBEY,
    /** The message has all holders, and gets no answer. */
    SET_HOLDERS,
    /** The message has further holders, and gets no answer. */
    ADD_HOLDERS;

    Fields message() {
      return new Fields().put(REQUEST, this);
    }
  }

  private GuardProtocol() {}

  static void write(StreamConnection connection, Fields message, Duration timeout)
      throws IOException {
    byte[] body = KIND.encode(message);
    byte[] frame =
        ByteBuffer.allocate(Integer.BYTES + body.length).putInt(body.length).put(body).array();
    connection.write(frame, 0, frame.length, timeout);
  }

  static Fields read(StreamConnection connection, Duration timeout) throws IOException {
    int length = ByteBuffer.wrap(readFully(connection, Integer.BYTES, timeout)).getInt();
    if (length < 0 || length > MAX_BYTES) {
      throw new IOException("a message has the length " + length);
    }
    return KIND.decode(readFully(connection, length, timeout));
  }

  private static byte[] readFully(StreamConnection connection, int length, Duration timeout)
      throws IOException {
    byte[] bytes = new byte[length];
    for (int filled = 0; filled < length; ) {
      int count = connection.read(bytes, filled, length - filled, timeout);
      if (count == StreamConnection.END) {
        throw new IOException("the other process has ended");
      }
      filled += count;
    }
    return bytes;
  }

  static Fields putOrders(Fields message, Orders orders) {
    orders.deadlines().forEach((test, deadline) -> message.put("deadline", deadline + " " + test));
    return message
        .putAll("candidate", orders.devices())
        .put("ordered_timeout", orders.fireTimeout());
  }

  static Orders orders(Fields message) throws IOException {
    Map<String, Long> deadlines = new HashMap<>();
    message
        .all("deadline", GuardProtocol::deadline)
        .forEach(it -> deadlines.put(it.getKey(), it.getValue()));
    return new Orders(
        message.all("candidate"), message.get("ordered_timeout", Integer::parseInt), deadlines);
  }

  private static Map.Entry<String, Long> deadline(String text) {
    String[] parts = split(text, 2);
    return Map.entry(parts[1], Long.parseLong(parts[0]));
  }

  static Fields putDevice(Fields message, DeviceState device) {
    device.path().ifPresent(path -> message.put("device", path));
    return message.put("timeout", device.fireTimeout()).putAll("fault", device.faults());
  }

  static DeviceState device(Fields message) throws IOException {
    return new DeviceState(
        message.find("device"), message.get("timeout", Integer::parseInt), message.all("fault"));
  }

  static Fields putHolders(Fields message, List<GuardedHolder> holders) {
    for (GuardedHolder it : holders) {
      message.put(
          "holder",
          "%s %s %s %s %s"
              .formatted(
                  it.process().pid(),
                  it.process().startTicks(),
                  it.expiresAt(),
                  it.killAt(),
                  it.test()));
    }
    return message;
  }

  static List<GuardedHolder> holders(Fields message) throws IOException {
    return message.all("holder", GuardProtocol::holder);
  }

  private static GuardedHolder holder(String text) {
    String[] parts = split(text, 5);
    return new GuardedHolder(
        new ProcessId(Integer.parseInt(parts[0]), Long.parseLong(parts[1])),
        parts[4],
        Long.parseLong(parts[2]),
        Long.parseLong(parts[3]));
  }

  static Fields putState(Fields message, GuardState state) {
    state.daemon().ifPresent(pid -> message.put("daemon", pid));
    return putHolders(
        putDevice(putOrders(message, state.orders()), state.device()), state.holders());
  }

  static GuardState state(Fields message) throws IOException {
    OptionalInt daemon =
        message.find("daemon", Integer::parseInt).map(OptionalInt::of).orElse(OptionalInt.empty());
    return new GuardState(orders(message), device(message), holders(message), daemon);
  }

  private static String[] split(String text, int count) {
    String[] parts = text.split(" ", count);
    if (parts.length < count) {
      throw new IllegalArgumentException(text);
    }
    return parts;
  }
}

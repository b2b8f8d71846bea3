// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.linux.watchdog;

import dev.leasehold.engine.port.Watchdog;
import dev.leasehold.linux.Threads;
import dev.leasehold.linux.socket.StreamConnection;
import dev.leasehold.linux.socket.UnixSockets;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.OptionalInt;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.regex.Pattern;
import java.util.stream.IntStream;

/**
 * A client of wdmd, the daemon that multiplexes the watchdog device (docs/spec/algorithms.md 6).
 * Each lockspace has its own connection, and on it a "test": an expiry time after which wdmd lets
 * the watchdog reset the host. Thread-safe.
 */
public final class Wdmd implements Watchdog {
  /** The socket on which wdmd listens. */
  public static final Path SOCKET = Path.of("/run/wdmd/wdmd.sock");

  /** How long wdmd may take to answer; it answers from its main loop, at once. */
  public static final Duration TIMEOUT = Duration.ofSeconds(5);

  /**
   * The greatest number of unread answers that a killed process can have left in an inherited
   * connection.
   */
  private static final int MAX_UNREAD = 4;

  /** The most bytes that are read of wdmd's list of its clients. */
  private static final int MAX_DUMP_BYTES = 1 << 20;

  /** Matches a line in wdmd's list of its clients, if that client's test is armed. */
  private static final Pattern ARMED_CLIENT =
      Pattern.compile(
          "(?m)^client \\d+ name (.*) pid (\\d{1,9}) fd (-?\\d+) .*expire ([1-9]\\d{0,17})\\b");

  /**
   * A client of wdmd whose test is armed.
   *
   * @param name the name that the client has chosen for its test
   * @param pid the process that has connected, which may have passed the connection on
   * @param isDead whether the connection is closed, so that nobody can renew or clear the test
   * @param expiry when the test expires, in seconds of CLOCK_MONOTONIC
   */
  public record ArmedClient(String name, int pid, boolean isDead, long expiry) {}

  private final UnixSockets sockets;
  private final Path socket;
  private final int fireTimeout;
  private final Duration timeout;
  private final Keeper keeper;
  private final AtomicInteger armed = new AtomicInteger();

  /**
   * @param socket usually {@link #SOCKET}
   * @param fireTimeout the seconds without a ping after which the watchdog resets the host; wdmd
   *     must use the same value
   */
  public Wdmd(UnixSockets sockets, Path socket, int fireTimeout) {
    this(sockets, socket, fireTimeout, TIMEOUT, Keeper.NONE);
  }

  /**
   * Creates a client whose tests can outlive this process.
   *
   * @param timeout usually {@link #TIMEOUT}
   */
  public Wdmd(UnixSockets sockets, Path socket, int fireTimeout, Duration timeout, Keeper keeper) {
    this.keeper = keeper;
    this.sockets = sockets;
    this.socket = socket;
    this.fireTimeout = fireTimeout;
    this.timeout = timeout;
  }

  @Override
  public boolean protects() {
    return true;
  }

  @Override
  public String description() {
    return "wdmd, fires after " + fireTimeout + " s, armed for lockspaces: " + armed.get();
  }

  @Override
  public int armed() {
    return armed.get();
  }

  @Override
  public Connected open(String name) throws WatchdogException {
    StreamConnection connection = connect();
    // Give the connection to the keeper before it is used. A test belongs to its connection, so the
    // next process can resume the test only with a copy of that connection.
    String kept = keeper.keep(name, connection.descriptor());
    try {
      WdmdTest test = new WdmdTest(connection, name, kept);
      test.handshake();
      return test;
    } catch (WatchdogException | RuntimeException e) {
      keeper.stopKeeping(kept);
      connection.close();
      throw e;
    }
  }

  /**
   * Resumes the test of a process that has ended, over a copy of its connection. For wdmd a test
   * belongs to the connection, and still expires if the connection is closed without {@link
   * Test#clear}.
   */
  public Test inherited(StreamConnection connection, String name) {
    return inherited(connection, name, "");
  }

  /**
   * Like {@link #inherited(StreamConnection, String)}, for a connection that a keeper has.
   *
   * @param kept the connection's name at the {@link Keeper}
   */
  public Test inherited(StreamConnection connection, String name, String kept) {
    WdmdTest test = new WdmdTest(connection, name, kept);
    test.registered = true;
    test.mayLackRefcount = true;
    test.live = true;
    armed.incrementAndGet();
    test.unread = MAX_UNREAD;
    return test;
  }

  /**
   * Asks wdmd which of its clients can have the host reset (docs/spec/algorithms.md 6.1).
   *
   * @throws IOException if wdmd does not run, or does not answer within {@link #TIMEOUT}
   */
  public static List<ArmedClient> armedClients(UnixSockets sockets, Path socket)
      throws IOException {
    ByteArrayOutputStream text = new ByteArrayOutputStream();
    try (StreamConnection connection = sockets.connect(socket, TIMEOUT)) {
      // The list has no end mark. The answer to STATUS follows it, and begins with a zero byte.
      for (int command : List.of(WdmdMessage.DUMP_DEBUG, WdmdMessage.STATUS)) {
        connection.write(WdmdMessage.of(command).encode(), 0, WdmdMessage.SIZE, TIMEOUT);
      }
      byte[] buffer = new byte[4096];
      boolean hasEnded = false;
      while (!hasEnded && text.size() < MAX_DUMP_BYTES) {
        int count = connection.read(buffer, 0, buffer.length, TIMEOUT);
        hasEnded = count < 0;
        for (int i = 0; i < count && !hasEnded; i++) {
          hasEnded = buffer[i] == 0;
          text.write(buffer[i]);
        }
      }
    }
    return ARMED_CLIENT
        .matcher(text.toString(StandardCharsets.UTF_8))
        .results()
        .map(line ->
            new ArmedClient(
                line.group(1),
                Integer.parseInt(line.group(2)),
                line.group(3).equals("-1"),
                Long.parseLong(line.group(4))))
        .toList();
  }

  /**
   * Asks wdmd for its fire timeout in seconds, and changes nothing.
   *
   * @return empty if wdmd has no timeout yet
   * @throws IOException if wdmd does not run, or does not answer within {@link #TIMEOUT}
   */
  public static OptionalInt fireTimeout(UnixSockets sockets, Path socket) throws IOException {
    try (StreamConnection connection = sockets.connect(socket, TIMEOUT)) {
      connection.write(WdmdMessage.of(WdmdMessage.STATUS).encode(), 0, WdmdMessage.SIZE, TIMEOUT);
      WdmdMessage answer = new Answers(connection).next(TIMEOUT);
      return IntStream.of(answer.fireTimeout()).filter(it -> it > 0).findAny();
    }
  }

  private StreamConnection connect() throws WatchdogException {
    try {
      return sockets.connect(socket, timeout);
    } catch (IOException e) {
      throw new WatchdogException(
          "wdmd cannot be reached at %s (%s)".formatted(socket, e.getMessage())
              + "; start it (systemctl start wdmd), or run without a watchdog (use_watchdog = 0)"
              + " and know that then nothing resets this host");
    }
  }

  /** Keeps copies of the connections open while the daemon is restarted. */
  public interface Keeper {
    /** A keeper that keeps nothing. */
    Keeper NONE = new Keeper() {};

    /**
     * Keeps a copy of the connection of a test.
     *
     * @return the name under which it is kept
     */
    default String keep(String test, int descriptor) {
      return "";
    }

    /** Closes the copy of that name. */
    default void stopKeeping(String kept) {}
  }

  /** A test, and the connection that it belongs to. */
  public interface Connected extends Test {
    /**
     * The connection's descriptor in this process. wdmd considers the client alive as long as any
     * process has it open, so a process that is to outlive this one can inherit it.
     */
    int descriptor();
  }

  private final class WdmdTest implements Connected {
    private final StreamConnection connection;
    private final String name;
    private final String kept;
    private final Answers answers;
    private int unanswered;
    private int unread;
    private boolean registered;

    /**
     * Whether this connection is inherited, and has not been registered again. The previous process
     * may have ended before it set the refcount, without which wdmd obeys SIGTERM and disarms the
     * device.
     */
    private boolean mayLackRefcount;

    private boolean live;
    private boolean closed;

    WdmdTest(StreamConnection connection, String name, String kept) {
      this.kept = kept;
      this.connection = connection;
      this.answers = new Answers(connection);
      this.name = name;
    }

    /**
     * Checks that wdmd has our fire timeout. Newer versions of wdmd arm the device at OPEN and
     * answer that command; older ones keep it armed and ignore the command. The order of the
     * answers tells which version this is (docs/spec/algorithms.md 6.1).
     */
    void handshake() throws WatchdogException {
      try {
        send(WdmdMessage.open(fireTimeout));
        ask();
        WdmdMessage first = answers.next(timeout);
        if (first.command() == WdmdMessage.OPEN) {
          requireOurs(first);
          first = answers.next(timeout);
        }
        unanswered = 0;
        requireOurs(first);
      } catch (IOException e) {
        throw new WatchdogException("wdmd at " + socket + " does not answer: " + e.getMessage());
      }
    }

    private void requireOurs(WdmdMessage answer) throws WatchdogException {
      if (answer.fireTimeout() != fireTimeout) {
        throw new WatchdogException(
            "wdmd fires after %d s, this daemon and all hosts of the cluster expect %d s"
                    .formatted(answer.fireTimeout(), fireTimeout)
                + " (watchdog_fire_timeout)");
      }
    }

    @Override
    public int descriptor() {
      return connection.descriptor();
    }

    @Override
    public synchronized void live(long renewalSeconds, long expireSeconds)
        throws WatchdogException {
      try {
        if (!registered) {
          register();
        } else if (mayLackRefcount) {
          setRefcount(); // A repetition is harmless (docs/spec/handover.md 1).
        }
        send(WdmdMessage.live(renewalSeconds, expireSeconds));
        if (!live) {
          live = true;
          armed.incrementAndGet();
        }
      } catch (IOException e) {
        throw new WatchdogException(
            "wdmd did not take the renewal of " + name + ": " + e.getMessage());
      }
    }

    private void setRefcount() throws IOException {
      send(WdmdMessage.register(name));
      send(WdmdMessage.of(WdmdMessage.REFCOUNT_SET));
      mayLackRefcount = false;
    }

    private void register() throws IOException, WatchdogException {
      setRefcount();
      ask();
      requireOurs(lastAnswer());
      registered = true;
    }

    /**
     * Disarms the test, and returns when wdmd has handled that. When a client hangs up, wdmd
     * handles one more of its messages and drops the rest: if the message that clears the test were
     * dropped, the host would be reset.
     */
    @Override
    public synchronized void clear() throws WatchdogException {
      try {
        if (registered) {
          send(WdmdMessage.live(0, 0));
          send(WdmdMessage.of(WdmdMessage.REFCOUNT_CLEAR));
          for (int i = 0; i <= unread; i++) {
            ask(); // Up to "unread" old answers come first, so ask once more than that.
          }
          WdmdMessage _ = lastAnswer();
          registered = false; // live() sets the refcount again
        }
        disarmed();
      } catch (IOException e) {
        throw new WatchdogException(
            "wdmd was not told that nobody uses " + name + " any more: " + e.getMessage());
      }
    }

    private void disarmed() {
      if (live) {
        live = false;
        armed.decrementAndGet();
      }
    }

    /**
     * Closes the connection. If the test is still armed, wdmd lets the host be reset, as intended.
     */
    @Override
    public synchronized void close() {
      if (!closed) {
        closed = true;
        if (!live) {
          keeper.stopKeeping(kept);
        }
        disarmed();
        if (unanswered == 0) {
          connection.close();
        } else {
          // Closing now would drop the last messages, perhaps the one that clears the test.
          Threads.start("wdmd " + name, this::drainAndClose);
        }
      }
    }

    /**
     * Reads the outstanding answers, then closes the connection. No other thread uses it any more.
     */
    private void drainAndClose() {
      try {
        answers.skip(unanswered);
      } catch (IOException e) {
        // wdmd is gone, and with it the test.
      } finally {
        connection.close();
      }
    }

    private void send(WdmdMessage message) throws IOException {
      if (closed) {
        throw new IOException("the connection is closed");
      }
      connection.write(message.encode(), 0, WdmdMessage.SIZE, timeout);
    }

    /**
     * Sends STATUS, the only command that every version of wdmd answers. wdmd handles commands in
     * order.
     */
    private void ask() throws IOException {
      send(WdmdMessage.of(WdmdMessage.STATUS));
      unanswered++;
    }

    /**
     * Reads all outstanding answers and returns the last. By then wdmd has handled every message
     * that was sent before the last STATUS.
     */
    private WdmdMessage lastAnswer() throws IOException {
      WdmdMessage last = answers.next(timeout);
      for (unanswered--; unanswered > 0; unanswered--) {
        last = answers.next(timeout);
      }
      return last;
    }
  }

  /** Reads wdmd's answers from one connection. A read that times out loses no part of an answer. */
  private static final class Answers {
    private final StreamConnection connection;
    private final byte[] answer = new byte[WdmdMessage.SIZE];
    private int filled;

    Answers(StreamConnection connection) {
      this.connection = connection;
    }

    WdmdMessage next(Duration timeout) throws IOException {
      while (filled < answer.length) {
        int count = connection.read(answer, filled, answer.length - filled, timeout);
        if (count < 0) {
          throw new IOException("it closed the connection");
        }
        filled += count;
      }
      filled = 0;
      return WdmdMessage.decode(answer);
    }

    /** Waits without a time limit for this many answers, or for the end of the connection. */
    void skip(int messages) throws IOException {
      for (int left = messages * WdmdMessage.SIZE - filled; left > 0; ) {
        int count = connection.read(answer, 0, Math.min(left, answer.length));
        left = count < 0 ? 0 : left - count;
      }
    }
  }
}

// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.http;

import dev.leasehold.ondisk.HostNames;
import dev.leasehold.ondisk.Name;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.Proxy;
import java.net.Socket;
import java.net.UnknownHostException;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * What the daemons of other hosts say of themselves: their metrics, at the port of this one. They
 * are asked while somebody looks at the page, on threads of their own, since names may take long to
 * find. Decides nothing. Thread-safe.
 */
final class Peers implements AutoCloseable {
  private static final int THREADS = 4;

  /** Of an answer, of which little is kept. */
  private static final int MOST_BYTES = 1 << 20;

  private static final int PIECE_BYTES = 1 << 15;

  /** Hosts that wait to be asked. */
  private static final int MOST_WAITING = 2000;

  private static final int PATIENCE_MILLIS = 3000;
  private static final long GOOD_FOR = Duration.ofSeconds(10).toNanos();

  /** What may be asked for: names come from the storage. */
  private static final Pattern NAME = Pattern.compile("[A-Za-z0-9][A-Za-z0-9.-]*");

  private static final Pattern INFO =
      Pattern.compile(
          "(?m)^leasehold_info\\{host=\"([^\"]{1,255})\",version=\"([^\"]{1,64})\"} 1$");
  private static final Pattern WATCHDOG =
      Pattern.compile("(?m)^leasehold_watchdog_protects ([01])\\.0$");

  private final int port;
  private final Names names;
  private final Map<Name, Answer> answers = new ConcurrentHashMap<>();

  /** Whom nobody has found yet. */
  private final Set<Name> asking = ConcurrentHashMap.newKeySet();

  private final ExecutorService executor;

  /** A daemon that has answered. */
  record Peer(String version, boolean watchdogProtects) {}

  /**
   * An answer, or that there was none.
   *
   * @param asked when, by {@link System#nanoTime}
   */
  private record Answer(long asked, Optional<Peer> peer) {}

  /** Finds hosts by their names. */
  @FunctionalInterface
  interface Names {
    /** The address of one. */
    InetAddress find(String host) throws UnknownHostException;
  }

  /**
   * @param port at which they listen
   */
  Peers(int port, Names names) {
    this.port = port;
    this.names = names;
    ThreadPoolExecutor made =
        new ThreadPoolExecutor(
            THREADS,
            THREADS,
            GOOD_FOR,
            TimeUnit.NANOSECONDS,
            new LinkedBlockingQueue<>(),
            Thread.ofPlatform().daemon().name("leasehold-peers").factory());
    made.allowCoreThreadTimeOut(true);
    this.executor = made;
  }

  /**
   * What is known of a host by now; somebody looks, so it is asked again from time to time.
   *
   * @param signed its name in the lockspace
   */
  Optional<Peer> find(Name signed) {
    long now = System.nanoTime();
    Optional<Answer> known = Optional.ofNullable(answers.get(signed));
    boolean isOld = known.isEmpty() || now - known.get().asked() > GOOD_FOR;
    if (isOld && asking.size() < MOST_WAITING && asking.add(signed)) {
      executor.execute(
          () -> {
            try {
              note(signed, ask(signed));
            } finally {
              asking.remove(signed);
            }
          });
    }
    return known.flatMap(Answer::peer);
  }

  /** Whom nobody asks for any more is forgotten. */
  private void note(Name signed, Optional<Peer> peer) {
    long now = System.nanoTime();
    answers.values().removeIf(answer -> now - answer.asked() > 10 * GOOD_FOR);
    answers.put(signed, new Answer(now, peer));
  }

  /** Asks now. */
  Optional<Peer> ask(Name signed) {
    String name = HostNames.shown(signed);
    // Of a name that was cut the first part is whole.
    String host = HostNames.isCut(signed) ? name.replaceFirst("\\..*", "") : name;
    if (!NAME.matcher(host).matches()) {
      return Optional.empty();
    }
    try {
      String text = metrics(names.find(host));
      Matcher info = INFO.matcher(text);
      Matcher watchdog = WATCHDOG.matcher(text);
      return info.find() && watchdog.find() && HostNames.mayBeOf(signed.toString(), info.group(1))
          ? Optional.of(new Peer(info.group(2), watchdog.group(1).equals("1")))
          : Optional.empty();
    } catch (IOException e) {
      return Optional.empty(); // it has no daemon, or none that tells us
    }
  }

  /**
   * By its address, which every listener takes for its name. Not by the JDK's client of HTTP, which
   * reads headers and trailers without end.
   */
  private String metrics(InetAddress address) throws IOException {
    String name = address.getHostAddress();
    String host = (name.contains(":") ? "[" + name + "]" : name) + ":" + port;
    try (Socket socket = new Socket(Proxy.NO_PROXY)) {
      socket.connect(new InetSocketAddress(address, port), PATIENCE_MILLIS);
      socket.setSoTimeout(PATIENCE_MILLIS);
      long end = System.nanoTime() + TimeUnit.MILLISECONDS.toNanos(2L * PATIENCE_MILLIS);
      String request = "GET /metrics HTTP/1.0\r\nHost: " + host + "\r\n\r\n";
      socket.getOutputStream().write(request.getBytes(StandardCharsets.US_ASCII));
      ByteArrayOutputStream answer = new ByteArrayOutputStream();
      byte[] piece = new byte[PIECE_BYTES];
      int count = 0;
      while (count >= 0 && answer.size() < MOST_BYTES && System.nanoTime() - end < 0) {
        count = socket.getInputStream().read(piece);
        answer.write(piece, 0, Math.max(0, count));
      }
      return answer.toString(StandardCharsets.UTF_8);
    }
  }

  @Override
  public void close() {
    executor.shutdownNow();
  }
}

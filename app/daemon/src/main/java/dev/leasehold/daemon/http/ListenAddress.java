// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.http;

import dev.leasehold.linux.HostName;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.nio.file.Path;
import java.util.Collection;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Stream;

/**
 * Where to listen.
 *
 * @param host a name or address; empty for the loopback
 * @param port 0 for any that is free
 * @param socket a local socket, in the place of host and port
 * @param names by which readers call this server, beside its address, localhost and the host's name
 */
public record ListenAddress(String host, int port, Optional<Path> socket, Set<String> names) {
  private static final int MOST = 65_535;
  private static final String UNIX = "unix:";

  /** Of host and port. */
  public ListenAddress(String host, int port) {
    this(host, port, Optional.empty(), Set.of());
  }

  /** The same, known by these names too. */
  public ListenAddress calledToo(Collection<String> more) {
    return new ListenAddress(host, port, socket, Set.copyOf(more));
  }

  /**
   * Reads {@code unix:PATH}, {@code HOST:PORT}, {@code [ADDRESS]:PORT}, {@code :PORT} or {@code
   * PORT}.
   *
   * @throws IllegalArgumentException with words for an administrator
   */
  public static ListenAddress parse(String text) {
    if (text.startsWith(UNIX + "/")) {
      return new ListenAddress(
          "", 0, Optional.of(Path.of(text.substring(UNIX.length()))), Set.of());
    }
    int colon = text.lastIndexOf(':');
    String host = colon < 0 ? "" : text.substring(0, colon);
    if (host.startsWith("[") && host.endsWith("]")) {
      host = host.substring(1, host.length() - 1);
    }
    try {
      int port = Integer.parseInt(text.substring(colon + 1));
      if (port >= 0 && port <= MOST) {
        return new ListenAddress(host, port);
      }
    } catch (NumberFormatException e) {
      // Said below.
    }
    String expected = "HOST:PORT, such as 127.0.0.1:9760; HOST may be left out; or unix:/PATH";
    throw new IllegalArgumentException("\"" + text + "\": expected " + expected);
  }

  /** As the configuration has it. */
  @Override
  public String toString() {
    return socket.map(path -> UNIX + path).orElse(host + ":" + port);
  }

  /** As a socket address; a host that is not named is this one and nobody else's. */
  InetSocketAddress internet() throws IOException {
    InetAddress address =
        host.isEmpty() ? InetAddress.getLoopbackAddress() : InetAddress.getByName(host);
    return new InetSocketAddress(address, port);
  }

  /**
   * Whether a Host header names this server.
   *
   * @param own the address at which the reader has found it
   */
  boolean isCalled(String header, InetAddress own) {
    int colon = header.startsWith("[") ? header.indexOf("]:") + 1 : header.lastIndexOf(':');
    String name = colon > 0 ? header.substring(0, colon) : header;
    return Stream.concat(Stream.of("localhost", HostName.current(), host), names.stream())
            .anyMatch(name::equalsIgnoreCase)
        || isLiteral(name, own);
  }

  /** Addresses in digits are asked of nobody. */
  private static boolean isLiteral(String name, InetAddress own) {
    try {
      return InetAddress.ofLiteral(name).equals(own);
    } catch (IllegalArgumentException e) {
      return false;
    }
  }
}

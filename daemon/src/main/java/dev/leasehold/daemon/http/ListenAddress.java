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
 * The address at which the HTTP service listens.
 *
 * @param host a name or address; empty for the loopback
 * @param port 0 for any free port
 * @param socket a local socket, instead of host and port
 * @param names the names by which clients may call this server, besides its address, localhost and
 *     the host's name
 */
public record ListenAddress(String host, int port, Optional<Path> socket, Set<String> names) {
  private static final int MAX_PORT = 65_535;
  private static final String UNIX = "unix:";

  /** Creates an address of a host and a port. */
  public ListenAddress(String host, int port) {
    this(host, port, Optional.empty(), Set.of());
  }

  /** Returns a copy that clients may also call by these names. */
  public ListenAddress withAliases(Collection<String> more) {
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
      if (port >= 0 && port <= MAX_PORT) {
        return new ListenAddress(host, port);
      }
    } catch (NumberFormatException e) {
      // Reported below.
    }
    String expected = "HOST:PORT, such as 127.0.0.1:9760; HOST may be left out; or unix:/PATH";
    throw new IllegalArgumentException("\"" + text + "\": expected " + expected);
  }

  /** Returns the address in the syntax of the configuration. */
  @Override
  public String toString() {
    return socket.map(path -> UNIX + path).orElse(host + ":" + port);
  }

  /** The socket address. Without a host it is the loopback, which other machines cannot reach. */
  InetSocketAddress internet() throws IOException {
    InetAddress address =
        host.isEmpty() ? InetAddress.getLoopbackAddress() : InetAddress.getByName(host);
    return new InetSocketAddress(address, port);
  }

  /**
   * Whether a Host header names this server.
   *
   * @param own the address at which the client has reached the server
   */
  boolean matchesName(String header, InetAddress own) {
    int colon = header.startsWith("[") ? header.indexOf("]:") + 1 : header.lastIndexOf(':');
    String name = colon > 0 ? header.substring(0, colon) : header;
    return Stream.concat(Stream.of("localhost", HostName.current(), host), names.stream())
            .anyMatch(name::equalsIgnoreCase)
        || isLiteral(name, own);
  }

  /** Whether a name is this IP address in digits. No name is looked up. */
  private static boolean isLiteral(String name, InetAddress own) {
    try {
      return InetAddress.ofLiteral(name).equals(own);
    } catch (IllegalArgumentException e) {
      return false;
    }
  }
}

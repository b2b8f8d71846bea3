// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.witness;

import dev.leasehold.cluster.HostFacts;
import java.net.Inet6Address;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.NetworkInterface;
import java.net.SocketException;
import java.util.List;
import java.util.Optional;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/** The addresses at which witnesses listen, as text. No name is looked up: DNS may be down, too. */
final class WitnessAddresses {
  /** Interfaces for guests and containers, which have the same address on every host. */
  private static final Pattern PRIVATE = Pattern.compile("(virbr|docker|podman|lxcbr|cni)[0-9]+");

  private static final Pattern FORM = Pattern.compile("(?:(.+):)?([0-9]{1,5})");

  private WitnessAddresses() {}

  /**
   * Parses {@code ADDRESS:PORT}, or {@code PORT} for all addresses of this host.
   *
   * @return empty if the text has another form
   */
  static Optional<InetSocketAddress> parse(String text) {
    Matcher parts = FORM.matcher(text);
    if (!parts.matches()) {
      return Optional.empty();
    }
    try {
      int port = Integer.parseInt(parts.group(2));
      return Optional.of(
          parts.group(1) == null
              ? new InetSocketAddress(port)
              : new InetSocketAddress(InetAddress.ofLiteral(parts.group(1)), port));
    } catch (IllegalArgumentException e) {
      return Optional.empty();
    }
  }

  /** The addresses at which other hosts may reach a socket; those of IPv4 come first. */
  static List<String> of(InetSocketAddress bound) throws SocketException {
    Stream<InetAddress> addresses =
        bound.getAddress().isAnyLocalAddress()
            ? NetworkInterface.networkInterfaces()
                .filter(card -> !PRIVATE.matcher(card.getName()).matches())
                .flatMap(NetworkInterface::inetAddresses)
                .filter(address -> !address.isLoopbackAddress() && !address.isLinkLocalAddress())
            : Stream.of(bound.getAddress());
    return addresses
        .map(address -> text(address) + ":" + bound.getPort())
        .sorted() // a bracket sorts behind the digits
        .distinct()
        .limit(HostFacts.MOST_ADDRESSES)
        .toList();
  }

  /** An address without its IPv6 scope, which names an interface of this host and no other's. */
  private static String text(InetAddress address) {
    String plain = address.getHostAddress().replaceFirst("%.*", "");
    return address instanceof Inet6Address ? "[" + plain + "]" : plain;
  }
}

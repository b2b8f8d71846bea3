// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster.host;

import dev.leasehold.cluster.HostFacts;
import dev.leasehold.linux.Threads;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.Inet6Address;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.NetworkInterface;
import java.net.SocketException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/** The addresses at which witnesses listen, as text. No name is looked up: DNS may be down, too. */
public final class WitnessAddresses {
  /** Interfaces for guests and containers, which have the same address on every host. */
  private static final Pattern PRIVATE = Pattern.compile("(virbr|docker|podman|lxcbr|cni)[0-9]+");

  private static final Path INTERFACES = Path.of("/sys/class/net");

  /** How likely other hosts reach an address of a network interface, the most likely first. */
  private enum Link {
    /** A network card, or a bond, VLAN or bridge on top of a card. */
    CARD,
    /** A tunnel, a port of Open vSwitch, or the interface of a container. */
    OTHER,
    /** A bridge without a card, such as each of Docker's networks has. */
    INNER_BRIDGE
  }

  /**
   * @param position how many addresses of the same interface come before this one
   */
  private record Candidate(String address, Link link, int position) {}

  private static final Pattern FORM = Pattern.compile("(?:(.+):)?([0-9]{1,5})");

  private WitnessAddresses() {}

  /**
   * Parses {@code ADDRESS:PORT}, or {@code PORT} for all addresses of this host.
   *
   * @return empty if the text has another form
   */
  public static Optional<InetSocketAddress> parse(String text) {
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

  /**
   * Returns whether another host answers a ping at one of its addresses. Blocks for about the
   * timeout at most. The JDK sends an ICMP echo request if this process has CAP_NET_RAW. Otherwise
   * it connects to TCP port 7, and takes a refusal for an answer.
   *
   * @param published the addresses with their ports, as that host has published them
   */
  public static boolean ping(List<String> published, Duration timeout) {
    // Each call blocks in native code, and so gets a thread of the kernel.
    List<CompletableFuture<Boolean>> pings =
        published.stream()
            .flatMap(text -> parse(text).stream())
            .map(it -> Threads.supply("leasehold-ping", () -> answers(it.getAddress(), timeout)))
            .toList();
    return pings.stream().anyMatch(CompletableFuture::join);
  }

  private static boolean answers(InetAddress address, Duration timeout) {
    try {
      // Two hosts may have the same address on an inner bridge, where this host would answer.
      return address.isReachable(Math.toIntExact(timeout.toMillis()))
          && NetworkInterface.getByInetAddress(address) == null;
    } catch (IOException e) {
      return false; // This host has no route to that address.
    }
  }

  /** The addresses at which other hosts may reach a socket, the most useful first. */
  public static List<String> of(InetSocketAddress bound) throws SocketException {
    if (!bound.getAddress().isAnyLocalAddress()) {
      return List.of(text(bound.getAddress()) + ":" + bound.getPort());
    }
    return choose(byInterface(), INTERFACES).stream()
        .map(it -> it + ":" + bound.getPort())
        .toList();
  }

  /** Returns the addresses from which this host may reach other hosts, the most likely first. */
  public static List<String> ofThisHost() throws SocketException {
    return ranked(byInterface(), INTERFACES).stream()
        .map(it -> it.replaceAll("[\\[\\]]", ""))
        .toList();
  }

  private static Map<String, List<InetAddress>> byInterface() throws SocketException {
    Map<String, List<InetAddress>> all = new HashMap<>();
    NetworkInterface.networkInterfaces()
        .forEach(it -> all.put(it.getName(), it.inetAddresses().toList()));
    return all;
  }

  /**
   * Chooses the addresses to publish. The first address of each interface that may lead to other
   * hosts comes before any second address, because each interface may be the network path that
   * survives a fault.
   *
   * @param sysfs the directory in which the kernel describes each interface
   */
  static List<String> choose(Map<String, List<InetAddress>> byInterface, Path sysfs) {
    return ranked(byInterface, sysfs).stream().limit(HostFacts.MAX_ADDRESSES).toList();
  }

  private static List<String> ranked(Map<String, List<InetAddress>> byInterface, Path sysfs) {
    List<Candidate> candidates = new ArrayList<>();
    byInterface.forEach((name, all) -> {
      List<String> addresses =
          all.stream()
              .filter(it -> !it.isLoopbackAddress() && !it.isLinkLocalAddress())
              .map(WitnessAddresses::text)
              .sorted() // IPv4 comes first, because a bracket sorts behind the digits.
              .toList();
      if (!addresses.isEmpty() && !PRIVATE.matcher(name).matches()) {
        Link link = linkOf(sysfs.resolve(name));
        for (int i = 0; i < addresses.size(); i++) {
          candidates.add(new Candidate(addresses.get(i), link, i));
        }
      }
    });
    return candidates.stream()
        .sorted(
            Comparator.comparing((Candidate it) -> it.link() == Link.INNER_BRIDGE)
                .thenComparingInt(Candidate::position)
                .thenComparing(Candidate::link)
                .thenComparing(Candidate::address))
        .map(Candidate::address)
        .distinct()
        .toList();
  }

  private static Link linkOf(Path description) {
    if (hasCard(description)) {
      return Link.CARD;
    }
    return Files.exists(description.resolve("bridge")) ? Link.INNER_BRIDGE : Link.OTHER;
  }

  /**
   * Whether an interface is a network card, or lies on top of a card. The recursion ends, because
   * the kernel allows no loop of interfaces.
   */
  private static boolean hasCard(Path description) {
    if (Files.exists(description.resolve("device"))) {
      return true;
    }
    try (Stream<Path> entries = Files.list(description)) {
      return entries
          .filter(it -> String.valueOf(it.getFileName()).startsWith("lower_"))
          .anyMatch(WitnessAddresses::hasCard);
    } catch (IOException | UncheckedIOException e) {
      return false; // The interface was removed meanwhile.
    }
  }

  /** An address without its IPv6 scope, which names an interface of this host and no other's. */
  private static String text(InetAddress address) {
    String plain = address.getHostAddress().replaceFirst("%.*", "");
    return address instanceof Inet6Address ? "[" + plain + "]" : plain;
  }
}

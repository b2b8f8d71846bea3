// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.check;

import dev.leasehold.cluster.config.LeaseholdConfig;
import dev.leasehold.cluster.config.OutageSettings;
import dev.leasehold.cluster.fault.Problem;
import dev.leasehold.cluster.fault.Topic;
import dev.leasehold.lease.Timing;
import dev.leasehold.linux.Mounts;
import dev.leasehold.linux.SystemProgram;
import java.io.IOException;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.TreeSet;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * Warns if the reboot of one switch would stop all guests (docs/guide/outages.md). It does not
 * touch the shared storage.
 */
public final class SwitchCheck {
  /** Few switches reboot in less time. */
  private static final Duration QUICK_REBOOT = Duration.ofMinutes(2);

  private static final Duration ADVISED = Duration.ofMinutes(5);

  private static final Pattern NETWORK_FILE_SYSTEM =
      Pattern.compile("nfs4?|cifs|smb3|.*(ceph|gluster).*");

  /** The server's address among the options of an NFS or SMB mount. */
  private static final Pattern SERVER = Pattern.compile("(?:^|,)addr=([0-9a-fA-F.:]+)");

  /** A published address. It comes from the storage, so nothing else may become an argument. */
  private static final Pattern PUBLISHED = Pattern.compile("^\\[?([0-9a-fA-F.:]+)]?:[0-9]+$");

  private static final Pattern ROUTE_INTERFACE = Pattern.compile(" dev (\\S+)");

  /** The most addresses whose routes are looked up, since each lookup runs a program. */
  private static final int MAX_LOOKUPS = 64;

  private SwitchCheck() {}

  /**
   * Returns a warning if a store is on a file server, the routes to that server and to the other
   * hosts lead through one network card, and the tolerated isolation is short. If those routes are
   * not known, all routes of this host count.
   *
   * @param root the parent of {@code /proc} and {@code /sys}
   * @param peers each {@code ADDRESS:PORT} of the other hosts; empty if they are not known
   */
  public static Optional<Problem> of(
      Path root, LeaseholdConfig config, String store, List<String> peers) {
    return of(root, config.outages(), config.timing(), store, peers, SystemProgram.REAL);
  }

  static Optional<Problem> of(
      Path root,
      OutageSettings settings,
      Timing timing,
      String store,
      List<String> peers,
      SystemProgram programs) {
    Duration isolation = settings.isolation();
    // The end of a fast failover also ends its short watchdog timeout.
    Timing advised =
        settings.failsOverFast()
            ? new Timing(timing.ioTimeout(), Timing.DEFAULT.watchdogFire())
            : timing;
    return Mounts.below(root)
        .above(store)
        .filter(mount -> NETWORK_FILE_SYSTEM.matcher(mount.type()).matches())
        .filter(_ -> isolation.compareTo(QUICK_REBOOT) < 0)
        .flatMap(mount -> onlyCard(root, mount, peers, programs))
        .map(card ->
            Topic.OUTAGE.warning(
                "this host reaches both the storage and the other hosts only through %s, so a reboot of the switch would stop its guests"
                    .formatted(card),
                "to keep them for %d minutes, run \"leasehold settings isolation_tolerance %d\"; a failover without fencing then takes %d s instead of %d s"
                    .formatted(
                        ADVISED.toMinutes(),
                        ADVISED.toSeconds(),
                        OutageSettings.failoverTime(ADVISED, advised).toSeconds(),
                        OutageSettings.failoverTime(isolation, timing).toSeconds())));
  }

  private static Optional<String> onlyCard(
      Path root, Mounts.Mount mount, List<String> peers, SystemProgram programs) {
    try {
      Set<String> toServer =
          cardsOf(root, interfacesTo(found(SERVER, List.of(mount.options())), programs));
      Set<String> toPeers = cardsOf(root, interfacesTo(found(PUBLISHED, peers), programs));
      Set<String> cards = new TreeSet<>(toServer);
      cards.addAll(
          toServer.isEmpty() || toPeers.isEmpty()
              ? cardsOf(root, routedInterfaces(root))
              : toPeers);
      return cards.size() == 1 ? cards.stream().findAny() : Optional.empty();
    } catch (IOException e) {
      return Optional.empty(); // An unknown network is no reason for a warning.
    }
  }

  /** Returns the first group of each match of a pattern in some texts. */
  private static Stream<String> found(Pattern pattern, List<String> texts) {
    return texts.stream().flatMap(text -> pattern.matcher(text).results()).map(it -> it.group(1));
  }

  /** Asks the kernel by which interfaces packets to these addresses leave. Nothing is sent. */
  private static Set<String> interfacesTo(Stream<String> addresses, SystemProgram programs) {
    return addresses
        .distinct()
        .limit(MAX_LOOKUPS)
        .flatMap(address -> programs.run("ip", "route", "get", address).stream())
        .flatMap(route -> found(ROUTE_INTERFACE, route))
        .collect(Collectors.toSet());
  }

  private static Set<String> routedInterfaces(Path root) throws IOException {
    Set<String> routed = new TreeSet<>();
    Files.readAllLines(root.resolve("proc/net/route")).stream()
        .skip(1)
        .forEach(line -> routed.add(line.replaceFirst("\\s.*", "")));
    Path version6 = root.resolve("proc/net/ipv6_route");
    if (Files.exists(version6)) {
      // Each interface that is up has a link-local and a multicast route.
      Files.readAllLines(version6).stream()
          .filter(line -> !line.startsWith("fe80") && !line.startsWith("ff"))
          .forEach(line -> routed.add(line.replaceFirst(".*\\s", "")));
    }
    return routed;
  }

  private static Set<String> cardsOf(Path root, Set<String> interfaces) throws IOException {
    Set<String> cards = new TreeSet<>();
    for (String name : interfaces) {
      addCards(root.resolve("sys/class/net"), name, cards);
    }
    return cards;
  }

  /**
   * Adds an interface if it is a card, and the cards below it if it is a bridge, a bond or a VLAN.
   */
  private static void addCards(Path interfaces, String name, Set<String> cards) throws IOException {
    Path own = interfaces.resolve(name);
    if (Files.exists(own.resolve("device"))) {
      cards.add(name);
    } else if (Files.isDirectory(own)) {
      try (DirectoryStream<Path> lower = Files.newDirectoryStream(own, "lower_*")) {
        for (Path link : lower) {
          addCards(interfaces, own.relativize(link).toString().replaceFirst("lower_", ""), cards);
        }
      }
    }
  }
}

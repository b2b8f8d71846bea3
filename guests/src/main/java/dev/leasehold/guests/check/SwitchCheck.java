// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.guests.check;

import dev.leasehold.cluster.config.LeaseholdConfig;
import dev.leasehold.cluster.config.OutageSettings;
import dev.leasehold.cluster.fault.Finding;
import dev.leasehold.cluster.fault.Finding.Topic;
import dev.leasehold.lease.Timing;
import dev.leasehold.linux.Mounts;
import java.io.IOException;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Optional;
import java.util.Set;
import java.util.TreeSet;
import java.util.regex.Pattern;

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

  private SwitchCheck() {}

  /**
   * Returns a warning if a store is on a file server, all routes of this host lead through one
   * network card, and the tolerated isolation is short.
   *
   * @param root the parent of {@code /proc} and {@code /sys}
   */
  public static Optional<Finding> of(Path root, LeaseholdConfig config, String store) {
    return of(root, config.outages().isolation(), config.timing(), store);
  }

  static Optional<Finding> of(Path root, Duration isolation, Timing timing, String store) {
    boolean isRemote =
        Mounts.below(root)
            .above(store)
            .filter(it -> NETWORK_FILE_SYSTEM.matcher(it.type()).matches())
            .isPresent();
    if (!isRemote || isolation.compareTo(QUICK_REBOOT) >= 0) {
      return Optional.empty();
    }
    return onlyCard(root)
        .map(
            card ->
                Finding.warning(
                    Topic.OUTAGE,
                    "this host reaches both the storage and the other hosts only through %s, so a reboot of the switch would stop its guests"
                        .formatted(card),
                    "to keep them for %d minutes, run \"leasehold settings isolation_tolerance %d\"; a failover without fencing then takes %d s instead of %d s"
                        .formatted(
                            ADVISED.toMinutes(),
                            ADVISED.toSeconds(),
                            OutageSettings.failoverTime(ADVISED, timing).toSeconds(),
                            OutageSettings.failoverTime(isolation, timing).toSeconds())));
  }

  private static Optional<String> onlyCard(Path root) {
    Set<String> cards = new TreeSet<>();
    try {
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
      for (String name : routed) {
        addCards(root.resolve("sys/class/net"), name, cards);
      }
    } catch (IOException e) {
      return Optional.empty(); // An unknown network is no reason for a warning.
    }
    return cards.size() == 1 ? cards.stream().findAny() : Optional.empty();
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

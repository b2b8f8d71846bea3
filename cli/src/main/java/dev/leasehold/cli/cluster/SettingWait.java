// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.cluster;

import dev.leasehold.cluster.Cluster;
import dev.leasehold.cluster.HostRecord;
import dev.leasehold.cluster.HostSetup;
import dev.leasehold.cluster.config.Key;
import dev.leasehold.cluster.config.LeaseholdConfig;
import dev.leasehold.cluster.store.LeaseStore;
import dev.leasehold.console.HostPorts;
import dev.leasehold.console.Printable;
import dev.leasehold.console.Terminal;
import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.Predicate;
import java.util.stream.Collectors;

/**
 * Waits until the hosts publish that they obey a new value of a setting.
 *
 * @param value the value as hosts publish it
 */
record SettingWait(LeaseholdConfig config, Key key, String value) {
  /** The longest wait. It covers the end of a join, two polls and a restart of the daemon. */
  private static final Duration TIMEOUT = Duration.ofSeconds(45);

  private static final Duration POLL_INTERVAL = Duration.ofMillis(500);

  /**
   * Returns when each host obeys the value or will not do so by itself, or after {@link #TIMEOUT}.
   * For a daemon that does not restart itself, this waits until it has read the setting, so that a
   * restart by hand right after this command applies the value.
   *
   * @param isNamed chooses the hosts by their names
   * @return the {@linkplain SettingsCommand#members hosts} as they were read last
   */
  Map<String, Optional<HostRecord>> await(
      LeaseStore store, Predicate<String> isNamed, Terminal terminal) throws IOException {
    LiveMembers live = LiveMembers.of(LiveMembers.askDaemon(store));
    long begun = HostPorts.clock().bootNanos();
    Map<String, Optional<HostRecord>> now = SettingsCommand.members(store, isNamed, live);
    while (!isOver(now, Duration.ofNanos(HostPorts.clock().bootNanos() - begun))) {
      terminal.progress("waiting for " + names(now, this::lacksSetting));
      HostPorts.pause().sleep(POLL_INTERVAL);
      now = SettingsCommand.members(store, isNamed, live);
    }
    terminal.endProgress();
    return now;
  }

  boolean isOver(Map<String, Optional<HostRecord>> hosts, Duration waited) {
    List<Optional<HostRecord>> lacking =
        hosts.values().stream().filter(this::lacksSetting).toList();
    Duration limit =
        lacking.stream().flatMap(Optional::stream).anyMatch(this::appliesAutomatically)
            ? TIMEOUT
            : Cluster.settingsDelay(config);
    return lacking.isEmpty() || waited.compareTo(limit) >= 0;
  }

  private boolean lacksSetting(Optional<HostRecord> host) {
    return host.filter(it -> it.appliesSetting(key, value)).isEmpty();
  }

  private boolean appliesAutomatically(HostRecord host) {
    boolean needsNoRestart = key == Key.RESTART_GUESTS && host.hasFailover();
    return key != Key.IO_TIMEOUT
        && (needsNoRestart || host.facts().setup().filter(HostSetup::restartsItself).isPresent());
  }

  /** Returns the lines that say which hosts obey the value, and which do not yet. */
  String outcome(Map<String, Optional<HostRecord>> hosts) {
    String obeying = names(hosts, host -> !lacksSetting(host));
    return (obeying.isEmpty() ? "" : "It is in effect on " + obeying + ".\n") + laggards(hosts);
  }

  /** Returns a line that names the hosts which do not obey the value, or nothing. */
  String laggards(Map<String, Optional<HostRecord>> hosts) {
    String lacking = names(hosts, this::lacksSetting);
    return lacking.isEmpty()
        ? ""
        : "The new %s is not in effect yet on %s; \"leasehold status\" there says why.\n"
            .formatted(key.text(), lacking);
  }

  private static String names(
      Map<String, Optional<HostRecord>> hosts, Predicate<Optional<HostRecord>> which) {
    return Printable.line(
        hosts.entrySet().stream()
            .filter(host -> which.test(host.getValue()))
            .map(Map.Entry::getKey)
            .collect(Collectors.joining(", ")));
  }
}

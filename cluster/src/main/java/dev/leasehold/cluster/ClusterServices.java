// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster;

import dev.leasehold.cluster.config.ClusterSettings;
import dev.leasehold.cluster.config.Key;
import dev.leasehold.cluster.config.LeaseholdConfig;
import dev.leasehold.cluster.config.RestartPolicy;
import dev.leasehold.cluster.host.HostSystem;
import dev.leasehold.engine.EngineConfig;
import dev.leasehold.engine.LeaseManager;
import dev.leasehold.engine.Lockspaces;
import dev.leasehold.engine.port.Tasks;
import dev.leasehold.lease.Clock;
import dev.leasehold.lease.Timing;
import java.time.Duration;
import java.util.HashMap;
import java.util.Locale;
import java.util.Map;

/** The services that the parts of one daemon's {@link Cluster} share. */
record ClusterServices(
    LeaseManager manager,
    HostSystem host,
    Tasks tasks,
    LeaseholdConfig config,
    PromiseNetwork network,
    ClusterLog log) {
  /** Storage that does not answer a call within this time counts as hanging. */
  static final Duration CALL = Duration.ofSeconds(10);

  /** The longest pause between two reads of the host records and settings in a store. */
  static final Duration MAX_POLL = Duration.ofSeconds(5);

  /** The most calls that may hang in one storage. Each of them occupies a thread. */
  static final int MAX_CALLS = 64;

  Lockspaces lockspaces() {
    return manager.lockspaces();
  }

  Clock clock() {
    return host.clock();
  }

  /** The pause between two reads of the host records and settings in a store. */
  Duration poll() {
    return poll(config.ioTimeout());
  }

  static Duration poll(int ioTimeout) {
    return Duration.ofSeconds(Math.min(ioTimeout, MAX_POLL.toSeconds()));
  }

  /** The watchdog fire timeout that this daemon obeys, in seconds. */
  int fireTimeout() {
    return manager.config().get(EngineConfig.Setting.WATCHDOG_FIRE_TIMEOUT);
  }

  /** The io timeout and the watchdog fire timeout that this daemon obeys. */
  Timing timing() {
    return new Timing(config.ioTimeout(), fireTimeout());
  }

  /** The values that this daemon obeys, for all keys that a cluster can set. */
  ClusterSettings settingsInEffect() {
    RestartPolicy restarts =
        config.restarts().following(host.memory(ClusterSettings.MEMORY), config.store().path());
    Map<Key, String> values = new HashMap<>(ClusterSettings.allOf(config).values());
    values.put(Key.WATCHDOG_FIRE_TIMEOUT, Integer.toString(fireTimeout()));
    values.put(Key.RESTART_GUESTS, restarts.guests().name().toLowerCase(Locale.ROOT));
    return new ClusterSettings(values);
  }
}

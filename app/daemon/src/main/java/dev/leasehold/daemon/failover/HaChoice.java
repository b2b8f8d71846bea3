// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.failover;

import dev.leasehold.cluster.config.ClusterSettings;
import dev.leasehold.cluster.config.LeaseholdConfig;
import dev.leasehold.cluster.config.RestartPolicy;
import dev.leasehold.cluster.state.RecordDirectory;
import dev.leasehold.cluster.state.Records;
import dev.leasehold.guests.failover.GuestStore;
import dev.leasehold.guests.failover.Policy;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.UUID;

/**
 * Says which guests have high availability: those for which an administrator has switched it on,
 * and otherwise those that the cluster's default names. Both may change while the daemon runs.
 * Thread-safe; only {@link #refresh} blocks.
 */
final class HaChoice {
  private final LeaseholdConfig config;
  private final GuestStore store;
  private final Records memory;
  private volatile RestartPolicy usual;
  private volatile Optional<Map<String, Policy>> policies = Optional.empty();

  /**
   * Begins with the default with which the daemon was started.
   *
   * @param state the state directory, which has this host's copy of the cluster's settings
   */
  HaChoice(LeaseholdConfig config, GuestStore store, Path state) {
    this.config = config;
    this.store = store;
    this.memory = RecordDirectory.readableByAll(state.resolve(ClusterSettings.MEMORY));
    this.usual = config.restarts();
  }

  /**
   * Reads the cluster's default and the policies again. If the cluster has no default any more, the
   * last default stays, because the default with which the daemon was started may give HA to more
   * guests.
   */
  void refresh() throws IOException {
    usual = usual.following(memory, config.primary().path());
    policies = Optional.of(store.policies());
  }

  /** Like {@link #refresh}, but only if the policies have never been read. */
  void requireRead() throws IOException {
    if (policies.isEmpty()) {
      refresh();
    }
  }

  /** Returns all policies, as they were read last. */
  Map<String, Policy> policies() {
    return policies.orElse(Map.of());
  }

  /** Returns the policy of a guest or a machine, as it was read last. */
  Policy policy(String guestOrMachine) {
    return policies().getOrDefault(guestOrMachine, Policy.USUAL);
  }

  /** Returns a value that changes when the cluster's default for HA or any policy changes. */
  Object version() {
    return List.of(usual, policies);
  }

  /** Whether a guest has high availability. */
  boolean isOn(UUID guest, boolean autostart) {
    return policy(guest.toString()).ha().orElse(usual.wants(autostart));
  }
}

// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster;

import dev.leasehold.cluster.config.ClusterSettings;
import dev.leasehold.cluster.config.Key;
import dev.leasehold.cluster.config.SealedHaSetting;
import dev.leasehold.cluster.fault.LeaseFailure;
import dev.leasehold.cluster.host.BoundedCalls;
import dev.leasehold.cluster.state.Records;
import dev.leasehold.cluster.store.LeaseStore;
import dev.leasehold.ondisk.Geometry;
import dev.leasehold.storage.Reason;
import java.io.IOException;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalInt;

/**
 * Follows the {@link ClusterSettings} for one daemon. New settings take effect when the daemon is
 * restarted, from this host's copy. The copy is replaced only when every store in which the host is
 * a member has a host record with the new fire timeout. So this host's watchdog never takes longer
 * to fire than the other hosts wait (docs/decisions/0082-hosts-publish-their-times.md).
 * Thread-safe.
 */
final class SettingsFollower {
  private final ClusterServices services;
  private final SealedHaSetting sealed;
  private final BoundedCalls calls;
  private volatile Following following;

  /**
   * @param wanted the cluster's settings as they were read last
   * @param copy the settings from which the next daemon starts
   * @param fault why the last round has failed, or has refused a value
   */
  private record Following(ClusterSettings wanted, ClusterSettings copy, Optional<String> fault) {}

  SettingsFollower(ClusterServices services, SealedHaSetting sealed) {
    this.services = services;
    this.sealed = sealed;
    this.calls = services.host().calls(ClusterServices.CALL, 1);
    ClusterSettings copy =
        ClusterSettings.remembered(
            services.host().memory(ClusterSettings.MEMORY), services.config().primary().path());
    this.following = new Following(copy, copy, Optional.empty());
  }

  /**
   * The cluster's {@code watchdog_fire_timeout} in seconds, or the value in this host's copy of the
   * settings if that is longer; empty if neither is set.
   */
  OptionalInt fireTimeout() {
    Following now = following;
    OptionalInt wanted = now.wanted().fireTimeout();
    OptionalInt copy = now.copy().fireTimeout();
    return copy.isEmpty() || (wanted.isPresent() && wanted.getAsInt() > copy.getAsInt())
        ? wanted
        : copy;
  }

  /** Reads the settings, and replaces this host's copy as soon as that is safe. */
  void follow(StoreSet stores) throws LeaseFailure {
    calls.run("the cluster's settings", () -> followNow(stores));
  }

  private void followNow(StoreSet stores) throws LeaseFailure {
    LeaseStore primary = stores.primary().store();
    ClusterSettings copy = following.copy();
    ClusterSettings wanted = following.wanted();
    try {
      // A value that this host has refused must not be taken from the hosts that have accepted it.
      restoreIfLost(stores, copy.withRestartGuestsOf(wanted));
      ClusterSettings read = ClusterSettings.read(primary.records());
      if (!read.equals(wanted)) {
        // An empty mount point would seem to have no settings.
        Geometry _ = stores.primary().requireMounted();
        wanted = read;
      }
      ClusterSettings.Accepted accepted = wanted.acceptedOver(copy, sealed);
      ClusterSettings next = accepted.settings();
      Optional<String> refusal = accepted.refusal().filter(_ -> !optsOut());
      following = new Following(wanted, copy, refusal);
      int fireTimeout = wanted.fireTimeout().orElse(0);
      if (!next.equals(copy) && stores.all().allMatch(it -> hasPublished(it, fireTimeout))) {
        next.remember(services.host().memory(ClusterSettings.MEMORY), primary.path());
        following = new Following(wanted, next, refusal);
      }
    } catch (IOException e) {
      String words =
          "the cluster's settings (%s) cannot be read, or cannot be kept on this host: %s; \"leasehold settings\" says more"
              .formatted(primary.records().describe(ClusterSettings.RECORD), Reason.of(e));
      following = new Following(wanted, copy, Optional.of(words));
    }
  }

  /**
   * Restores the settings of a store that was recreated, or restored from an old backup. Without
   * this the hosts would silently go back to the values in their own files, and so switch failover
   * off.
   */
  private void restoreIfLost(StoreSet stores, ClusterSettings copy)
      throws IOException, LeaseFailure {
    Records records = stores.primary().store().records();
    if (!copy.equals(ClusterSettings.NONE) && records.read(ClusterSettings.RECORD).isEmpty()) {
      Geometry _ = stores.primary().requireMounted();
      copy.write(records);
      services
          .log()
          .warn(
              records.describe(ClusterSettings.RECORD)
                  + " was missing, and has been restored from this host's copy");
    }
  }

  private boolean optsOut() {
    return services.config().restarts().optsOut();
  }

  private boolean hasPublished(StoreMembership store, int fireTimeout) {
    return fireTimeout <= services.fireTimeout()
        || (!store.isLost()
            && store.joined().stream()
                .allMatch(it -> store.registry().hasPublished(it, fireTimeout)));
  }

  List<ClusterFault> faults() {
    Following now = following;
    List<ClusterFault> faults = new ArrayList<>();
    now.fault().ifPresent(words -> faults.add(new ClusterFault.RecordFails(words)));
    Map<Key, String> changed = new HashMap<>(now.copy().values());
    changed.entrySet().removeAll(services.settingsInEffect().values().entrySet());
    if (optsOut()) {
      changed.remove(Key.RESTART_GUESTS); // No restart would apply the cluster's value here.
    }
    if (!changed.isEmpty()) {
      faults.add(new ClusterFault.SettingsPending(new ClusterSettings(changed)));
    }
    return faults;
  }
}

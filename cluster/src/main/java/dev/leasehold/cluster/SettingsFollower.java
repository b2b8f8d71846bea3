// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster;

import dev.leasehold.cluster.config.ClusterSettings;
import dev.leasehold.cluster.config.Key;
import dev.leasehold.cluster.fault.LeaseFailure;
import dev.leasehold.cluster.fault.Mute;
import dev.leasehold.cluster.host.BoundedCalls;
import dev.leasehold.cluster.key.SealedSettings;
import dev.leasehold.cluster.state.DamagedRecordException;
import dev.leasehold.cluster.state.Fields;
import dev.leasehold.cluster.state.Records;
import dev.leasehold.cluster.store.LeaseStore;
import dev.leasehold.storage.Reason;
import java.io.IOException;
import java.util.EnumSet;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.Set;

/**
 * Follows the {@link ClusterSettings} for one daemon. New settings take effect when the daemon is
 * restarted, from this host's copy, and {@link #changed} tells the daemon that a restart is due.
 * The copy is replaced only when the store has a host record with the new fire timeout
 * (docs/decisions/0082-hosts-publish-their-times.md). Thread-safe.
 */
final class SettingsFollower {
  private final ClusterServices services;
  private final SealedSettings.KeySource clusterKey;
  private final BoundedCalls calls;
  private volatile Following following;
  private volatile Set<Key> changed = Set.of();

  /** The fire timeout in seconds that the watchdog may have been armed with; 0 for none. */
  private volatile int pledged;

  /**
   * The keys for which this daemon has obeyed a value of the cluster. If such a key is unset, only
   * a restart brings back the value of the host's files. The set needs no lock, because {@link
   * #follow} runs one round at a time.
   */
  private final Set<Key> taken;

  /**
   * @param wanted the cluster's settings as they were accepted last
   * @param copy the settings from which the next daemon starts
   * @param fault why the last round has failed, or has refused a value
   */
  private record Following(ClusterSettings wanted, ClusterSettings copy, Optional<String> fault) {}

  SettingsFollower(ClusterServices services, SealedSettings.KeySource clusterKey) {
    this.services = services;
    this.clusterKey = clusterKey;
    this.calls = services.host().calls(ClusterServices.CALL, 1);
    ClusterSettings copy =
        ClusterSettings.remembered(
            services.host().memory(ClusterSettings.MEMORY), services.config().store().path());
    this.following = new Following(copy, copy, Optional.empty());
    this.taken = new HashSet<>(copy.values().keySet());
  }

  /**
   * The longest of the cluster's {@code watchdog_fire_timeout}, the value in this host's copy of
   * the settings, and the timeout of {@link #setMinFireTimeout}, in seconds; empty if none is set.
   */
  OptionalInt fireTimeout() {
    Following now = following;
    int set = Math.max(now.wanted().fireTimeout().orElse(0), now.copy().fireTimeout().orElse(0));
    int longest = Math.max(set, pledged);
    return longest > 0 ? OptionalInt.of(longest) : OptionalInt.empty();
  }

  /** Keeps {@link #fireTimeout} from falling below this many seconds, whatever the cluster sets. */
  void setMinFireTimeout(int seconds) {
    pledged = Math.max(pledged, seconds);
  }

  /** Ends the pledge, because the watchdog is known to have the timeout that this daemon obeys. */
  void retract() {
    pledged = 0;
  }

  /** This host's copy of the settings, from which its next daemon starts. */
  ClusterSettings copy() {
    return following.copy();
  }

  /** See {@link Cluster#mutes}. */
  List<Mute> mutes() {
    return following.wanted().mutes();
  }

  /** See {@link Cluster#changedSettings}. */
  Set<Key> changed() {
    return changed;
  }

  /** Reads the settings, and replaces this host's copy as soon as that is safe. */
  void follow(StoreMembership membership) throws LeaseFailure {
    calls.run("the cluster's settings", () -> followNow(membership));
  }

  private void followNow(StoreMembership membership) throws LeaseFailure {
    LeaseStore store = membership.store();
    ClusterSettings copy = following.copy();
    ClusterSettings wanted = following.wanted();
    try {
      SealedSettings sealed = new SealedSettings(store.records(), clusterKey.read());
      Optional<Fields> record = SealedSettings.read(store.records());
      if (record.isEmpty()) {
        restore(membership, sealed, wanted);
      }
      sealed.sealIfEqual(wanted, record);
      SealedSettings.Accepted accepted = sealed.acceptedOver(wanted, record);
      ClusterSettings next = accepted.settings();
      if (!next.equals(wanted)) {
        membership.requireMounted(); // Another store may have taken its place.
        wanted = next;
      }
      Optional<String> refusal = accepted.refusal();
      refusal
          .filter(_ -> sealed.key().isPresent() && following.fault().isEmpty())
          .ifPresent(services.log()::settingsRefused);
      following = new Following(wanted, copy, refusal);
      int fireTimeout = wanted.fireTimeout().orElse(0);
      if (!next.equals(copy) && hasPublished(membership, fireTimeout)) {
        next.remember(services.host().memory(ClusterSettings.MEMORY), store.path());
        following = new Following(wanted, next, refusal);
        next.changesFrom(copy)
            .forEach(
                (key, message) -> services.log().settingChanged(key, "the cluster's " + message));
      }
      changed = changedIn(following.copy());
    } catch (IOException e) {
      String message =
          "the cluster's settings (%s) cannot be read, or cannot be kept on this host: %s; \"leasehold settings\" says more"
              .formatted(store.records().describe(ClusterSettings.RECORD), Reason.of(e));
      if (e instanceof DamagedRecordException && following.fault().isEmpty()) {
        services.log().settingsRefused(message);
      }
      following = new Following(wanted, copy, Optional.of(message));
    }
  }

  /**
   * Restores the settings of a store that was recreated, or restored from an old backup. A host
   * without the cluster key restores nothing if its copy was sealed or its last round had a fault,
   * because other hosts may have the key.
   */
  private void restore(StoreMembership membership, SealedSettings sealed, ClusterSettings copy)
      throws IOException, LeaseFailure {
    Records records = membership.store().records();
    boolean lacksKey =
        sealed.key().isEmpty() && (copy.serial() > 0 || following.fault().isPresent());
    if (!copy.equals(ClusterSettings.NONE) && !lacksKey) {
      membership.requireMounted();
      sealed.restore(copy);
      services
          .log()
          .settingsRefused(
              records.describe(ClusterSettings.RECORD)
                  + " was missing, and has been restored from this host's copy");
    }
  }

  private Set<Key> changedIn(ClusterSettings copy) {
    Map<Key, String> inEffect = services.settingsInEffect().values();
    Set<Key> keys = EnumSet.noneOf(Key.class);
    for (Key key : ClusterSettings.KEYS) {
      String value = copy.values().get(key);
      if (value != null && value.equals(inEffect.get(key))) {
        taken.add(key);
      } else if (value != null || taken.contains(key)) {
        keys.add(key);
      }
    }
    keys.removeAll(List.of(Key.IO_TIMEOUT, Key.WATCHDOG_FIRE_TIMEOUT));

    return Set.copyOf(keys);
  }

  private boolean hasPublished(StoreMembership store, int fireTimeout) {
    return fireTimeout <= services.fireTimeout()
        || (!store.isLost()
            && store.joined().stream()
                .allMatch(it -> store.registry().hasPublished(it, fireTimeout)));
  }

  /** Says why the last round has failed, or has refused a value. */
  Optional<String> fault() {
    return following.fault();
  }
}

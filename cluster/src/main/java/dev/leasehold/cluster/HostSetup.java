// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster;

import dev.leasehold.cluster.config.Key;
import dev.leasehold.cluster.config.LeaseholdConfig;
import dev.leasehold.cluster.state.DamagedRecordException;
import dev.leasehold.cluster.state.Fields;
import java.util.List;
import java.util.Optional;

/**
 * What a daemon publishes about its own configuration. Commands and addresses may contain secrets,
 * so only the names of their keys are published.
 *
 * @param keys the keys of {@link #COMPARED} that are set in the host's file, in that order
 * @param restartsItself whether the daemon applies new settings of the cluster without an
 *     administrator
 */
public record HostSetup(List<Key> keys, boolean restartsItself) {
  /**
   * The keys that stay in each host's file. If one host sets such a key, usually all hosts should.
   */
  static final List<Key> COMPARED =
      List.of(Key.FENCE_COMMAND, Key.NOTIFY_COMMAND, Key.METRICS_LISTEN);

  private static final String HAS_KEY = "has_key";
  private static final String RESTARTS_ITSELF = "restarts_itself";

  /** Keeps only the keys that are compared. */
  public HostSetup {
    keys = COMPARED.stream().filter(keys::contains).toList();
  }

  /** Describes a daemon with this configuration. */
  public static HostSetup of(LeaseholdConfig config, boolean restartsItself) {
    return new HostSetup(
        COMPARED.stream().filter(key -> valueOf(key, config).isPresent()).toList(), restartsItself);
  }

  private static Optional<String> valueOf(Key key, LeaseholdConfig config) {
    return switch (key) {
      case FENCE_COMMAND -> config.fenceCommand();
      case NOTIFY_COMMAND -> config.notifyCommand();
      case METRICS_LISTEN -> config.metricsListen();
      default -> throw new IllegalArgumentException(key + " is not compared");
    };
  }

  /**
   * Reads the setup from a host record; empty for a record without those fields, such as that of a
   * run.
   */
  static Optional<HostSetup> in(Fields record) throws DamagedRecordException {
    List<String> names = record.all(HAS_KEY);
    List<Key> keys = COMPARED.stream().filter(key -> names.contains(key.text())).toList();
    return record.find(RESTARTS_ITSELF, Boolean::parseBoolean).map(it -> new HostSetup(keys, it));
  }

  void addTo(Fields record) {
    record.put(RESTARTS_ITSELF, restartsItself);
    record.putAll(HAS_KEY, keys.stream().map(Key::text).toList());
  }
}

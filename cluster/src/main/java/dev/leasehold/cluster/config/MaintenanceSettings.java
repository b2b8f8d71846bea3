// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster.config;

import java.time.Duration;
import java.util.List;

/**
 * How guests leave a host for its maintenance (docs/guide/maintenance.md).
 *
 * @param rebootWait for how long the HA guests of a host that was shut down wait for that host
 * @param migrateUri the libvirt URI of another host, in which {@link #HOST} stands for its name
 * @param migrateOptions further options of {@code virsh migrate}, which may contain {@link #HOST}
 */
public record MaintenanceSettings(
    Duration rebootWait, String migrateUri, List<String> migrateOptions) {
  /** The placeholder for the name of the host to which a guest moves. */
  public static final String HOST = "{host}";

  /** The settings if no key is set. */
  public static final MaintenanceSettings DEFAULT =
      new MaintenanceSettings(
          Duration.ofMinutes(5), "qemu+ssh://" + HOST + "/system", List.of("--auto-converge"));

  private static final String OUR_SSH = "command=leasehold-ssh";

  /** The URI that the setup sets for a host that is to have ssh keys for migrations. */
  public static final String URI_WITH_OUR_SSH = DEFAULT.migrateUri() + "?" + OUR_SSH;

  /** Whether root has agreed that the daemon exchanges ssh keys with the other hosts. */
  public boolean usesOurSsh() {
    return migrateUri.contains(OUR_SSH);
  }

  /** Returns the libvirt URI of a host. */
  public String uriOf(String host) {
    return migrateUri.replace(HOST, host);
  }

  /** Returns the further options of a migration to a host. */
  public List<String> optionsFor(String host) {
    return migrateOptions.stream().map(option -> option.replace(HOST, host)).toList();
  }
}

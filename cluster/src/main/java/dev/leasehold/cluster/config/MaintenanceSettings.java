// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster.config;

import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Stream;

/**
 * How guests leave a host for its maintenance (docs/guide/maintenance.md).
 *
 * @param rebootWait for how long the HA guests of a host that was shut down wait for that host
 * @param migrateUri the libvirt URI of another host, in which {@link #HOST} stands for its name
 * @param migrateOptions further options of {@code virsh migrate}, which may contain {@link #HOST}
 * @param isStreamPlain whether the memory of a migrating guest travels unencrypted, to a port of
 *     QEMU
 */
public record MaintenanceSettings(
    Duration rebootWait, String migrateUri, List<String> migrateOptions, boolean isStreamPlain) {
  /** The placeholder for the name of the host to which a guest moves. */
  public static final String HOST = "{host}";

  /** The settings if no key is set. */
  public static final MaintenanceSettings DEFAULT =
      new MaintenanceSettings(
          Duration.ofMinutes(5),
          "qemu+ssh://" + HOST + "/system",
          List.of("--auto-converge"),
          false);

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

  /** Returns the site's own options of a migration to a host. */
  public List<String> ownOptionsFor(String host) {
    return migrateOptions.stream().map(option -> option.replace(HOST, host)).toList();
  }

  /**
   * Returns the further options of a migration to a host. The memory goes through libvirt's tunnel,
   * unless the site has chosen another way for it.
   */
  public List<String> optionsFor(String host) {
    List<String> options = new ArrayList<>(ownOptionsFor(host));
    if (!isStreamPlain && !hasOption("--tls|--migrateuri.*")) {
      Stream.of("--p2p", "--tunnelled").filter(it -> !options.contains(it)).forEach(options::add);
    }
    return options;
  }

  /** Whether a socket that our ssh forwards may take the place of libvirt's slower tunnel. */
  public boolean mayForwardStream() {
    return usesOurSsh() && !isStreamPlain && !hasOption("--tls|--migrateuri.*|--p2p|--tunnelled");
  }

  private boolean hasOption(String pattern) {
    return migrateOptions.stream().anyMatch(it -> it.matches(pattern));
  }
}

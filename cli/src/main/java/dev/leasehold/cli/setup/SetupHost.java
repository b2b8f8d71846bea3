// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.setup;

import dev.leasehold.cluster.config.ClusterSettings;
import dev.leasehold.cluster.config.PrivateDirectory;
import dev.leasehold.cluster.host.HostSystem;
import dev.leasehold.cluster.key.ClusterKey;
import dev.leasehold.cluster.state.Records;
import dev.leasehold.console.HostPorts;
import java.nio.file.Path;
import java.util.OptionalInt;

/**
 * The host that is set up. Tests give it a directory of their own, and fake programs.
 *
 * @param root the parent of {@code /dev}, {@code /proc}, {@code /sys} and {@code /var}
 * @param conf the path of {@code leasehold.conf}; the cluster key lies beside it
 * @param state the state directory
 * @param name the name by which other hosts know this host
 * @param usesPlugin whether libvirt asks through its sanlock plugin
 * @param daemonUser the user as whom the daemon opens lease files, unless that is root
 */
record SetupHost(
    Path root,
    Path conf,
    Path state,
    String name,
    boolean usesPlugin,
    OptionalInt daemonUser,
    HostPrograms programs) {

  /** A file of this host, by its absolute path. */
  Path file(String absolute) {
    return root.resolve(absolute.substring(1));
  }

  Path keyFile() {
    return PrivateDirectory.find(conf, ClusterKey.FILE_NAME);
  }

  HostSystem system() {
    return HostPorts.system(state);
  }

  /** The records on this host's own disk in which a setup leaves notes for a later one. */
  Records notes() {
    return system().memory("setup");
  }

  /** The records that have this host's copy of the cluster's settings. */
  Records settingsCopy() {
    return system().memory(ClusterSettings.MEMORY);
  }
}

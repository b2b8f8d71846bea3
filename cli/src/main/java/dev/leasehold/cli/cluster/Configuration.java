// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.cluster;

import dev.leasehold.cluster.config.ConfException;
import dev.leasehold.cluster.config.ConfigFiles;
import dev.leasehold.cluster.config.LeaseholdConfig;
import dev.leasehold.cluster.host.Mode;
import dev.leasehold.cluster.key.ClusterKey;
import dev.leasehold.console.ExitCode;
import dev.leasehold.console.Failure;
import dev.leasehold.console.HostPorts;
import dev.leasehold.console.disk.StateDirectory;
import dev.leasehold.libvirt.check.HostEnvironment;
import dev.leasehold.linux.HostName;
import java.nio.file.Path;
import java.util.Optional;
import java.util.function.LongSupplier;
import picocli.CommandLine.Option;

/** The option {@code --config}, and the configuration that it selects. */
public final class Configuration {

  /** The help for {@code --lease-dir} of the commands that call {@link #directory}. */
  public static final String LEASE_DIR_HELP =
      "The lease directory. It overrides disk_lease_dir of the configuration.";

  @Option(
      names = "--config",
      paramLabel = "FILE",
      description =
          "Read this file instead of leasehold.conf. Settings that it lacks are taken from"
              + " /etc/libvirt/qemu-sanlock.conf.")
  Optional<Path> namedFile = Optional.empty();

  /** Returns the file that {@code --config} names, or else the usual leasehold.conf. */
  public Path file() {
    return namedFile.orElse(ConfigFiles.LEASEHOLD);
  }

  /** Reads the file that {@code --config} names, or else the usual files. */
  public ConfigFiles read() throws Failure {
    return read(namedFile);
  }

  /** Reads the usual files, with the settings of the cluster. */
  public static ConfigFiles readUsual() throws Failure {
    return read(Optional.empty());
  }

  private static ConfigFiles read(Optional<Path> file) throws Failure {
    try {
      ConfigFiles files =
          file.isPresent()
              ? ConfigFiles.readNamed(file.get().toAbsolutePath(), ConfigFiles.QEMU_SANLOCK)
              : ConfigFiles.readUsual();
      return files.withClusterSettings(StateDirectory.path());
    } catch (ConfException e) {
      throw new Failure(ExitCode.BAD_CONFIGURATION, e.message(), e);
    }
  }

  /** Whether this host is a member of a cluster, and has more than locks. Needs root. */
  public static boolean isMember(LeaseholdConfig config) {
    return Mode.of(config, ClusterKey.FILE) == Mode.CLUSTER;
  }

  /**
   * Refuses a command on a host that has only locks. Needs root.
   *
   * @param command the command as the user has typed it, such as {@code leasehold drain}
   */
  public static void requireCluster(LeaseholdConfig config, String command) throws Failure {
    if (!isMember(config)) {
      throw new Failure(
          ExitCode.BAD_CONFIGURATION,
          "\"%s\" needs a cluster, and this host has only locks\nRun on each host: leasehold setup --cluster %s"
              .formatted(command, config.diskLeaseDir()));
    }
  }

  /** The lease directory: that of {@code --lease-dir}, else that of the configuration. */
  public static String directory(Optional<String> leaseDir, ConfigFiles files) {
    return leaseDir
        .map(path -> Path.of(path).toAbsolutePath().toString())
        .orElse(files.config().diskLeaseDir());
  }

  /**
   * Returns this host's environment for checks.
   *
   * @param hostId gives 0 if this host has not joined
   */
  public static HostEnvironment host(LongSupplier hostId) {
    return HostEnvironment.here(
        StateDirectory.path(), HostPorts.storage(), HostName.current(), hostId);
  }
}

// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.cluster;

import dev.leasehold.cluster.config.ConfException;
import dev.leasehold.cluster.config.ConfigFiles;
import dev.leasehold.console.ExitCode;
import dev.leasehold.console.Failure;
import dev.leasehold.console.HostPorts;
import dev.leasehold.console.args.Arguments;
import dev.leasehold.console.args.Option;
import dev.leasehold.console.disk.StateDirectory;
import dev.leasehold.guests.check.Surroundings;
import dev.leasehold.linux.HostName;
import java.nio.file.Path;
import java.util.Optional;

/** Reads the configuration that a command line selects. */
public final class Configuration {
  public static final Option CONFIG =
      Option.value(
          "config",
          "FILE",
          "Read this file instead of /etc/leasehold/leasehold.conf. Settings that it lacks are"
              + " taken from /etc/libvirt/qemu-sanlock.conf.");

  public static final Option LEASE_DIR =
      Option.value(
          "lease-dir",
          "DIR",
          "The lease directory. It overrides disk_lease_dir of the configuration.");

  private Configuration() {}

  /** Reads the file that {@code --config} names, or else the usual files. */
  public static ConfigFiles read(Arguments arguments) throws Failure {
    return read(arguments.value(CONFIG.name()).map(Path::of));
  }

  /** Reads the given file, or else the usual files, with the settings of the cluster. */
  public static ConfigFiles read(Optional<Path> file) throws Failure {
    try {
      ConfigFiles files =
          file.isPresent()
              ? ConfigFiles.readNamed(file.get().toAbsolutePath(), ConfigFiles.QEMU_SANLOCK)
              : ConfigFiles.readUsual();
      return files.withClusterSettings(StateDirectory.path());
    } catch (ConfException e) {
      throw new Failure(ExitCode.BAD_CONFIGURATION, e.words(), e);
    }
  }

  /** The lease directory: that of {@code --lease-dir}, else that of the configuration. */
  public static String directory(Arguments arguments, ConfigFiles files) {
    return arguments
        .value(LEASE_DIR.name())
        .map(path -> Path.of(path).toAbsolutePath().toString())
        .orElse(files.config().diskLeaseDir());
  }

  /** Returns this host's environment without a host id, for checks before it has joined. */
  public static Surroundings host() {
    return Surroundings.here(
        StateDirectory.path(), HostPorts.storage(), HostName.current(), () -> 0);
  }
}

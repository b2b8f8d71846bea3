// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.run;

import dev.leasehold.cluster.config.ConfException;
import dev.leasehold.cluster.config.ConfFile;
import dev.leasehold.cluster.config.ConfigFiles;
import dev.leasehold.cluster.config.Key;
import dev.leasehold.console.ExitCode;
import dev.leasehold.console.Failure;
import dev.leasehold.console.disk.StateDirectory;
import dev.leasehold.daemon.config.BadOptionException;
import dev.leasehold.daemon.config.DaemonOptions;
import dev.leasehold.daemon.config.SanlockConf;
import java.nio.file.Path;
import java.util.Optional;

/**
 * Finds the watchdog timeout (W) of this host: from leasehold.conf, else from sanlock.conf, else 60
 * s. A command with its own engine obeys and publishes that timeout.
 */
public final class WatchdogFire {
  private WatchdogFire() {}

  /**
   * Returns the timeout in seconds, from the given files and this host's sanlock.conf.
   *
   * @throws Failure if sanlock.conf cannot be read or is invalid
   */
  public static int of(ConfigFiles files) throws Failure {
    return of(files, daemon(SanlockConf.DEFAULT));
  }

  /**
   * Returns the timeout in seconds, from this host's leasehold.conf and sanlock.conf. libvirt's
   * file has no such key and is not read.
   */
  public static int ofThisHost() throws Failure {
    return of(ConfigFiles.LEASEHOLD, SanlockConf.DEFAULT);
  }

  /**
   * Returns the timeout in seconds of hosts that do not know the settings of this host's cluster.
   * Those settings may be much shorter, and another lease directory is not subject to them.
   */
  static int outsideTheCluster() throws Failure {
    return of(files(ConfigFiles.LEASEHOLD).withoutClusterSettings());
  }

  static int of(Path leasehold, Path sanlock) throws Failure {
    return of(files(leasehold), daemon(sanlock));
  }

  /**
   * Names the setting in this host's files that keeps its daemon from using wdmd, if there is one.
   */
  public static Optional<String> keyAgainstWdmd() throws Failure {
    return keyAgainstWdmd(ConfigFiles.LEASEHOLD, SanlockConf.DEFAULT);
  }

  static Optional<String> keyAgainstWdmd(Path leasehold, Path sanlock) throws Failure {
    return switch (files(leasehold).config().watchdog()) {
      case NONE -> Optional.of("watchdog = \"none\" in " + leasehold);
      case DEVICE -> Optional.of("watchdog = \"device\" in " + leasehold);
      case WDMD -> Optional.empty();
      case AUTO ->
          daemon(sanlock).useWatchdog()
              ? Optional.empty()
              : Optional.of("use_watchdog = 0 in " + sanlock);
    };
  }

  private static ConfigFiles files(Path leasehold) throws Failure {
    try {
      ConfFile ours = ConfFile.readOwnOrEmpty(leasehold);
      ConfFile none = ConfFile.empty(ConfigFiles.QEMU_SANLOCK.toString());
      return ConfigFiles.of(ours, none).withClusterSettings(StateDirectory.path());
    } catch (ConfException e) {
      throw new Failure(ExitCode.BAD_CONFIGURATION, e.message(), e);
    }
  }

  /** Returns the timeout in seconds, from the given files and the options of a sanlock.conf. */
  public static int of(ConfigFiles files, DaemonOptions sanlockConf) {
    return files.place(Key.WATCHDOG_FIRE_TIMEOUT).isPresent()
        ? files.config().watchdogFireTimeout()
        : sanlockConf.watchdogFireTimeout();
  }

  private static DaemonOptions daemon(Path sanlock) throws Failure {
    try {
      DaemonOptions.Builder options = new DaemonOptions.Builder();
      SanlockConf.read(sanlock, options);
      return options.build();
    } catch (BadOptionException e) {
      throw new Failure(ExitCode.BAD_CONFIGURATION, e.message(), e);
    }
  }
}

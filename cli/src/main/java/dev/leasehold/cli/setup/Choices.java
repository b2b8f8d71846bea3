// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.setup;

import dev.leasehold.cluster.key.ClusterKey;
import dev.leasehold.console.ExitCode;
import dev.leasehold.console.Failure;
import dev.leasehold.console.Printable;
import dev.leasehold.console.args.UsageException;
import dev.leasehold.storage.Reason;
import java.io.IOException;
import java.io.InputStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Optional;

/**
 * What the command line says about the optional parts of the setup.
 *
 * @param outages OFF if a new lockspace is to have sanlock's format
 * @param key the cluster key from a file
 * @param join the host from which ssh fetches the key
 * @param isAttended whether a person confirms the plan
 */
record Choices(
    Choice ha,
    Choice outages,
    Choice watchdog,
    Choice port,
    Choice lockRecovery,
    Choice ssh,
    Optional<ClusterKey> key,
    Optional<String> join,
    boolean isAttended) {

  /** What the options say about one part. */
  enum Choice {
    ON,
    OFF,
    /** No option names the part. */
    DEFAULT;

    /** Whether the part is wanted on this site. */
    boolean isWanted(SiteSurvey site) {
      return this == ON || (this == DEFAULT && site.hasDefaults());
    }
  }

  static Choices of(SetupOptions options) throws Failure {
    Optional<String> keyFile = options.keyFile;
    return new Choices(
            choice("ha", options.ha, "no-ha", options.noHa),
            choice(
                "survive-outages", options.surviveOutages, "sanlock-format", options.sanlockFormat),
            choice("watchdog", options.watchdog, "no-watchdog", options.noWatchdog),
            choice("open-port", options.openPort, "no-open-port", options.noOpenPort),
            choice(
                "lock-recovery", options.lockRecovery, "no-lock-recovery", options.noLockRecovery),
            choice("ssh", options.ssh, "no-ssh", options.noSsh),
            keyFile.isEmpty() ? Optional.empty() : Optional.of(keyIn(keyFile.get())),
            Optional.empty(),
            !options.yes)
        .joining(options.join);
  }

  /** Returns these choices with the host that a person has named. */
  Choices joining(Optional<String> host) throws UsageException {
    if (host.filter(it -> !it.matches("\\w[\\w.:@-]*")).isPresent()) {
      throw new UsageException(
          "\"%s\" is neither the name nor the address of a host"
              .formatted(Printable.line(host.get())));
    }
    return new Choices(ha, outages, watchdog, port, lockRecovery, ssh, key, host, isAttended);
  }

  private static Choice choice(String on, boolean isOn, String off, boolean isOff)
      throws UsageException {
    if (isOn && isOff) {
      throw new UsageException(
          "--%s and --%s contradict each other; give one of them".formatted(on, off));
    }
    if (isOn) {
      return Choice.ON;
    }
    return isOff ? Choice.OFF : Choice.DEFAULT;
  }

  private static ClusterKey keyIn(String file) throws Failure {
    String remedy = "\nIt must have what \"leasehold key export\" prints on a host of the cluster.";
    try (InputStream in = Files.newInputStream(Path.of(file))) {
      return ClusterKey.parse(
              new String(in.readNBytes(ClusterKey.MAX_TEXT_LENGTH), StandardCharsets.UTF_8))
          .orElseThrow(() -> new Failure(ExitCode.BAD_DATA, file + " has no cluster key" + remedy));
    } catch (IOException e) {
      throw new Failure(ExitCode.NO_INPUT, file + " cannot be read: " + Reason.of(e) + remedy, e);
    }
  }
}

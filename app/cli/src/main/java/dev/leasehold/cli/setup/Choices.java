// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.setup;

import dev.leasehold.cluster.key.ClusterKey;
import dev.leasehold.console.ExitCode;
import dev.leasehold.console.Failure;
import dev.leasehold.console.Printable;
import dev.leasehold.console.args.Arguments;
import dev.leasehold.console.args.Option;
import dev.leasehold.console.args.UsageException;
import dev.leasehold.storage.Reason;
import java.io.IOException;
import java.io.InputStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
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
    Optional<ClusterKey> key,
    Optional<String> join,
    boolean isAttended) {
  /** The options that {@link #of} reads, except {@code --yes}. */
  static final List<Option> OPTIONS =
      List.of(
          Option.flag("ha", "Give all guests high availability (HA), and get the cluster key."),
          Option.flag("no-ha", "Leave HA off. If the cluster has HA, keep this host out of it."),
          Option.flag(
              "survive-outages",
              "Give the store Leasehold's format, also one that exists: guests outlive an outage of"
                  + " the storage, and hosts with sanlock's daemon cannot join."),
          Option.flag(
              "sanlock-format",
              "Create a lockspace that hosts with sanlock's daemon can join. An outage of the"
                  + " storage then stops the guests."),
          Option.flag(
              "watchdog", "Load softdog, now and at boot, unless there is another watchdog."),
          Option.flag("no-watchdog", "Load no watchdog driver."),
          Option.flag("open-port", "Open the daemon's UDP port in firewalld or ufw."),
          Option.flag("no-open-port", "Leave the firewall alone."),
          Option.flag("lock-recovery", "Let the NFS client take lost file locks again."),
          Option.flag("no-lock-recovery", "Leave the NFS client alone."),
          Option.value(
              "join", "HOST", "Fetch the cluster key with ssh from this host of the cluster."),
          Option.value(
              "key-file",
              "FILE",
              "Take the cluster key from this file, which has the output of \"leasehold key"
                  + " export\", instead of fetching it with ssh."));

  /** What the options say about one part. */
  enum Choice {
    ON,
    OFF,
    /** No option names the part. */
    DEFAULT;

    /** Whether the part is wanted on this site. */
    boolean isWanted(Site site) {
      return this == ON || (this == DEFAULT && site.hasDefaults());
    }
  }

  static Choices of(Arguments arguments) throws Failure {
    Optional<String> keyFile = arguments.value("key-file");
    return new Choices(
            choice(arguments, "ha", "no-ha"),
            choice(arguments, "survive-outages", "sanlock-format"),
            choice(arguments, "watchdog", "no-watchdog"),
            choice(arguments, "open-port", "no-open-port"),
            choice(arguments, "lock-recovery", "no-lock-recovery"),
            keyFile.isEmpty() ? Optional.empty() : Optional.of(keyIn(keyFile.get())),
            Optional.empty(),
            !arguments.flag("yes"))
        .joining(arguments.value("join"));
  }

  /** Returns these choices with the host that a person has named. */
  Choices joining(Optional<String> host) throws UsageException {
    if (host.filter(it -> !it.matches("\\w[\\w.:@-]*")).isPresent()) {
      throw new UsageException(
          "\"%s\" is neither the name nor the address of a host"
              .formatted(Printable.line(host.get())));
    }
    return new Choices(ha, outages, watchdog, port, lockRecovery, key, host, isAttended);
  }

  private static Choice choice(Arguments arguments, String on, String off) throws UsageException {
    if (arguments.flag(on) && arguments.flag(off)) {
      throw new UsageException(
          "--%s and --%s contradict each other; give one of them".formatted(on, off));
    }
    if (arguments.flag(on)) {
      return Choice.ON;
    }
    return arguments.flag(off) ? Choice.OFF : Choice.DEFAULT;
  }

  private static ClusterKey keyIn(String file) throws Failure {
    String remedy = "\nIt must have what \"leasehold key export\" prints on a host of the cluster.";
    try (InputStream in = Files.newInputStream(Path.of(file))) {
      return ClusterKey.parse(
              new String(in.readNBytes(ClusterKey.MOST_TEXT), StandardCharsets.UTF_8))
          .orElseThrow(() -> new Failure(ExitCode.BAD_DATA, file + " has no cluster key" + remedy));
    } catch (IOException e) {
      throw new Failure(ExitCode.NO_INPUT, file + " cannot be read: " + Reason.of(e) + remedy, e);
    }
  }
}

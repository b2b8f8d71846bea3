// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.guests.check;

import dev.leasehold.cluster.config.ConfigFiles;
import dev.leasehold.cluster.config.Key;
import dev.leasehold.cluster.fault.Finding;
import java.util.List;
import java.util.Optional;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/**
 * Finds commands in the configuration that seem to contain a secret. Every user can read the
 * arguments of a running program, even if the command is in the private file.
 */
public final class SecretsCheck {
  private static final Pattern SECRET =
      Pattern.compile(
          "(?i)https?://|(token|secret|password|passwd)[=: ]|bearer |(fence_|ipmitool ).* -p");

  private SecretsCheck() {}

  /** Returns a warning for each such command, which does not quote it. */
  public static List<Finding> of(ConfigFiles files) {
    return Stream.concat(
            of(files, Key.FENCE_COMMAND, files.config().fenceCommand()),
            of(files, Key.NOTIFY_COMMAND, files.config().notifyCommand()))
        .toList();
  }

  private static Stream<Finding> of(ConfigFiles files, Key key, Optional<String> command) {
    return command.filter(SECRET.asPredicate()).stream()
        .map(
            _ ->
                Finding.warning(
                    Finding.Topic.PERMISSIONS,
                    "%s (%s) seems to have a password or a secret URL, which local users can read"
                        .formatted(key.text(), files.place(key).orElse("")),
                    "put the secret into a file of mode 600, and give the program that file, as"
                        + " with \"curl -K FILE\" or \"--password-script\""));
  }
}

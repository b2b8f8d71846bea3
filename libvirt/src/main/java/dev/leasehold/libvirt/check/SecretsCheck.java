// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.check;

import dev.leasehold.cluster.config.ConfigFiles;
import dev.leasehold.cluster.config.Key;
import dev.leasehold.cluster.config.PrivateDirectory;
import dev.leasehold.cluster.fault.Problem;
import dev.leasehold.cluster.fault.Topic;
import dev.leasehold.cluster.key.ClusterKey;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermission;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/**
 * Finds commands in the configuration that seem to contain a secret. Every user can read the
 * arguments of a running program, even if the command is in the private file. Also finds a private
 * file that is not private, and secrets that QEMU's user can reach.
 */
public final class SecretsCheck {
  private static final Pattern SECRET =
      Pattern.compile(
          "(?i)https?://|(token|secret|password|passwd)[=: ]|bearer |(fence_|ipmitool ).* -p");

  private SecretsCheck() {}

  /** Returns a warning for each such command, which does not quote it. */
  public static List<Problem> of(ConfigFiles files) {
    return Stream.concat(
            of(files, Key.FENCE_COMMAND, files.config().fenceCommand()),
            of(files, Key.NOTIFY_COMMAND, files.config().notifyCommand()))
        .toList();
  }

  /**
   * Returns a warning if more users than its owner may read the private file of a configuration.
   */
  public static Optional<Problem> ofPrivateFile(Path configuration) {
    Path file = ConfigFiles.privateFileOf(configuration);
    try {
      Set<PosixFilePermission> mode = Files.getPosixFilePermissions(file);
      if (!mode.contains(PosixFilePermission.GROUP_READ)
          && !mode.contains(PosixFilePermission.OTHERS_READ)) {
        return Optional.empty();
      }
    } catch (IOException e) {
      return Optional.empty(); // The file is missing, or hidden from this user.
    }
    return Optional.of(
        Topic.PERMISSIONS.warning(
            file + " can be read by other users than its owner", "run: chmod 600 " + file));
  }

  /**
   * Returns a warning for each secret that lies beside the configuration instead of in the
   * directory {@code private}, and one if others may enter that directory. Only the packages create
   * it, so an installation without it gets no warning.
   */
  public static List<Problem> ofPrivateDirectory(Path configuration) {
    Path directory = PrivateDirectory.of(configuration);
    Set<PosixFilePermission> mode;
    try {
      mode = Files.getPosixFilePermissions(directory);
    } catch (IOException e) {
      return List.of();
    }
    List<String> faults = new ArrayList<>();
    if (mode.contains(PosixFilePermission.GROUP_EXECUTE)
        || mode.contains(PosixFilePermission.OTHERS_EXECUTE)) {
      faults.add("other users can enter " + directory);
    }
    for (String name : List.of(ClusterKey.FILE_NAME, ConfigFiles.privateNameOf(configuration))) {
      Path secret = configuration.resolveSibling(name);
      if (Files.isRegularFile(secret, LinkOption.NOFOLLOW_LINKS)) {
        faults.add(secret + " is a file, and no link into " + directory);
      }
    }
    return faults.stream()
        .map(fault ->
            Topic.PERMISSIONS.warning(
                fault + ", so libvirt would not refuse an image whose header names a secret",
                "run: /usr/lib/leasehold/hide-secrets"))
        .toList();
  }

  private static Stream<Problem> of(ConfigFiles files, Key key, Optional<String> command) {
    return command.filter(SECRET.asPredicate()).stream()
        .map(_ ->
            Topic.PERMISSIONS.warning(
                "%s (%s) seems to have a password or a secret URL, which local users can read"
                    .formatted(key.text(), files.place(key).orElse("")),
                "change the secret, put it into a file of mode 600, and give the program that"
                    + " file, as with \"curl -K FILE\" or \"--password-script\"; keep the"
                    + " command in "
                    + key.file()));
  }
}

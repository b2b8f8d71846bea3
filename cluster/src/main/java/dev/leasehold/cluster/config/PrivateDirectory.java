// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster.config;

import java.nio.file.Files;
import java.nio.file.Path;

/**
 * The directory {@code private} beside {@code leasehold.conf}. The packages create it for the
 * host's secrets, because QEMU's user cannot enter it
 * (docs/decisions/0131-secrets-lie-in-a-private-directory.md).
 */
public final class PrivateDirectory {
  private PrivateDirectory() {}

  /** Returns the directory that belongs to a configuration file, whether it exists or not. */
  public static Path of(Path configuration) {
    return configuration.resolveSibling("private");
  }

  /**
   * Returns the path of a secret, which may be missing. It is beside the configuration if the
   * installation has no private directory, or if {@code hide-secrets} has yet to move it there.
   */
  public static Path find(Path configuration, String name) {
    Path directory = of(configuration);
    Path inside = directory.resolve(name);
    Path beside = configuration.resolveSibling(name);
    boolean isUnmoved = Files.notExists(inside) && Files.exists(beside);
    return Files.isDirectory(directory) && !isUnmoved ? inside : beside;
  }
}

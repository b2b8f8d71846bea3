// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster.config;

import dev.leasehold.cluster.naming.DiskFacts;
import dev.leasehold.cluster.naming.LocalDisks;
import dev.leasehold.linux.HostName;
import java.net.URLEncoder;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;

/**
 * Copies of the configuration files with which this host's daemon was last started. If the real
 * files are invalid while running guests need the daemon, the daemon starts from these copies.
 */
public final class LastStart {
  private LastStart() {}

  /**
   * Returns the directory of the copies, which only the daemon may write. Its path does not depend
   * on the configuration.
   */
  public static Path directory() {
    return Path.of(System.getenv().getOrDefault("LEASEHOLD_RUNTIME_DIR", "/run/leasehold"))
        .resolve("daemon");
  }

  /** Returns the path of a file's copy, whether that exists or not. */
  public static Path copyOf(Path file) {
    return directory().resolve(URLEncoder.encode(file.toString(), StandardCharsets.UTF_8));
  }

  /**
   * Returns the path of the copy of one among several files. The copy of a private file is where a
   * reader of its configuration's copy looks for it.
   */
  public static Path copyOf(Path file, List<Path> all) {
    return all.stream()
        .filter(other -> file.endsWith(ConfigFiles.privateNameOf(other)))
        .findFirst()
        .map(configuration -> ConfigFiles.privateFileOf(copyOf(configuration)))
        .orElseGet(() -> copyOf(file));
  }

  /**
   * Returns the rule by which this host's daemon names the leases of local disks. The copy of
   * {@code leasehold.conf} takes precedence over the file, because an edit takes effect only when
   * the daemon is restarted. If neither can be read, no disk is local.
   */
  public static LocalDisks localDisks() {
    return readUsual()
        .or(LastStart::readCurrentFile)
        .map(files -> files.config().localDisks())
        .orElseGet(() -> new LocalDisks(HostName.current(), List.of(), new DiskFacts()));
  }

  /**
   * Reads only leasehold.conf. libvirt's file has no key for local disks, and may be readable by
   * root only.
   */
  private static Optional<ConfigFiles> readCurrentFile() {
    try {
      return Optional.of(
          ConfigFiles.of(
              ConfFile.readOwnOrEmpty(ConfigFiles.LEASEHOLD),
              ConfFile.empty(ConfigFiles.QEMU_SANLOCK.toString())));
    } catch (ConfException e) {
      return Optional.empty();
    }
  }

  /**
   * Reads the copies of the files at the usual paths; empty if there are none, or they are invalid.
   */
  public static Optional<ConfigFiles> readUsual() {
    Path ours = copyOf(ConfigFiles.LEASEHOLD);
    Path original = copyOf(ConfigFiles.QEMU_SANLOCK);
    try {
      return Files.exists(ours) || Files.exists(original)
          ? Optional.of(ConfigFiles.read(ours, original))
          : Optional.empty();
    } catch (ConfException e) {
      return Optional.empty();
    }
  }
}

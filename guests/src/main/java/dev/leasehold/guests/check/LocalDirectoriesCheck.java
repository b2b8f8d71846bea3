// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.guests.check;

import dev.leasehold.cluster.config.ConfigFiles;
import dev.leasehold.cluster.config.LeaseholdConfig;
import dev.leasehold.cluster.config.StoreAddress;
import dev.leasehold.cluster.fault.Finding;
import dev.leasehold.cluster.fault.Finding.Level;
import dev.leasehold.cluster.fault.Finding.Topic;
import dev.leasehold.cluster.naming.DiskFacts;
import dev.leasehold.cluster.naming.LocalDisks;
import dev.leasehold.cluster.naming.Sharing;
import dev.leasehold.cluster.store.LeaseStore;
import dev.leasehold.guests.domain.Domain;
import dev.leasehold.guests.domain.LibvirtFiles;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.TreeSet;

/** Compares {@code local_directories} with this host's file systems and the disks of its guests. */
public final class LocalDirectoriesCheck {
  private LocalDirectoriesCheck() {}

  /**
   * Returns a warning for each named directory that is on shared storage, and a hint if guests have
   * local disks that the setting does not cover. The hint has the level OK, since nothing is wrong
   * until another host uses the same path.
   */
  public static List<Finding> of(Surroundings host, LeaseholdConfig config, String leaseDirectory) {
    LocalDisks localDisks =
        new LocalDisks(
            config.hostName().orElse(host.hostName()),
            config.localDirectories(),
            new DiskFacts(host.root()));
    List<Finding> findings = new ArrayList<>();
    for (String directory : config.localDirectories()) {
      if (localDisks.sharingOf(directory) == Sharing.SHARED) {
        findings.add(
            Finding.warning(
                Topic.CONFIGURATION,
                ("local_directories names %s, which is on shared storage: its disks are still"
                        + " leased for all hosts")
                    .formatted(directory),
                "remove that directory from local_directories"));
      }
    }
    if (localDisks.sharingOf(leaseDirectory) != Sharing.LOCAL
        || LeaseStore.at(host.system(), StoreAddress.primary(leaseDirectory))
            .storageType()
            .filter(LeaseStore::mayBeShared)
            .isPresent()) {
      hint(host, localDisks).ifPresent(findings::add);
    }
    return findings;
  }

  private static Optional<Finding> hint(Surroundings host, LocalDisks localDisks) {
    Path definitions = host.file(ConfigFiles.LIBVIRT.resolve("qemu").toString());
    Set<String> missing = new TreeSet<>();
    for (String guest : LibvirtFiles.names(definitions)) {
      Domain.read(definitions, guest).stream()
          .flatMap(domain -> domain.writableDisks().stream())
          .forEach(disk -> missing.addAll(localDisks.missingDirectories(disk.path())));
    }
    if (missing.isEmpty()) {
      return Optional.empty();
    }
    List<String> all = new ArrayList<>(localDisks.directories());
    all.addAll(missing);
    return Optional.of(
        new Finding(
            Level.OK,
            Topic.LEASES,
            ("the local disks in %s are leased by their paths, which is safe, but two guests on"
                    + " different hosts cannot use the same local path at once")
                .formatted(String.join(", ", missing)),
            ("optional: to allow that, if no other host can reach those files, set"
                    + " local_directories = \"%s\" in /etc/leasehold/leasehold.conf and restart the"
                    + " daemon")
                .formatted(String.join(" ", all))));
  }
}

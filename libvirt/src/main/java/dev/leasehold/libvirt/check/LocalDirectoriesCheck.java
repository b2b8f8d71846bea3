// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.check;

import dev.leasehold.cluster.config.ConfigFiles;
import dev.leasehold.cluster.config.LeaseholdConfig;
import dev.leasehold.cluster.config.StoreAddress;
import dev.leasehold.cluster.fault.Problem;
import dev.leasehold.cluster.fault.Problem.Severity;
import dev.leasehold.cluster.fault.Topic;
import dev.leasehold.cluster.naming.DiskFacts;
import dev.leasehold.cluster.naming.LocalDisks;
import dev.leasehold.cluster.store.LeaseStore;
import dev.leasehold.libvirt.GuestDisks;
import dev.leasehold.libvirt.domain.Domain;
import dev.leasehold.ondisk.ShellWord;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/** Compares {@code local_directories} with this host's file systems and the disks of its guests. */
public final class LocalDirectoriesCheck {
  private LocalDirectoriesCheck() {}

  /**
   * Returns a warning for each named directory that is on shared storage, and a hint if guests have
   * local disks that the setting does not cover. The hint is a notice, since only an administrator
   * knows whether they are local.
   */
  public static List<Problem> of(
      HostEnvironment host, LeaseholdConfig config, String leaseDirectory) {
    List<Problem> findings = new ArrayList<>();
    for (String directory : config.localDirectories()) {
      localDisks(host, config)
          .exposure(directory)
          .ifPresent(why ->
              findings.add(
                  Topic.CONFIGURATION.warning(
                      "local_directories names %s, which is %s: its disks are still leased for all hosts"
                          .formatted(directory, why),
                      "remove that directory from local_directories")));
    }
    List<String> missing = unnamed(host, config, leaseDirectory, images(host));
    if (!missing.isEmpty()) {
      String cause =
          "the disks in %s look local, but their guests start and run only with the lease store"
              .formatted(String.join(", ", missing));
      String options =
          missing.stream()
              .map(it -> "--local " + ShellWord.of(it))
              .collect(Collectors.joining(" "));
      String remedy =
          "if no other host can reach those files: leasehold setup %s %s"
              .formatted(options, ShellWord.of(leaseDirectory));
      findings.add(Topic.LEASES.warning(cause, remedy).withSeverity(Severity.NOTICE));
    }
    return findings;
  }

  /**
   * Returns the directories that look local and are not named: those with images of guests, and
   * libvirt's default directory.
   */
  public static List<String> proposals(
      HostEnvironment host, LeaseholdConfig config, String leaseDirectory) {
    return unnamed(
        host,
        config,
        leaseDirectory,
        Stream.concat(images(host), Stream.of("/var/lib/libvirt/images/any")));
  }

  private static List<String> unnamed(
      HostEnvironment host, LeaseholdConfig config, String leaseDirectory, Stream<String> images) {
    LocalDisks disks = localDisks(host, config);
    // If even the store looks local, this host is alone, or it cannot tell what it shares.
    if (disks.isOnLocalFileSystem(leaseDirectory)
        && disks.exposure(leaseDirectory).isEmpty()
        && LeaseStore.at(host.system(), new StoreAddress(leaseDirectory))
            .storageType()
            .filter(LeaseStore::mayBeShared)
            .isEmpty()) {
      return List.of();
    }
    return images
        .flatMap(image -> disks.missingDirectories(image).stream())
        .distinct()
        .sorted()
        .toList();
  }

  private static Stream<String> images(HostEnvironment host) {
    Path definitions = host.file(ConfigFiles.LIBVIRT.resolve("qemu").toString());
    return Domain.allIn(definitions).flatMap(domain -> GuestDisks.images(domain).stream());
  }

  private static LocalDisks localDisks(HostEnvironment host, LeaseholdConfig config) {
    return new LocalDisks(
        config.hostName().orElse(host.hostName()),
        config.localDirectories(),
        new DiskFacts(host.root()));
  }
}

// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.cleanup;

import dev.leasehold.libvirt.conf.ConfigFiles;
import dev.leasehold.libvirt.conf.LastStart;
import dev.leasehold.libvirt.domain.Domain;
import dev.leasehold.libvirt.domain.DomainDisk;
import dev.leasehold.libvirt.domain.LibvirtFiles;
import dev.leasehold.libvirt.naming.GuestLease;
import dev.leasehold.libvirt.naming.LeaseName;
import dev.leasehold.libvirt.naming.LocalDisks;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.InvalidPathException;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.Predicate;
import java.util.stream.Stream;

/**
 * Which disk a lease is for. Its name is a digest, which cannot be turned round; but whoever says a
 * path can be checked by it.
 */
public final class KnownDisks {
  /** Where libvirt keeps the guests of this host, defined and running. */
  private static final List<Path> GUESTS =
      List.of(ConfigFiles.LIBVIRT.resolve("qemu"), ConfigFiles.RUNNING_GUESTS);

  private final Map<String, String> byLease = new HashMap<>();

  /** Only this host's own local disks count: those of other hosts would look deleted from here. */
  private final String host = LastStart.localDisks().host();

  /** None but those that leases name themselves. */
  public static KnownDisks none() {
    return new KnownDisks();
  }

  /** The disks of the guests that are defined on this host. */
  public static KnownDisks ofThisHost() {
    return of(GUESTS);
  }

  /** Whether the path of one of them is like that. */
  public boolean any(Predicate<String> like) {
    return byLease.values().stream().anyMatch(like);
  }

  /**
   * The disks that a guest of this host needs leases for.
   *
   * @return empty if there is no guest of that name, or this user may not read it
   */
  public static Optional<List<DomainDisk>> ofGuest(String name) {
    return ofGuest(name, GUESTS);
  }

  static Optional<List<DomainDisk>> ofGuest(String name, List<Path> directories) {
    return directories.stream()
        .flatMap(directory -> Domain.read(directory, name).stream())
        .findFirst()
        .map(KnownDisks::leased);
  }

  /**
   * The disks that a guest needs leases for, without the targets of block jobs. Its {@link
   * GuestLease} counts as a disk.
   */
  public static List<DomainDisk> leased(Domain domain) {
    GuestLease own = new GuestLease(domain.uuid());
    Stream<DomainDisk> network =
        domain.leases().stream()
            .filter(lease -> lease.key().equals(own.key()))
            .limit(1)
            .map(
                _ -> new DomainDisk(own.disk(), DomainDisk.Access.EXCLUSIVE, List.of(), List.of()));
    return Stream.concat(domain.writableDisks().stream(), network).toList();
  }

  static KnownDisks of(List<Path> directories) {
    KnownDisks known = new KnownDisks();
    for (Path directory : directories) {
      for (String name : LibvirtFiles.names(directory)) {
        Domain.read(directory, name).ifPresent(known::add);
      }
    }
    return known;
  }

  private void add(Domain domain) {
    Stream.concat(domain.disks().stream(), domain.mirrors().stream())
        .flatMap(disk -> Stream.of(List.of(disk.path()), disk.dataFiles(), disk.backing()))
        .flatMap(List::stream)
        .forEach(
            path -> {
              byLease.put(LeaseName.ofPath(path), path);
              byLease.put(LocalDisks.leaseNameOn(host, path), path);
            });
  }

  /**
   * The disk of a lease.
   *
   * @param noted what the last holder's note says, empty if it says nothing
   */
  Optional<String> of(String leaseName, String noted) {
    boolean right =
        !noted.isEmpty()
            && (LeaseName.of(noted.getBytes(StandardCharsets.UTF_8)).equals(leaseName)
                || LocalDisks.leaseNameOn(host, noted).equals(leaseName));
    return right ? Optional.of(noted) : Optional.ofNullable(byLease.get(leaseName));
  }

  /**
   * Whether a directory is that of the disks, as far as can be seen. A disk on storage that is not
   * mounted looks like a deleted one, and a mount point with nothing mounted on it is empty.
   */
  private static boolean isMounted(Path directory) {
    try (Stream<Path> files = Files.list(directory)) {
      return files.findAny().isPresent();
    } catch (IOException e) {
      return false;
    }
  }

  static Item.DiskState state(Optional<String> disk) {
    if (disk.isEmpty()) {
      return Item.DiskState.UNKNOWN;
    }
    try {
      Path path = Path.of(disk.get());
      if (Files.exists(path, LinkOption.NOFOLLOW_LINKS)) {
        return Item.DiskState.EXISTS;
      }
      Path parent = path.getParent();
      // A device may only be inactive.
      boolean seen = parent != null && !path.startsWith("/dev") && isMounted(parent);
      return seen && Files.notExists(path) ? Item.DiskState.GONE : Item.DiskState.UNKNOWN;
    } catch (InvalidPathException e) {
      return Item.DiskState.UNKNOWN;
    }
  }
}

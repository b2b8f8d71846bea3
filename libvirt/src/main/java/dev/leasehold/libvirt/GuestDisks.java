// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt;

import dev.leasehold.cluster.config.ConfigFiles;
import dev.leasehold.cluster.naming.LocalDisks;
import dev.leasehold.libvirt.domain.Domain;
import dev.leasehold.libvirt.domain.DomainDisk;
import java.nio.file.Path;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.function.Predicate;
import java.util.stream.Stream;

/** The disks of this host's guests, by libvirt's definitions and status files. */
public final class GuestDisks {
  /** Where libvirt keeps the guests of this host, defined and running. */
  private static final List<Path> GUESTS =
      List.of(ConfigFiles.LIBVIRT.resolve("qemu"), ConfigFiles.RUNNING_GUESTS);

  private GuestDisks() {}

  /** Returns the paths of all images of all guests, including read-only images. */
  public static List<String> ofThisHost() {
    return in(GUESTS);
  }

  /** Returns the paths of the disks that the guests of this host can write to. */
  public static List<String> writableOnThisHost() {
    return GUESTS.stream()
        .flatMap(Domain::allIn)
        .flatMap(it -> leased(it).stream())
        .map(DomainDisk::path)
        .toList();
  }

  static List<String> in(List<Path> directories) {
    return directories.stream()
        .flatMap(Domain::allIn)
        .flatMap(domain -> Stream.concat(domain.disks().stream(), domain.mirrors().stream()))
        .flatMap(disk -> Stream.of(List.of(disk.path()), disk.dataFiles(), disk.backing()))
        .flatMap(List::stream)
        .toList();
  }

  /**
   * The disks that a guest of this host needs leases for.
   *
   * @return empty if there is no guest of that name, or this user may not read its definition
   */
  public static Optional<List<DomainDisk>> ofGuest(String name) {
    return ofGuest(name, GUESTS);
  }

  static Optional<List<DomainDisk>> ofGuest(String name, List<Path> directories) {
    return find(name, directories).map(GuestDisks::leased);
  }

  private static Optional<Domain> find(String name, List<Path> directories) {
    return directories.stream().flatMap(it -> Domain.read(it, name).stream()).findFirst();
  }

  /** Returns a disk of a guest of this host, if that is a {@linkplain #isLocal local guest}. */
  public static Optional<String> localDiskOf(String name, LocalDisks local) {
    return find(name, GUESTS)
        .filter(domain -> isLocal(domain, local))
        .flatMap(domain -> leased(domain).stream().map(DomainDisk::path).findFirst());
  }

  /** The disks that a guest needs leases for, without the targets of block jobs. */
  public static List<DomainDisk> leased(Domain domain) {
    return domain.writableDisks();
  }

  /**
   * Returns the disks that a guest alone writes to, as its record lists them: without the targets
   * of block jobs.
   */
  public static List<String> exclusive(Domain domain) {
    return leased(domain).stream().filter(disk -> !disk.shared()).map(DomainDisk::path).toList();
  }

  /**
   * Returns the writable disks of a guest that no lease protects. A {@code <lease>} element counts
   * for all disks that can have no lease of their own.
   *
   * @param isDeclaredLocal whether the administrator has declared that no other host reaches a disk
   */
  public static List<String> unprotected(Domain domain, Predicate<String> isDeclaredLocal) {
    return domain.leases().isEmpty()
        ? domain.unidentifiedDisks().stream().filter(isDeclaredLocal.negate()).toList()
        : List.of();
  }

  /** Returns the backing files of the {@link #exclusive} disks. */
  public static List<String> belowExclusive(Domain domain) {
    return domain.disks().stream()
        .filter(disk -> !disk.shared())
        .flatMap(disk -> disk.backingImages().stream())
        .toList();
  }

  /** Returns the disks of a guest with their backing files and data files, but without its CDs. */
  public static List<String> images(Domain domain) {
    Set<String> images = new LinkedHashSet<>();
    for (DomainDisk disk : domain.disks()) {
      if (!domain.media().contains(disk.path())) {
        images.add(disk.path());
      }
      images.addAll(disk.backingImages());
    }
    return List.copyOf(images);
  }

  /** Whether the name of an image is a path outside {@code /dev}. */
  public static boolean isFile(String image) {
    return image.startsWith("/") && !image.startsWith("/dev/");
  }

  /**
   * Whether a guest is a <i>local guest</i>, which needs no lease store because no other host
   * reaches any of its disks. Never touches shared storage.
   */
  public static boolean isLocal(Domain domain, LocalDisks local) {
    return domain.leases().isEmpty()
        && domain.unresolvedVolumes().isEmpty()
        && domain.unidentifiedDisks().stream().allMatch(local::declares)
        && images(domain).stream().allMatch(local::isLocal)
        // A CD on the share may be a qcow2 image whose forged header names a local disk.
        && domain.disks().stream()
            .filter(it -> !it.backingImages().isEmpty())
            .allMatch(it -> local.isLocal(it.path()));
  }
}

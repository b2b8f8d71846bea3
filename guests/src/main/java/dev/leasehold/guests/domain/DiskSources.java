// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.guests.domain;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Stream;

/**
 * Turns the {@code <source>} elements of disks into the paths that libvirt gives to QEMU.
 *
 * @param pools the directory with libvirt's files of storage pools
 */
record DiskSources(Path pools) {
  /** Pools whose volumes are files or devices in one directory, under their own names. */
  private static final Set<String> IN_DIRECTORY =
      Set.of("dir", "fs", "netfs", "logical", "disk", "zfs", "vstorage");

  /** Pools whose volumes QEMU reaches over the network, without a path. */
  private static final Set<String> ON_NETWORK = Set.of("rbd", "gluster", "iscsi-direct");

  /**
   * The disk that an element describes; empty if its top image has no path.
   *
   * @param top a {@code <disk>}, a {@code <mirror>}, or any other element with a {@code <source>}
   */
  Optional<DomainDisk> disk(XmlElement top, DomainDisk.Access access) {
    List<String> backing = new ArrayList<>();
    for (Optional<XmlElement> below = top.first("backingStore");
        below.isPresent();
        below = below.get().first("backingStore")) {
      path(below.get()).ifPresent(backing::add);
      backing.addAll(dataFiles(below.get()));
    }
    return path(top).map(path -> new DomainDisk(path, access, dataFiles(top), backing));
  }

  private List<String> dataFiles(XmlElement image) {
    return image.all("source", "dataStore").flatMap(data -> path(data).stream()).toList();
  }

  /** The path of the {@code <source>} directly inside an element, if it has a path. */
  Optional<String> path(XmlElement image) {
    if (image.attribute("type").equals("vhostvdpa")) {
      // The disk's character device leads to storage that only the driver knows.
      return Optional.empty();
    }
    return image
        .first("source")
        .flatMap(
            source ->
                Stream.of("file", "dev", "dir")
                    .map(source::attribute)
                    .filter(path -> !path.isEmpty())
                    .findFirst()
                    .or(() -> volume(source)));
  }

  /** Names a network image with its servers, but without the ports that libvirt fills in. */
  static Optional<String> server(XmlElement image) {
    return image
        .first("source")
        .filter(_ -> image.attribute("type").equals("network"))
        .map(
            source ->
                source.attribute("protocol")
                    + ":"
                    + source.attribute("name")
                    + source
                        .all("host")
                        .map(it -> it.attribute("name") + it.attribute("socket"))
                        .toList());
  }

  private Optional<String> volume(XmlElement source) {
    return pool(source)
        .filter(pool -> IN_DIRECTORY.contains(pool.attribute("type")))
        .map(pool -> pool.textOf("target", "path"))
        .filter(directory -> !directory.isEmpty())
        .map(directory -> directory + "/" + source.attribute("volume"));
  }

  /** The name {@code POOL/VOLUME} of a disk that has a path which only libvirt knows. */
  Optional<String> unresolved(XmlElement disk) {
    return disk.first("source")
        .filter(source -> !source.attribute("volume").isEmpty() && path(disk).isEmpty())
        .filter(source -> !source.attribute("mode").equals("direct"))
        .filter(
            source ->
                pool(source).filter(pool -> ON_NETWORK.contains(pool.attribute("type"))).isEmpty())
        .map(source -> source.attribute("pool") + "/" + source.attribute("volume"));
  }

  /** Whether a disk is a volume of a pool that this host has. */
  boolean hasPool(XmlElement disk) {
    return disk.first("source").flatMap(this::pool).isPresent();
  }

  /**
   * The definition of a source's pool. The file of an active pool wraps it in {@code <poolstate>}.
   */
  private Optional<XmlElement> pool(XmlElement source) {
    return Optional.of(source.attribute("pool"))
        .filter(name -> !name.isEmpty())
        .flatMap(name -> LibvirtFiles.read(pools, name).or(() -> definitionAtBoot(name)))
        .flatMap(XmlElement::parse)
        .map(root -> root.first("pool").orElse(root));
  }

  /**
   * The persistent definition of a pool, if it is unchanged since libvirt first ran in this boot.
   * libvirt keeps no state file for a pool that it has found active at that time
   * (docs/spec/libvirt-lockd.md). A later definition may name another path than the active pool
   * has.
   */
  private Optional<String> definitionAtBoot(String name) {
    Instant booted;
    try {
      booted = Files.getLastModifiedTime(pools.resolve("autostarted")).toInstant();
    } catch (IOException e) {
      return Optional.empty(); // This is not the directory of the active pools.
    }
    Path definitions = pools.resolve("../../../etc/libvirt/storage").normalize();
    return LibvirtFiles.read(definitions, name)
        .filter(_ -> LibvirtFiles.written(definitions, name).filter(booted::isAfter).isPresent());
  }
}

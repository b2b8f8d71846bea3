// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.domain;

import dev.leasehold.cluster.naming.NetworkDisks;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Instant;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Stream;

/**
 * Turns the {@code <source>} elements of disks into the paths that libvirt gives to QEMU, or into
 * the names of {@link NetworkDisks}.
 *
 * @param pools the directory with libvirt's files of storage pools
 * @param volumes the names that volumes were found to have. They are not looked up again
 */
record DiskSources(Path pools, Map<String, String> volumes) {
  /** Pools whose volumes are files or devices in one directory, under their own names. */
  private static final Set<String> IN_DIRECTORY =
      Set.of("dir", "fs", "netfs", "logical", "disk", "zfs", "vstorage");

  /** Where the kernel shows the adapter that libvirt calls {@code scsi_host3} as {@code host3}. */
  private static final String SCSI_HOSTS = "/sys/class/scsi_host/";

  /**
   * The directory with one entry for each vhost-scsi target, which is a SCSI device that this
   * host's kernel serves to a guest. Such a disk has no path, so messages name it by that entry.
   */
  private static final String VHOST_TARGETS = "/sys/kernel/config/target/vhost/";

  /** Returns the sources that look volumes up in the pools beside a directory of guests. */
  static DiskSources beside(Path guests) {
    return beside(guests, new HashMap<>());
  }

  /** Like {@link #beside(Path)}, for a caller that keeps the names of volumes. */
  static DiskSources beside(Path guests, Map<String, String> volumes) {
    return new DiskSources(guests.resolveSibling("storage"), volumes);
  }

  /**
   * The disk that an element describes; empty if its top image has neither a path nor a name on the
   * network.
   *
   * @param top a {@code <disk>}, a {@code <mirror>}, or any other element with a {@code <source>}
   */
  Optional<DomainDisk> disk(XmlElement top, DomainDisk.Access access) {
    List<String> backing = new ArrayList<>();
    for (Optional<XmlElement> below = top.first("backingStore");
        below.isPresent();
        below = below.get().first("backingStore")) {
      name(below.get()).ifPresent(backing::add);
      backing.addAll(dataFiles(below.get()));
    }
    return name(top).map(name -> new DomainDisk(name, access, dataFiles(top), backing));
  }

  private List<String> dataFiles(XmlElement image) {
    return image.all("source", "dataStore").flatMap(data -> name(data).stream()).toList();
  }

  /** The path of an image, or its name on the network. */
  Optional<String> name(XmlElement image) {
    return path(image).or(() -> image.first("source").flatMap(this::onNetwork));
  }

  private Optional<String> onNetwork(XmlElement source) {
    String protocol = source.attribute("protocol");
    if (protocol.isEmpty()) {
      return volume(source).filter(NetworkDisks::is);
    }
    String name = source.attribute("name");
    List<XmlElement> hosts = source.all("host").toList();
    return switch (protocol) {
      case "rbd" -> Optional.of(NetworkDisks.rbd(name, source.attributeOf("snapshot", "name")));
      case "vhost" ->
          Optional.empty(); // vhost-scsi is no network disk: this host's kernel serves it.
      case "iscsi" -> Optional.of(NetworkDisks.iscsi(name));
      default -> Optional.of(onServers(protocol, hosts, name)).filter(NetworkDisks::is);
    };
  }

  private static String onServers(String protocol, List<XmlElement> hosts, String name) {
    Optional<XmlElement> first = hosts.stream().findFirst();
    String socket = first.map(it -> it.attribute("socket")).orElse("");
    if (!socket.isEmpty()) {
      return NetworkDisks.onSocket(protocol, socket, name);
    }
    if (protocol.equals("nbd") && first.isPresent()) {
      return NetworkDisks.nbd(first.get().attribute("name"), first.get().attribute("port"), name);
    }
    return NetworkDisks.onServers(
        protocol, hosts.stream().map(it -> it.attribute("name")).toList(), name);
  }

  /** Gives a volume of a pool on the network the name that it would have as a network disk. */
  private static Optional<String> networkVolume(XmlElement source, XmlElement pool) {
    String type = pool.attribute("type");
    String volume = source.attribute("volume");
    String name = pool.textOf("source", "name").strip();
    if (type.equals("rbd")) {
      return Optional.of(NetworkDisks.rbd(name + "/" + volume, ""));
    }
    if (type.equals("gluster")) {
      String directory = pool.first("source", "dir").map(it -> it.attribute("path")).orElse("");
      List<XmlElement> hosts = pool.all("source", "host").toList();
      return Optional.of(onServers(type, hosts, String.join("/", name, directory, volume)));
    }
    // The volumes of an iSCSI pool are called unit:0:0:LUN.
    String lun = volume.substring(volume.lastIndexOf(':') + 1);
    return pool.first("source", "device")
        .filter(_ -> type.equals("iscsi-direct") || isDirect(source))
        .map(target -> NetworkDisks.iscsi(target.attribute("path") + "/" + lun));
  }

  /** Whether QEMU itself logs in to the iSCSI target of a volume. */
  private static boolean isDirect(XmlElement source) {
    return source.is("mode", "direct");
  }

  /**
   * Describes a disk that libvirt asks no lease for, and whose source does not say which storage it
   * is: the socket of a vhost-user disk, the device of a vDPA disk, the adapter of a SCSI {@code
   * <hostdev>}, a volume of an iSCSI pool whose definition cannot be read, or a disk of a type that
   * a later libvirt has added.
   */
  Optional<String> unidentified(XmlElement disk) {
    return disk.first("source").flatMap(source -> unidentified(disk, source));
  }

  private Optional<String> unidentified(XmlElement disk, XmlElement source) {
    return switch (disk.attribute("type")) {
      case "vhostuser" -> Optional.of(source.attribute("path"));
      case "vhostvdpa" -> Optional.of(source.attribute("dev"));
      case "scsi_host" -> Optional.of(VHOST_TARGETS + source.attribute("wwpn"));
      case "scsi" ->
          source.first("adapter").map(it -> SCSI_HOSTS + it.attribute("name").replace("scsi_", ""));
      case "", "file", "block", "dir", "volume" ->
          DomainXml.volume(disk).filter(_ -> isDirect(source) && name(disk).isEmpty());
      case "nvme" -> Optional.empty(); // It is a PCI device of the host.
      case "network" ->
          name(disk).isPresent() || source.is("protocol", "")
              ? Optional.empty()
              : Optional.of("a <source> with the protocol " + source.attribute("protocol"));
      case String type ->
          name(disk).isPresent() ? Optional.empty() : Optional.of("a <disk> of the type " + type);
    };
  }

  /** The path of the {@code <source>} directly inside an element, if it has a path. */
  Optional<String> path(XmlElement image) {
    if (image.is("type", "vhostvdpa")) {
      // The disk's character device leads to storage that only the driver knows.
      return Optional.empty();
    }
    return Stream.of("file", "dev", "dir")
        .map(key -> image.attributeOf("source", key))
        .filter(path -> !path.isEmpty())
        .findFirst()
        .or(() -> image.first("source").flatMap(this::volume).filter(it -> !NetworkDisks.is(it)));
  }

  /** Names a network image with its servers, but without the ports that libvirt fills in. */
  static Optional<String> server(XmlElement image) {
    Optional<XmlElement> source = image.first("source").filter(_ -> image.is("type", "network"));
    return source.map(it -> it.attribute("protocol") + ":" + it.attribute("name") + hostsOf(it));
  }

  private static List<String> hostsOf(XmlElement source) {
    return source.all("host").map(it -> it.attribute("name") + it.attribute("socket")).toList();
  }

  /** The path of a volume, or its name on the network. */
  private Optional<String> volume(XmlElement source) {
    if (source.is("pool", "")) {
      return Optional.empty();
    }
    // libvirt gives a volume a new index each time that it is plugged in.
    String key =
        String.join(
            "/",
            source.attribute("index"),
            source.attribute("mode"),
            source.attribute("pool"),
            source.attribute("volume"));
    if (!volumes.containsKey(key)) {
      pool(source)
          .flatMap(pool -> volumeIn(pool, source))
          .ifPresent(name -> volumes.putIfAbsent(key, name));
    }
    return Optional.ofNullable(volumes.get(key));
  }

  private static Optional<String> volumeIn(XmlElement pool, XmlElement source) {
    String volume = source.attribute("volume");
    String directory = pool.textOf("target", "path");
    if (IN_DIRECTORY.contains(pool.attribute("type"))) {
      return directory.isEmpty() ? Optional.empty() : Optional.of(directory + "/" + volume);
    }
    return networkVolume(source, pool).or(() -> ScsiVolumes.OF_THIS_HOST.path(pool, volume));
  }

  /** The name {@code POOL/VOLUME} of a volume whose path cannot be found. */
  Optional<String> unresolved(XmlElement disk) {
    boolean isDirect = disk.first("source").filter(DiskSources::isDirect).isPresent();
    return DomainXml.volume(disk).filter(_ -> !isDirect && name(disk).isEmpty());
  }

  /** The definition of the pool of a disk that is a volume. */
  Optional<XmlElement> poolOf(XmlElement disk) {
    return disk.first("source").flatMap(this::pool);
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

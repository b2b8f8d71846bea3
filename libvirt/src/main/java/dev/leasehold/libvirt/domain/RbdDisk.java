// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.domain;

import dev.leasehold.cluster.naming.NetworkDisks;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;

/**
 * An RBD image that one guest alone writes to.
 *
 * @param image {@code POOL/IMAGE} or {@code POOL/NAMESPACE/IMAGE}
 */
public record RbdDisk(String guest, String image, Client client) {
  /**
   * How the guest's QEMU logs in to Ceph.
   *
   * @param monitors addresses such as {@code mon1:3300}
   * @param configuration the path of a configuration file of Ceph
   * @param secret the UUID or the usage of libvirt's secret with the key
   */
  public record Client(
      Optional<String> user,
      List<String> monitors,
      Optional<String> configuration,
      Optional<String> secret) {
    /** Copies the list. */
    public Client {
      monitors = List.copyOf(monitors);
    }
  }

  /**
   * Returns the RBD disks that are neither read-only nor shareable, of all guests that are defined
   * in a directory.
   */
  public static List<RbdDisk> allIn(Path guests) {
    DiskSources sources = DiskSources.beside(guests);
    return LibvirtFiles.names(guests).stream()
        .flatMap(guest ->
            LibvirtFiles.read(guests, guest).flatMap(XmlElement::parse).stream()
                .flatMap(domain -> domain.all("devices", "disk"))
                .filter(disk -> !disk.has("readonly") && !disk.has("shareable"))
                .flatMap(disk -> of(guest, disk, sources).stream()))
        .toList();
  }

  private static Optional<RbdDisk> of(String guest, XmlElement disk, DiskSources sources) {
    return sources
        .name(disk)
        .flatMap(NetworkDisks::rbdImage)
        .map(image -> new RbdDisk(guest, image, clientOf(disk, sources.poolOf(disk).orElse(disk))));
  }

  /**
   * Returns how QEMU logs in to Ceph for a disk.
   *
   * @param described the disk itself or its pool, whose {@code <source>} says how to log in
   */
  private static Client clientOf(XmlElement disk, XmlElement described) {
    Optional<XmlElement> auth = described.first("source", "auth").or(() -> disk.first("auth"));
    return new Client(
        auth.map(it -> it.attribute("username")),
        described.all("source", "host").map(RbdDisk::address).toList(),
        described.first("source", "config").map(it -> it.attribute("file")),
        auth.flatMap(it -> it.first("secret"))
            .map(it -> it.attribute("uuid") + it.attribute("usage")));
  }

  private static String address(XmlElement host) {
    String name = host.attribute("name");
    String port = host.attribute("port");
    return (name.contains(":") ? "[" + name + "]" : name) + (port.isEmpty() ? "" : ":" + port);
  }
}

// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.domain;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.InvalidPathException;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/**
 * Finds the path of a volume in an {@code iscsi}, {@code scsi} or {@code mpath} pool, which none of
 * libvirt's files has (docs/spec/libvirt-api.md). libvirt cannot be asked, because it answers
 * nobody while it starts the guests with autostart. Only sysfs and the links in {@code /dev} are
 * read, so no call waits for the storage.
 *
 * @param root the directory that contains {@code sys} and {@code dev}
 */
record ScsiVolumes(Path root) {
  static final ScsiVolumes OF_THIS_HOST = new ScsiVolumes(Path.of("/"));

  /** The name of a LUN has its bus, its target and its number, but not its adapter. */
  private static final Pattern UNIT = Pattern.compile("unit(:[0-9]+:[0-9]+:[0-9]+)");

  private static final Pattern ADAPTER = Pattern.compile("(?:scsi_host|host|target)([0-9]+)(:.*)?");

  /** The path that libvirt gives to QEMU; empty if this host does not have the volume. */
  Optional<String> path(XmlElement pool, String volume) {
    try {
      return switch (pool.attribute("type")) {
        case "mpath" -> multipathDevice(volume);
        case "iscsi" -> adapterOfSession(pool).flatMap(adapter -> lun(pool, adapter, volume));
        case "scsi" -> adapter(pool).flatMap(adapter -> lun(pool, adapter, volume));
        default -> Optional.empty();
      };
    } catch (InvalidPathException e) {
      return Optional.empty();
    }
  }

  private Optional<String> multipathDevice(String volume) {
    String name =
        volume.matches("dm-[0-9]+") ? text(root.resolve("sys/block/" + volume + "/dm/name")) : "";
    return name.isEmpty() ? Optional.empty() : Optional.of("/dev/mapper/" + name);
  }

  /** libvirt takes the first session with the pool's target, whichever portal that session uses. */
  private Optional<String> adapterOfSession(XmlElement pool) {
    String target = pool.first("source", "device").map(it -> it.attribute("path")).orElse("");
    return entries(root.resolve("sys/class/iscsi_session")).stream()
        .sorted()
        .filter(session -> text(session.resolve("targetname")).equals(target))
        .limit(1)
        .flatMap(session -> entries(session.resolve("device")).stream())
        .flatMap(entry -> numberOf(nameOf(entry)).stream())
        .findFirst();
  }

  private Optional<String> adapter(XmlElement pool) {
    Optional<XmlElement> element = pool.first("source", "adapter");
    if (element.isEmpty()) {
      return Optional.empty();
    }
    XmlElement adapter = element.get();
    if (adapter.is("type", "fc_host")) {
      return entries(root.resolve("sys/class/fc_host")).stream()
          .filter(host -> isName(host.resolve("port_name"), adapter.attribute("wwpn")))
          .filter(host -> isName(host.resolve("node_name"), adapter.attribute("wwnn")))
          .findFirst()
          .flatMap(host -> numberOf(nameOf(host)));
    }
    return numberOf(adapter.attribute("name"))
        .or(() -> adapter.first("parentaddr").flatMap(this::adapterAt));
  }

  private static boolean isName(Path file, String wwn) {
    return text(file).replaceFirst("^0x", "").equalsIgnoreCase(wwn.replaceFirst("^0x", ""));
  }

  /** Finds an adapter by the address of its PCI device, which libvirt writes as {@code 0x1f}. */
  private Optional<String> adapterAt(XmlElement parent) {
    String address =
        "/%s:%s:%s.%s/"
            .formatted(
                parent.attributeOf("address", "domain"),
                parent.attributeOf("address", "bus"),
                parent.attributeOf("address", "slot"),
                parent.attributeOf("address", "function"))
            .replace("0x", "");
    return entries(root.resolve("sys/class/scsi_host")).stream()
        .filter(host -> targetOf(host).toString().contains(address))
        .filter(host -> text(host.resolve("unique_id")).equals(parent.attribute("unique_id")))
        .findFirst()
        .flatMap(host -> numberOf(nameOf(host)));
  }

  private static Optional<String> numberOf(String adapter) {
    Matcher name = ADAPTER.matcher(adapter);
    return name.matches() ? Optional.of(name.group(1)) : Optional.empty();
  }

  private Optional<String> lun(XmlElement pool, String adapter, String volume) {
    Matcher unit = UNIT.matcher(volume);
    String directory = pool.textOf("target", "path").strip().replaceFirst("/+$", "");
    if (!unit.matches() || !(directory + "/").startsWith("/dev/")) {
      return Optional.empty();
    }
    return entries(root.resolve("sys/bus/scsi/devices/" + adapter + unit.group(1) + "/block"))
        .stream()
        .findFirst()
        .flatMap(device -> nameIn(directory, nameOf(device)))
        .map(name -> directory + "/" + name);
  }

  /** Of several links to a device, libvirt takes the first in the order of the directory. */
  private Optional<String> nameIn(String directory, String device) {
    if (directory.equals("/dev")) {
      return Optional.of(device);
    }
    return entries(root.resolve(directory.substring(1))).stream()
        .filter(link -> nameOf(targetOf(link)).equals(device))
        .findFirst()
        .map(ScsiVolumes::nameOf);
  }

  private static String nameOf(Path path) {
    return String.valueOf(path.getFileName());
  }

  private static Path targetOf(Path link) {
    try {
      return Files.readSymbolicLink(link);
    } catch (IOException e) {
      return link;
    }
  }

  private static List<Path> entries(Path directory) {
    try (Stream<Path> entries = Files.list(directory)) {
      return entries.toList();
    } catch (IOException | UncheckedIOException e) {
      return List.of();
    }
  }

  private static String text(Path file) {
    try {
      return Files.readString(file).strip();
    } catch (IOException e) {
      return "";
    }
  }
}

// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.domain;

import dev.leasehold.cluster.naming.NetworkDisks;
import dev.leasehold.libvirt.domain.DomainDisk.Access;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.regex.Pattern;
import java.util.stream.IntStream;

/**
 * Follows the block nodes of {@code -drive} and {@code -blockdev} down to the images that they
 * write to. A node has its children either nested in its own options, or by the name of another
 * {@code -blockdev}. It reads no header, but says which images have one that QEMU follows. Not
 * thread-safe.
 */
final class QemuBlockGraph {
  /** The formats and filters that keep their data in the child {@code file}. */
  private static final Set<String> OVER_FILE =
      ExtraStorage.words(
          "raw qcow2 qcow qed vdi vhdx vmdk vpc luks parallels throttle copy-on-read preallocate"
              + " compress");

  /** The formats whose header may name a backing file. */
  private static final Set<String> WITH_BACKING = ExtraStorage.words("qcow2 qcow qed vmdk");

  /** The drivers that write nowhere. */
  private static final Set<String> NO_WRITES =
      ExtraStorage.words("null-co null-aio host_cdrom http https ftp ftps bochs cloop dmg");

  private static final List<String> CHILDREN = List.of("file", "data-file", "backing");

  /** The paths that stand for an open file of the process, which may be any file. */
  private static final Pattern DESCRIPTOR = Pattern.compile("/(dev/fd|dev/fdset|proc)/.*");

  /** The most nodes that are followed for one disk. A cycle of references ends there, too. */
  private static final int MAX_NODES = 1000;

  private final List<QemuOptions> nodes;
  private final Map<String, QemuOptions> byName = new HashMap<>();
  private final ExtraStorage found;
  private int nodesLeft = MAX_NODES;

  /** What a disk uses an image for. */
  private enum Role {
    TOP,
    DATA_FILE,
    BACKING
  }

  /**
   * @param isOpen whether QEMU takes the name of the image's backing file from its header
   */
  private record Image(String name, Role role, boolean isOpen) {}

  /** Takes the values of all {@code -blockdev} options, and adds the disks to {@code found}. */
  QemuBlockGraph(List<QemuOptions> nodes, ExtraStorage found) {
    this.nodes = nodes;
    this.found = found;
    nodes.forEach(node -> byName.put(node.get("node-name"), node));
  }

  /** The nodes that are not the child of another node. */
  List<QemuOptions> roots() {
    Set<String> children = new HashSet<>();
    for (QemuOptions node : nodes) {
      node.values()
          .forEach((key, value) -> {
            if (CHILDREN.contains(key.substring(key.lastIndexOf('.') + 1))) {
              children.add(value);
            }
          });
    }
    children.remove("");
    return nodes.stream().filter(node -> !children.contains(node.get("node-name"))).toList();
  }

  /** Adds the disk of a {@code -drive}, whose key {@code file} is a file name and not a node. */
  void addDrive(QemuOptions drive, Access access) {
    String file = drive.get("file");
    QemuOptions node =
        drive.get("format").isEmpty() ? drive : drive.with("driver", drive.get("format"));
    if (file.isEmpty()) {
      addNode(node, access);
    } else if (file.startsWith("json:")) {
      QemuOptions.parse(file.substring("json:".length()).strip(), "")
          .ifPresentOrElse(
              json -> addNode(json.with(node).with("file", json.get("file")), access),
              () -> found.addUnidentified("QEMU's option -drive"));
    } else if (isFormat(node.get("driver"))) {
      addNode(node.with("file", "").with("file.filename", file), access);
    } else {
      addNode(node.with("filename", file), access);
    }
  }

  /** Adds the disk whose top is this node, unless it is read-only or has no image. */
  void addNode(QemuOptions node, Access access) {
    if (node.isOn("read-only") || node.isOn("readonly")) {
      return;
    }
    List<Image> images = new ArrayList<>();
    nodesLeft = MAX_NODES;
    followFormat(node, Role.TOP, images);
    for (String top : named(images, Role.TOP)) {
      DomainDisk disk =
          new DomainDisk(top, access, named(images, Role.DATA_FILE), named(images, Role.BACKING));
      found.add(disk);
      images.stream()
          .filter(Image::isOpen)
          .forEach(image -> found.add(new Domain.OpenChain(disk, image.name())));
    }
  }

  private static List<String> named(List<Image> images, Role role) {
    return images.stream().filter(it -> it.role() == role).map(Image::name).toList();
  }

  /** Without a driver, QEMU probes the format. */
  private static boolean isFormat(String driver) {
    return driver.isEmpty() || OVER_FILE.contains(driver);
  }

  /**
   * Collects the images below the top node of a disk or of a backing file. If such a node names no
   * driver, QEMU guesses the format from the image, so it may be qcow2.
   */
  private void followFormat(QemuOptions node, Role role, List<Image> images) {
    follow(node, role, node.get("driver").isEmpty(), images);
  }

  private void follow(QemuOptions node, Role role, boolean isProbed, List<Image> images) {
    String driver = node.get("driver");
    String fileName = node.get("filename");
    if (--nodesLeft < 0) {
      found.addUnidentified("QEMU's option -blockdev");
    } else if (isFormat(driver)) {
      int first = images.size();
      if (!fileName.isEmpty()) {
        addFileName(fileName, role, images);
      }
      child(node, "file").ifPresent(it -> follow(it, role, false, images));
      boolean namesBacking =
          node.values().containsKey("backing") || child(node, "backing").isPresent();
      if ((isProbed || WITH_BACKING.contains(driver)) && !namesBacking) {
        images.subList(first, images.size()).replaceAll(it -> withHeader(it, driver));
      }
      child(node, "data-file")
          .ifPresent(it -> follow(it, role == Role.TOP ? Role.DATA_FILE : role, false, images));
      child(node, "backing").ifPresent(it -> followFormat(it, Role.BACKING, images));
    } else if (!NO_WRITES.contains(driver)) {
      if (fileName.isEmpty()) {
        add(onNetwork(node), "QEMU's block driver " + driver, role, images);
      } else {
        addFileName(fileName, role, images);
      }
    }
  }

  /**
   * Notes that QEMU follows the header of an image. Leasehold can do the same only for qcow2 in a
   * file or on a device. An image on the network counts as raw unless its format is given.
   */
  private Image withHeader(Image image, String format) {
    boolean isPath = image.name().startsWith("/");
    if (!format.isEmpty() && !(isPath && format.startsWith("qcow"))) {
      found.addUnidentified("the header of the %s image %s".formatted(format, image.name()));
      return image;
    }
    return new Image(image.name(), image.role(), isPath);
  }

  /** A reference to a node of libvirt's own leads nowhere: that disk has its lease already. */
  private Optional<QemuOptions> child(QemuOptions node, String key) {
    if (!node.get(key).isEmpty()) {
      return Optional.ofNullable(byName.get(node.get(key)));
    }
    return Optional.of(node.below(key)).filter(it -> !it.values().isEmpty());
  }

  /** A file name is a path, or begins with a protocol and a colon. */
  private void addFileName(String fileName, Role role, List<Image> images) {
    String name = fileName.replaceFirst("^(file|host_device):", "");
    String protocol = name.matches("(?s)[^/:]*:.*") ? name.substring(0, name.indexOf(':')) : "";
    if (NO_WRITES.contains(protocol) || name.matches("/dev/(null|zero)")) {
      return;
    }
    if (protocol.isEmpty()) {
      boolean isPath = name.startsWith("/") && !DESCRIPTOR.matcher(name).matches();
      add(isPath ? Optional.of(name) : Optional.empty(), "QEMU's file name " + name, role, images);
      return;
    }
    // Only the query of a socket's URL is understood. Another query may change what is opened.
    boolean isPlain = !name.contains("?") || name.matches("[a-z]+\\+unix:[^?]*\\?socket=[^&]*");
    Optional<String> known =
        isPlain
            ? Optional.of(NetworkDisks.ofTyped(name)).filter(NetworkDisks::is)
            : Optional.empty();
    add(known, "QEMU's block driver " + protocol, role, images);
  }

  /** A backing file without a name goes without its shared lease, since nothing writes to it. */
  private void add(Optional<String> name, String description, Role role, List<Image> images) {
    if (name.isPresent()) {
      images.add(new Image(name.get(), role, false));
    } else if (role != Role.BACKING) {
      found.addUnidentified(description);
    }
  }

  /** Gives a node the name that its image has as a {@code <disk type='network'>}. */
  private static Optional<String> onNetwork(QemuOptions node) {
    String driver = node.get("driver");
    String socket = node.get("server.path");
    String server = node.get("server.host");
    return switch (driver) {
      case "rbd" -> {
        String image = String.join("/", node.get("pool"), node.get("namespace"), node.get("image"));
        yield Optional.of(NetworkDisks.rbd(image, node.get("snapshot")));
      }
      case "iscsi" -> Optional.of(NetworkDisks.iscsi(node.get("target") + "/" + node.get("lun")));
      case "nbd" -> {
        if (!socket.isEmpty()) {
          yield Optional.of(NetworkDisks.onSocket(driver, socket, node.get("export")));
        }
        yield server.isEmpty()
            ? Optional.empty()
            : Optional.of(NetworkDisks.nbd(server, node.get("server.port"), node.get("export")));
      }
      case "ssh", "nfs" -> onServers(driver, List.of(server), node.get("path"));
      case "gluster" ->
          onServers(
              driver,
              IntStream.iterate(0, i -> i + 1)
                  .mapToObj(i -> node.get("server." + i + ".host"))
                  .takeWhile(host -> !host.isEmpty())
                  .toList(),
              node.get("volume") + "/" + node.get("path"));
      default -> Optional.empty();
    };
  }

  private static Optional<String> onServers(String protocol, List<String> servers, String file) {
    return servers.isEmpty() || servers.contains("")
        ? Optional.empty()
        : Optional.of(NetworkDisks.onServers(protocol, servers, file));
  }
}

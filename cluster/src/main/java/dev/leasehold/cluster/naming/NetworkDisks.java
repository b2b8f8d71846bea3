// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster.naming;

import java.util.Collection;
import java.util.List;
import java.util.Locale;
import java.util.Objects;
import java.util.Optional;
import java.util.UUID;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * Names the disks that QEMU reaches by itself over the network. Such a name takes the place of a
 * path everywhere: the disk's lease is named after it, and messages and records show it. No path
 * looks like it, because the paths of disks are absolute.
 *
 * <p>All hosts must come to the same name for one disk, so a name leaves out whatever says only how
 * a host reaches the disk, such as Ceph's monitors and the portals of an iSCSI target. <b>A change
 * of these names gives every such disk a second lease</b>, which hosts of an earlier version do not
 * see.
 */
public final class NetworkDisks {
  private static final String RBD = "rbd:";
  private static final String ISCSI = "iscsi:";
  private static final String OF_GUEST = "guest://";

  /** The name of a disk that belongs to its servers: the protocol, the servers, and the rest. */
  private static final Pattern ON_SERVERS =
      Pattern.compile("([a-z]+)://([^/]*)(/.*)", Pattern.DOTALL);

  private static final String ON_SOCKET = "+unix:";
  private static final Pattern ANY =
      Pattern.compile("(rbd:|iscsi:|[a-z]+(\\+tcp)?://|[a-z]+\\+unix:).*", Pattern.DOTALL);

  /** A disk on servers as QEMU's tools take it, perhaps with a user and a port. */
  private static final Pattern URL =
      Pattern.compile(
          "(?<protocol>[a-z]+)(\\+tcp)?://([^/]*@)?(?<servers>[^/]*?)(:(?<port>\\d+))?(/(?<file>.*))?");

  /** A disk behind a Unix socket as QEMU's tools take it. */
  private static final Pattern SOCKET_URL =
      Pattern.compile("(?<protocol>[a-z]+)\\+unix:///?(?<file>.*)\\?socket=(?<socket>.+)");

  private NetworkDisks() {}

  /** Whether a disk is a network disk. */
  public static boolean is(String disk) {
    return !disk.startsWith("/") && ANY.matcher(disk).matches();
  }

  /**
   * Returns the name of a network disk that a person has typed. One disk has many spellings, such
   * as those that {@code qemu-img} takes, and each would otherwise get a lease of its own.
   */
  public static String ofTyped(String disk) {
    Matcher socket = SOCKET_URL.matcher(disk);
    if (socket.matches()) {
      return onSocket(socket.group("protocol"), socket.group("socket"), socket.group("file"));
    }
    Matcher url = URL.matcher(disk);
    if (url.matches()) {
      String servers = url.group("servers");
      String file = Objects.requireNonNullElse(url.group("file"), "");
      return switch (url.group("protocol")) {
        case "nbd" -> nbd(servers, Objects.requireNonNullElse(url.group("port"), ""), file);
        case "iscsi" -> iscsi(file);
        default -> onServers(url.group("protocol"), List.of(servers.split(",", -1)), file);
      };
    }
    if (disk.startsWith(ISCSI)) {
      return iscsi(disk.substring(ISCSI.length()));
    }
    // QEMU's options follow the image, as in rbd:vms/web1:id=libvirt.
    return rbdImage(disk).map(it -> rbd(it.replaceFirst(":\\w+=.*", ""), "")).orElse(disk);
  }

  /**
   * Returns a name such as {@code rbd:vms/web1}.
   *
   * @param image {@code POOL/IMAGE} or {@code POOL/NAMESPACE/IMAGE}
   * @param snapshot the empty string for the image itself
   */
  public static String rbd(String image, String snapshot) {
    return RBD + withoutEmptyParts(image) + (snapshot.isEmpty() ? "" : "@" + snapshot);
  }

  /**
   * Returns a name such as {@code iscsi:iqn.2026-01.org.example:san/1}. The names of targets are
   * not case-sensitive (RFC 3722).
   *
   * @param lun {@code TARGET/LUN}, or {@code TARGET} for LUN 0
   */
  public static String iscsi(String lun) {
    String[] parts = lun.toLowerCase(Locale.ROOT).split("/", 2);
    String number = parts.length == 2 ? parts[1].replaceFirst("^0+", "") : "";
    return ISCSI + parts[0] + "/" + (number.isEmpty() ? "0" : number);
  }

  /**
   * Returns the name of an export, such as {@code nbd://nas:10809/web1}. One machine may run many
   * NBD servers, so the port is a part of the name.
   *
   * @param port the empty string for the default port
   */
  public static String nbd(String server, String port, String export) {
    return "nbd://%s:%s/%s".formatted(host(server), port.isEmpty() ? "10809" : port, export);
  }

  /**
   * Returns the name of a file that one or more servers offer, such as {@code
   * gluster://stor1,stor2/gv/web1.qcow2}.
   */
  public static String onServers(String protocol, Collection<String> servers, String file) {
    String hosts =
        servers.stream()
            .map(NetworkDisks::host)
            .sorted()
            .distinct()
            .collect(Collectors.joining(","));
    return protocol + "://" + hosts + "/" + withoutEmptyParts(file);
  }

  /** Returns the name of a disk behind a Unix socket, such as {@code nbd+unix:/run/web1.sock}. */
  public static String onSocket(String protocol, String socket, String export) {
    return protocol + ON_SOCKET + socket + (export.isEmpty() ? "" : "?" + export);
  }

  /**
   * Returns the name that stands in for those disks of a guest whose storage cannot be identified,
   * such as vhost-user disks. Its lease keeps the same guest from running twice, but keeps no other
   * guest from that storage.
   */
  public static String standIn(UUID guest) {
    return OF_GUEST + guest + "/unidentified-disks";
  }

  /** Whether a disk name is the placeholder for a guest's unidentified disks ({@link #standIn}). */
  public static boolean isStandIn(String disk) {
    return disk.startsWith(OF_GUEST);
  }

  /** Returns the {@code POOL/IMAGE} or {@code POOL/NAMESPACE/IMAGE} of an RBD image's name. */
  public static Optional<String> rbdImage(String disk) {
    return Optional.of(disk).filter(it -> it.startsWith(RBD)).map(it -> it.substring(RBD.length()));
  }

  /** Returns the path of the Unix socket that a disk is behind, if it is behind one. */
  static Optional<String> socket(String disk) {
    return Optional.of(disk)
        .filter(it -> it.matches("[a-z]+\\+unix:/.*"))
        .map(it -> it.substring(it.indexOf('/')).replaceFirst("\\?.*", ""));
  }

  /**
   * Whether a disk is an export of an NBD server on the guest's own host. On another host the same
   * name leads to another server. That does not hold for Gluster, whose servers all offer the same
   * volumes.
   */
  public static boolean isLocalExport(String disk) {
    return disk.startsWith("nbd") && !isShared(disk);
  }

  /**
   * Whether other hosts can reach a network disk under its name. They cannot if its server is this
   * host.
   */
  static boolean isShared(String disk) {
    Matcher name = ON_SERVERS.matcher(disk);
    return name.matches()
        ? !name.group(2).matches("(localhost|127\\.[0-9.]+|\\[::1\\])(:\\d+)?")
        : disk.startsWith(RBD) || disk.startsWith(ISCSI);
  }

  /**
   * Returns the keys of a network disk, its name first. A disk with several servers also has the
   * key that it would have with each of them alone, so that two definitions exclude each other if
   * they have only one server in common.
   */
  static List<String> keys(String disk) {
    Matcher name = ON_SERVERS.matcher(disk);
    Stream<String> ofEachServer =
        name.matches()
            ? Stream.of(name.group(2).split(",", -1))
                .map(server -> name.group(1) + "://" + server + name.group(3))
            : Stream.empty();
    return Stream.concat(Stream.of(disk), ofEachServer).distinct().toList();
  }

  private static String host(String name) {
    String lower = name.toLowerCase(Locale.ROOT);
    return lower.contains(":") && !lower.startsWith("[") ? "[" + lower + "]" : lower;
  }

  private static String withoutEmptyParts(String name) {
    return Stream.of(name.split("/", -1))
        .filter(part -> !part.isEmpty())
        .collect(Collectors.joining("/"));
  }
}

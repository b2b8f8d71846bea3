// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.guests.domain;

import java.util.List;
import java.util.Set;
import java.util.TreeMap;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * Finds the <i>claims</i> in a part of a definition. A claim is anything for which libvirt uses its
 * rights as root: a file, a device, a program, a secret, or the user as whom QEMU runs. Each claim
 * is a text, which is equal for the same claim in two definitions.
 *
 * <p>The lists in this class name what is known to be harmless. Everything else is a claim, so an
 * element that a later libvirt adds is one, too.
 */
final class HostClaims {
  /** The children of {@code <domain>} that only describe or tune the virtual machine. */
  private static final Set<String> SETTINGS =
      words(
          """
          name uuid hwuuid genid title description metadata maxMemory memory currentMemory \
          blkiotune memtune memoryBacking vcpu vcpus iothreads iothreadids defaultiothread cputune \
          numatune throttlegroups features cpu clock pm perf keywrap on_poweroff on_reboot \
          on_crash on_lockfailure\
          """);

  /**
   * The elements inside the tuning settings of a guest with which a guest could starve the daemon
   * that renews.
   */
  private static final Set<String> PRIVILEGES =
      words("vcpusched iothreadsched emulatorsched cachetune memorytune locked");

  /** The children of {@code <os>} that name no file. */
  private static final Set<String> BOOT_SETTINGS =
      words("type firmware boot bootmenu smbios bios cmdline");

  /** The devices that claim nothing of the host, unless something inside them does. */
  private static final Set<String> DEVICES =
      words(
          """
          disk controller interface serial parallel console channel redirdev redirfilter input \
          graphics video sound audio watchdog memballoon rng tpm memory hub panic iommu vsock lease\
          """);

  /**
   * The elements in a device that are harmless with all that they contain, unless an attribute has
   * a slash.
   */
  private static final Set<String> GUEST_SIDE =
      words(
          """
          address alias acpi boot target driver master stats mac link mtu bandwidth tune coalesce \
          vlan virtualport filterref port teaming guest rate codec audio format iotune blockio \
          geometry serial wwn vendor product readonly shareable transient throttlefilters slices \
          diskSecretsPlacement usbdev cid lockspace key active_pcr_banks resolution image jpeg \
          zlib playback streaming mouse clipboard filetransfer\
          """);

  /** The elements in a device that are harmless, unless an attribute or a child is not. */
  private static final Set<String> CONTAINERS =
      words(
          """
          model acceleration rom listen channel auth encryption profile protocol nodemask \
          pagesize\
          """);

  /** The attributes that name something of the host, or give QEMU more rights. */
  private static final Set<String> HOST_ATTRIBUTES =
      words("file path dev dir socket source rendernode xauth display rawio sgio tty");

  /**
   * The actions after a panic or a timeout of the watchdog that dump no memory. libvirt writes a
   * dump as root, into a directory of QEMU's user, and follows a link there.
   */
  private static final Set<String> QUIET_ACTIONS =
      words(
          "destroy restart rename-restart preserve reset shutdown poweroff pause none inject-nmi");

  private static final Set<String> RANDOM_SOURCES = words("/dev/urandom /dev/random");

  private HostClaims() {}

  private static Set<String> words(String text) {
    return Set.of(text.split(" ", -1));
  }

  /** Whether this class looks into the children of {@code <domain>} that have this name. */
  static boolean isKnown(String kind) {
    return SETTINGS.contains(kind) || Set.of("os", "devices", "resource", "sysinfo").contains(kind);
  }

  /**
   * Returns what a child of {@code <domain>} claims of the host, such as a security label or
   * arguments for QEMU. The children {@code <os>} and {@code <devices>} have methods of their own.
   */
  static Stream<String> ofSetting(XmlElement setting) {
    if (setting.name().equals("on_crash")) {
      boolean isQuiet = QUIET_ACTIONS.contains(setting.text()) && setting.children().isEmpty();
      return isQuiet ? Stream.empty() : Stream.of(canonical(setting));
    }
    if (SETTINGS.contains(setting.name())) {
      return setting.children().stream()
          .filter(it -> !setting.name().equals("metadata") && PRIVILEGES.contains(it.name()))
          .map(HostClaims::canonical);
    }
    boolean isHarmless =
        switch (setting.name()) {
          case "resource" ->
              setting.children().stream().allMatch(it -> it.text().strip().equals("/machine"));
          case "sysinfo" -> setting.attribute("type").equals("smbios") && isPlain(setting);
          default -> false;
        };
    return isHarmless ? Stream.empty() : Stream.of(canonical(setting));
  }

  /** The claims of a child of {@code <os>} other than {@code <loader>} and {@code <nvram>}. */
  static Stream<String> ofBootSetting(XmlElement setting) {
    return BOOT_SETTINGS.contains(setting.name()) ? Stream.empty() : Stream.of(canonical(setting));
  }

  /** The claims of a device. The caller has removed the images from a disk. */
  static Stream<String> ofDevice(XmlElement device) {
    if (!DEVICES.contains(device.name())
        || !isPlain(device)
        || hasSlash(device)
        || isOfHostsKind(device)) {
      // libvirt may give the device another address in the guest than its definition has.
      return Stream.of(canonical(device.without(it -> it.name().equals("address"))));
    }
    // The same path means something else for a device of another type.
    String kind =
        device.name().equals("disk") ? "" : device.name() + " " + device.attribute("type");
    return device.children().stream().flatMap(it -> inside(device, it)).map(kind::concat);
  }

  /** Whether the type of a device makes it reach the host, even if it names nothing. */
  private static boolean isOfHostsKind(XmlElement device) {
    String type = device.attribute("type");
    return switch (device.name()) {
      case "interface" -> !Set.of("network", "bridge", "direct", "user").contains(type);
      case "graphics" -> !Set.of("vnc", "spice").contains(type);
      case "audio" -> !Set.of("none", "spice").contains(type);
      case "watchdog" ->
          !device.attribute("action").isEmpty()
              && !QUIET_ACTIONS.contains(device.attribute("action"));
      default -> false;
    };
  }

  private static Stream<String> inside(XmlElement device, XmlElement part) {
    if (GUEST_SIDE.contains(part.name())) {
      // Only Leasehold itself opens the target of a lease.
      boolean isHarmless =
          device.name().equals("lease") || part.withDescendants().noneMatch(HostClaims::hasSlash);
      return isHarmless ? Stream.empty() : Stream.of(canonical(part));
    }
    boolean isContainer =
        switch (part.name()) {
          case "source" -> isHarmlessSource(device, part);
          case "backend" -> isHarmlessBackend(device, part);
          default -> CONTAINERS.contains(part.name());
        };
    return isContainer && !hasSlash(part) && (isPlain(part) || isOfMacvtap(device, part))
        ? part.children().stream().flatMap(it -> inside(device, it))
        : Stream.of(canonical(part));
  }

  private static boolean isHarmlessSource(XmlElement device, XmlElement source) {
    return switch (device.name()) {
      case "interface" -> !source.attribute("mode").equals("passthrough");
      case "memory" -> true;
      default -> false;
    };
  }

  /** Whether this is the source of a macvtap, which shares a card of the host with others. */
  private static boolean isOfMacvtap(XmlElement device, XmlElement part) {
    return device.attribute("type").equals("direct")
        && part.name().equals("source")
        && isPlain(part.withoutAttributes("dev"));
  }

  private static boolean isHarmlessBackend(XmlElement device, XmlElement backend) {
    return switch (device.name()) {
      case "tpm" -> backend.attribute("type").equals("emulator");
      case "rng" ->
          backend.attribute("model").equals("builtin")
              || (backend.attribute("model").equals("random")
                  && RANDOM_SOURCES.contains(backend.text())
                  && backend.children().isEmpty());
      default -> false;
    };
  }

  /**
   * Whether no attribute of an element names something of the host. The element must be {@linkplain
   * XmlElement#unambiguous unambiguous}, because libvirt ignores the prefix of an attribute.
   */
  static boolean isPlain(XmlElement element) {
    return element.attributes().keySet().stream().noneMatch(HOST_ATTRIBUTES::contains);
  }

  /**
   * Whether an attribute could lead out of a directory. libvirt builds paths from some names, as
   * the socket of a channel from the name of its target.
   */
  private static boolean hasSlash(XmlElement element) {
    return element.withoutAttributes("passwd").attributes().values().stream()
        .anyMatch(value -> value.contains("/"));
  }

  /** The text of an element, in which the order of attributes makes no difference. */
  static String canonical(XmlElement element) {
    return new XmlElement(
                element.name(), new TreeMap<>(element.attributes()), element.text(), List.of())
            .toXml()
        + element.children().stream()
            .map(HostClaims::canonical)
            .collect(Collectors.joining("", "[", "]"));
  }
}

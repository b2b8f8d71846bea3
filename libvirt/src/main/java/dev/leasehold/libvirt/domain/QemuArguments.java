// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.domain;

import static dev.leasehold.libvirt.domain.ExtraStorage.words;

import dev.leasehold.libvirt.domain.DomainDisk.Access;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * Finds what {@code <qemu:commandline>} and {@code <qemu:override>} make QEMU open for writing.
 * libvirt passes both on without looking at them.
 *
 * <p>An option or a device that is not known here counts as storage only if it is given a path.
 * Descriptions never quote a whole argument, because it may contain a password.
 */
final class QemuArguments {
  /** The options whose value is the file name of a writable image. */
  private static final Set<String> IMAGES = words("hda hdb hdc hdd fda fdb pflash mtdblock sd");

  /** The options that take a path, but only to read it, or for a log, a socket or a directory. */
  private static final Set<String> HARMLESS =
      words(
          """
          acpitable append audio audiodev bios boot cdrom chardev chroot D debugcon display dtb
          dump-vmstate fsdev fw_cfg gdb icount incoming initrd iscsi k kernel L M machine mem-path
          monitor name net netdev nic option-rom parallel pidfile plugin qmp qmp-pretty qtest
          qtest-log run-with semihosting-config serial shim smbios spice tpmdev trace virtfs vnc
          """);

  /** Like {@link #HARMLESS}, for the types of devices and objects. */
  private static final Pattern HARMLESS_TYPE =
      Pattern.compile(
          "(guest-)?loader|usb-mtp|ccid-.*|secret.*|pr-manager-helper"
              + "|(tls|rng|input|filter|authz|sev|tdx|memory-backend)-.*");

  /** Like {@link #HARMLESS}, for the properties of any device. */
  private static final Set<String> HARMLESS_PROPERTIES =
      words("romfile pcap bus serial vendor product model");

  /** The devices that get their storage from another process, or from the kernel. */
  private static final Pattern SERVED_STORAGE =
      Pattern.compile("vhost-(user-blk|user-scsi|scsi|vdpa-device).*");

  private static final Pattern PERSISTENT_MEMORY = Pattern.compile(".*nvdimm|virtio-pmem.*");

  private final ExtraStorage found;
  private final List<QemuOptions> drives = new ArrayList<>();
  private final List<QemuOptions> nodes = new ArrayList<>();
  private final List<QemuOptions> devices = new ArrayList<>();
  private final List<QemuOptions> objects = new ArrayList<>();
  private boolean isSnapshot;

  private QemuArguments(ExtraStorage found) {
    this.found = found;
  }

  /** Adds the storage of a {@code <domain>}'s arguments to {@code found}. */
  static void collect(XmlElement domain, ExtraStorage found) {
    QemuArguments arguments = new QemuArguments(found);
    Deque<String> rest =
        within(domain, "commandline", "arg")
            .map(arg -> arg.attribute("value"))
            .collect(Collectors.toCollection(ArrayDeque::new));
    while (!rest.isEmpty()) {
      arguments.readOption(rest);
    }
    within(domain, "override", "property")
        .map(it -> new QemuOptions(Map.of(it.attribute("name"), it.attribute("value"))))
        .forEach(arguments.devices::add);
    arguments.addStorage();
  }

  private static Stream<XmlElement> within(XmlElement domain, String section, String name) {
    return domain.children().stream()
        .filter(it -> it.localName().equals(section))
        .flatMap(XmlElement::withDescendants)
        .filter(it -> it.localName().equals(name));
  }

  /** Removes the first option and its value from {@code rest}. */
  private void readOption(Deque<String> rest) {
    String word = rest.removeFirst();
    if (!word.startsWith("-")) {
      addImage(word); // QEMU takes a word without an option for its first hard disk.
      return;
    }
    String option = word.substring(word.startsWith("--") ? 2 : 1);
    if (option.equals("snapshot")) {
      isSnapshot = true;
    } else if (HARMLESS.contains(option)) {
      rest.pollFirst();
    } else if (!rest.isEmpty() && !rest.getFirst().startsWith("-")) {
      read(option, rest.removeFirst());
    }
  }

  private void read(String option, String value) {
    switch (option) {
      case "drive" -> parse(option, value, "").ifPresent(drives::add);
      case "blockdev" -> parse(option, value, "driver").ifPresent(nodes::add);
      case "device" -> parse(option, value, "driver").ifPresent(devices::add);
      case "object" -> parse(option, value, "qom-type").ifPresent(objects::add);
      case "global" -> parse(option, value, "").ifPresent(this::addGlobal);
      case "set" -> set(value);
      case "readconfig" -> found.addUnidentified("QEMU's option -readconfig");
      case String _ when IMAGES.contains(option) -> addImage(value);
      default ->
          parse(option, value, "value")
              .ifPresent(it -> it.values().values().forEach(found::addIfStorage));
    }
  }

  private Optional<QemuOptions> parse(String option, String value, String implied) {
    Optional<QemuOptions> parsed = QemuOptions.parse(value, implied);
    if (parsed.isEmpty()) {
      found.addUnidentified("QEMU's option -" + option);
    }
    return parsed;
  }

  private void addImage(String fileName) {
    drives.add(new QemuOptions(Map.of("file", fileName)));
  }

  /** Reads {@code DRIVER.PROPERTY=VALUE} or {@code driver=DRIVER,property=PROPERTY,value=VALUE}. */
  private void addGlobal(QemuOptions global) {
    if (!global.get("property").isEmpty()) {
      devices.add(new QemuOptions(Map.of(global.get("property"), global.get("value"))));
      return;
    }
    global
        .values()
        .forEach((key, value) ->
            devices.add(new QemuOptions(Map.of(key.substring(key.indexOf('.') + 1), value))));
  }

  /** Reads {@code GROUP.ID.KEY=VALUE}, which changes an earlier option. Commas are not special. */
  private void set(String setting) {
    String[] sides = setting.split("=", 2);
    String[] names = sides[0].split("\\.", 3);
    if (sides.length < 2 || names.length < 3) {
      return; // QEMU refuses to start.
    }
    List<QemuOptions> group =
        switch (names[0]) {
          case "drive" -> drives;
          case "device" -> devices;
          case "object" -> objects;
          default -> new ArrayList<>();
        };
    if (group.stream().noneMatch(it -> it.get("id").equals(names[1]))) {
      group.add(new QemuOptions(Map.of("id", names[1]))); // libvirt has made that option.
    }
    group.replaceAll(it -> it.get("id").equals(names[1]) ? it.with(names[2], sides[1]) : it);
  }

  private void addStorage() {
    Set<String> shareable =
        devices.stream()
            .filter(device -> device.isOn("share-rw"))
            .map(device -> device.get("drive"))
            .filter(drive -> !drive.isEmpty())
            .collect(Collectors.toSet());
    QemuBlockGraph graph = new QemuBlockGraph(nodes, found);
    for (QemuOptions drive : drives) {
      boolean isTransient = drive.get("snapshot").isEmpty() ? isSnapshot : drive.isOn("snapshot");
      if (!drive.get("media").equals("cdrom")) {
        graph.addDrive(drive, isTransient ? Access.TRANSIENT : access(shareable, drive.get("id")));
      }
    }
    graph.roots().forEach(node -> graph.addNode(node, access(shareable, node.get("node-name"))));
    for (QemuOptions device : devices) {
      if (SERVED_STORAGE.matcher(device.get("driver")).matches()) {
        found.addUnidentified("QEMU's device " + device.get("driver"));
      }
      addUnknownProperties(device.get("driver"), device);
    }
    for (QemuOptions object : objects) {
      if (isPersistentMemory(object)) {
        found.addPersistentMemory(object.get("mem-path"), Access.EXCLUSIVE);
      }
      addUnknownProperties(object.get("qom-type"), object);
    }
  }

  private static Access access(Set<String> shareable, String drive) {
    return shareable.contains(drive) ? Access.SHAREABLE : Access.EXCLUSIVE;
  }

  private void addUnknownProperties(String type, QemuOptions properties) {
    if (!HARMLESS_TYPE.matcher(type).matches()) {
      properties.values().entrySet().stream()
          .filter(it -> !HARMLESS_PROPERTIES.contains(it.getKey()))
          .forEach(it -> found.addIfStorage(it.getValue()));
    }
  }

  /**
   * Whether an object is a file whose content outlasts the guest. Any other file that backs memory
   * is only RAM, and its path is often a directory of huge pages that all guests use.
   */
  private boolean isPersistentMemory(QemuOptions object) {
    return object.get("qom-type").equals("memory-backend-file")
        && object.isOn("share")
        && !object.isOn("readonly")
        && devices.stream()
            .filter(device -> PERSISTENT_MEMORY.matcher(device.get("driver")).matches())
            .anyMatch(device -> device.get("memdev").equals(object.get("id")));
  }
}

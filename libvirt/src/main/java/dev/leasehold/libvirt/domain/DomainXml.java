// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.domain;

import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.function.Predicate;
import java.util.function.UnaryOperator;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * The whole text of a {@code <domain>}, with the changes that a start on another host needs. {@link
 * Domain} has only the parts that Leasehold interprets. Immutable.
 */
public final class DomainXml {
  /** The elements of {@code <os>} that virt-install sets for the first boot alone. */
  private static final Set<String> INSTALLER = Set.of("kernel", "initrd", "cmdline", "smbios");

  /** The elements of {@code <cpu>} that libvirt fills in from the processor of the host. */
  static final Set<String> CPU_MODEL = Set.of("model", "vendor", "feature");

  private static final Pattern AUTOMATIC_TAP = Pattern.compile("(vnet|macvtap|macvlan)[0-9]+");

  /**
   * Matches the path that libvirt chooses for a channel's socket. Its directory has the guest's
   * domain id in its name, which changes at each start.
   */
  private static final Pattern AUTOMATIC_SOCKET =
      Pattern.compile(".*/libvirt/qemu/channel/(target/domain-)?[0-9]+-[^/]*/[^/]+");

  /** The formats of images whose header cannot name a backing file. */
  private static final Set<String> FLAT = Set.of("raw", "iso", "fat");

  private static final String AUTOMATIC_PORT = "-1";

  /** The element in {@code <metadata>} that lists the drives whose medium a run lacks. */
  private static final String LEFT_OUT = "leasehold:left-out";

  private final XmlElement root;

  /**
   * A read-only CD or floppy disk in a drive.
   *
   * @param drive the name of the drive, such as {@code sda}
   * @param name the path of the medium, or {@code POOL/VOLUME} if this host lacks its pool
   */
  public record Medium(String drive, String name) {}

  /**
   * The images of one disk or medium.
   *
   * @param drive the name of its drive, such as {@code vda}
   * @param images from the top image down to the last backing file; none for an empty drive
   */
  public record Chain(String drive, List<Image> images) {

    /** Returns the names of the images. */
    public List<String> names() {
      return images.stream().map(Image::name).toList();
    }

    /**
     * Whether this chain is of the same disk as a chain of an earlier definition: it has the same
     * drive, or its top image was part of that chain.
     */
    public boolean succeeds(Chain earlier) {
      return drive.equals(earlier.drive())
          || (!images.isEmpty() && earlier.names().contains(images.getFirst().name()));
    }
  }

  /**
   * One image in the chain of a disk.
   *
   * @param name its path, or else a description of its source, which does not begin with a slash
   * @param format its format, such as {@code qcow2}
   * @param dataFile its external data file, if the definition names one
   */
  public record Image(String name, String format, Optional<Image> dataFile) {

    /**
     * Whether the image can lead QEMU to files or sockets that no definition shows. That holds for
     * an image on the network, and for other formats than raw and qcow2, such as a VMDK descriptor.
     */
    public boolean isIndirect() {
      return !name.startsWith("/") || !Set.of("raw", "qcow2").contains(format);
    }
  }

  DomainXml(XmlElement root) {
    this.root = root;
  }

  XmlElement root() {
    return root;
  }

  private Stream<XmlElement> disks() {
    return root.all("devices", "disk");
  }

  /** Applies a change to each device of one kind. */
  private DomainXml changingDevices(String kind, UnaryOperator<XmlElement> change) {
    return new DomainXml(root.changing("devices", devices -> devices.changing(kind, change)));
  }

  /** Parses a {@code <domain>}; empty if the bytes are anything else. */
  public static Optional<DomainXml> parse(byte[] xml) {
    return XmlElement.parse(new String(xml, StandardCharsets.UTF_8))
        .filter(root -> root.name().equals("domain"))
        .map(DomainXml::new);
  }

  /** Like {@link Domain#parse}, without parsing the text again. */
  public Optional<Domain> interpret(Path guests) {
    return Domain.of(root, DiskSources.beside(guests));
  }

  /** The text for libvirt. */
  public String text() {
    return root.toXml() + "\n";
  }

  /** Like {@link #text}, but with a line for each element, so that people can read it. */
  public String indentedText() {
    return root.toIndentedXml();
  }

  // ---- what the last run has added ----

  /**
   * Removes what libvirt has allocated for one run on one host: ports, tap devices, terminals,
   * sockets, dynamic security labels and private data.
   */
  public DomainXml withoutAllocations() {
    return new DomainXml(
        root.withoutAttributes("id")
            .without(it -> it.name().equals("seclabel") && isDynamic(it))
            .changing("os", DomainXml::withoutPrivateData)
            .changing(
                "devices",
                devices ->
                    devices.withChildren(
                        withoutPrivateData(devices).children().stream().map(DomainXml::device))));
  }

  /**
   * Removes what a newer libvirt adds to a definition by itself, and libvirt 9.0 refuses: the
   * watchdog of the q35 chipset with its default action, and the request to select a firmware
   * beside the path of the selected one. libvirt does the same for a migration.
   */
  public DomainXml withoutImpliedParts() {
    return new DomainXml(withoutImplied(root));
  }

  /** Like {@link #withoutImpliedParts()}, for the text of a definition or of a snapshot. */
  public static String withoutImpliedParts(String xml) {
    return XmlElement.parse(xml)
        .filter(it -> !withoutImplied(it).equals(it))
        .map(it -> withoutImplied(it).toXml())
        .orElse(xml);
  }

  private static XmlElement withoutImplied(XmlElement element) {
    return element
        .changing("devices", devices -> devices.without(DomainXml::isImplied))
        .changing("os", DomainXml::withoutFirmwareSelection)
        .changing("domain", DomainXml::withoutImplied)
        .changing("inactiveDomain", DomainXml::withoutImplied);
  }

  private static XmlElement withoutFirmwareSelection(XmlElement os) {
    return os.textOf("loader").isBlank()
        ? os
        : os.withoutAttributes("firmware").without("firmware");
  }

  private static boolean isImplied(XmlElement device) {
    return device.name().equals("watchdog")
        && device.is("model", "itco")
        && device.is("action", "reset");
  }

  private static boolean isDynamic(XmlElement label) {
    return label.is("type", "dynamic") && !label.has("baselabel");
  }

  private static XmlElement withoutPrivateData(XmlElement element) {
    return element.withChildren(
        element.children().stream()
            .filter(it -> !it.name().equals("privateData") && it.attribute("labelskip").isEmpty())
            .filter(it -> !it.name().equals("alias") || it.attribute("name").startsWith("ua-"))
            .map(DomainXml::withoutPrivateData));
  }

  private static XmlElement device(XmlElement device) {
    return switch (device.name()) {
      case "interface" -> networkInterface(device);
      case "graphics" -> display(device);
      case "disk" -> device.without("mirror").changing("source", DomainXml::withoutManagedHelper);
      case "serial", "parallel", "console", "channel" -> characterDevice(device);
      default -> device;
    };
  }

  /** Removes the socket that libvirt has chosen for its own helper of SCSI reservations. */
  private static XmlElement withoutManagedHelper(XmlElement source) {
    return source.changing("reservations", it -> it.without(_ -> it.is("managed", "yes")));
  }

  private static XmlElement characterDevice(XmlElement device) {
    Predicate<XmlElement> isAutomatic =
        it -> device.is("type", "pty") || AUTOMATIC_SOCKET.matcher(it.attribute("path")).matches();
    return device
        .withoutAttributes("tty")
        .without(it -> it.name().equals("source") && isAutomatic.test(it));
  }

  private static XmlElement networkInterface(XmlElement device) {
    XmlElement plain =
        device.without(it ->
            it.name().equals("actual")
                || (it.name().equals("target")
                    && !it.is("managed", "no")
                    && AUTOMATIC_TAP.matcher(it.attribute("dev")).matches()));
    return device.is("type", "network")
        ? plain.changing("source", it -> it.withoutAttributes("portid", "bridge"))
        : plain;
  }

  /**
   * Removes the ports and addresses that libvirt has chosen for a display. A listener that is
   * marked {@code fromConfig} has the address of the last host's qemu.conf.
   */
  private static XmlElement display(XmlElement device) {
    XmlElement plain = device.changing("listen", DomainXml::listener);
    if (device.has("listen")) {
      // These attributes repeat the first listener.
      plain = plain.withoutAttributes("listen", "socket");
    }
    if (device.is("autoport", "yes")) {
      plain = plain.withoutAttributes("port", "tlsPort");
    }
    if (device.is("websocketGenerated", "yes")) {
      plain = plain.withAttribute("websocket", AUTOMATIC_PORT);
    }
    return plain.withoutAttributes("websocketGenerated");
  }

  private static XmlElement listener(XmlElement listen) {
    boolean isChosen =
        listen.is("fromConfig", "1")
            || listen.is("autoGenerated", "yes")
            || listen.is("type", "network");
    XmlElement plain = listen.withoutAttributes("fromConfig", "autoGenerated");
    return isChosen ? plain.withoutAttributes("address", "socket") : plain;
  }

  /**
   * Returns a text that is the same for all runs by one definition, on any host. It leaves out what
   * a guest, a snapshot or a host changes: the balloon, the state of channels, the images behind
   * the drives, and a CPU model that libvirt has expanded.
   */
  public String lastingParts() {
    XmlElement plain = withoutAllocations().withoutImpliedParts().root;
    return new DomainXml(plain)
        .changingDevices("disk", disk -> disk.without(it -> !it.name().equals("driver")))
        .changingDevices(
            "channel", it -> it.changing("target", to -> to.withoutAttributes("state")))
        .root
        .without("name", "title", "description", "metadata", "genid", "currentMemory")
        .changing(
            "cpu",
            cpu -> cpu.without(it -> cpu.is("check", "full") && CPU_MODEL.contains(it.name())))
        .toXml();
  }

  /** The TCP ports of the displays that libvirt is not free to choose. */
  public List<Long> fixedPorts() {
    return root.all("devices", "graphics")
        .flatMap(DomainXml::fixedPortsOf)
        .map(Long::valueOf)
        .toList();
  }

  static Stream<String> fixedPortsOf(XmlElement display) {
    return fixedPortKeys(display).map(display::attribute);
  }

  /** The names of the attributes that give a display a fixed port. */
  private static Stream<String> fixedPortKeys(XmlElement display) {
    return Stream.of("port", "tlsPort", "websocket")
        .filter(key -> key.equals("websocket") || !display.is("autoport", "yes"))
        .filter(key -> display.attribute(key).matches("[1-9][0-9]{0,4}"));
  }

  /** Lets libvirt choose a port in place of a fixed one. */
  public DomainXml withAutomaticPortFor(long port) {
    UnaryOperator<XmlElement> change =
        display ->
            fixedPortKeys(display)
                .filter(key -> display.is(key, Long.toString(port)))
                .findFirst()
                .map(key -> withAutomaticPort(display, key))
                .orElse(display);
    return changingDevices("graphics", change);
  }

  /**
   * libvirt refuses the VNC port -1 beside {@code autoport='no'}. A SPICE display does not get
   * {@code autoport}, which would open an unencrypted port if it has only a TLS port.
   */
  private static XmlElement withAutomaticPort(XmlElement display, String key) {
    return key.equals("port") && !display.is("type", "spice")
        ? display.withoutAttributes(key).withAttribute("autoport", "yes")
        : display.withAttribute(key, AUTOMATIC_PORT);
  }

  /**
   * Takes the CPU model from the persistent definition. At a start libvirt replaces {@code
   * host-model} by the model and the features of that host's processor, and demands them all.
   */
  public DomainXml withCpuModelOf(DomainXml persistent) {
    Optional<XmlElement> wanted = persistent.root.first("cpu");
    return wanted.isEmpty()
        ? this
        : new DomainXml(root.changing("cpu", cpu -> withModelOf(cpu, wanted.get())));
  }

  private static XmlElement withModelOf(XmlElement cpu, XmlElement wanted) {
    return cpu.is("check", "full")
        ? wanted.withChildren(cpu.takingFrom(wanted, CPU_MODEL).children().stream())
        : cpu;
  }

  /**
   * Whether this is the first boot of virt-install, which is to end at the guest's first reboot.
   * With {@code --cloud-init} that run may last for months.
   */
  public boolean isFirstBootOf(DomainXml persistent) {
    return Domain.endsAtReboot(root) && !Domain.endsAtReboot(persistent.root);
  }

  /**
   * Returns a definition that boots as the persistent definition does, but keeps the devices of
   * this definition.
   */
  public DomainXml bootingLike(DomainXml persistent) {
    XmlElement os = persistent.root.first("os").orElse(persistent.root.without(_ -> true));
    // libvirt refuses a boot order in <os> beside one in the devices.
    boolean hasOrder = !withBootOrder().isEmpty();
    return new DomainXml(
        root.takingFrom(persistent.root, Set.of("on_reboot", "sysinfo"))
            .changing("os", it -> it.takingFrom(os, INSTALLER))
            .changing("os", it -> hasOrder ? it : it.takingFrom(os, Set.of("boot"))));
  }

  // ---- media and volumes ----

  /**
   * The media that are files or devices of a host.
   *
   * @param guests libvirt's directories of guests; volumes are looked up in the pools beside them
   */
  public List<Medium> media(List<Path> guests) {
    List<DiskSources> sources = guests.stream().map(DiskSources::beside).toList();
    return disks().filter(Domain::isMedium).flatMap(it -> medium(it, sources).stream()).toList();
  }

  private static Optional<Medium> medium(XmlElement disk, List<DiskSources> sources) {
    return sources.stream()
        .flatMap(it -> it.path(disk).stream())
        .findFirst()
        .or(() ->
            volume(disk).filter(_ -> sources.stream().allMatch(it -> it.poolOf(disk).isEmpty())))
        .map(name -> new Medium(drive(disk), name));
  }

  /**
   * The path in each drive, in the order of the XML. It is empty for a drive that has none.
   *
   * @param guests libvirt's directory of guests; volumes are looked up in the pools beside it
   */
  public Map<String, String> pathsByDrive(Path guests) {
    DiskSources sources = DiskSources.beside(guests);
    Map<String, String> paths = new LinkedHashMap<>();
    disks().forEach(it -> paths.put(drive(it), sources.path(it).orElse("")));
    return paths;
  }

  /**
   * Returns the drive of a disk, such as {@code vda}.
   *
   * @param top see {@link DomainDisk#path}
   * @param guests libvirt's directory of guests; volumes are looked up in the pools beside it
   */
  public Optional<String> driveOf(String top, Path guests) {
    DiskSources sources = DiskSources.beside(guests);
    return disks()
        .filter(it -> sources.name(it).equals(Optional.of(top)))
        .map(DomainXml::drive)
        .findFirst();
  }

  /**
   * Returns the writable drives by the name that the top image of each has in QEMU. Only the
   * definition in a status file has those names.
   */
  public Map<String, String> writableDrivesByNode() {
    Map<String, String> drives = new LinkedHashMap<>();
    for (XmlElement disk : disks().filter(it -> !it.has("readonly")).toList()) {
      disk.all("source", "privateData", "nodenames", "nodename")
          .filter(it -> it.is("type", "format"))
          .forEach(it -> drives.put(it.attribute("name"), drive(disk)));
    }
    return drives;
  }

  /**
   * Gives each disk the backing files that it had in a run of the guest. libvirt then does not read
   * their names from the headers of the images.
   *
   * @param guests libvirt's directory of guests; volumes are looked up in the pools beside it
   */
  public DomainXml withChainsOf(DomainXml run, Path guests) {
    DiskSources sources = DiskSources.beside(guests);
    Map<String, XmlElement> had = new LinkedHashMap<>();
    run.disks().forEach(disk -> sources.name(disk).ifPresent(name -> had.put(name, disk)));
    return changingDevices(
        "disk",
        disk -> sources.name(disk).map(had::get).map(then -> withChainOf(disk, then)).orElse(disk));
  }

  private static XmlElement withChainOf(XmlElement disk, XmlElement then) {
    XmlElement source = then.first("source").orElseThrow();
    return disk.takingFrom(then, Set.of("backingStore"))
        .changing("source", it -> it.takingFrom(source, Set.of("dataStore")));
  }

  /**
   * Returns the images of each disk and medium.
   *
   * @param guests libvirt's directory of guests; volumes are looked up in the pools beside it
   */
  public List<Chain> chains(Path guests) {
    DiskSources sources = DiskSources.beside(guests);
    return disks().map(disk -> new Chain(drive(disk), chain(disk, sources))).toList();
  }

  private static List<Image> chain(XmlElement disk, DiskSources sources) {
    List<Image> chain = new ArrayList<>();
    for (Optional<XmlElement> next = Optional.of(disk);
        next.isPresent();
        next = next.get().first("backingStore")) {
      if (next.get().has("source")) {
        chain.add(image(next.get(), sources));
      }
    }
    return chain;
  }

  private static Image image(XmlElement image, DiskSources sources) {
    return new Image(
        sources.path(image).or(() -> DiskSources.server(image)).orElse(image.attribute("type")),
        formats(image).findFirst().orElse(""),
        image.first("source", "dataStore").map(data -> image(data, sources)));
  }

  private Set<String> images(Path guests, Predicate<XmlElement> isWanted) {
    DiskSources sources = DiskSources.beside(guests);
    return disks()
        .flatMap(XmlElement::withDescendants)
        .filter(isWanted)
        .flatMap(image -> sources.path(image).stream())
        .collect(Collectors.toSet());
  }

  /**
   * Returns a definition that has nothing but the disks of this one that are not on the network.
   */
  public DomainXml disksOnly() {
    Predicate<XmlElement> isDropped = it -> !it.name().equals("disk") || it.is("type", "network");
    XmlElement plain = withoutAllocations().root.without(it -> !it.name().equals("devices"));
    return new DomainXml(plain.changing("devices", devices -> devices.without(isDropped)));
  }

  /**
   * Names an image from whose header libvirt would read a further backing file. A status file ends
   * each chain with an empty {@code <backingStore/>}, which forbids that
   * (docs/spec/libvirt-lockd.md 7.4).
   */
  public Optional<String> openChain(Path guests) {
    Predicate<XmlElement> isOpen =
        image -> !image.has("backingStore") && formats(image).noneMatch(FLAT::contains);
    return images(guests, isOpen).stream()
        .sorted()
        .findFirst()
        .map("the backing files of its image %s are not known"::formatted);
  }

  /** A disk names its format in its driver, and a backing image in an element of its own. */
  private static Stream<String> formats(XmlElement image) {
    return Stream.concat(image.all("driver"), image.all("format")).map(it -> it.attribute("type"));
  }

  /** Whether the definition has this drive, with no medium in it. */
  public boolean hasEmpty(String drive) {
    return disks().anyMatch(it -> drive(it).equals(drive) && isEmpty(it));
  }

  private static boolean isEmpty(XmlElement disk) {
    List<String> keys = List.of("file", "dev", "dir", "volume", "protocol");
    return disk.all("source").allMatch(source -> keys.stream().allMatch(key -> source.is(key, "")));
  }

  /**
   * Whether the boot order has nothing but empty drives. The answer is no for a guest with UEFI,
   * whose variables may name further devices.
   */
  public boolean hasNothingToBoot() {
    if (root.has("os", "kernel")
        || root.has("os", "loader")
        || root.all("os").anyMatch(it -> it.is("firmware", "efi"))) {
      return false;
    }
    List<XmlElement> ordered = withBootOrder();
    if (!ordered.isEmpty()) {
      return ordered.stream().allMatch(it -> it.name().equals("disk") && isEmpty(it));
    }
    return root.has("os", "boot") && root.all("os", "boot").allMatch(this::hasOnlyEmptyDrives);
  }

  /** The devices that have a place in the boot order. */
  private List<XmlElement> withBootOrder() {
    return root.childrenOf("devices").filter(it -> it.has("boot")).toList();
  }

  /** Whether an entry of the boot order names a kind of drive, and all such drives are empty. */
  private boolean hasOnlyEmptyDrives(XmlElement boot) {
    String kind = Map.of("cdrom", "cdrom", "fd", "floppy").get(boot.attribute("dev"));
    return kind != null && disks().filter(it -> it.is("device", kind)).allMatch(DomainXml::isEmpty);
  }

  /** Takes the medium out of a drive. */
  public DomainXml ejecting(String drive) {
    return changingDevices("disk", it -> drive(it).equals(drive) ? emptied(it) : it);
  }

  /**
   * Takes the medium out of a drive for one run, and notes that in the metadata. libvirt keeps the
   * note with the running guest, also in a migration, so the drive can later be told from one that
   * a person or the guest has emptied.
   */
  public DomainXml leavingOut(String drive) {
    String drives = (leftOutDrives() + " " + drive).strip();
    XmlElement note =
        new XmlElement(LEFT_OUT, Map.of("xmlns:leasehold", "urn:leasehold:run"), "", List.of())
            .withAttribute("drives", drives);
    XmlElement domain = ejecting(drive).root;
    XmlElement metadata =
        new XmlElement("metadata", Map.of(), "", List.of())
            .withChildren(
                Stream.concat(
                    domain.childrenOf("metadata").filter(it -> !it.name().equals(LEFT_OUT)),
                    Stream.of(note)));
    return new DomainXml(
        domain.withChildren(
            Stream.concat(domain.without("metadata").children().stream(), Stream.of(metadata))));
  }

  /** Whether this is the definition of a run that has come from {@link #leavingOut}. */
  public boolean hasLeftOutMedia() {
    return !leftOutDrives().isEmpty();
  }

  private String leftOutDrives() {
    return root.first("metadata", LEFT_OUT).map(it -> it.attribute("drives")).orElse("");
  }

  /**
   * Undoes {@link #leavingOut} for each drive that is still empty. The media come from the
   * persistent definition, because QEMU's user may have written this one. An image whose header can
   * name a backing file stays out.
   */
  public DomainXml withLeftOutMediaOf(DomainXml defined) {
    List<String> drives = List.of(leftOutDrives().split(" "));
    DomainXml result = new DomainXml(root.changing("metadata", it -> it.without(LEFT_OUT)));
    for (XmlElement wanted : defined.disks().filter(Domain::isMedium).toList()) {
      if (drives.contains(drive(wanted)) && formats(wanted).allMatch(FLAT::contains)) {
        result = result.changingDevices("disk", it -> refilled(it, wanted));
      }
    }
    return result;
  }

  private static XmlElement refilled(XmlElement disk, XmlElement wanted) {
    if (!drive(disk).equals(drive(wanted)) || !Domain.isMedium(disk) || !isEmpty(disk)) {
      return disk;
    }
    XmlElement filled = emptied(disk).takingFrom(wanted, Set.of("driver", "source"));
    return wanted.is("type", "") ? filled : filled.withAttribute("type", wanted.attribute("type"));
  }

  static XmlElement emptied(XmlElement disk) {
    return disk.withoutAttributes("type") // The default type, file, needs no source.
        .without("source", "backingStore");
  }

  static String drive(XmlElement disk) {
    return disk.attributeOf("target", "dev");
  }

  /** The volumes of pools that the disks and media are, each as {@code POOL/VOLUME}. */
  public List<String> volumes() {
    return root.all("devices")
        .flatMap(XmlElement::withDescendants)
        .flatMap(it -> volume(it).stream())
        .distinct()
        .toList();
  }

  /** The volume that an image is, as {@code POOL/VOLUME}. */
  static Optional<String> volume(XmlElement disk) {
    return disk.first("source")
        .filter(source -> !source.attribute("volume").isEmpty())
        .map(source -> source.attribute("pool") + "/" + source.attribute("volume"));
  }
}

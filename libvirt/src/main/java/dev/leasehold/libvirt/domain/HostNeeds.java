// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.domain;

import java.util.Arrays;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Stream;

/**
 * What a guest's definition needs of a host, beside its disks and its memory. libvirt refuses the
 * start on a host that lacks any of it. Immutable.
 *
 * @param hugePageKiB the size of the guest's huge pages, or 0 for the host's default size; empty if
 *     it has none
 * @param hardware the definition without the names, addresses and disks of this one guest, so that
 *     many guests have the same text
 */
public record HostNeeds(
    List<Need> needs, Emulation emulation, Optional<Long> hugePageKiB, String hardware) {
  /** The directories below which libvirt creates subdirectories by itself. */
  private static final List<String> LIBVIRTS_OWN =
      List.of("/var/lib/libvirt/qemu/", "/run/libvirt/", "/var/run/libvirt/", "/var/log/libvirt/");

  private static final Set<String> CHARACTER_DEVICES =
      Set.of("serial", "parallel", "console", "channel");

  /** The kinds of things that a host has or lacks. */
  public enum Kind {
    /** An active network of libvirt. */
    NETWORK,
    /** A bridge, or another network interface of the host. */
    INTERFACE,
    /** A network filter of libvirt. */
    FILTER,
    /** A secret of libvirt, by its UUID or its usage. */
    SECRET,
    /** An active storage pool. */
    POOL,
    /** A program that libvirt looks for in its search path. */
    PROGRAM,
    /** A free TCP port, for a display. */
    PORT,
    /** An IP address of the host, at which a display listens. */
    ADDRESS,
    /** The processor with this number, to which the guest is pinned. */
    PROCESSOR,
    /** The NUMA node with this number. */
    NUMA_NODE,
    /** A file such as the emulator, the firmware or a kernel. */
    FILE,
    /** The directory in which libvirt is to create a log or a socket. */
    DIRECTORY
  }

  /** One thing that a host must have. */
  public record Need(Kind kind, String name) {}

  /**
   * What the guest needs of the hypervisor.
   *
   * @param type {@code kvm} or {@code qemu}
   * @param cpu a {@code <cpu>} element with the model and its features; empty if the guest takes
   *     what the host has
   * @param isCpuEnforced whether libvirt refuses the start if the host lacks a feature of that CPU
   * @param seenCpu the CPU that the guest sees, if this is the definition of a running guest
   * @param displays the types of the {@code <graphics>} elements
   * @param videoModels the models of the {@code <video>} elements
   */
  public record Emulation(
      String type,
      String emulator,
      String arch,
      String machine,
      long vcpus,
      String cpu,
      boolean isCpuEnforced,
      Optional<Cpu> seenCpu,
      List<String> displays,
      List<String> videoModels) {
    /** Returns the needs of a guest that leaves all to libvirt but its type and its CPU. */
    public static Emulation of(String type, String cpu) {
      return new Emulation(type, "", "", "", 0, cpu, true, Optional.empty(), List.of(), List.of());
    }
  }

  /** Reads the needs of a {@code <domain>}; empty if the text is no XML. */
  public static Optional<HostNeeds> parse(String xml) {
    return XmlElement.parse(xml)
        .map(domain ->
            new HostNeeds(needs(domain), emulation(domain), hugePageKiB(domain), hardware(domain)));
  }

  private static String hardware(XmlElement domain) {
    return domain
        .without("name", "uuid", "title", "description", "metadata", "genid", "sysinfo")
        .changing("os", os -> os.without("smbios", "nvram", "varstore"))
        .changing("devices", it -> it.without("disk").changing("tpm", HostNeeds::withoutStatePath))
        .changing("devices", it -> it.changing("interface", card -> card.without("mac")))
        .toXml()
        .intern();
  }

  /**
   * Removes the path of the state from a TPM element. Otherwise libvirt would delete the guest's
   * real TPM state when a trial guest is undefined.
   */
  private static XmlElement withoutStatePath(XmlElement tpm) {
    return tpm.changing(
        "backend", backend -> backend.is("type", "emulator") ? backend.without("source") : backend);
  }

  private static List<Need> needs(XmlElement domain) {
    List<XmlElement> parts = domain.all("devices").flatMap(XmlElement::withDescendants).toList();
    return Stream.of(
            domain.all("devices", "interface").flatMap(HostNeeds::ofInterface),
            each(Kind.SECRET, parts.stream().map(HostNeeds::secret)),
            each(Kind.POOL, named(parts, "source").map(source -> source.attribute("pool"))),
            each(Kind.PROGRAM, Domain.emulatedTpms(domain).map(_ -> "swtpm")),
            each(Kind.PORT, domain.all("devices", "graphics").flatMap(DomainXml::fixedPortsOf)),
            each(
                Kind.ADDRESS,
                domain.all("devices", "graphics", "listen").map(it -> it.attribute("address"))),
            highest(
                Kind.PROCESSOR,
                Stream.concat(domain.all("vcpu"), domain.childrenOf("cputune")),
                "cpuset"),
            highest(Kind.NUMA_NODE, domain.childrenOf("numatune"), "nodeset"),
            each(Kind.FILE, files(domain, parts).filter(path -> path.startsWith("/"))),
            each(Kind.DIRECTORY, directories(domain)))
        .flatMap(needs -> needs)
        .distinct()
        .toList();
  }

  /**
   * Makes a need of each name. The names are interned, because a daemon keeps the needs of all
   * guests of the cluster.
   */
  private static Stream<Need> each(Kind kind, Stream<String> names) {
    return names.filter(name -> !name.isEmpty()).map(name -> new Need(kind, name.intern()));
  }

  private static Stream<XmlElement> named(List<XmlElement> parts, String name) {
    return parts.stream().filter(part -> part.name().equals(name));
  }

  private static Stream<Need> ofInterface(XmlElement device) {
    Stream<XmlElement> unmanaged = device.all("target").filter(it -> it.is("managed", "no"));
    Stream<Need> source =
        switch (device.attribute("type")) {
          case "network" -> each(Kind.NETWORK, attributes(device, "source", "network"));
          case "bridge" -> each(Kind.INTERFACE, attributes(device, "source", "bridge"));
          case "direct" -> each(Kind.INTERFACE, attributes(device, "source", "dev"));
          case "ethernet" -> each(Kind.INTERFACE, unmanaged.map(target -> target.attribute("dev")));
          default ->
              each(Kind.PROGRAM, attributes(device, "backend", "type").filter("passt"::equals));
        };
    return Stream.concat(source, each(Kind.FILTER, attributes(device, "filterref", "filter")));
  }

  private static Stream<String> attributes(XmlElement parent, String child, String key) {
    return parent.all(child).map(element -> element.attribute(key));
  }

  private static String secret(XmlElement part) {
    if (part.name().equals("encryption")) {
      return part.attribute("secret"); // This is the secret of a TPM.
    }
    if (!part.name().equals("secret")) {
      return "";
    }
    return part.attribute("uuid").isEmpty() ? part.attribute("usage") : part.attribute("uuid");
  }

  /** The highest number in sets such as {@code 0-7,^3}. */
  private static Stream<Need> highest(Kind kind, Stream<XmlElement> elements, String key) {
    return each(
        kind,
        elements
            .flatMap(element -> Arrays.stream(element.attribute(key).split(",", -1)))
            .filter(range -> !range.isEmpty() && !range.startsWith("^"))
            .map(range -> number(range.substring(range.indexOf('-') + 1)))
            .max(Long::compare)
            .map(String::valueOf)
            .stream());
  }

  private static Stream<String> files(XmlElement domain, List<XmlElement> parts) {
    return Stream.of(
            Stream.of(domain.textOf("devices", "emulator")),
            Stream.of("loader", "kernel", "initrd", "dtb").map(name -> domain.textOf("os", name)),
            domain.all("os", "acpi", "table").map(XmlElement::text),
            domain.all("sysinfo", "entry").map(entry -> entry.attribute("file")),
            named(parts, "rom").map(rom -> rom.attribute("file")),
            named(parts, "script").map(script -> script.attribute("path")),
            named(parts, "binary").map(binary -> binary.attribute("path")),
            domain.all("devices", "rng", "backend").map(XmlElement::text),
            characterDevices(domain)
                .filter(device -> device.is("type", "dev"))
                .flatMap(device -> attributes(device, "source", "path")))
        .flatMap(paths -> paths)
        .map(String::strip);
  }

  private static Stream<XmlElement> characterDevices(XmlElement domain) {
    return domain.childrenOf("devices").filter(device -> CHARACTER_DEVICES.contains(device.name()));
  }

  private static Stream<String> directories(XmlElement domain) {
    return characterDevices(domain)
        .flatMap(device ->
            Stream.concat(
                attributes(device, "log", "file"),
                attributes(device, "source", "path")
                    .filter(_ -> Set.of("file", "unix").contains(device.attribute("type")))))
        .filter(path -> path.startsWith("/") && LIBVIRTS_OWN.stream().noneMatch(path::startsWith))
        .map(path -> path.substring(0, path.lastIndexOf('/')));
  }

  private static Emulation emulation(XmlElement domain) {
    Optional<XmlElement> cpu =
        domain
            .first("cpu")
            .filter(it -> Set.of("", "custom").contains(it.attribute("mode")) && it.has("model"));
    Optional<XmlElement> os = domain.first("os", "type");
    return new Emulation(
        domain.attribute("type").intern(),
        domain.textOf("devices", "emulator").strip().intern(),
        os.map(type -> type.attribute("arch")).orElse("").intern(),
        os.map(type -> type.attribute("machine")).orElse("").intern(),
        number(domain.textOf("vcpu")),
        cpu.map(it -> it.without(part -> !DomainXml.CPU_MODEL.contains(part.name())).toXml())
            .orElse("")
            .intern(),
        cpu.filter(it -> !it.is("check", "none")).isPresent(),
        Cpu.ofGuest(domain),
        domain.all("devices", "graphics").map(it -> it.attribute("type").intern()).toList(),
        domain.all("devices", "video", "model").map(it -> it.attribute("type").intern()).toList());
  }

  /** Returns the size of the guest's huge pages, which libvirt always writes in KiB. */
  private static Optional<Long> hugePageKiB(XmlElement domain) {
    return domain
        .first("memoryBacking", "hugepages")
        .map(pages -> number(pages.attributeOf("page", "size")));
  }

  /** Parses a number, and returns 0 for a text that is no number. */
  static long number(String text) {
    return text.strip().matches("[0-9]{1,18}") ? Long.parseLong(text.strip()) : 0;
  }
}

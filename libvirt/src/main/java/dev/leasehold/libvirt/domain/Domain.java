// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.domain;

import dev.leasehold.cluster.naming.NetworkDisks;
import dev.leasehold.libvirt.domain.DomainDisk.Access;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.TreeSet;
import java.util.UUID;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/**
 * The definition of a guest: what Leasehold needs of libvirt's {@code <domain>}. Immutable.
 *
 * @param disks the disks that have a path or a name on the network, in the order of the XML,
 *     followed by the iSCSI LUNs that are passed through as a {@code <hostdev>}, and by the {@code
 *     extraDisks}
 * @param extraDisks the paths of the {@code disks} that libvirt does not know as disks, and asks no
 *     lease for: what QEMU's extra arguments open for writing, and persistent memory
 * @param persistentMemory the paths of the {@code extraDisks} that QEMU maps as memory, so that
 *     every migration copies them
 * @param openChains the images of the {@code extraDisks} whose headers may name further files
 * @param mirrors the targets of block copies and active commits that are under way
 * @param unidentifiedDisks writable disks that can have no lease, because nothing says which
 *     storage is behind them; each is a path or a noun phrase
 * @param unresolvedVolumes writable volumes of pools whose paths cannot be found on this host, as
 *     {@code POOL/VOLUME}
 * @param leases the {@code <lease>} elements
 * @param nvram the file with the UEFI variables, from {@code <nvram>} or {@code <varstore>}
 * @param nvramTemplate the file of which libvirt makes new UEFI variables; empty if none is named
 * @param loader the path of the firmware; empty for the default BIOS
 * @param tpmState the file with the state of an emulated TPM, if libvirt chooses its path
 * @param media the paths of the {@code disks} that are read-only CDs or floppy disks
 * @param directories what the guest uses of a host's file systems beside its disks: the sources of
 *     virtiofs and 9p, and a TPM's state for which the definition names a path
 * @param paths every path that the definition names, such as those of images, kernels and logs
 * @param ownUser the user of a static DAC {@code <seclabel>}, such as {@code web} or {@code +1001}
 */
public record Domain(
    UUID uuid,
    String name,
    List<DomainDisk> disks,
    List<String> extraDisks,
    List<String> persistentMemory,
    List<OpenChain> openChains,
    List<DomainDisk> mirrors,
    List<String> unidentifiedDisks,
    List<String> unresolvedVolumes,
    List<LeaseElement> leases,
    long memoryKiB,
    Optional<Path> nvram,
    String nvramTemplate,
    String loader,
    Optional<Path> tpmState,
    List<String> media,
    List<String> directories,
    List<String> paths,
    Optional<String> ownUser,
    Set<Feature> features) {

  /** libvirt puts this between the name of a transient disk's image and the guest's name. */
  private static final String TRANSIENT_OVERLAY = ".TRANSIENT-";

  private static final Pattern LIBGUESTFS_OVERLAY =
      Pattern.compile(".*/libguestfs\\w{6}/overlay\\d+\\.qcow2");

  private static final Pattern LIBGUESTFS_APPLIANCE = Pattern.compile("guestfs-[a-z0-9]{16}");

  /** The directory in which libvirt keeps the states of emulated TPMs. */
  public static final Path TPM_STATES = Path.of("/var/lib/libvirt/swtpm");

  /** The file with the state of a TPM 1.2, below the guest's directory in {@link #TPM_STATES}. */
  public static final String TPM_1_STATE = "tpm1.2/tpm-00.permall";

  /** Like {@link #TPM_1_STATE}, for a TPM 2.0. */
  public static final String TPM_2_STATE = "tpm2/tpm2-00.permall";

  /** Things that matter when a guest is to be started on another host. */
  public enum Feature {
    /** The guest's memory consists of huge pages. */
    HUGE_PAGES,
    /** A device of the host is passed through to the guest. */
    HOST_DEVICE,
    /** The guest uses the TPM of the host, or an emulator that libvirt does not run. */
    HOST_TPM,
    /** The guest has a shared directory from a virtiofsd that libvirt does not run. */
    EXTERNAL_VIRTIOFS,
    /** The guest boots a kernel of the host and ends at its first reboot, as an appliance does. */
    ONE_SHOT,
    /** One of the guest's disks is {@code <transient/>}. */
    TRANSIENT_DISK,
    /** The guest shares memory with its host, in a role in which QEMU does not migrate it. */
    PEER_MEMORY,
    /** KVM gives the guest the whole processor of its host. */
    HOST_CPU,
    /** The guest has a CD or floppy disk that libvirt does not drop on a host which lacks it. */
    REQUIRED_MEDIUM,
    /** A program in the running guest has opened the channel of QEMU's guest agent. */
    CONNECTED_AGENT,
    /** A display of the guest has a port that libvirt is not free to choose. */
    FIXED_PORT,
    /** A block copy or an active commit is under way. */
    MIRROR
  }

  /**
   * A {@code <lease>} element.
   *
   * @param file its {@code <target path>}
   */
  public record LeaseElement(String file, String lockspace, String key) {}

  /**
   * A disk whose backing files only QEMU knows, because it reads their names from a header.
   *
   * @param lastImage the path of the lowest image that the definition names
   */
  public record OpenChain(DomainDisk disk, String lastImage) {}

  /**
   * Reads the definition of a guest from one of libvirt's directories.
   *
   * @param guests the directory of definitions, or that of status files
   * @return empty if the file is missing, cannot be read, or holds no definition
   */
  public static Optional<Domain> read(Path guests, String name) {
    return LibvirtFiles.read(guests, name).flatMap(xml -> parse(xml, guests));
  }

  /** Reads the definitions in one of libvirt's directories, each when the stream reaches it. */
  public static Stream<Domain> allIn(Path guests) {
    return LibvirtFiles.names(guests).stream().flatMap(name -> read(guests, name).stream());
  }

  /**
   * Parses a {@code <domain>}, or a status file that contains one.
   *
   * @param guests libvirt's directory of guests; volumes are looked up in the pools beside it
   * @return empty if the text is no definition
   */
  public static Optional<Domain> parse(String xml, Path guests) {
    return XmlElement.parse(xml)
        .flatMap(root -> root.name().equals("domain") ? Optional.of(root) : root.first("domain"))
        .flatMap(domain -> of(domain, DiskSources.beside(guests)));
  }

  static Optional<Domain> of(XmlElement domain, DiskSources sources) {
    List<XmlElement> disks = domain.all("devices", "disk").toList();
    List<XmlElement> writable = disks.stream().filter(disk -> !disk.has("readonly")).toList();
    Stream<XmlElement> luns =
        domain.all("devices", "hostdev").filter(it -> it.attribute("type").startsWith("scsi"));
    List<XmlElement> disksAndLuns = Stream.concat(disks.stream(), luns).toList();
    ExtraStorage extra = ExtraStorage.of(domain, sources);
    Optional<XmlElement> variables =
        domain.first("os", "nvram").or(() -> domain.first("os", "varstore"));
    try {
      return Optional.of(
          new Domain(
              UUID.fromString(domain.textOf("uuid").strip()),
              domain.textOf("name"),
              Stream.concat(
                      disksAndLuns.stream()
                          .flatMap(it -> sources.disk(it, access(it, sources)).stream()),
                      extra.disks().stream())
                  .toList(),
              extra.disks().stream().map(DomainDisk::path).toList(),
              extra.persistentMemory(),
              extra.openChains(),
              disks.stream().flatMap(disk -> mirror(disk, sources).stream()).toList(),
              Stream.concat(
                      disksAndLuns.stream()
                          .filter(disk -> !disk.has("readonly") && !disk.has("shareable"))
                          .flatMap(disk -> sources.unidentified(disk).stream()),
                      extra.unidentified().stream())
                  .toList(),
              writable.stream().flatMap(disk -> sources.unresolved(disk).stream()).toList(),
              domain.all("devices", "lease").map(Domain::lease).toList(),
              domain.first("memory").map(it -> Long.parseLong(it.text().strip())).orElse(0L),
              variables.flatMap(nvram -> nvram(nvram, sources)),
              variables.map(it -> it.attribute("template")).orElse(""),
              domain.textOf("os", "loader").strip(),
              tpmState(domain),
              disks.stream()
                  .filter(Domain::isMedium)
                  .flatMap(it -> sources.path(it).stream())
                  .toList(),
              directories(domain, sources),
              paths(domain, sources, extra),
              ownUser(domain),
              features(domain, extra)));
    } catch (IllegalArgumentException e) {
      return Optional.empty(); // libvirt writes no such UUID, number or path
    }
  }

  private static Access access(XmlElement disk, DiskSources sources) {
    if (disk.has("readonly")) {
      return Access.READ_ONLY;
    }
    if (disk.has("transient")) {
      boolean hasOverlay = isTransientOverlay(sources.path(disk).orElse(""));
      return hasOverlay ? Access.EXCLUSIVE : Access.TRANSIENT;
    }
    return disk.has("shareable") ? Access.SHAREABLE : Access.EXCLUSIVE;
  }

  private static Optional<DomainDisk> mirror(XmlElement disk, DiskSources sources) {
    Access access = disk.has("shareable") ? Access.SHAREABLE : Access.EXCLUSIVE;
    return disk.first("mirror").flatMap(mirror -> sources.disk(mirror, access));
  }

  private static LeaseElement lease(XmlElement lease) {
    String file = lease.attributeOf("target", "path");
    return new LeaseElement(file, lease.textOf("lockspace"), lease.textOf("key"));
  }

  private static Optional<Path> nvram(XmlElement nvram, DiskSources sources) {
    return sources
        .path(nvram)
        .or(() ->
            Optional.of(nvram.is("path", "") ? nvram.text().strip() : nvram.attribute("path")))
        .filter(path -> path.startsWith("/"))
        .map(path -> Path.of(path).normalize());
  }

  private static Optional<Path> tpmState(XmlElement domain) {
    return emulatedTpms(domain)
        .filter(backend -> !backend.has("source"))
        .map(it -> it.is("version", "1.2") ? TPM_1_STATE : TPM_2_STATE)
        .map(TPM_STATES.resolve(UUID.fromString(domain.textOf("uuid").strip()).toString())::resolve)
        .findFirst();
  }

  static Stream<XmlElement> emulatedTpms(XmlElement domain) {
    return domain.all("devices", "tpm", "backend").filter(it -> it.is("type", "emulator"));
  }

  private static List<String> directories(XmlElement domain, DiskSources sources) {
    return Stream.concat(
            domain.all("devices", "filesystem").flatMap(it -> sources.path(it).stream()),
            emulatedTpms(domain).flatMap(it -> it.all("source")).map(it -> it.attribute("path")))
        .toList();
  }

  static boolean isMedium(XmlElement disk) {
    return Set.of("cdrom", "floppy").contains(disk.attribute("device")) && disk.has("readonly");
  }

  static boolean endsAtReboot(XmlElement domain) {
    return domain.textOf("on_reboot").strip().equals("destroy");
  }

  /**
   * Returns every value of the definition that looks like a path. A fixed list of elements would
   * not do, because libvirt keeps adding elements with paths.
   */
  private static List<String> paths(XmlElement domain, DiskSources sources, ExtraStorage extra) {
    Set<String> paths = new TreeSet<>();
    // libvirt does not interpret the content of these three elements.
    for (XmlElement part : domain.without("title", "description", "metadata").children()) {
      for (XmlElement element : part.withDescendants().toList()) {
        sources.path(element).ifPresent(paths::add);
        Stream.concat(element.attributes().values().stream(), Stream.of(element.text().strip()))
            .filter(value -> value.startsWith("/"))
            .forEach(paths::add);
      }
    }
    extra.disks().stream()
        .flatMap(disk -> Stream.concat(Stream.of(disk.path()), disk.backingImages().stream()))
        .filter(image -> image.startsWith("/"))
        .forEach(paths::add);
    return List.copyOf(paths);
  }

  private static Optional<String> ownUser(XmlElement domain) {
    return domain
        .all("seclabel")
        .filter(it -> it.is("model", "dac") && it.is("type", "static"))
        .map(it -> it.textOf("label").strip().split(":", -1)[0])
        .findFirst();
  }

  private static Set<Feature> features(XmlElement domain, ExtraStorage extra) {
    return Set.copyOf(Stream.of(Feature.values()).filter(it -> has(domain, extra, it)).toList());
  }

  private static boolean has(XmlElement domain, ExtraStorage extra, Feature feature) {
    return switch (feature) {
      case HUGE_PAGES -> domain.has("memoryBacking", "hugepages");
      case HOST_DEVICE ->
          domain.has("devices", "hostdev")
              || domain.all("devices", "disk").anyMatch(disk -> disk.is("type", "nvme"))
              || extra.hasHostMemory()
              || domain
                  .all("devices", "interface")
                  .flatMap(XmlElement::withDescendants)
                  .anyMatch(part -> part.is("type", "hostdev"));
      case HOST_TPM -> domain.all("devices", "tpm").count() > emulatedTpms(domain).count();
      case EXTERNAL_VIRTIOFS ->
          domain
              .all("devices", "filesystem", "source")
              .anyMatch(it -> !it.attribute("socket").isEmpty());
      case ONE_SHOT -> endsAtReboot(domain) && domain.has("os", "kernel");
      case TRANSIENT_DISK -> domain.has("devices", "disk", "transient");
      case HOST_CPU ->
          domain.is("type", "kvm") && Cpu.ofGuest(domain).filter(Cpu::isPassthrough).isPresent();
      case PEER_MEMORY -> domain.all("devices", "shmem").anyMatch(it -> !it.is("role", "master"));
      case REQUIRED_MEDIUM ->
          domain
              .all("devices", "disk")
              .filter(Domain::isMedium)
              .flatMap(it -> it.all("source"))
              .anyMatch(
                  it -> !Set.of("optional", "requisite").contains(it.attribute("startupPolicy")));
      case CONNECTED_AGENT ->
          domain
              .all("devices", "channel", "target")
              .filter(it -> it.is("name", "org.qemu.guest_agent.0"))
              .anyMatch(it -> it.is("state", "connected"));
      case FIXED_PORT -> !new DomainXml(domain).fixedPorts().isEmpty();
      case MIRROR -> domain.has("devices", "disk", "mirror");
    };
  }

  /** Whether an image is the overlay that libvirt makes for a transient disk, and removes again. */
  public static boolean isTransientOverlay(String path) {
    return path.contains(TRANSIENT_OVERLAY);
  }

  /**
   * Whether an image is the overlay through which libguestfs reads a disk, as in {@code guestfish
   * --ro}. It is removed afterwards, so a change of its backing file damages nothing.
   */
  public static boolean isReadersOverlay(String path) {
    return LIBGUESTFS_OVERLAY.matcher(path).matches();
  }

  /** Whether libguestfs has made up this name of a guest, for one run of its appliance. */
  public static boolean isApplianceName(String name) {
    return LIBGUESTFS_APPLIANCE.matcher(name).matches();
  }

  /** Whether the guest has a feature. */
  public boolean has(Feature feature) {
    return features.contains(feature);
  }

  /** Whether libvirt asks for the lease of a disk before it starts the guest's CPUs. */
  public boolean isAnnounced(String disk) {
    return !NetworkDisks.is(disk) && !extraDisks.contains(disk);
  }

  /** The disks that are not read-only, without the targets of block jobs. */
  public List<DomainDisk> writableDisks() {
    return disks.stream().filter(disk -> disk.access() != Access.READ_ONLY).toList();
  }
}

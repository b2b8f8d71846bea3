// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.guests.domain;

import dev.leasehold.guests.domain.ImageRights.Right;
import dev.leasehold.guests.domain.SnapshotList.Snapshot;
import dev.leasehold.guests.domain.TrustedDisks.UntrustedException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.function.Function;
import java.util.function.Predicate;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * The definitions of one guest that QEMU's user cannot touch: the persistent definition, and the
 * definition in the guest's sealed record. This class is the one place that decides what Leasehold
 * takes from libvirt's status file and snapshot files, whose directories belong to QEMU's user
 * (docs/decisions/0086-what-a-status-file-may-claim.md).
 *
 * <p>The rule is that such a file may describe the virtual machine, but may {@linkplain HostClaims
 * claim} nothing of the host that a trusted definition does not claim. If it does, the element is
 * taken from the persistent definition instead. Disks are never replaced, because the trusted
 * definition may name older data; {@link TrustedDisks} decides about them.
 *
 * <p>Immutable.
 */
public final class TrustedDefinitions {
  /** The emulators that a guest may have although no trusted definition exists. */
  private static final Pattern PACKAGED_EMULATOR =
      Pattern.compile("/usr/(local/)?(bin|libexec)/(qemu-system-\\w+|qemu-kvm|kvm)");

  /** The firmware images that libvirt may have chosen for a guest by itself. */
  private static final Pattern PACKAGED_FIRMWARE =
      Pattern.compile("/usr/(local/)?share(/\\w[\\w.+-]*){1,8}\\.(fd|bin|rom|raw|qcow2)");

  /** The files of UEFI variables that libvirt may have chosen for a guest by itself. */
  private static final Pattern USUAL_VARIABLES =
      Pattern.compile("/var/lib/libvirt/qemu/nvram/[^/]+_VARS\\.(fd|qcow2)");

  /** The files of saved memory in directories that belong to QEMU's user anyway. */
  private static final Pattern QEMUS_OWN_FILE =
      Pattern.compile("/var/lib/libvirt/qemu/(snapshot|save)(/\\w[^/]*){1,3}");

  /** The children of {@code <domainsnapshot>} that name no image. */
  private static final Set<String> SNAPSHOT_FACTS =
      Set.of(
          "name", "description", "state", "parent", "creationTime", "active", "cookie", "memory");

  private static final Set<String> SNAPSHOT_DEFINITIONS = Set.of("domain", "inactiveDomain");

  /** The character devices whose output libvirt can write to a file. */
  private static final Set<String> PORTS = Set.of("serial", "parallel", "console", "channel");

  private static final String LACKED =
      "its persistent definition lacks it (add it there, as with \"virsh attach-device --config\")";

  /** The most settings and devices of a definition. Vetting them takes quadratic time. */
  private static final int MOST_PARTS = 1000;

  private final Path guests;

  /** The persistent definition, which replaces what another definition may not claim. */
  private final Optional<XmlElement> persistent;

  /** All trusted definitions, the persistent one first. */
  private final List<XmlElement> trusted;

  private final TrustedDisks disks;

  /**
   * A definition that claims no more than the trusted ones.
   *
   * @param leftOut what the definition had and has lost, each as a clause for people
   * @param unfit why the guest must not be started by this definition, if it must not
   */
  public record Vetted(DomainXml xml, List<String> leftOut, Optional<String> unfit) {}

  /**
   * Takes the trusted definitions of a guest.
   *
   * @param persistent empty for a transient guest
   * @param recorded the definition in the guest's sealed record, if it has one
   * @param guests libvirt's directory of status files; volumes are looked up in the pools beside it
   */
  public TrustedDefinitions(
      Optional<DomainXml> persistent, Optional<DomainXml> recorded, Path guests) {
    this(
        guests,
        persistent.map(it -> comparable(it.root())),
        Stream.concat(persistent.stream(), recorded.stream())
            .map(it -> comparable(it.root()))
            .toList(),
        List.of());
  }

  private TrustedDefinitions(
      Path guests,
      Optional<XmlElement> persistent,
      List<XmlElement> trusted,
      List<XmlElement> moreDisks) {
    this.persistent = persistent;
    this.guests = guests;
    this.trusted = trusted;
    this.disks =
        new TrustedDisks(
            new DiskSources(LibvirtFiles.poolsBeside(guests)),
            Stream.concat(
                trusted.stream().flatMap(it -> it.all("devices", "disk")), moreDisks.stream()));
  }

  /** Removes what libvirt adds to a definition at each start. */
  private static XmlElement comparable(XmlElement domain) {
    // Only metadata and the claims that need an exact match in a trusted definition have
    // namespaces.
    Stream<XmlElement> parts =
        domain.children().stream()
            .map(
                it ->
                    HostClaims.isKnown(it.name()) && !it.name().equals("metadata")
                        ? it.unambiguous()
                        : it);
    return new DomainXml(domain.withChildren(parts))
        .withoutAllocations()
        .root()
        .changing(
            "seclabel",
            label ->
                label.without(
                    it ->
                        it.name().equals("imagelabel")
                            || (it.name().equals("label")
                                && label.attribute("type").equals("dynamic"))));
  }

  /** Vets the definition in a status file. Blocks for as long as {@code rights} does. */
  public Vetted vet(DomainXml running, ImageRights rights) {
    Vetting vetting = new Vetting(rights);
    XmlElement vetted = vetting.domain(running.root());
    vetted
        .all("devices", "disk")
        .filter(disks::hasOpenChain)
        .forEach(disk -> vetting.refuse(disk, "has a chain of backing files that is not known"));
    return new Vetted(
        new DomainXml(vetted), List.copyOf(vetting.leftOut), vetting.unfit.stream().findFirst());
  }

  /**
   * Vets the snapshots of a guest, and leaves out those that name images which the guest is not
   * known to have had.
   *
   * @param running the guest's vetted definition
   * @param recorded the snapshots in the guest's sealed record
   * @param rights need not require that QEMU has an image open
   * @param isShared whether a path is on shared storage
   */
  public SnapshotList vet(
      SnapshotList listed,
      DomainXml running,
      SnapshotList recorded,
      ImageRights rights,
      Predicate<String> isShared) {
    List<XmlElement> known =
        recorded.snapshots().stream().flatMap(it -> XmlElement.parse(it.xml()).stream()).toList();
    Stream<XmlElement> earlier =
        known.stream()
            .flatMap(it -> it.children().stream())
            .filter(it -> SNAPSHOT_DEFINITIONS.contains(it.name()))
            .map(TrustedDefinitions::comparable);
    TrustedDefinitions all =
        new TrustedDefinitions(
            guests,
            persistent,
            Stream.of(trusted.stream(), Stream.of(comparable(running.root())), earlier)
                .flatMap(it -> it)
                .toList(),
            known.stream().flatMap(TrustedDefinitions::overlaysOf).toList());
    ImageRights ownedOnly =
        path -> rights.to(path) == Right.OWNERSHIP ? Right.OWNERSHIP : Right.NONE;
    List<Snapshot> vetted = new ArrayList<>();
    for (Snapshot snapshot : listed.snapshots()) {
      XmlElement.parse(snapshot.xml())
          .flatMap(it -> all.vetSnapshot(all.withHarmlessMemory(it, isShared), ownedOnly))
          .ifPresent(it -> vetted.add(snapshot.withXml(it.toXml())));
    }
    return new SnapshotList(vetted);
  }

  private static boolean hasUefi(XmlElement os) {
    return os.has("loader") || !os.attribute("firmware").isEmpty();
  }

  private static Stream<XmlElement> overlaysOf(XmlElement snapshot) {
    return Stream.concat(snapshot.all("disks", "disk"), snapshot.all("revertDisks", "disk"));
  }

  private Optional<XmlElement> vetSnapshot(XmlElement snapshot, ImageRights rights) {
    Vetting vetting = new Vetting(rights);
    List<XmlElement> parts = new ArrayList<>();
    for (XmlElement part : snapshot.children()) {
      if (SNAPSHOT_DEFINITIONS.contains(part.name())) {
        parts.add(vetting.domain(part));
      } else if (part.name().equals("disks") || part.name().equals("revertDisks")) {
        parts.add(
            part.withChildren(
                part.unambiguous().all("disk").flatMap(it -> vetting.disk(it, false))));
      } else if (SNAPSHOT_FACTS.contains(part.name())) {
        parts.add(part);
      } else {
        return Optional.empty();
      }
    }
    return Optional.of(snapshot.withChildren(parts.stream())).filter(_ -> vetting.unfit.isEmpty());
  }

  /**
   * Turns a snapshot into a disk-only snapshot if it keeps its memory in a local file of root's.
   * libvirt would remove that file when the snapshot is deleted, and no other host has the memory.
   */
  private XmlElement withHarmlessMemory(XmlElement claimed, Predicate<String> isShared) {
    XmlElement snapshot = claimed.changing("memory", XmlElement::unambiguous);
    boolean isHarmless =
        snapshot
            .all("memory")
            .map(memory -> memory.attribute("file"))
            .allMatch(
                file ->
                    file.isEmpty()
                        || disks.isInKnownDirectory(file)
                        || QEMUS_OWN_FILE.matcher(file).matches()
                        || isShared.test(file));
    return isHarmless
        ? snapshot
        : snapshot
            .changing("memory", it -> it.withoutAttributes("file").with("snapshot", "no"))
            .changing(
                "state", it -> new XmlElement(it.name(), Map.of(), "disk-snapshot", List.of()));
  }

  /** One pass over the definitions of a status file or of a snapshot. */
  private final class Vetting {
    private final ImageRights rights;
    private final List<String> leftOut = new ArrayList<>();
    private final List<String> unfit = new ArrayList<>();

    Vetting(ImageRights rights) {
      this.rights = rights;
    }

    XmlElement domain(XmlElement claimed) {
      if (Stream.of(Stream.of(claimed), claimed.all("os"), claimed.all("devices"))
              .flatMap(it -> it)
              .mapToInt(it -> it.children().size())
              .sum()
          > MOST_PARTS) {
        unfit.add("it has more than %d devices or settings".formatted(MOST_PARTS));
        return domain(
            claimed.withChildren(
                Stream.of("name", "uuid")
                    .flatMap(it -> claimed.first(it).stream())
                    .map(it -> it.without(_ -> true))));
      }
      XmlElement domain = settings(comparable(claimed));
      // A network disk leaves no trace on the host, and QEMU's user could serve it himself. He must
      // not choose what a QEMU boots that runs as another user.
      if (domain.all("seclabel").anyMatch(it -> it.attribute("type").equals("static"))) {
        domain = domain.changing("devices", devices -> devices.without(this::refusesNetworkDisk));
      }
      boolean relabels =
          domain
              .all("seclabel")
              .filter(it -> it.attribute("model").equals("dac"))
              .noneMatch(
                  it ->
                      it.attribute("relabel").equals("no") || it.attribute("type").equals("none"));
      return withTrustedNamespaces(domain)
          .changing("os", os -> withTrustedFirmware(boot(os)))
          .changing("devices", this::devices)
          .changing(
              "devices",
              devices ->
                  devices.withChildren(
                      devices.children().stream()
                          .flatMap(
                              it ->
                                  it.name().equals("disk") ? disk(it, relabels) : Stream.of(it))));
    }

    /**
     * Removes the choice of UEFI from a guest whose trusted definitions have none. libvirt would
     * create a file for its UEFI variables, and follow a link in the place of that file.
     */
    private XmlElement withTrustedFirmware(XmlElement os) {
      boolean isTrusted =
          trusted.isEmpty()
              || trusted.stream().flatMap(it -> it.all("os")).anyMatch(TrustedDefinitions::hasUefi);
      return isTrusted ? os : new XmlElement(os.name(), Map.of(), "", os.children());
    }

    /** A prefix such as {@code qemu:} must mean what it means in the trusted definitions. */
    private XmlElement withTrustedNamespaces(XmlElement domain) {
      Map<String, String> attributes = new LinkedHashMap<>();
      attributes.put("type", domain.attribute("type"));
      for (XmlElement definition : trusted) {
        definition.attributes().entrySet().stream()
            .filter(it -> it.getKey().startsWith("xmlns:"))
            .forEach(it -> attributes.putIfAbsent(it.getKey(), it.getValue()));
      }
      return new XmlElement(domain.name(), attributes, "", domain.children());
    }

    /**
     * Vets the children of {@code <domain>} that cannot change while the guest runs. The claims of
     * each kind must be exactly those of one trusted definition, because a label that is missing
     * makes QEMU run as another user.
     */
    private XmlElement settings(XmlElement claimed) {
      // A label of the type none is dropped from a transient guest, which then gets the default
      // confinement of the host.
      boolean isConfined =
          persistent.isEmpty()
              && trusted.stream().flatMap(it -> it.all("seclabel")).noneMatch(this::isOff);
      XmlElement domain = claimed.without(it -> isConfined && isOff(it));
      Set<String> kinds = kindsIn(domain);
      trusted.stream().findFirst().ifPresent(it -> kinds.addAll(kindsIn(it)));
      kinds.removeAll(Set.of("os", "devices"));
      XmlElement vetted = domain;
      for (String kind : kinds) {
        List<String> claims = settingClaims(domain, kind);
        if (trusted.isEmpty()
            ? !claims.isEmpty()
            : trusted.stream().noneMatch(it -> settingClaims(it, kind).equals(claims))) {
          vetted = replace(vetted, kind, persistent);
        }
      }
      return vetted;
    }

    private List<String> settingClaims(XmlElement domain, String kind) {
      return domain.all(kind).flatMap(HostClaims::ofSetting).sorted().toList();
    }

    private boolean isOff(XmlElement label) {
      return label.name().equals("seclabel") && label.attribute("type").equals("none");
    }

    /**
     * The claims of the children of {@code <os>} or {@code <devices>} in the trusted definitions.
     */
    private Set<String> allowedIn(String parent, Function<XmlElement, Stream<String>> claims) {
      return trusted.stream()
          .flatMap(it -> it.all(parent))
          .flatMap(it -> it.children().stream())
          .flatMap(claims)
          .collect(Collectors.toSet());
    }

    private XmlElement boot(XmlElement os) {
      Set<String> allowed = allowedIn("os", this::bootClaims);
      XmlElement vetted = os;
      for (String kind : kindsIn(os)) {
        if (!os.all(kind).flatMap(this::bootClaims).allMatch(allowed::contains)) {
          vetted = replace(vetted, kind, persistent.flatMap(it -> it.first("os")));
        }
      }
      return vetted;
    }

    /** Vets all devices but the disks. libvirt adds details to some devices when it starts them. */
    private XmlElement devices(XmlElement devices) {
      Set<String> allowed = allowedIn("devices", this::deviceClaims);
      List<XmlElement> vetted = new ArrayList<>();
      for (XmlElement device : devices.children()) {
        if (deviceClaims(device).allMatch(allowed::contains)) {
          vetted.add(device);
        } else {
          counterpart(device, devices)
              .or(() -> withoutLog(device, allowed))
              .ifPresentOrElse(vetted::add, () -> lose(device.name()));
        }
      }
      return devices.withChildren(vetted.stream());
    }

    /**
     * Returns a serial port or a similar device without the files that get its output, if it claims
     * nothing else. libvirt would write to those files as root, and the guest runs without them.
     */
    private Optional<XmlElement> withoutLog(XmlElement device, Set<String> allowed) {
      XmlElement quiet = device.without(it -> it.name().equals("log"));
      if (device.attribute("type").equals("file")) {
        quiet = quiet.with("type", "null").without(it -> it.name().equals("source"));
      }
      if (!PORTS.contains(device.name()) || !deviceClaims(quiet).allMatch(allowed::contains)) {
        return Optional.empty();
      }
      leftOut.add(
          "the log file of its <%s> was left out, because %s"
              .formatted(
                  device.name(),
                  persistent.isPresent()
                      ? LACKED
                      : "it is transient (give it a definition with \"virsh define\")"));
      return Optional.of(quiet);
    }

    /** Finds a device in the persistent definition, and gives it the address that it has now. */
    private Optional<XmlElement> counterpart(XmlElement device, XmlElement devices) {
      Predicate<XmlElement> isAlike = it -> identityOf(it).equals(identityOf(device));
      int position = devices.all(device.name()).filter(isAlike).toList().indexOf(device);
      return persistent.stream()
          .flatMap(it -> it.all("devices", device.name()))
          .filter(isAlike)
          .skip(position)
          .findFirst()
          .map(it -> it.changing("address", defined -> addressOf(device).orElse(defined)));
    }

    private Optional<XmlElement> addressOf(XmlElement device) {
      return device
          .first("address")
          .map(it -> new XmlElement(it.name(), it.attributes(), "", List.of()));
    }

    /** What tells a device from the others of its kind: its MAC address, or else its target. */
    private List<String> identityOf(XmlElement device) {
      return device
          .first("mac")
          .or(() -> device.first("target"))
          .map(it -> Stream.of("address", "name", "port", "dir").map(it::attribute).toList())
          .orElse(List.of());
    }

    private Set<String> kindsIn(XmlElement parent) {
      return parent.children().stream()
          .map(XmlElement::name)
          .collect(Collectors.toCollection(LinkedHashSet::new));
    }

    /**
     * Replaces all children of one kind by those of the same parent in the persistent definition.
     */
    private XmlElement replace(XmlElement parent, String kind, Optional<XmlElement> defined) {
      // libvirt adds labels of its own at a start, so a label that is dropped here is not reported.
      if (defined.isEmpty() || (!defined.get().has(kind) && !kind.equals("seclabel"))) {
        lose(kind);
      }
      return parent.takingFrom(defined.orElse(parent.without(_ -> true)), Set.of(kind));
    }

    private void lose(String kind) {
      if (persistent.isPresent()) {
        leftOut.add("its <%s> was left out, because %s".formatted(kind, LACKED));
      } else {
        unfit.add(
            ("it is transient, and its <%s> needs a definition that only root can write (give it"
                    + " one with \"virsh define\")")
                .formatted(kind));
      }
    }

    private Stream<String> deviceClaims(XmlElement device) {
      return switch (device.name()) {
        case "disk" -> Stream.empty();
        case "emulator" ->
            trusted.isEmpty() && PACKAGED_EMULATOR.matcher(device.text()).matches()
                ? unlessBare(device)
                : Stream.of(HostClaims.canonical(device));
        default -> HostClaims.ofDevice(device);
      };
    }

    private Stream<String> bootClaims(XmlElement part) {
      return switch (part.name()) {
        case "loader" ->
            Stream.concat(
                firmwareClaim("loader", part.text(), PACKAGED_FIRMWARE), unlessBare(part));
        case "nvram" -> variablesClaims(part);
        default -> HostClaims.ofBootSetting(part);
      };
    }

    private Stream<String> variablesClaims(XmlElement nvram) {
      Stream<String> ofSources =
          nvram
              .all("source")
              .flatMap(
                  source ->
                      source.attribute("file").isEmpty() || !source.text().isEmpty()
                          ? Stream.of(HostClaims.canonical(source.withoutAttributes("index")))
                          : Stream.concat(
                              firmwareClaim("nvram", source.attribute("file"), USUAL_VARIABLES),
                              unlessBare(source.withoutAttributes("file"))));
      return Stream.of(
              firmwareClaim("nvram", nvram.text(), USUAL_VARIABLES),
              firmwareClaim("template", nvram.attribute("template"), PACKAGED_FIRMWARE),
              ofSources,
              nvram.attribute("type").matches("|file")
                  ? Stream.<String>empty()
                  : Stream.of("nvram of the type " + nvram.attribute("type")),
              unlessBare(nvram.without(it -> it.name().equals("source"))))
          .flatMap(it -> it);
    }

    /**
     * Returns the claim of a firmware path. A usual path is no claim if the trusted definitions
     * leave the choice of that file to libvirt.
     */
    private Stream<String> firmwareClaim(String role, String path, Pattern usual) {
      boolean isLeftToLibvirt =
          trusted.isEmpty()
              || trusted.stream()
                  .flatMap(it -> it.all("os"))
                  .filter(TrustedDefinitions::hasUefi)
                  .anyMatch(os -> role.equals("template") || !namesFile(os, role));
      return path.isEmpty() || (isLeftToLibvirt && usual.matcher(path).matches())
          ? Stream.empty()
          : Stream.of(role + " " + path);
    }

    private boolean namesFile(XmlElement os, String role) {
      return !os.textOf(role).isEmpty() || os.has(role, "source");
    }

    /**
     * Counts a whole element as a claim if it has children or an attribute that could name a file.
     * libvirt would take the text of a child for a path.
     */
    private Stream<String> unlessBare(XmlElement element) {
      return element.children().isEmpty() && HostClaims.isPlain(element)
          ? Stream.empty()
          : Stream.of(HostClaims.canonical(element));
    }

    private boolean refusesNetworkDisk(XmlElement device) {
      boolean isRefused = device.name().equals("disk") && disks.hasUnknownServer(device);
      if (isRefused) {
        refuse(device, "has a network image that only root may give a guest with its own user");
      }
      return isRefused;
    }

    Stream<XmlElement> disk(XmlElement disk, boolean relabels) {
      try {
        return Stream.of(disks.vet(disk, rights, relabels));
      } catch (UntrustedException e) {
        if (Domain.isMedium(disk) && disk.has("source")) {
          leftOut.add(
              "drive %s is empty, because it %s".formatted(DomainXml.drive(disk), e.getMessage()));
          return disk(DomainXml.emptied(disk), relabels);
        }
        refuse(disk, String.valueOf(e.getMessage()));
        return Stream.empty();
      }
    }

    void refuse(XmlElement disk, String why) {
      unfit.add(
          "its disk %s %s (if that is right, add the disk to the persistent definition)"
              .formatted(DomainXml.drive(disk), why));
    }
  }
}

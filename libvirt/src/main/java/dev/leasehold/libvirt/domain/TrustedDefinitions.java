// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.domain;

import dev.leasehold.libvirt.domain.SnapshotList.Snapshot;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * Sees to it that a guest's emulator, its security labels and QEMU's extra arguments come from what
 * root has defined. libvirt's directories of status files and snapshots belong to QEMU's user. All
 * else in those files is believed, because AppArmor or SELinux keeps a guest from writing them
 * (docs/decisions/0086-what-a-status-file-may-claim.md). Immutable.
 */
public final class TrustedDefinitions {
  /** The emulators that a guest may have although no trusted definition exists. */
  private static final Pattern PACKAGED_EMULATOR =
      Pattern.compile("/usr/(local/)?(bin|libexec)/(qemu-system-\\w+|qemu-kvm|kvm)");

  private final boolean isTransient;

  /** The persistent definition and then the recorded definition, as far as they exist. */
  private final List<XmlElement> trusted;

  /**
   * A definition that runs nothing but what the trusted ones run.
   *
   * @param unfit why the guest must not be started by this definition, if it must not
   */
  public record Vetted(DomainXml xml, Optional<String> unfit) {}

  /**
   * Takes the definitions of a guest that only root can have written.
   *
   * @param persistent empty for a transient guest
   * @param recorded the definition in the guest's sealed record, if it has one
   */
  public TrustedDefinitions(Optional<DomainXml> persistent, Optional<DomainXml> recorded) {
    this.isTransient = persistent.isEmpty();
    this.trusted =
        Stream.concat(persistent.stream(), recorded.stream())
            .map(it -> comparable(it.root()))
            .toList();
  }

  /**
   * Returns the definition of a running guest with only the emulator, the labels and the arguments
   * for QEMU that root has defined.
   */
  public Vetted vet(DomainXml running) {
    // A transient guest that asks for no confinement gets the default of the host.
    XmlElement claimed =
        comparable(running.root())
            .without(it ->
                isTransient
                    && it.name().equals("seclabel")
                    && it.is("type", "none")
                    && trusted.stream().noneMatch(known -> known.children().contains(it)));
    return new Vetted(
        new DomainXml(vet(claimed)),
        Optional.of(
                "it is transient, and its emulator, its security label or its arguments for QEMU"
                    + " need a definition that only root can write (give it one with \"virsh"
                    + " define\")")
            .filter(_ -> isTransient && !isAllowed(claimed)));
  }

  /**
   * Returns a guest's snapshots, with each definition in them treated as by {@link
   * #vet(DomainXml)}.
   */
  public SnapshotList vet(SnapshotList listed) {
    return new SnapshotList(listed.snapshots().stream().flatMap(it -> vet(it).stream()).toList());
  }

  private Optional<Snapshot> vet(Snapshot snapshot) {
    return XmlElement.parse(snapshot.xml())
        .map(it -> it.without(TrustedDefinitions::hasPrefix))
        .map(it -> it.changing("domain", domain -> vet(comparable(domain))))
        .map(it -> it.changing("inactiveDomain", domain -> vet(comparable(domain))))
        .map(it -> snapshot.withXml(it.toXml()));
  }

  private XmlElement vet(XmlElement claimed) {
    XmlElement vetted = isAllowed(claimed) ? claimed : withRootsParts(claimed);
    // The XML namespaces come from the trusted definitions. A forger could otherwise bind the
    // prefix of a harmless element to the namespace of QEMU's arguments.
    Map<String, String> attributes = new LinkedHashMap<>(Map.of("type", claimed.attribute("type")));
    trusted.stream()
        .flatMap(it -> it.attributes().entrySet().stream())
        .filter(it -> it.getKey().startsWith("xmlns:"))
        .forEach(it -> attributes.putIfAbsent(it.getKey(), it.getValue()));
    return new XmlElement(vetted.name(), attributes, "", vetted.children());
  }

  /**
   * Gives a definition the emulator, the labels and QEMU's arguments of the first trusted
   * definition, or none if there is no such definition.
   */
  private XmlElement withRootsParts(XmlElement claimed) {
    XmlElement source = trusted.stream().findFirst().orElse(claimed.without(_ -> true));
    Stream<XmlElement> parts =
        Stream.concat(
            claimed.without(TrustedDefinitions::isRootsSetting).children().stream(),
            source.children().stream().filter(TrustedDefinitions::isRootsSetting));
    return claimed.withChildren(parts).changing("devices", it -> withEmulatorOf(source, it));
  }

  private static XmlElement withEmulatorOf(XmlElement source, XmlElement devices) {
    Stream<XmlElement> others = devices.without("emulator").children().stream();
    return devices.withChildren(Stream.concat(source.all("devices", "emulator"), others));
  }

  /**
   * Whether a definition has exactly the emulator, the labels and the arguments of one trusted
   * definition. A subset is not enough, because a label that is missing makes QEMU run as another
   * user.
   */
  private boolean isAllowed(XmlElement domain) {
    Set<XmlElement> parts = rootsParts(domain);
    return trusted.isEmpty()
        ? parts.stream()
            .allMatch(it ->
                it.name().equals("emulator") && PACKAGED_EMULATOR.matcher(it.text()).matches())
        : trusted.stream().anyMatch(it -> rootsParts(it).equals(parts));
  }

  private static Set<XmlElement> rootsParts(XmlElement domain) {
    return Stream.concat(
            domain.all("devices", "emulator"),
            domain.children().stream().filter(TrustedDefinitions::isRootsSetting))
        .collect(Collectors.toSet());
  }

  private static boolean isRootsSetting(XmlElement child) {
    return child.name().equals("seclabel") || hasPrefix(child);
  }

  private static boolean hasPrefix(XmlElement element) {
    return element.name().contains(":");
  }

  /**
   * Removes what libvirt adds at each start, and what it would read differently than this class.
   */
  private static XmlElement comparable(XmlElement domain) {
    Stream<XmlElement> parts =
        domain.children().stream()
            .map(it -> hasPrefix(it) || it.name().equals("metadata") ? it : it.unambiguous());
    XmlElement plain = new DomainXml(domain.withChildren(parts)).withoutAllocations().root();
    return plain.changing(
        "seclabel",
        it ->
            it.is("type", "dynamic")
                ? it.without("imagelabel", "label")
                : it.without("imagelabel"));
  }
}

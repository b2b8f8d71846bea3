// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.domain;

import java.util.List;
import java.util.Optional;

/**
 * What {@code virsh domcapabilities} says of one emulator and machine type.
 *
 * @param maxVcpus the highest number of vCPUs; 0 if libvirt does not report it
 * @param displays the types of {@code <graphics>}; none if libvirt does not list them
 * @param videoModels the models of {@code <video>}; none if libvirt does not list them
 * @param type {@code kvm} or {@code qemu}
 * @param hostCpu the CPU behind {@code host-model}; empty on other architectures than x86_64
 */
public record DomainCapabilities(
    long maxVcpus,
    List<String> displays,
    List<String> videoModels,
    String type,
    String emulator,
    Optional<Cpu> hostCpu) {
  /** The capabilities of which nothing is known. */
  public static final DomainCapabilities UNKNOWN =
      new DomainCapabilities(0, List.of(), List.of(), "", "", Optional.empty());

  /** Parses a {@code <domainCapabilities>}; empty if the text is no XML. */
  public static Optional<DomainCapabilities> parse(String xml) {
    return XmlElement.parse(xml)
        .map(root ->
            new DomainCapabilities(
                HostNeeds.number(root.attributeOf("vcpu", "max")),
                values(root, "graphics", "type"),
                values(root, "video", "modelType"),
                root.textOf("domain"),
                root.textOf("path"),
                hostCpu(root)));
  }

  private static Optional<Cpu> hostCpu(XmlElement root) {
    if (!root.textOf("arch").equals(Cpu.ARCH)) {
      return Optional.empty();
    }
    return root.all("cpu", "mode")
        .filter(mode -> mode.is("name", "host-model") && mode.has("model"))
        .findFirst()
        .map(Cpu::of);
  }

  private static List<String> values(XmlElement root, String device, String list) {
    return root.all("devices", device, "enum")
        .filter(values -> values.is("name", list))
        .flatMap(values -> values.all("value"))
        .map(XmlElement::text)
        .toList();
  }
}

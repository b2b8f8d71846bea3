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
 */
public record DomainCapabilities(long maxVcpus, List<String> displays, List<String> videoModels) {
  /** Parses a {@code <domainCapabilities>}; empty if the text is no XML. */
  public static Optional<DomainCapabilities> parse(String xml) {
    return XmlElement.parse(xml)
        .map(
            root ->
                new DomainCapabilities(
                    HostNeeds.number(root.attributeOf("vcpu", "max")),
                    values(root, "graphics", "type"),
                    values(root, "video", "modelType")));
  }

  private static List<String> values(XmlElement root, String device, String list) {
    return root.all("devices", device, "enum")
        .filter(values -> values.is("name", list))
        .flatMap(values -> values.all("value"))
        .map(XmlElement::text)
        .toList();
  }
}

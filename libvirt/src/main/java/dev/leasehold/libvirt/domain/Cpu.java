// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.domain;

import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Stream;

/**
 * A {@code <cpu>} of libvirt: a model, and the features in which the CPU differs from that model.
 * Only x86_64 is read (docs/spec/libvirt-capabilities.md). Immutable.
 *
 * @param model the empty string for a guest that gets its host's whole processor
 * @param vendor the empty string if the CPU names none
 */
public record Cpu(String model, String vendor, List<String> required, List<String> disabled) {
  /** The only architecture whose CPUs are compared. */
  public static final String ARCH = "x86_64";

  /** Parses a {@code <cpu>}; empty if the text is no XML. */
  public static Optional<Cpu> parse(String xml) {
    return XmlElement.parse(xml).map(Cpu::of);
  }

  static Cpu of(XmlElement cpu) {
    return new Cpu(
        cpu.textOf("model").strip().intern(),
        cpu.textOf("vendor").strip().intern(),
        features(cpu, Set.of("", "require", "force")),
        features(cpu, Set.of("disable", "forbid")));
  }

  /** Reads the CPU of a running guest, in which libvirt has replaced {@code host-model}. */
  static Optional<Cpu> ofGuest(XmlElement domain) {
    return domain
        .first("cpu")
        .filter(_ -> domain.all("os", "type").anyMatch(type -> type.is("arch", ARCH)))
        .flatMap(cpu ->
            switch (cpu.attribute("mode")) {
              case "host-passthrough", "maximum" -> Optional.of(of(cpu.without("model")));
              case "", "custom" -> Optional.of(of(cpu)).filter(it -> !it.isPassthrough());
              default -> Optional.empty();
            });
  }

  private static List<String> features(XmlElement cpu, Set<String> policies) {
    return cpu.all("feature")
        .filter(feature -> policies.contains(feature.attribute("policy")))
        .map(feature -> feature.attribute("name").intern())
        .toList();
  }

  /** Whether this CPU is the whole processor of a guest's host, less the disabled features. */
  public boolean isPassthrough() {
    return model.isEmpty();
  }

  /** Returns all features of this CPU, sorted, given the features of its model. */
  public List<String> features(Collection<String> ofModel) {
    return Stream.concat(ofModel.stream(), required.stream())
        .filter(feature -> !disabled.contains(feature))
        .distinct()
        .sorted()
        .toList();
  }

  /** Returns this CPU as a {@code <cpu>} for a guest. */
  public String toXml() {
    Stream<XmlElement> names =
        Stream.of(element("model", Map.of(), model), element("vendor", Map.of(), vendor))
            .filter(name -> !name.text().isEmpty());
    Stream<XmlElement> features =
        Stream.concat(
            required.stream().map(name -> feature("require", name)),
            disabled.stream().map(name -> feature("disable", name)));
    return element("cpu", Map.of("mode", "custom"), "")
        .withChildren(Stream.concat(names, features))
        .toXml();
  }

  private static XmlElement feature(String policy, String name) {
    return element("feature", Map.of("policy", policy), "").withAttribute("name", name);
  }

  private static XmlElement element(String name, Map<String, String> attributes, String text) {
    return new XmlElement(name, attributes, text, List.of());
  }
}

// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.domain;

import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.stream.Stream;

/**
 * The virtual hardware of a definition, as far as its guest would miss it. Descriptions, CDs,
 * addresses, the images behind the disks, and whatever libvirt fills in at a start are left out.
 *
 * @param parts descriptions such as {@code 4096 MiB of memory} and {@code disk vdb}
 */
public record Hardware(List<String> parts) {
  /** The hardware of a guest whose definition is not known. */
  public static final Hardware UNKNOWN = new Hardware(List.of());

  /** Copies the list. */
  public Hardware {
    parts = List.copyOf(parts);
  }

  /** Reads the hardware from a {@code <domain>} that libvirt has written. */
  public static Hardware of(String xml) {
    return XmlElement.parse(xml).map(Hardware::of).orElse(UNKNOWN);
  }

  private static Hardware of(XmlElement domain) {
    List<String> parts = new ArrayList<>();
    String kibibytes = domain.textOf("memory").strip();
    if (kibibytes.matches("[0-9]{1,18}")) {
      parts.add(Long.parseLong(kibibytes) / 1024 + " MiB of memory");
    }
    domain.first("vcpu").ifPresent(vcpu -> parts.add(vcpu.text().strip() + " vCPUs"));
    domain
        .all("devices", "disk")
        .filter(disk -> !List.of("cdrom", "floppy").contains(disk.attribute("device")))
        .flatMap(disk -> disk.all("target"))
        .forEach(target -> parts.add("disk " + target.attribute("dev")));
    domain
        .all("devices", "interface", "mac")
        .forEach(mac -> parts.add("network interface " + mac.attribute("address")));
    domain
        .all("devices", "filesystem", "target")
        .forEach(target -> parts.add("shared directory " + target.attribute("dir")));
    domain.all("devices", "hostdev").forEach(_ -> parts.add("a device of the host"));
    domain.all("devices", "tpm").forEach(_ -> parts.add("a TPM"));
    return new Hardware(parts.stream().sorted().toList());
  }

  /** Says what this hardware has instead of {@code other}; empty if both are the same. */
  public Optional<String> differenceFrom(Hardware other) {
    if (equals(other)) {
      return Optional.empty();
    }
    List<String> more = without(other);
    List<String> less = other.without(this);
    return Stream.of(
            more.isEmpty() ? "" : "has " + String.join(", ", more),
            less.isEmpty() ? "" : "no longer has " + String.join(", ", less))
        .filter(message -> !message.isEmpty())
        .reduce((first, second) -> first + ", and " + second);
  }

  private List<String> without(Hardware other) {
    List<String> rest = new ArrayList<>(parts);
    other.parts.forEach(rest::remove);
    return rest;
  }
}

// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.domain;

import java.io.IOException;
import java.nio.file.Path;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.stream.Stream;

/**
 * The metadata of a point in time from which libvirt can make an incremental backup. The metadata
 * lies on one host, whereas the bitmaps with the changes lie in the guest's images
 * (docs/spec/libvirt-api.md).
 *
 * @param bitmaps the name of the bitmap in each drive that has one
 */
public record Checkpoint(String name, Map<String, String> bitmaps) {
  /** Returns the directory in which libvirt keeps the checkpoints of a guest. */
  public static Path directoryOf(String guest) {
    return Path.of("/var/lib/libvirt/qemu/checkpoint", guest);
  }

  /**
   * Reads all checkpoints in a directory.
   *
   * @throws IOException if one of them cannot be read, because its bitmaps would seem unused
   */
  public static List<Checkpoint> allIn(Path directory) throws IOException {
    List<Checkpoint> all = new ArrayList<>();
    for (String name : LibvirtFiles.names(directory)) {
      LibvirtFiles.read(directory, name).flatMap(Checkpoint::parse).ifPresent(all::add);
    }
    if (all.size() != LibvirtFiles.count(directory)) {
      throw new IOException("not all files in " + directory + " can be read");
    }
    return all;
  }

  private static Optional<Checkpoint> parse(String xml) {
    return XmlElement.parse(xml)
        .map(root -> {
          Map<String, String> bitmaps = new TreeMap<>();
          root.all("disks", "disk")
              .filter(it -> it.is("checkpoint", "bitmap"))
              .forEach(it -> bitmaps.put(it.attribute("name"), it.attribute("bitmap")));
          return new Checkpoint(root.textOf("name"), bitmaps);
        });
  }

  /** Returns the text by which libvirt redefines this checkpoint. */
  public String toXml(Instant created) {
    Stream<XmlElement> disks =
        bitmaps.entrySet().stream()
            .map(it -> Map.of("name", it.getKey(), "checkpoint", "bitmap", "bitmap", it.getValue()))
            .map(it -> new XmlElement("disk", it, "", List.of()));
    return element("domaincheckpoint", "")
        .withChildren(
            Stream.of(
                element("name", name),
                element("creationTime", Long.toString(created.getEpochSecond())),
                element("disks", "").withChildren(disks)))
        .toXml();
  }

  private static XmlElement element(String name, String text) {
    return new XmlElement(name, Map.of(), text, List.of());
  }
}

// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.domain;

import dev.leasehold.cluster.naming.Sharing;
import dev.leasehold.linux.Mounts;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.InvalidPathException;
import java.nio.file.Path;
import java.util.List;
import java.util.function.Supplier;
import java.util.stream.Stream;

/**
 * Finds the firmware state of a guest that other hosts may reach, too: its UEFI variables, a
 * writable firmware image, its store of crash logs, and a TPM state whose path it names. On a local
 * file system such a file needs no lease, and guests of different hosts often have the same path.
 * Only the mount table and local links are read, so no call waits for shared storage.
 */
final class SharedFirmware {
  private SharedFirmware() {}

  /** Returns the paths that are not on a local file system. */
  static List<String> of(XmlElement xml, Domain domain, Supplier<Mounts> table) {
    List<String> paths =
        Stream.of(
                domain.nvram().map(Path::toString).stream(),
                xml.all("os", "loader")
                    .filter(it -> it.is("type", "pflash") && !it.is("readonly", "yes"))
                    .map(XmlElement::text),
                xml.all("devices", "pstore", "path").map(XmlElement::text),
                Domain.emulatedTpms(xml).map(it -> it.attributeOf("source", "path")))
            .flatMap(it -> it)
            .map(String::strip)
            .filter(path -> path.startsWith("/"))
            .toList();
    if (paths.isEmpty()) {
      return paths;
    }
    Mounts mounts = table.get();
    return paths.stream().filter(path -> mayBeShared(path, mounts)).toList();
  }

  private static boolean mayBeShared(String path, Mounts mounts) {
    try {
      Path directory = Path.of(path).resolveSibling("");
      // An administrator may have made libvirt's directory "nvram" a link to the share.
      return !isLocal(Path.of(path), mounts)
          || (Files.isSymbolicLink(directory)
              && !isLocal(directory.resolveSibling(Files.readSymbolicLink(directory)), mounts));
    } catch (IOException | InvalidPathException e) {
      return true;
    }
  }

  private static boolean isLocal(Path path, Mounts mounts) {
    return mounts
        .above(path.normalize().toString())
        .filter(mount -> Sharing.of(mount.type()) == Sharing.LOCAL)
        .isPresent();
  }
}

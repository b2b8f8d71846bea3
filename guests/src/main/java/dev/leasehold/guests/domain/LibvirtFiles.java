// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.guests.domain;

import java.io.IOException;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.InvalidPathException;
import java.nio.file.Path;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;

/** libvirt's directories that have a file {@code NAME.xml} for each guest, network or pool. */
public final class LibvirtFiles {
  private static final String SUFFIX = ".xml";
  private static final String PID_SUFFIX = ".pid";

  private LibvirtFiles() {}

  /** The names in a directory, sorted; none if the directory is missing or cannot be read. */
  public static List<String> names(Path directory) {
    return names(directory, SUFFIX);
  }

  private static List<String> names(Path directory, String suffix) {
    List<String> names = new ArrayList<>();
    try (DirectoryStream<Path> files = Files.newDirectoryStream(directory)) {
      files.forEach(file -> nameOf(file, suffix).ifPresent(names::add));
    } catch (IOException e) {
      // libvirt has not run yet, or only root may read the directory.
    }
    return names.stream().sorted().toList();
  }

  /** The name of the guest, network or pool that an XML file describes; empty for other files. */
  public static Optional<String> nameOf(Path file) {
    return nameOf(file, SUFFIX);
  }

  private static Optional<String> nameOf(Path file, String suffix) {
    return Optional.of(String.valueOf(file.getFileName()))
        .filter(name -> name.endsWith(suffix))
        .filter(name -> name.indexOf('\uFFFD') < 0) // this locale cannot make a path of the name
        .map(name -> name.substring(0, name.length() - suffix.length()));
  }

  /** The text of the file for a name; empty if it is missing or cannot be read. */
  public static Optional<String> read(Path directory, String name) {
    try {
      return Optional.of(Files.readString(directory.resolve(name + SUFFIX)));
    } catch (IOException | InvalidPathException e) {
      return Optional.empty();
    }
  }

  /**
   * The bridge of the host on which an active network relies; empty if libvirt makes its bridge.
   *
   * @param networks libvirt's directory of active networks
   */
  public static Optional<String> hostBridgeOf(Path networks, String name) {
    return read(networks, name)
        .flatMap(XmlElement::parse)
        .map(root -> root.first("network").orElse(root))
        .filter(
            network -> network.all("forward").anyMatch(it -> it.attribute("mode").equals("bridge")))
        .flatMap(network -> network.first("bridge"))
        .map(bridge -> bridge.attribute("name"));
  }

  /** The name of the guest whose pid file names a process, if there is one. */
  public static Optional<String> guestOf(Path guests, int pid) {
    return names(guests, PID_SUFFIX).stream().filter(name -> hasPid(guests, name, pid)).findFirst();
  }

  /** Whether the pid file of a guest names this process. The file may be stale. */
  public static boolean hasPid(Path guests, String name, int pid) {
    try {
      return Files.readString(guests.resolve(name + PID_SUFFIX))
          .strip()
          .equals(Integer.toString(pid));
    } catch (IOException | InvalidPathException e) {
      return false;
    }
  }

  /** When the file for a name was written; empty if it is missing. */
  public static Optional<Instant> written(Path directory, String name) {
    try {
      return Optional.of(Files.getLastModifiedTime(directory.resolve(name + SUFFIX)).toInstant());
    } catch (IOException | InvalidPathException e) {
      return Optional.empty();
    }
  }

  /** The directory of storage pools that belongs to a directory of guests. */
  static Path poolsBeside(Path guests) {
    return guests.resolveSibling("storage");
  }
}

// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.domain;

import dev.leasehold.cluster.naming.NetworkDisks;
import java.nio.file.Files;
import java.nio.file.InvalidPathException;
import java.nio.file.Path;
import java.util.List;
import java.util.stream.Stream;

/**
 * A file, device, directory or image on the network that a guest uses as a disk.
 *
 * @param path the path of the top image, as it is written in the XML, or its name among the {@link
 *     NetworkDisks}
 * @param dataFiles the external data file of the top image, if it has one
 * @param backing the images that the top image is based on, from the top down, with their external
 *     data files. A status file lists them all; a definition often lists none
 */
public record DomainDisk(String path, Access access, List<String> dataFiles, List<String> backing) {

  /** What the guest does with the top image. */
  public enum Access {
    /** The guest alone writes to the image. */
    EXCLUSIVE,
    /** The disk is {@code <shareable/>}: other guests may write to it, too. */
    SHAREABLE,
    /** The disk is {@code <transient/>}, and libvirt has yet to put an overlay on the image. */
    TRANSIENT,
    /** The disk is {@code <readonly/>}. */
    READ_ONLY
  }

  /** Copies the lists. */
  public DomainDisk {
    dataFiles = List.copyOf(dataFiles);
    backing = List.copyOf(backing);
  }

  /** The files on which the top image depends: its data file and its backing files. */
  public List<String> backingImages() {
    return Stream.concat(dataFiles.stream(), backing.stream()).toList();
  }

  /**
   * Whether an image is not known to be gone. Nobody asks the server of a network disk, so such a
   * disk always may exist. Blocks for as long as the storage of a file does.
   */
  public static boolean mayExist(String image) {
    if (NetworkDisks.is(image)) {
      return true;
    }
    try {
      return !Files.notExists(Path.of(image));
    } catch (InvalidPathException e) {
      return true; // This locale cannot encode the path.
    }
  }

  /** Whether other guests may use the top image while this guest runs. */
  public boolean shared() {
    return access != Access.EXCLUSIVE;
  }
}

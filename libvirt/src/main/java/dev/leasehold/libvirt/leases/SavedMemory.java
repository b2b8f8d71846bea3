// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.leases;

import dev.leasehold.linux.OpenDirectory;
import java.io.IOException;
import java.io.InputStream;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.BasicFileAttributes;
import java.time.Instant;
import java.util.Optional;
import java.util.stream.Stream;

/**
 * The file from which a guest gets its memory ({@code virsh restore}, or a start after {@code virsh
 * managedsave}; docs/spec/libvirt-lockd.md 7.5).
 *
 * @param written when the file was written last, or copied
 */
record SavedMemory(Path file, Instant written) {
  /** Where libvirt keeps the files of {@code managedsave}. */
  private static final Path MANAGED = Path.of("/var/lib/libvirt/qemu/save");

  private static final String MAGIC = "LibvirtQemudSave";

  /**
   * The bytes that are read of a file. They include the start of its XML, with the name and UUID.
   */
  private static final int HEAD = 4096;

  /**
   * The most descriptors that are examined. A process can have millions, but those that it has
   * inherited come first.
   */
  private static final int MAX_DESCRIPTORS = 20_000;

  /**
   * Looks for the file of saved memory among those that a starting guest has open. Blocks for as
   * long as their storage does.
   *
   * @param guest a guest whose process has not executed QEMU yet, and still has libvirt's open
   *     files
   */
  static Optional<SavedMemory> ofStart(Guest guest) {
    try (Stream<Path> open = Files.list(Path.of("/proc", Integer.toString(guest.pid()), "fd"))) {
      return open.limit(MAX_DESCRIPTORS).toList().stream()
          .flatMap(it -> of(guest, it).stream())
          .findFirst();
    } catch (IOException | UncheckedIOException e) {
      return Optional.empty(); // the process has ended
    }
  }

  /**
   * The guest's file of {@code managedsave}, for when a helper process reads it with direct I/O.
   */
  static Optional<SavedMemory> managed(Guest guest) {
    return managed(guest, MANAGED);
  }

  /** Like {@link #managed(Guest)}, in a given directory, which QEMU's user may be able to write. */
  static Optional<SavedMemory> managed(Guest guest, Path directory) {
    try (OpenDirectory open = OpenDirectory.byRootsLinks(directory)) {
      return open.examine(guest.name() + ".save", descriptor -> of(guest, descriptor));
    } catch (IOException e) {
      return Optional.empty();
    }
  }

  /** Examines the file behind a descriptor in {@code /proc}, which nobody can replace. */
  private static Optional<SavedMemory> of(Guest guest, Path descriptor) {
    try {
      BasicFileAttributes is = Files.readAttributes(descriptor, BasicFileAttributes.class);
      if (!is.isRegularFile() || !isOf(guest, descriptor)) {
        return Optional.empty();
      }
      Path name = Files.readSymbolicLink(descriptor);
      Instant begun = is.creationTime().toInstant();
      Instant written = is.lastModifiedTime().toInstant();
      return Optional.of(new SavedMemory(name, written.isAfter(begun) ? written : begun));
    } catch (IOException e) {
      return Optional.empty(); // The descriptor was closed meanwhile, or there is nothing to read.
    }
  }

  private static boolean isOf(Guest guest, Path file) throws IOException {
    try (InputStream in = Files.newInputStream(file)) {
      String head = new String(in.readNBytes(HEAD), StandardCharsets.ISO_8859_1);
      return head.startsWith(MAGIC) && head.contains(guest.uuid().toString());
    }
  }
}

// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.leases;

import dev.leasehold.libvirt.domain.LibvirtProcesses;
import dev.leasehold.linux.OpenDirectory;
import dev.leasehold.linux.ProcFile;
import dev.leasehold.linux.Threads;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.AccessDeniedException;
import java.nio.file.Files;
import java.nio.file.InvalidPathException;
import java.nio.file.Path;
import java.nio.file.attribute.BasicFileAttributes;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.stream.Stream;

/**
 * The file from which a guest gets its memory ({@code virsh restore}, or a start after {@code virsh
 * managedsave}; docs/spec/libvirt-lockd.md 7.5). The searches block for as long as the storage of
 * the examined files does.
 *
 * @param written when the file was written last, or copied
 * @param isCertain false if root may not read the file, as on a share with {@code root_squash}. It
 *     is then the guest's memory only if the guest turns out to be restored
 * @param pipe the pipe into which a helper of libvirt copies the file, for {@code --bypass-cache}
 */
record SavedMemory(Path file, Instant written, boolean isCertain, Optional<Path> pipe) {
  /** Where libvirt keeps the files of {@code managedsave}. */
  private static final Path MANAGED = Path.of("/var/lib/libvirt/qemu/save");

  private static final String MAGIC = "LibvirtQemudSave";

  /** The short name of {@code libvirt_iohelper}, which reads a file for {@code --bypass-cache}. */
  private static final String HELPER = "libvirt_iohelpe";

  /**
   * The bytes that are read of a file. They include the start of its XML, with the name and UUID.
   */
  private static final int HEAD = 4096;

  /**
   * The most descriptors that are examined. A process can have millions, but those that it has
   * inherited come first.
   */
  private static final int MAX_DESCRIPTORS = 20_000;

  /** Of several candidates the oldest counts, because it is the most likely to be refused. */
  private static final Comparator<SavedMemory> BEST_FIRST =
      Comparator.comparing((SavedMemory it) -> !it.isCertain()).thenComparing(SavedMemory::written);

  /**
   * Looks for the file that a starting guest is restored from.
   *
   * @param guest a guest whose process has not executed QEMU yet, and still has libvirt's open
   *     files
   * @param daemons the pids of libvirt's daemons
   */
  static Optional<SavedMemory> ofStart(Guest guest, List<Integer> daemons) {
    List<Integer> helpers =
        daemons.stream()
            .flatMap(daemon -> children(daemon).stream())
            .filter(child -> ProcFile.name(child).equals(HELPER))
            .toList();
    List<SavedMemory> found = new ArrayList<>(openIn(guest.pid(), guest));
    for (int helper : helpers) {
      Optional<Path> output = Optional.of(ProcFile.of(helper).resolve("fd/1"));
      for (SavedMemory open : openIn(helper, guest)) {
        found.add(new SavedMemory(open.file, open.written, open.isCertain, output));
      }
    }
    // A helper exits at once if the whole file fits into its pipe.
    if (found.isEmpty() && helpers.stream().anyMatch(ProcFile::ending)) {
      LibvirtProcesses.named("virsh").forEach(virsh -> found.addAll(namedBy(virsh, guest)));
      managed(guest).ifPresent(found::add);
    }
    return found.stream().min(BEST_FIRST);
  }

  /**
   * Lets libvirt's helper finish a refused restore, by reading its pipe in the background. The
   * helper would otherwise die of SIGPIPE, which libvirt reports instead of the refusal.
   */
  void drainPipe() {
    if (pipe.isEmpty()) {
      return;
    }
    try {
      InputStream rest = Files.newInputStream(pipe.get());
      Threads.start("leasehold-refused-restore", () -> discard(rest));
    } catch (IOException e) {
      // The helper has finished.
    }
  }

  private static void discard(InputStream rest) {
    try (rest) {
      rest.transferTo(OutputStream.nullOutputStream());
    } catch (IOException e) {
      // Only the text of libvirt's error depends on it.
    }
  }

  private static List<Integer> children(int pid) {
    try {
      return ProcFile.children(pid);
    } catch (IOException e) {
      return List.of(); // A restore whose file is not found is refused later.
    }
  }

  private static List<SavedMemory> openIn(int pid, Guest guest) {
    try (Stream<Path> open = Files.list(ProcFile.of(pid).resolve("fd"))) {
      return open.limit(MAX_DESCRIPTORS).toList().stream()
          .flatMap(it -> of(guest, it).stream())
          .toList();
    } catch (IOException | UncheckedIOException e) {
      return List.of(); // the process has ended
    }
  }

  /** Returns the guest's saved memory that a {@code virsh restore} has among its arguments. */
  private static List<SavedMemory> namedBy(int virsh, Guest guest) {
    List<String> arguments = LibvirtProcesses.arguments(virsh);
    if (!arguments.contains("restore")) {
      return List.of();
    }
    List<SavedMemory> found = new ArrayList<>();
    for (String argument : arguments) {
      try {
        Path named = Path.of(argument.replaceFirst("^--file=", ""));
        Path file = ProcFile.of(virsh).resolve("cwd").resolve(named).toRealPath();
        inDirectory(guest, file.resolve("..").normalize(), String.valueOf(file.getFileName()))
            .ifPresent(found::add);
      } catch (IOException | InvalidPathException e) {
        // Most arguments name no file.
      }
    }
    return List.copyOf(found);
  }

  /** The guest's file of {@code managedsave}. */
  static Optional<SavedMemory> managed(Guest guest) {
    return managed(guest, MANAGED);
  }

  /** Like {@link #managed(Guest)}, in a given directory. */
  static Optional<SavedMemory> managed(Guest guest, Path directory) {
    return inDirectory(guest, directory, guest.name() + ".save");
  }

  /** Examines a file in a directory that QEMU's user may be able to write. */
  private static Optional<SavedMemory> inDirectory(Guest guest, Path directory, String name) {
    try (OpenDirectory open = OpenDirectory.byRootsLinks(directory)) {
      return open.examine(name, descriptor -> of(guest, descriptor));
    } catch (IOException e) {
      return Optional.empty();
    }
  }

  /** Examines the file behind a descriptor in {@code /proc}, which nobody can replace. */
  private static Optional<SavedMemory> of(Guest guest, Path descriptor) {
    try {
      BasicFileAttributes is = Files.readAttributes(descriptor, BasicFileAttributes.class);
      if (!is.isRegularFile()) {
        return Optional.empty();
      }
      boolean isCertain = true;
      try {
        if (!isOf(guest, descriptor)) {
          return Optional.empty();
        }
      } catch (AccessDeniedException e) {
        isCertain = false;
      }
      Path name = Files.readSymbolicLink(descriptor);
      Instant begun = is.creationTime().toInstant();
      Instant written = is.lastModifiedTime().toInstant();
      return Optional.of(
          new SavedMemory(
              name, written.isAfter(begun) ? written : begun, isCertain, Optional.empty()));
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

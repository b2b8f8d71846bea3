// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.host;

import dev.leasehold.cluster.naming.Sharing;
import dev.leasehold.cluster.state.AtomicFile;
import dev.leasehold.ha.record.Definition;
import dev.leasehold.ha.record.GuestArchive;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.GuestRecords;
import dev.leasehold.ha.record.Namesake;
import dev.leasehold.libvirt.client.Libvirt;
import dev.leasehold.libvirt.domain.Checkpoint;
import dev.leasehold.libvirt.domain.Domain;
import dev.leasehold.libvirt.domain.LibvirtFiles;
import dev.leasehold.libvirt.domain.SnapshotList;
import dev.leasehold.linux.OpenDirectory;
import java.io.IOException;
import java.io.InputStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.Arrays;
import java.util.List;
import java.util.Optional;
import java.util.UUID;
import java.util.function.Consumer;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * Puts aside what this host has of a guest that lives on another host, and undefines that guest. A
 * harmless {@link Namesake} is put aside in the same way.
 *
 * <p>The definition and the metadata of snapshots and checkpoints are copied to {@code
 * guests/replaced} in the state directory. They are small and may be the only copy, so they stay
 * there. Saved memory is renamed, and removed after 30 days. UEFI variables and TPM state are not
 * touched, because other hosts may share those files. Thread-safe.
 *
 * @param state this host's state directory
 */
public record OldDefinitions(Libvirt libvirt, Path state) {

  private static final Duration MEMORY_KEPT = Duration.ofDays(30);
  private static final Pattern STALE_MEMORY_FILE =
      Pattern.compile(".*\\.save\\.left-([0-9]{1,12})");
  private static final int MAX_SAVED_FILES = 20_000;

  /**
   * Undefines a guest, unless it has a process here or its definition has changed. Does nothing if
   * the guest is not defined any more.
   *
   * @throws IOException if the definition stays
   */
  public void undefine(UUID guest, Definition.Local left, Instant now) throws IOException {
    String name = left.name();
    try {
      requireLocal(GuestFiles.defined(name));
      Path _ = keep(name + ".xml", left.xml());
      keepAll(name + ".snapshots", SnapshotList.directoryOf(name));
      keepAll(name + ".checkpoints", Checkpoint.directoryOf(name));
      if (GuestFiles.of(name).isPresent()
          || DefinitionFiles.read(guest, name)
              .filter(it -> it.written().equals(left.written()))
              .isEmpty()) {
        throw new IOException("the guest has just been started or edited here");
      }
      putMemoryAside(name, now);
      libvirt.undefine(guest, left.xml().contains("<tpm"));
    } catch (IOException e) {
      // After a cold move, the move and the controller both remove the definition.
      if (DefinitionFiles.read(guest, name).isPresent()) {
        throw e;
      }
    }
  }

  /**
   * Frees the name of a guest that is about to be migrated or fetched to this host.
   *
   * @return a line for the administrator, if a namesake was put aside
   * @throws IOException if a namesake stays
   */
  public Optional<String> putNamesakeAside(GuestRecord guest, GuestRecords store, Instant now)
      throws IOException {
    Optional<Namesake> namesake = new HostInventory().namesakeOf(guest);
    if (namesake.isPresent()) {
      namesake.get().requireHarmless(store);
      GuestFiles.definitionOf(guest.guest().name()).ifPresent(this::keepVariables);
      undefine(namesake.get().uuid(), namesake.get().definition(), now);
    }
    return namesake.map(Namesake::putAsideMessage);
  }

  /**
   * Copies the UEFI variables of a namesake. Their file goes by the guest's name, so a migration
   * overwrites it. It is not renamed, because it may be the file of the arriving guest.
   */
  private void keepVariables(Domain namesake) {
    Optional<Path> file =
        GuestFiles.variables(namesake).filter(it -> Sharing.ofFile(it.toString()) == Sharing.LOCAL);
    if (file.isPresent()) {
      try (InputStream in = FirmwareFile.variables(file.get(), namesake).open();
          OpenDirectory directory = openReplaced()) {
        AtomicFile.replace(
            directory,
            namesake.name() + ".nvram." + namesake.uuid(),
            out -> GuestArchive.copy(in, out, GuestArchive.MAX_PART_BYTES, () -> false),
            0600);
      } catch (IOException e) {
        // The file is usually missing. A namesake that has never run has written nothing into it.
      }
    }
  }

  private OpenDirectory openReplaced() throws IOException {
    return openReplaced(state);
  }

  /** Opens the directory below a state directory in which this host keeps what it has replaced. */
  static OpenDirectory openReplaced(Path state) throws IOException {
    return OpenDirectory.createWithParents(state.resolve("guests/replaced"));
  }

  /**
   * Keeps a copy of this host's definition of a guest, if there is one, and tells the log where.
   */
  void keepBeforeReplacing(String name, Consumer<String> log) throws IOException {
    Optional<String> old = LibvirtFiles.read(GuestFiles.DEFINITIONS, name);
    if (old.isPresent()) {
      log.accept(replacedMessage(GuestFiles.defined(name), keep(name + ".xml", old.get())));
    }
  }

  /** Returns the sentence for the log about a file of this host that has been put aside. */
  static String replacedMessage(Path file, Path copy) {
    return file + " is replaced by that of the guest's last host, and kept as " + copy;
  }

  /**
   * Keeps copies of this host's list of a guest's snapshots and of the list that is to replace it,
   * and returns the path of the latter.
   */
  Path keepSnapshots(String name, SnapshotList next) throws IOException {
    SnapshotList own =
        SnapshotList.read(SnapshotList.directoryOf(name), GuestArchive.MAX_XML_BYTES);
    if (!own.snapshots().stream().allMatch(next::has)) {
      Path _ = keep(name + ".snapshots", textOf(own));
    }
    return keep(name + ".snapshots", textOf(next));
  }

  private static String textOf(SnapshotList list) {
    return String.join("\n", list.snapshots().stream().map(SnapshotList.Snapshot::xml).toList());
  }

  private static void requireLocal(Path file) throws IOException {
    if (Sharing.ofFile(file.toString()) != Sharing.LOCAL) {
      throw new IOException("other hosts may share " + file);
    }
  }

  /**
   * Keeps a text under a name that depends on it, so that a guest which moves often leaves one
   * copy.
   */
  private Path keep(String name, String text) throws IOException {
    byte[] bytes = text.getBytes(StandardCharsets.UTF_8);
    try (OpenDirectory directory = openReplaced()) {
      String file = "%s.%08x".formatted(name, Arrays.hashCode(bytes));
      AtomicFile.replace(directory, file, out -> out.write(bytes), 0600);
      return directory.path().resolve(file);
    }
  }

  private void keepAll(String name, Path directory) throws IOException {
    List<String> texts =
        LibvirtFiles.names(directory).stream()
            .flatMap(it -> LibvirtFiles.read(directory, it).stream())
            .toList();
    if (texts.size() != LibvirtFiles.count(directory)) {
      throw new IOException("not all files in " + directory + " can be copied");
    }
    if (!texts.isEmpty()) {
      requireLocal(directory);
      Path _ = keep(name, String.join("\n", texts));
    }
  }

  static void putMemoryAside(String guest, Instant now) throws IOException {
    String file = guest + ".save";
    try (OpenDirectory saved = OpenDirectory.byRootsLinks(RebootStart.SAVED)) {
      if (saved.find(file).isPresent()) {
        requireLocal(RebootStart.SAVED);
        saved.rename(file, file + ".left-" + now.getEpochSecond());
      }
    }
  }

  /** Removes the saved memory that was put aside more than 30 days ago. */
  public static void expireMemory(Instant now) {
    try (OpenDirectory saved = OpenDirectory.byRootsLinks(RebootStart.SAVED)) {
      for (String file : saved.names(_ -> true, MAX_SAVED_FILES)) {
        Matcher old = STALE_MEMORY_FILE.matcher(file);
        if (old.matches()
            && Long.parseLong(old.group(1)) < now.minus(MEMORY_KEPT).getEpochSecond()) {
          boolean _ = saved.remove(file);
        }
      }
    } catch (IOException e) {
      // libvirt has not made the directory yet. After any other fault, the next call tries again.
    }
  }
}

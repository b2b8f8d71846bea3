// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.host;

import dev.leasehold.cluster.config.ConfigFiles;
import dev.leasehold.ha.ports.FirmwareFiles;
import dev.leasehold.ha.record.FirmwareKind;
import dev.leasehold.ha.record.GuestArchive;
import dev.leasehold.ha.record.GuestStore.RecordWithArchive;
import dev.leasehold.libvirt.domain.Domain;
import dev.leasehold.libvirt.domain.LibvirtFiles;
import dev.leasehold.linux.OpenDirectory.DirectoryEntry;
import dev.leasehold.storage.Reason;
import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.EnumMap;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Consumer;
import java.util.stream.Stream;

/**
 * The files with the UEFI variables and the TPM state of one guest on this host. Their content
 * follows the guest from host to host in its {@link GuestArchive}. The package {@code control}
 * decides when it is saved, and when it is restored.
 */
public final class FirmwareState implements FirmwareFiles {
  /**
   * How long a file counts as recently changed. A file can change again within one tick of the
   * clock that stamps it.
   */
  private static final Duration SETTLED = Duration.ofSeconds(1);

  /** The most attempts to read files that change while they are read. */
  private static final int MAX_READS = 3;

  private final Domain domain;
  private final GuestArchive recorded;

  /** What {@link #copies} says of each file, apart from the time at which it was written. */
  private final Map<FirmwareFile, Copy> files = new LinkedHashMap<>();

  /** Variables in a local file outside libvirt's directory, which are never copied. */
  private final Optional<Copy> uncopied;

  /** The files whose storage has not answered. They seem to be missing, but may be the newest. */
  private final Map<FirmwareKind, IOException> unanswered = new ConcurrentHashMap<>();

  private final Consumer<String> log;

  /**
   * Relates the files of a definition to a guest's record.
   *
   * @param leases the lease directory
   * @param log is told of each file that {@link #restore} replaces
   */
  FirmwareState(
      Domain domain, Optional<RecordWithArchive> recorded, Path leases, Consumer<String> log)
      throws IOException {
    this.domain = domain;
    this.log = log;
    GuestArchive archive = recorded.map(RecordWithArchive::archive).orElse(GuestArchive.EMPTY);
    this.recorded = archive;
    Optional<Domain> last = archive.xml(GuestArchive.RUNNING).flatMap(GuestFiles::parse);
    List<FirmwareFile> had = last.map(FirmwareFile::withoutUser).orElse(List.of());
    for (FirmwareFile file : FirmwareFile.of(domain)) {
      boolean wasUsed = had.stream().anyMatch(it -> it.kind() == file.kind());
      boolean fits = !wasUsed || file.fits(last.orElseThrow(), domain);
      Recorded content =
          archive.has(file.kind())
              ? (fits ? Recorded.PRESENT : Recorded.MISFIT)
              : (wasUsed ? Recorded.MISSING : Recorded.UNUSED);
      boolean isSameFile =
          last.isEmpty() || had.stream().anyMatch(it -> it.file().equals(file.file()));
      boolean isShared =
          new DiskIdentities(leases)
              .isShared(
                  recorded.map(it -> it.record().guest().identities()).orElse(List.of()),
                  file.place().toString(),
                  fault -> noteFault(file.kind(), fault));
      files.put(
          file,
          new Copy(
              file.kind(),
              file.file().toString(),
              Optional.empty(),
              isSameFile,
              isShared,
              content));
    }
    boolean hasUncopied =
        GuestFiles.uncopiedVariables(domain).isPresent()
            && last.flatMap(Domain::nvram).equals(domain.nvram());
    Copy variables =
        new Copy(
            FirmwareKind.UEFI_VARIABLES,
            "",
            Optional.of(Instant.EPOCH),
            true,
            false,
            Recorded.MISSING);
    this.uncopied = Optional.of(variables).filter(_ -> hasUncopied);
  }

  /** Whether a guest has UEFI variables or an emulated TPM. */
  public static boolean isUsedBy(Domain domain) {
    return domain.nvram().isPresent() || domain.tpmState().isPresent();
  }

  /** The files or directories that hosts have in common if they share a guest's state. */
  static List<String> pathsOf(Domain domain) {
    return FirmwareFile.withoutUser(domain).stream().map(it -> it.place().toString()).toList();
  }

  /**
   * The directory entry of one file, and whether that file has changed too recently to be settled.
   */
  record FileVersion(Optional<DirectoryEntry> entry, boolean isRecent) {}

  /** A value that changes whenever one of the files does, and once more when it has settled. */
  static List<FileVersion> version(Domain domain) {
    Instant recently = Instant.now().minus(SETTLED);
    return FirmwareFile.withoutUser(domain).stream()
        .map(FirmwareFile::describe)
        .map(it ->
            new FileVersion(
                it, it.map(DirectoryEntry::modified).filter(recently::isBefore).isPresent()))
        .toList();
  }

  @Override
  public List<Copy> copies() {
    List<Copy> copies = new ArrayList<>();
    files.forEach((file, it) -> {
      Optional<Instant> written = file.written(fault -> noteFault(it.kind(), fault));
      copies.add(
          new Copy(it.kind(), it.path(), written, it.isSameFile(), it.isShared(), it.recorded()));
    });
    uncopied.ifPresent(copies::add);
    return copies;
  }

  @Override
  public boolean hasUnknownContent(FirmwareKind kind) {
    return filesOf(Set.of(kind)).stream()
        .anyMatch(it -> !it.hasContentOf(recorded) && !EmptyFirmware.OF_THIS_HOST.isIn(it, domain));
  }

  /** Notes why a file could not be examined, for {@link #restore}. */
  void noteFault(FirmwareKind kind, IOException fault) {
    if (Reason.isNoAnswer(fault)) {
      unanswered.put(kind, fault);
    }
  }

  private List<FirmwareFile> filesOf(Set<FirmwareKind> kinds) {
    return files.keySet().stream().filter(it -> kinds.contains(it.kind())).toList();
  }

  @Override
  public GuestArchive save(GuestArchive archive, Set<FirmwareKind> kinds) throws IOException {
    return read(filesOf(kinds), archive::with).archive();
  }

  @Override
  public void restore(GuestArchive archive, Set<FirmwareKind> kinds) throws IOException {
    for (FirmwareKind kind : kinds) {
      IOException fault = unanswered.get(kind);
      if (fault != null) {
        throw new IOException(
            "the file with its %s cannot be examined: %s"
                .formatted(kind.displayName(), Reason.of(fault)),
            fault);
      }
    }
    Optional<String> conflict =
        kinds.contains(FirmwareKind.UEFI_VARIABLES) ? conflict(domain) : Optional.empty();
    if (conflict.isPresent()) {
      throw new IOException(conflict.get());
    }
    for (FirmwareFile file : filesOf(kinds)) {
      file.restoreFrom(archive, Instant.now())
          .ifPresent(copy -> log.accept(OldDefinitions.replacedMessage(file.file(), copy)));
    }
  }

  /** An archive with the content of some files, and when each of them had been written. */
  record Saved(GuestArchive archive, Map<FirmwareKind, Instant> written) {}

  /** Makes an archive of the contents of files, which it gets by the names of their entries. */
  @FunctionalInterface
  interface Packer {
    GuestArchive pack(Map<String, InputStream> contents) throws IOException;
  }

  /**
   * Packs files, and does so again if they have changed meanwhile. swtpm replaces its file as a
   * whole, but QEMU changes the variables in place.
   *
   * @throws IOException if a file cannot be copied; the message names the file as a noun phrase
   */
  static Saved read(List<FirmwareFile> files, Packer packer) throws IOException {
    for (int reads = 1; ; reads++) {
      Map<FirmwareKind, Instant> before = timesOf(files);
      GuestArchive archive = readOnce(files, packer);
      if (reads == MAX_READS || timesOf(files).equals(before)) {
        return new Saved(archive, before);
      }
    }
  }

  private static Map<FirmwareKind, Instant> timesOf(List<FirmwareFile> files) {
    Map<FirmwareKind, Instant> times = new EnumMap<>(FirmwareKind.class);
    files.forEach(file -> file.written(_ -> {}).ifPresent(time -> times.put(file.kind(), time)));
    return times;
  }

  private static GuestArchive readOnce(List<FirmwareFile> files, Packer packer) throws IOException {
    Map<String, InputStream> parts = new HashMap<>();
    try {
      for (FirmwareFile file : files) {
        try {
          parts.put(file.kind().part(), file.open());
        } catch (IOException e) {
          throw notCopied(List.of(file), e);
        }
      }
      try {
        return packer.pack(parts);
      } catch (IOException e) {
        throw files.isEmpty() ? e : notCopied(files, e);
      }
    } finally {
      for (InputStream part : parts.values()) {
        part.close();
      }
    }
  }

  private static IOException notCopied(List<FirmwareFile> files, IOException cause) {
    List<String> kinds = files.stream().map(it -> it.kind().displayName()).toList();
    List<String> paths = files.stream().map(it -> it.file().toString()).toList();
    return new IOException(
        "%s that cannot be copied (%s: %s)"
            .formatted(String.join(" or ", kinds), String.join(", ", paths), Reason.of(cause)),
        cause);
  }

  /**
   * Says which other guest of this host uses the file of a guest's UEFI variables, if one does. A
   * renamed guest keeps the file of its old name.
   */
  public static Optional<String> conflict(Domain domain) {
    Optional<Path> variables = GuestFiles.variables(domain);
    if (variables.isEmpty()) {
      return Optional.empty();
    }
    String plainPart = String.valueOf(variables.get().getFileName()).replaceAll(".*[&<>'\"]", "");
    return Stream.of(GuestFiles.DEFINITIONS, ConfigFiles.RUNNING_GUESTS)
        .flatMap(directory ->
            LibvirtFiles.names(directory).stream()
                .filter(other -> !other.equals(domain.name()))
                .flatMap(other -> LibvirtFiles.read(directory, other).stream())
                // a text search is much faster than parsing
                .filter(xml -> xml.contains(plainPart))
                .flatMap(xml -> Domain.parse(xml, directory).stream()))
        .filter(other ->
            GuestFiles.variables(other).equals(variables) && !other.uuid().equals(domain.uuid()))
        .findFirst()
        .map(other ->
            "guest %s here has its UEFI variables in %s, too; give it a file of its own"
                .formatted(other.name(), variables.get()));
  }
}

// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.guests.failover;

import dev.leasehold.cluster.config.ConfigFiles;
import dev.leasehold.guests.domain.Domain;
import dev.leasehold.guests.domain.LibvirtFiles;
import dev.leasehold.linux.OpenDirectory.DirectoryEntry;
import dev.leasehold.storage.Reason;
import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * The UEFI variables and the TPM state of a guest, which follow it from host to host in its {@link
 * GuestArchive}. libvirt would silently create new state on a host that lacks it, and would use the
 * stale state of a host on which the guest ran before.
 */
public final class FirmwareState {
  /**
   * How long a file counts as recently changed. A file can change again within one tick of the
   * clock that stamps it.
   */
  private static final Duration SETTLED = Duration.ofSeconds(1);

  /** The most attempts to read files that change while they are read. */
  private static final int MOST_READS = 3;

  private FirmwareState() {}

  /** Whether a guest has UEFI variables or a TPM state in libvirt's own directories. */
  public static boolean isUsedBy(Domain domain) {
    return !FirmwareFile.withoutUser(domain).isEmpty();
  }

  /** The files or directories that hosts have in common if they share a guest's state. */
  static List<String> placesOf(Domain domain) {
    return FirmwareFile.withoutUser(domain).stream().map(it -> it.place().toString()).toList();
  }

  /** A value that changes whenever one of the files does, and once more when it has settled. */
  static List<Object> version(Domain domain) {
    Instant recently = Instant.now().minus(SETTLED);
    return entries(domain).stream()
        .<Object>map(
            entry ->
                List.of(entry, entry.filter(it -> it.modified().isAfter(recently)).isPresent()))
        .toList();
  }

  private static List<Optional<DirectoryEntry>> entries(Domain domain) {
    return FirmwareFile.withoutUser(domain).stream().map(FirmwareFile::describe).toList();
  }

  /**
   * Makes an archive of a guest's definitions and its present state.
   *
   * @param definitions the definitions, by the names of their entries in the archive
   * @throws IOException if a file cannot be copied; the message names the file as a noun phrase
   */
  static GuestArchive pack(Domain domain, Map<String, byte[]> definitions) throws IOException {
    for (int reads = 1; ; reads++) {
      // swtpm replaces its file as a whole, but QEMU changes the variables in place.
      List<Optional<DirectoryEntry>> before = entries(domain);
      GuestArchive archive = pack(FirmwareFile.of(domain), definitions);
      if (reads == MOST_READS || entries(domain).equals(before)) {
        return archive;
      }
    }
  }

  static GuestArchive pack(List<FirmwareFile> files, Map<String, byte[]> definitions)
      throws IOException {
    Map<String, InputStream> parts = new HashMap<>();
    definitions.forEach((part, xml) -> parts.put(part, new ByteArrayInputStream(xml)));
    try {
      for (FirmwareFile file : files) {
        try {
          parts.put(file.kind().part(), file.open());
        } catch (IOException e) {
          throw notCopied(List.of(file), e);
        }
      }
      try {
        return GuestArchive.of(parts);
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
    return new IOException(
        "%s that cannot be copied (%s: %s)"
            .formatted(
                files.stream().map(it -> it.kind().words()).collect(Collectors.joining(" or ")),
                files.stream().map(it -> it.file().toString()).collect(Collectors.joining(", ")),
                Reason.of(cause)),
        cause);
  }

  /**
   * The archive of a guest that has ended on this host, with the state that the guest has left. A
   * guest changes its TPM in the last moment of a shutdown.
   */
  public static GuestArchive afterEnd(GuestArchive last) {
    try {
      Map<String, byte[]> definitions = new HashMap<>();
      for (String part :
          List.of(
              GuestArchive.RUNNING,
              GuestArchive.DEFINED,
              GuestArchive.SNAPSHOTS,
              GuestArchive.LEFT_OUT)) {
        last.xml(part).ifPresent(xml -> definitions.put(part, xml));
      }
      Optional<Domain> domain = last.xml(GuestArchive.RUNNING).flatMap(GuestFiles::parse);
      return domain.isPresent() ? pack(domain.get(), definitions) : last;
    } catch (IOException e) {
      return last; // libvirt removes the TPM state of a transient guest at its end.
    }
  }

  /**
   * Gives a guest that is about to boot on this host the state that it ran with last. Files that
   * are at least as new as the archive stay as they are: those of the guest's last host, and those
   * on storage which that host shares with this one. The caller holds the guest's leases, or the
   * claim to restart it.
   *
   * @param domain the definition that is started
   * @param isHome whether the guest ran last on this host
   * @param leases the lease directory
   */
  public static List<ReplacedFile> restore(
      GuestStore.Kept kept, Domain domain, boolean isHome, Path leases, Instant now)
      throws IOException {
    Optional<Domain> last = kept.archive().xml(GuestArchive.RUNNING).flatMap(GuestFiles::parse);
    List<ReplacedFile> replaced = new ArrayList<>();
    for (FirmwareFile file : FirmwareFile.of(domain)) {
      if (last.filter(it -> file.fits(it, domain)).isEmpty() || !file.isIn(kept.archive())) {
        continue;
      }
      // A power cut can leave an empty file, because swtpm does not flush its state.
      boolean isCurrent =
          file.describe().filter(it -> it.size() > 0).isPresent()
              && (isHome
                  || new DiskIdentities(leases).isShared(kept.record(), file.place().toString()));
      if (!isCurrent) {
        file.restoreFrom(kept.archive(), now)
            .ifPresent(copy -> replaced.add(new ReplacedFile(file.file(), copy)));
      }
    }
    return replaced;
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
        .flatMap(
            directory ->
                LibvirtFiles.names(directory).stream()
                    .filter(other -> !other.equals(domain.name()))
                    .flatMap(other -> LibvirtFiles.read(directory, other).stream())
                    // a text search is much faster than parsing
                    .filter(xml -> xml.contains(plainPart))
                    .flatMap(xml -> Domain.parse(xml, directory).stream()))
        .filter(other -> GuestFiles.variables(other).equals(variables))
        .findFirst()
        .map(
            other ->
                "guest %s here has its UEFI variables in %s, too; give it a file of its own"
                    .formatted(other.name(), variables.get()));
  }
}

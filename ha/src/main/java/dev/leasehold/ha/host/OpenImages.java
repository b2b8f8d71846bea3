// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.host;

import dev.leasehold.cluster.config.ConfigFiles;
import dev.leasehold.ha.record.PathLinks;
import dev.leasehold.libvirt.GuestDisks;
import dev.leasehold.libvirt.QemuUid;
import dev.leasehold.libvirt.client.LibvirtException;
import dev.leasehold.libvirt.domain.Domain;
import dev.leasehold.libvirt.domain.DomainStatus;
import dev.leasehold.libvirt.domain.DomainXml;
import dev.leasehold.linux.FileCredentials;
import dev.leasehold.linux.ImageProbe;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Stream;

/**
 * The files that the QEMU of a guest has open at the beginning of a move. The guest's next QEMU
 * opens them by their paths, so it must not start if a path leads elsewhere by then, and libvirt
 * must not take the names of further files from headers ({@link BackingFiles}).
 *
 * <p>The methods block for as long as the storage does, and need a platform thread.
 */
public final class OpenImages {
  private final DomainStatus status;
  private final DomainXml running;
  private final FileCredentials user;
  private final List<PathLinks> links;
  private final Path leases;

  /** The inode numbers of the files that QEMU has open, by the paths that still lead to them. */
  private final Map<String, Long> inodes = new HashMap<>();

  /** Finds the files that the named guest of this host has open; fails if the guest has ended. */
  public static OpenImages of(String guest, List<PathLinks> recorded, Path leases)
      throws IOException {
    GuestFiles files = GuestFiles.of(guest).orElseThrow(OpenImages::ended);
    return new OpenImages(files.status(), recorded, leases);
  }

  /**
   * Examines a running guest.
   *
   * @param recorded the symbolic links in the guest's record; empty if it has none
   * @param leases the lease directory
   * @throws IOException if the guest has ended
   */
  public OpenImages(DomainStatus status, List<PathLinks> recorded, Path leases) throws IOException {
    this.status = status;
    this.running = parse(status.domainXml()).withoutAllocations();
    this.user = FileCredentials.ofProcess(status.pid()).orElseThrow(OpenImages::ended);
    this.links = recorded.stream().filter(it -> !it.links().isEmpty()).toList();
    this.leases = leases;
    for (String file : files()) {
      long inode = ImageProbe.access(file, user).inode();
      if (inode >= 0 && !ImageProbe.isOtherFile(file, inode, status.pid())) {
        inodes.put(file, inode);
      }
    }
  }

  /** A drain treats this as it treats libvirt's refusal to migrate such a guest. */
  private static IOException ended() {
    return LibvirtException.refused("its QEMU has just ended");
  }

  private List<String> files() {
    return Stream.concat(
            GuestDisks.images(status.domain()).stream(), status.domain().media().stream())
        .filter(GuestDisks::isFile)
        .toList();
  }

  private static DomainXml parse(String xml) throws IOException {
    return DomainXml.parse(xml.getBytes(StandardCharsets.UTF_8))
        .orElseThrow(() -> new IOException("its definition cannot be read"));
  }

  /** Whether the guest still has the disks that it had when it was examined. */
  public boolean hasSameDisks(DomainStatus now) {
    return status.domain().disks().equals(now.domain().disks());
  }

  /** Returns a definition of the guest with the backing files and data files that it runs with. */
  public String withChains(String xml) throws IOException {
    return parse(xml).withChainsOf(running, ConfigFiles.RUNNING_GUESTS).text();
  }

  /**
   * Says why a start by a result of {@link #withChains} would open other files than the guest has
   * had. The guest may have ended meanwhile.
   */
  public Optional<String> refusal(String xml) throws IOException {
    for (String file : files()) {
      long inode = ImageProbe.access(file, user).inode();
      boolean isMedium = status.domain().media().contains(file);
      // libvirt refuses a medium that is missing, or the next host ejects it.
      if (Long.valueOf(inode).equals(inodes.get(file)) || (isMedium && inode < 0)) {
        continue;
      }
      if (isMedium) {
        return Optional.of("its CD %s was replaced; eject it".formatted(file));
      }
      return Optional.of(
          inode < 0 && inode != ImageProbe.MISSING
              ? "its image %s cannot be checked; check the storage".formatted(file)
              : "its image %s was removed or replaced; see \"leasehold status\"".formatted(file));
    }
    DomainXml next = parse(xml);
    Domain domain = next.interpret(ConfigFiles.RUNNING_GUESTS).orElse(status.domain());
    SymbolicLinks finder = new SymbolicLinks(leases);
    // A link to a file that QEMU has open is right, even if no record has it.
    List<PathLinks> found =
        finder.of(domain, List.of()).stream()
            .filter(it -> !inodes.containsKey(it.path()) || ImageProbe.isSpecial(it.path()))
            .toList();
    return finder
        .refusal(found, links, QemuUid.ofThisHost())
        .or(() -> new BackingFiles(finder).hiddenDataFile(next));
  }
}

// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.host;

import dev.leasehold.cluster.config.ConfigFiles;
import dev.leasehold.cluster.config.LeaseholdConfig;
import dev.leasehold.ha.record.Definition;
import dev.leasehold.ha.record.DiskIdentity;
import dev.leasehold.ha.record.GuestArchive;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.GuestRecord.Traits;
import dev.leasehold.ha.record.GuestStore.RecordWithArchive;
import dev.leasehold.libvirt.GuestDisks;
import dev.leasehold.libvirt.QemuUid;
import dev.leasehold.libvirt.domain.Domain;
import dev.leasehold.libvirt.domain.DomainXml;
import dev.leasehold.libvirt.domain.DomainXml.Chain;
import dev.leasehold.libvirt.domain.DomainXml.Image;
import dev.leasehold.libvirt.domain.TrustedDefinitions;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Iterator;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;

/**
 * Makes the record of a guest that is shut off follow its definition and its snapshots on this
 * host. The guest's disks are touched only after an edit, so a disk that hangs does not delay the
 * record of a stop.
 *
 * @param snapshots libvirt's directory with the snapshots of the guest
 */
record StoppedDefinition(LeaseholdConfig config, Path snapshots) {
  private static final String UNRECORDED_FIRMWARE =
      "UEFI variables or a TPM state that are recorded only when it runs";

  /** See {@link dev.leasehold.ha.ports.LocalDefinitions#withDefinition}. */
  Optional<RecordWithArchive> putInto(RecordWithArchive kept, Definition.Local local)
      throws IOException {
    GuestRecord record = kept.record();
    byte[] xml = local.xml().getBytes(StandardCharsets.UTF_8);
    Optional<Domain> domain = GuestFiles.parse(xml).filter(it -> counts(it, local, record));
    if (domain.isEmpty()) {
      return Optional.empty();
    }
    Optional<byte[]> keptXml = kept.archive().xml(GuestArchive.DEFINED);
    if (keptXml.filter(it -> Arrays.equals(it, xml)).isPresent()) {
      return Optional.of(new RecordWithArchive(record, withSnapshots(kept.archive())));
    }
    boolean hasSameDisks =
        record.hasRun()
            && keptXml
                .flatMap(GuestFiles::parse)
                .map(GuestDisks::exclusive)
                .equals(domain.map(GuestDisks::exclusive));
    GuestRecord edited = record;
    if (!hasSameDisks) {
      List<String> unlisted = unlistedBackingFiles(domain.get(), xml, kept.archive());
      edited = record.withDisksOf(domain.get(), config.localDisks()::declares, unlisted);
    }
    List<DiskIdentity> found = identities().ofStopped(domain.get(), record.guest().identities());
    long memory = GuestFiles.memoryOf(domain.get());
    Traits guest = edited.guest().examined(memory, found, hostBinding(record, domain.get()));
    return Optional.of(
        new RecordWithArchive(
            edited.with(guest), withSnapshots(kept.archive().withDefinition(xml))));
  }

  /**
   * Returns the backing files of a definition's disks that only their headers name, as after a
   * snapshot. They must stay in the record, or another guest could write to them.
   */
  private static List<String> unlistedBackingFiles(Domain defined, byte[] xml, GuestArchive archive)
      throws IOException {
    List<String> disks = GuestDisks.exclusive(defined);
    List<Chain> ran =
        archive.xml(GuestArchive.RUNNING).map(StoppedDefinition::chainsIn).orElse(List.of());
    Set<String> below = new LinkedHashSet<>();
    for (Chain disk : chainsIn(xml)) {
      if (!disk.images().isEmpty() && disks.contains(disk.names().getFirst())) {
        for (Chain earlier : ran.stream().filter(disk::succeeds).toList()) {
          below.addAll(filesBelow(disk.names().getLast(), earlier));
        }
      }
    }
    below.removeAll(disks);
    below.removeAll(GuestDisks.belowExclusive(defined));
    return List.copyOf(below);
  }

  /**
   * Follows the headers from an image down to the chain that its disk had in the last run. Headers
   * may be forged, so they count only if they lead to that chain, and add only overlays beside the
   * image.
   *
   * @return no file if the headers do not lead to that chain
   */
  private static List<String> filesBelow(String top, Chain earlier) {
    List<String> files = new ArrayList<>();
    Iterator<String> images = BackingFiles.chainByHeaders(top).iterator();
    while (images.hasNext()) {
      String image = images.next();
      int index = earlier.names().indexOf(image);
      if (index >= 0) {
        for (Image known : earlier.images().subList(index, earlier.images().size())) {
          files.add(known.name());
          known.dataFile().ifPresent(it -> files.add(it.name()));
        }
        return List.copyOf(files);
      }
      if (Objects.equals(
          SymbolicLinks.pathOf(image).getParent(), SymbolicLinks.pathOf(top).getParent())) {
        files.add(image);
      }
    }
    return List.of();
  }

  private static List<Chain> chainsIn(byte[] xml) {
    return DomainXml.parse(xml).map(it -> it.chains(ConfigFiles.RUNNING_GUESTS)).orElse(List.of());
  }

  private boolean counts(Domain domain, Definition.Local local, GuestRecord record) {
    if (record.hasRun()) {
      return new DiskSuccession(record)
          .refusal(local.name(), domain, Optional.of(local.written()))
          .isEmpty();
    }
    // Without the identity of a disk, another host could not tell whether it has the same one.
    return !local.disks().isEmpty()
        && !GuestDisks.isLocal(domain, config.localDisks())
        && domain.unresolvedVolumes().isEmpty()
        && DiskIdentities.dataOf(domain).stream().allMatch(it -> identities().find(it).isPresent());
  }

  private Path leases() {
    return Path.of(config.diskLeaseDir());
  }

  private DiskIdentities identities() {
    return new DiskIdentities(leases());
  }

  /**
   * Names what binds a guest to this host. What has bound its last run stays, because that may be
   * firmware state which could not be copied. A guest without a recorded run may have run before HA
   * was set up, and would get empty firmware state on another host.
   */
  private String hostBinding(GuestRecord record, Domain domain) throws IOException {
    if (record.hasRun()) {
      String earlier = record.guest().hostBinding();
      return earlier.isEmpty() ? GuestFiles.hostBinding(domain, config) : earlier;
    }
    boolean hasLocalFirmware =
        new FirmwareState(domain, Optional.empty(), leases(), _ -> {})
            .copies().stream().anyMatch(it -> it.written().isPresent() && !it.isShared());
    return hasLocalFirmware ? UNRECORDED_FIRMWARE : GuestFiles.hostBinding(domain, config);
  }

  /** Returns an archive with libvirt's list of snapshots, unless its own list is parked. */
  private GuestArchive withSnapshots(GuestArchive archive) throws IOException {
    if (archive.parking().isPresent()) {
      return archive;
    }
    Optional<byte[]> defined = archive.xml(GuestArchive.DEFINED);
    Optional<byte[]> ran = archive.xml(GuestArchive.RUNNING);
    boolean areForgeable = QemuUid.ofThisHost().isPresent();
    RecordedSnapshots listed =
        RecordedSnapshots.of(
            snapshots,
            it ->
                areForgeable
                    ? new TrustedDefinitions(
                            defined.flatMap(DomainXml::parse), ran.flatMap(DomainXml::parse))
                        .vet(it)
                    : it);
    return archive.withSnapshots(
        listed.kept(), listed.leftOut().stream().map(GuestFiles::oneLine).toList());
  }
}

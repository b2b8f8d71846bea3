// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.host;

import dev.leasehold.cluster.config.ConfigFiles;
import dev.leasehold.ha.host.MediaProbe.Fault;
import dev.leasehold.ha.record.DiskIdentity;
import dev.leasehold.ha.record.GuestArchive;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.GuestStore;
import dev.leasehold.libvirt.domain.Domain;
import dev.leasehold.libvirt.domain.DomainXml;
import dev.leasehold.libvirt.domain.DomainXml.Medium;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;

/**
 * How this host would start a lost guest. Making a plan changes nothing, so the failover check and
 * the real start use the same plan. It blocks for as long as the storage of the guest's disks does.
 *
 * <p>The guest starts with the hardware that it ran with, less what belonged only to its last run
 * or its last host. A CD that this host cannot read is left out of this run, and a CD that was left
 * out of the last run is put back. The persistent definition is never changed.
 *
 * @param run the definition for {@code virsh create}
 * @param domain what that definition says on this host
 * @param persistent the text for {@code virsh define}; empty for a transient guest
 * @param ejects whether the guest does not get one of its CDs
 * @param refusal why the guest's data rule out a start on this host; empty if they do not
 */
public record RestartDefinitions(
    AdaptedDefinition run,
    Domain domain,
    Optional<String> persistent,
    boolean ejects,
    Optional<String> refusal) {

  /**
   * The directories of guests beside which pools are looked up. Both are needed, because a defined
   * pool may not be active yet, and an active pool need not be defined.
   */
  static final List<Path> POOLS_BESIDE =
      List.of(ConfigFiles.RUNNING_GUESTS, GuestFiles.DEFINITIONS);

  /**
   * Plans the start of a guest on this host.
   *
   * @param isSameHost whether the guest ran on this host
   * @param leases the lease directory
   * @param edited this host's definition of the guest, if it is newer than the definition in the
   *     record. The CDs that an administrator has ejected from it stay out
   * @throws IOException if the archive is damaged
   */
  static RestartDefinitions of(
      GuestStore.RecordWithArchive kept,
      boolean isSameHost,
      Path leases,
      Optional<DomainXml> edited,
      MediaProbe probe)
      throws IOException {
    Optional<String> persistent = persistentIn(kept.archive());
    Optional<DomainXml> defined =
        persistent.flatMap(it -> DomainXml.parse(it.getBytes(StandardCharsets.UTF_8)));
    AdaptedDefinition last = asItRan(kept.archive(), defined);
    AdaptedDefinition run =
        defined.isPresent() ? withLeftOutMedia(last, defined.get(), kept.record()) : last;
    List<Medium> media = run.xml().media(POOLS_BESIDE);
    for (Medium medium : media) {
      if (edited.filter(it -> it.hasEmpty(medium.drive())).isPresent()
          && defined.filter(it -> !it.hasEmpty(medium.drive())).isPresent()) {
        run = run.ejectedByHand(medium);
      }
    }

    DiskIdentities here = new DiskIdentities(leases);
    Domain ran = interpret(run.xml());
    List<DiskIdentity> had =
        isSameHost ? withoutMediaOfLastRun(kept) : kept.record().guest().identities();
    run = run.withoutFaultyMedia(it -> here.faultOfMedium(it.name(), ran, had, probe));

    boolean ejects = !run.xml().media(POOLS_BESIDE).equals(media);
    Domain domain = ejects ? interpret(run.xml()) : ran;
    Optional<String> refusal =
        refusal(kept.record(), domain, isSameHost, leases, here).or(run::bootRefusal);
    return new RestartDefinitions(run, domain, persistent, ejects, refusal);
  }

  /**
   * Returns the identities that a start on the guest's last host compares. If a medium that the
   * guest has had on that very host differs now, a person has made it anew. A medium that was left
   * out there may still be that of another guest.
   */
  static List<DiskIdentity> withoutMediaOfLastRun(GuestStore.RecordWithArchive kept)
      throws IOException {
    List<String> had =
        running(kept.archive()).media(POOLS_BESIDE).stream().map(Medium::name).toList();
    return kept.record().guest().identities().stream()
        .filter(it -> !had.contains(it.path()))
        .toList();
  }

  /**
   * Puts the media back that were left out of the guest's last run. A medium whose links the record
   * does not know stays out, because its links could forbid the whole start.
   */
  private static AdaptedDefinition withLeftOutMedia(
      AdaptedDefinition last, DomainXml defined, GuestRecord record) {
    DomainXml known = defined;
    for (Medium medium : defined.media(POOLS_BESIDE)) {
      if (record.guest().paths().stream().noneMatch(it -> it.path().equals(medium.name()))) {
        known = known.ejecting(medium.drive());
      }
    }
    return new AdaptedDefinition(
        last.xml().withLeftOutMediaOf(known), last.leftOut(), last.bootRefusal());
  }

  /**
   * Plans only the checks for a guest of this host that starts by its persistent definition. The
   * CDs of its last run do not matter to such a start, so they are not touched.
   */
  static RestartDefinitions withoutMedia(GuestStore.RecordWithArchive kept, Path leases)
      throws IOException {
    DomainXml xml = asItRan(kept.archive(), Optional.empty()).xml();
    for (Medium medium : xml.media(POOLS_BESIDE)) {
      xml = xml.ejecting(medium.drive());
    }
    Domain domain = interpret(xml);
    Optional<String> refusal =
        refusal(kept.record(), domain, true, leases, new DiskIdentities(leases));
    return new RestartDefinitions(
        new AdaptedDefinition(xml), domain, Optional.empty(), false, refusal);
  }

  private static AdaptedDefinition asItRan(GuestArchive archive, Optional<DomainXml> defined)
      throws IOException {
    DomainXml ran = running(archive).withoutAllocations().withoutImpliedParts();
    DomainXml xml = defined.map(ran::withCpuModelOf).orElse(ran);
    byte[] untrusted = archive.xml(GuestArchive.LEFT_OUT).orElse(new byte[0]);
    AdaptedDefinition run =
        new AdaptedDefinition(
            xml, new String(untrusted, StandardCharsets.UTF_8).lines().toList(), Optional.empty());
    String clause = "the settings for the first boot of its installation were left out";
    return defined
        .filter(xml::isFirstBootOf)
        .map(it -> run.changedTo(xml.bootingLike(it), clause))
        .orElse(run);
  }

  private static Optional<String> refusal(
      GuestRecord record, Domain domain, boolean isSameHost, Path leases, DiskIdentities here)
      throws IOException {
    return new SymbolicLinks(leases)
        .refusal(domain, record.guest().paths())
        .or(() -> here.refusal(record, domain, isSameHost))
        .or(() -> isSameHost ? Optional.empty() : FirmwareState.conflict(domain));
  }

  /** The text for {@code virsh create}. */
  String xml() {
    return run.xml().text();
  }

  /**
   * Returns the persistent definition in an archive, in a form that an older libvirt accepts too.
   */
  public static Optional<String> persistentIn(GuestArchive archive) throws IOException {
    return archive
        .xml(GuestArchive.DEFINED)
        .map(it -> DomainXml.withoutImpliedParts(new String(it, StandardCharsets.UTF_8)));
  }

  /** Parses the result of {@link #persistentIn}. */
  static Optional<Domain> persistentDomainIn(GuestArchive archive) throws IOException {
    return persistentIn(archive).flatMap(it -> Domain.parse(it, GuestFiles.DEFINITIONS));
  }

  /**
   * Returns a warning for each CD of a stopped guest whose path leads to another medium on this
   * host, such as the cloud-init data of another guest.
   */
  static List<String> otherMedia(GuestStore.RecordWithArchive kept, Path leases, MediaProbe probe)
      throws IOException {
    DomainXml xml =
        kept.archive()
            .xml(GuestArchive.DEFINED)
            .flatMap(DomainXml::parse)
            .orElseThrow(RestartDefinitions::damaged);
    Domain domain = interpret(xml);
    DiskIdentities here = new DiskIdentities(leases);
    List<DiskIdentity> had = kept.record().guest().identities();
    return xml.media(POOLS_BESIDE).stream()
        .filter(it ->
            here.faultOfMedium(it.name(), domain, had, probe)
                .equals(Optional.of(Fault.OTHER_MEDIUM)))
        .map(it ->
            "%s in drive %s is another medium on this host than on host %s; if it is not meant for this guest, replace that file or eject it"
                .formatted(it.name(), it.drive(), kept.record().run().host()))
        .toList();
  }

  private static DomainXml running(GuestArchive archive) throws IOException {
    return archive
        .xml(GuestArchive.RUNNING)
        .flatMap(DomainXml::parse)
        .orElseThrow(RestartDefinitions::damaged);
  }

  /** Says what a definition means on this host. */
  static Domain interpret(DomainXml xml) throws IOException {
    return POOLS_BESIDE.stream()
        .flatMap(guests -> xml.interpret(guests).stream())
        .min(Comparator.comparingInt(domain -> domain.unresolvedVolumes().size()))
        .orElseThrow(RestartDefinitions::damaged);
  }

  private static IOException damaged() {
    return new IOException(GuestArchive.DAMAGED);
  }
}

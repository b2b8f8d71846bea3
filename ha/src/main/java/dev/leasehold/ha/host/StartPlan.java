// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.host;

import dev.leasehold.cluster.config.ConfigFiles;
import dev.leasehold.ha.record.GuestArchive;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.GuestStore;
import dev.leasehold.libvirt.domain.Domain;
import dev.leasehold.libvirt.domain.DomainXml;
import dev.leasehold.libvirt.domain.DomainXml.Medium;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;

/**
 * How this host would start a lost guest. Making a plan changes nothing, so the failover check and
 * the real start use the same plan. It blocks for as long as the guest's storage does.
 *
 * <p>The guest starts with the hardware that it ran with, less what belonged only to its last run
 * or its last host. A CD that this host lacks is ejected.
 *
 * @param xml the text for {@code virsh create}
 * @param domain what that text says on this host
 * @param persistent the text for {@code virsh define}; empty for a transient guest
 * @param leftOut what the guest had and does not get, each as a clause for people
 * @param ejects whether the guest does not get one of its CDs
 * @param refusal why the guest's data rule out a start on this host; empty if they do not
 */
public record StartPlan(
    String xml,
    Domain domain,
    Optional<String> persistent,
    List<String> leftOut,
    boolean ejects,
    Optional<String> refusal) {

  /**
   * The directories of guests beside which pools are looked up. Both are needed, because a defined
   * pool may not be active yet, and an active pool need not be defined.
   */
  private static final List<Path> POOLS_BESIDE =
      List.of(ConfigFiles.RUNNING_GUESTS, GuestFiles.DEFINITIONS);

  /**
   * Plans the start of a guest on this host.
   *
   * @param isSameHost whether the guest ran on this host
   * @param leases the lease directory
   * @throws IOException if the archive is damaged
   */
  public static StartPlan of(GuestStore.RecordWithArchive kept, boolean isSameHost, Path leases)
      throws IOException {
    return of(kept, isSameHost, leases, Optional.empty());
  }

  /**
   * Like {@link #of(GuestStore.RecordWithArchive, boolean, Path)}, but leaves out the CDs that an
   * administrator has ejected.
   *
   * @param edited this host's definition of the guest, if it is newer than the definition in the
   *     record
   */
  public static StartPlan of(
      GuestStore.RecordWithArchive kept,
      boolean isSameHost,
      Path leases,
      Optional<DomainXml> edited)
      throws IOException {
    GuestRecord record = kept.record();
    DiskIdentities here = new DiskIdentities(leases);
    Optional<String> persistent = persistentIn(kept.archive());
    Optional<DomainXml> defined =
        persistent.flatMap(it -> DomainXml.parse(it.getBytes(StandardCharsets.UTF_8)));
    byte[] untrusted = kept.archive().xml(GuestArchive.LEFT_OUT).orElse(new byte[0]);
    List<String> leftOut =
        new ArrayList<>(new String(untrusted, StandardCharsets.UTF_8).lines().toList());

    DomainXml xml = running(kept.archive()).withoutAllocations().withoutImpliedParts();
    if (defined.isPresent()) {
      xml = xml.withCpuModelOf(defined.get());
      if (xml.isFirstBootOf(defined.get())) {
        xml = xml.bootingLike(defined.get());
        leftOut.add("the settings for the first boot of its installation were left out");
      }
    }
    boolean ejects = false;
    for (Medium medium : xml.media(POOLS_BESIDE)) {
      boolean isEjectedByHand =
          edited.filter(it -> it.hasEmpty(medium.drive())).isPresent()
              && defined.filter(it -> !it.hasEmpty(medium.drive())).isPresent();
      Optional<String> fault =
          here.faultOfMedium(record, medium.name(), isSameHost)
              .or(() -> Optional.of("was ejected by hand").filter(_ -> isEjectedByHand));
      if (fault.isPresent()) {
        xml = xml.ejecting(medium.drive());
        ejects = true;
        leftOut.add(
            "drive %s is empty, because %s %s on this host"
                .formatted(medium.drive(), medium.name(), fault.get()));
      }
    }

    // The next "virsh start" would fail with a medium that is missing.
    for (Medium medium : defined.map(it -> it.media(POOLS_BESIDE)).orElse(List.of())) {
      if (here.faultOfMedium(record, medium.name(), isSameHost).isPresent()) {
        defined = defined.map(it -> it.ejecting(medium.drive()));
        persistent = defined.map(DomainXml::text);
      }
    }

    Domain domain = interpret(xml.text());
    Optional<String> refusal =
        new SymbolicLinks(leases)
            .refusal(domain, record.guest().paths())
            .or(() -> here.refusal(record, domain, isSameHost))
            .or(() -> isSameHost ? Optional.empty() : FirmwareState.conflict(domain));
    return new StartPlan(xml.text(), domain, persistent, List.copyOf(leftOut), ejects, refusal);
  }

  /**
   * Returns the persistent definition in an archive, in a form that an older libvirt accepts too.
   */
  public static Optional<String> persistentIn(GuestArchive archive) throws IOException {
    return archive
        .xml(GuestArchive.DEFINED)
        .map(it -> DomainXml.withoutImpliedParts(new String(it, StandardCharsets.UTF_8)));
  }

  private static DomainXml running(GuestArchive archive) throws IOException {
    return archive
        .xml(GuestArchive.RUNNING)
        .flatMap(DomainXml::parse)
        .orElseThrow(StartPlan::damaged);
  }

  private static Domain interpret(String xml) throws IOException {
    return POOLS_BESIDE.stream()
        .flatMap(guests -> Domain.parse(xml, guests).stream())
        .min(Comparator.comparingInt(domain -> domain.unresolvedVolumes().size()))
        .orElseThrow(StartPlan::damaged);
  }

  private static IOException damaged() {
    return new IOException(GuestArchive.DAMAGED);
  }
}

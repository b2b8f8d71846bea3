// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.guests.failover;

import dev.leasehold.cluster.config.ConfigFiles;
import dev.leasehold.cluster.naming.Sharing;
import dev.leasehold.guests.domain.Domain;
import dev.leasehold.guests.domain.DomainDisk;
import dev.leasehold.guests.domain.DomainXml;
import dev.leasehold.guests.domain.ImageRights;
import dev.leasehold.guests.domain.TrustedDefinitions;
import dev.leasehold.guests.domain.TrustedDefinitions.Vetted;
import java.io.IOException;
import java.nio.file.Path;
import java.util.HashSet;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;

/**
 * Decides which backing files a guest gets when Leasehold starts it by its persistent definition.
 * That definition seldom names them. libvirt then reads their names from the headers of the images,
 * and gives the files to QEMU's user. So whoever can write an image could get any file of root's.
 *
 * <p>The methods block for as long as the storage of the images does.
 */
public final class BackingFiles {
  /** This directory shows who QEMU's user is, even if libvirt has not run since the last boot. */
  private static final Path QEMU_HOME = Path.of("/var/lib/libvirt/qemu");

  private BackingFiles() {}

  /**
   * Returns the definition for a guest that an outage has stopped. It has the backing files that
   * the guest has just run with, so libvirt reads no header.
   *
   * @param ran the disks in the guest's last status file; empty if they are not known
   */
  public static Vetted asInLastRun(DomainXml persistent, Optional<DomainXml> ran)
      throws IOException {
    return asInLastRun(persistent, ran, QemuUser.owning(QEMU_HOME));
  }

  static Vetted asInLastRun(
      DomainXml persistent, Optional<DomainXml> ran, Optional<QemuUser> user) {
    Path guests = ConfigFiles.RUNNING_GUESTS;
    ImageRights rights = user.map(QemuUser::rights).orElse((_, _) -> ImageRights.Right.OWNERSHIP);
    return new TrustedDefinitions(List.of(persistent), guests)
        .vet(ran.map(it -> persistent.withChainsOf(it, guests)).orElse(persistent), rights);
  }

  /**
   * Says why a start at boot must not continue, if a header names a file of this host that the
   * guest has never had. Such a start is checked, and gets no chain prescribed, because an
   * administrator may have rebased an image while the guest was shut off. The writer of a header
   * gains nothing by a file on shared storage, or by one beside the image.
   *
   * @param starting the definition that libvirt is starting, with the chains that it has found
   */
  public static Optional<String> refusal(
      Domain starting, Optional<Domain> persistent, Optional<GuestRecord> last) {
    Set<String> known = new HashSet<>();
    persistent.ifPresent(it -> it.disks().forEach(disk -> known.addAll(disk.below())));
    last.map(GuestRecord::guest)
        .ifPresent(
            guest -> {
              known.addAll(guest.former());
              guest.paths().forEach(it -> known.add(it.path()));
            });
    return starting.disks().stream()
        .flatMap(
            disk ->
                disk.below().stream()
                    .filter(image -> !known.contains(image) && !isWithinReach(image, disk))
                    .map(
                        image ->
                            ("the image %s now depends on %s, which guest %s has not had before; if"
                                    + " that is right, start the guest by hand, else find out who"
                                    + " has changed the image")
                                .formatted(disk.path(), image, starting.name())))
        .findFirst();
  }

  private static boolean isWithinReach(String image, DomainDisk disk) {
    Path directory = QemuUser.withoutLinks(image).getParent();
    boolean isBesideDisk =
        Objects.equals(directory, QemuUser.withoutLinks(disk.path()).getParent())
            && !QemuUser.withoutLinks(image).startsWith("/dev");
    return (isBesideDisk || Sharing.ofFile(image) == Sharing.SHARED)
        && !QemuUser.leadsThroughProc(image);
  }
}

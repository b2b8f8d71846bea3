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
import dev.leasehold.linux.OpenDirectory;
import dev.leasehold.linux.Target;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.Channels;
import java.nio.channels.FileChannel;
import java.nio.file.Path;
import java.util.HashSet;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Stream;

/**
 * Decides which backing files a guest gets when Leasehold starts it by its persistent definition.
 * That definition seldom names them. libvirt then reads their names from the headers of the images,
 * and gives the files to QEMU's user. So whoever can write an image could get any file of root's.
 *
 * <p>The methods block for as long as the storage of the images does.
 */
public final class BackingFiles {
  /** The offset of the version in a qcow2 header, by QEMU's specification of that format. */
  private static final int VERSION = 4;

  /** The offset of the incompatible features, which a header has from version 3 on. */
  private static final int FEATURES = 72;

  private static final long HAS_DATA_FILE = 1 << 2;

  private BackingFiles() {}

  /**
   * Returns the definition for a guest that an outage has stopped. It has the backing files that
   * the guest has just run with, so libvirt reads no header.
   *
   * @param ran the disks in the guest's last status file; empty if they are not known
   */
  public static Vetted asInLastRun(DomainXml persistent, Optional<DomainXml> ran)
      throws IOException {
    return asInLastRun(persistent, ran, QemuUser.ofThisHost());
  }

  static Vetted asInLastRun(
      DomainXml persistent, Optional<DomainXml> ran, Optional<QemuUser> user) {
    Path guests = ConfigFiles.RUNNING_GUESTS;
    ImageRights rights = user.map(QemuUser::rights).orElse(_ -> ImageRights.Right.OWNERSHIP);
    Vetted vetted =
        new TrustedDefinitions(Optional.of(persistent), Optional.empty(), guests)
            .vet(ran.map(it -> persistent.withChainsOf(it, guests)).orElse(persistent), rights);
    return new Vetted(
        vetted.xml(), vetted.leftOut(), vetted.unfit().or(() -> hiddenDataFile(vetted.xml())));
  }

  /**
   * Says why a start at boot must not continue, if a header names a file of this host that the
   * guest has never had. Such a start is checked, and gets no chain prescribed, because an
   * administrator may have rebased an image while the guest was shut off. The writer of a header
   * gains nothing by a file on shared storage, or by one beside the image.
   *
   * @param starting the definition that libvirt is starting, with the chains that it has found
   * @param trusted the persistent definition and the definition in the guest's record, if there are
   *     any
   */
  public static Optional<String> refusal(DomainXml starting, List<DomainXml> trusted) {
    Set<String> known = new HashSet<>(starting.imagesWithoutRelabel(ConfigFiles.RUNNING_GUESTS));
    for (DomainXml definition : trusted) {
      Set<String> neverGiven = definition.imagesWithoutRelabel(ConfigFiles.RUNNING_GUESTS);
      disksOf(definition)
          .flatMap(disk -> Stream.concat(Stream.of(disk.path()), disk.below().stream()))
          .filter(image -> !neverGiven.contains(image))
          .forEach(known::add);
    }
    Set<String> indirect = starting.indirectBackingImages(ConfigFiles.RUNNING_GUESTS);
    trusted.forEach(it -> indirect.removeAll(it.indirectBackingImages(ConfigFiles.RUNNING_GUESTS)));
    Stream<String> ofHost =
        disksOf(starting)
            .flatMap(
                disk ->
                    disk.below().stream()
                        .filter(it -> !known.contains(it) && !isWithinReach(it, disk)));
    return Stream.concat(ofHost, indirect.stream())
        .findFirst()
        .map(
            "an image of the guest now depends on %s, which the guest has not had before"
                ::formatted)
        .or(() -> hiddenDataFile(starting))
        .map(
            why ->
                why
                    + "; if that is right, start the guest by hand, else find out who has changed"
                    + " the image");
  }

  /**
   * Names an image whose header has an external data file that the definition lacks. QEMU itself
   * opens that file, which may be the disk or the UEFI variables of another guest.
   */
  private static Optional<String> hiddenDataFile(DomainXml definition) {
    return definition.qcow2WithoutDataFile(ConfigFiles.RUNNING_GUESTS).stream()
        .filter(BackingFiles::hasDataFile)
        .findFirst()
        .map("the image %s keeps its data in another file, which no definition names"::formatted);
  }

  private static boolean hasDataFile(String image) {
    try (FileChannel file = open(QemuUser.withoutLinks(image))) {
      ByteBuffer header =
          ByteBuffer.wrap(Channels.newInputStream(file).readNBytes(FEATURES + Long.BYTES));
      return header.limit() == FEATURES + Long.BYTES
          && header.getInt(VERSION) >= 3
          && (header.getLong(FEATURES) & HAS_DATA_FILE) != 0;
    } catch (IOException e) {
      return false; // The image is missing, or only the guest's own user may read it.
    }
  }

  private static FileChannel open(Path image) throws IOException {
    if (image.startsWith("/dev") && Target.of(image) instanceof Target.Block) {
      return FileChannel.open(image);
    }
    try (OpenDirectory directory = OpenDirectory.open(image.resolveSibling("."))) {
      String name = String.valueOf(image.getFileName());
      // A file server that squashes root lets only QEMU's user read the image.
      Optional<QemuUser> user = QemuUser.ofThisHost();
      return user.isPresent() ? directory.readAlsoAs(name, user.get().uid()) : directory.read(name);
    }
  }

  private static Stream<DomainDisk> disksOf(DomainXml definition) {
    return Domain.parse(definition.text(), ConfigFiles.RUNNING_GUESTS).stream()
        .flatMap(it -> it.disks().stream());
  }

  /**
   * Whether a backing file lies beside its disk or on shared storage, judged by the text of the
   * paths. libvirt drops control characters from a path when it writes a status file, so with ".."
   * the path that Leasehold sees may lead elsewhere than libvirt's.
   */
  private static boolean isWithinReach(String image, DomainDisk disk) {
    Path path = QemuUser.pathOf(image);
    boolean isBesideDisk =
        Objects.equals(path.getParent(), QemuUser.pathOf(disk.path()).getParent())
            && !path.startsWith("/dev");
    return isBesideDisk || isShared(image);
  }

  /** Whether a path leads to a file on shared storage, without a link and without "..". */
  static boolean isShared(String file) {
    Path path = QemuUser.pathOf(file);
    return Sharing.ofFile(file) == Sharing.SHARED && QemuUser.withoutLinks(file).equals(path);
  }
}

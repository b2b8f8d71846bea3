// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.host;

import dev.leasehold.cluster.config.ConfigFiles;
import dev.leasehold.cluster.naming.LocalDisks;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.libvirt.GuestDisks;
import dev.leasehold.libvirt.ImageHeader;
import dev.leasehold.libvirt.domain.Domain;
import dev.leasehold.libvirt.domain.DomainStatus;
import dev.leasehold.libvirt.domain.DomainXml;
import dev.leasehold.libvirt.domain.DomainXml.Chain;
import dev.leasehold.libvirt.domain.DomainXml.Image;
import dev.leasehold.libvirt.domain.TrustedDefinitions.Vetted;
import dev.leasehold.storage.Reason;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.function.Predicate;
import java.util.stream.Stream;

/**
 * Decides which backing files and data files a guest may get. A definition seldom names them.
 * libvirt then reads their names from the headers of the images, and gives the files to QEMU's
 * user. So whoever can write an image on shared storage could get any file of root's.
 *
 * <p>The methods block for as long as the storage of the images does.
 */
public final class BackingFiles {
  private final SymbolicLinks links;

  BackingFiles(SymbolicLinks links) {
    this.links = links;
  }

  /** Notes what {@link #asInLastRun} needs to know of a running guest, as XML. Does no I/O. */
  public static Optional<String> lastRun(DomainStatus status) {
    return DomainXml.parse(status.domainXml().getBytes(StandardCharsets.UTF_8))
        .map(it -> it.disksOnly().text().strip());
  }

  /**
   * Returns the definition for a guest that an outage has stopped. It has the backing files that
   * the guest has just run with, so libvirt reads no header.
   *
   * @param ran the result of {@link #lastRun}; empty if the guest's last run is not known
   */
  Vetted asInLastRun(DomainXml persistent, Optional<DomainXml> ran) {
    Path guests = ConfigFiles.RUNNING_GUESTS;
    DomainXml wanted = ran.map(it -> persistent.withChainsOf(it, guests)).orElse(persistent);
    return new Vetted(wanted, wanted.openChain(guests).or(() -> hiddenDataFile(wanted)));
  }

  /**
   * Whether a path names a regular file that lies beside an image or on its storage, and that is no
   * link.
   */
  private boolean isPlainNeighbour(String file, String image) {
    Path path = SymbolicLinks.pathOf(file);
    return path.isAbsolute()
        && isWithinReach(file, image)
        && isWithinReach(
            SymbolicLinks.withoutLinks(file).toString(),
            SymbolicLinks.withoutLinks(image).toString())
        && Files.isRegularFile(path, LinkOption.NOFOLLOW_LINKS);
  }

  /**
   * Says why a new process must not open its images, if a header that somebody else can write names
   * a file of this host. Such a header may name any file that its writer has anyway, because an
   * administrator may have rebased an image while the guest was shut off.
   *
   * @param starting the definition that libvirt is starting, with the chains that it has found
   * @param defined the guest's persistent definition
   * @param earlierRuns the definitions that it has run with. Each of their disks vouches only for
   *     its own successor, so that a disk which was detached does not come back below another one
   * @param records the records of all guests
   * @param isDoubted says of an image whether its header may be forged
   */
  Optional<String> refusal(
      DomainXml starting,
      Optional<DomainXml> defined,
      List<DomainXml> earlierRuns,
      List<GuestRecord> records,
      Predicate<String> isDoubted) {
    for (Chain chain : starting.chains(ConfigFiles.RUNNING_GUESTS)) {
      List<Image> trusted =
          Stream.concat(
                  chainsOf(defined.stream()),
                  chainsOf(earlierRuns.stream()).filter(chain::succeeds))
              .flatMap(it -> it.images().stream())
              .toList();
      Optional<String> refusal = refusal(chain.images(), new Known(trusted, records), isDoubted);
      if (refusal.isPresent()) {
        return refusal;
      }
    }
    return Optional.empty();
  }

  /**
   * Returns the images that libvirt is about to open for a new disk of a running guest, or for the
   * target of a snapshot or a block job. libvirt has not listed them yet, so the headers are read.
   *
   * @param isOverlay whether a snapshot puts the image on top of a disk that QEMU has open, whose
   *     headers are not read again
   * @return no image if the persistent definition calls the disk raw, so that it has no header
   */
  static List<Image> chainOfNewImage(
      String image, boolean isOverlay, DomainXml running, Optional<DomainXml> defined)
      throws IOException {
    if (topsOf(defined.stream()).contains(new Image(image, "raw", Optional.empty()))) {
      return List.of();
    }
    List<Image> chain = ImageHeader.chain(image);
    boolean isOnOpenDisk =
        isOverlay
            && chain.size() > 1
            && topsOf(Stream.of(running)).stream()
                .anyMatch(top ->
                    top.name().equals(chain.get(1).name())
                        && top.format().equals(chain.get(1).format()));
    return isOnOpenDisk ? chain.subList(0, 1) : chain;
  }

  private static List<Image> topsOf(Stream<DomainXml> definitions) {
    return chainsOf(definitions).flatMap(it -> it.images().stream().limit(1)).toList();
  }

  /**
   * Says why a running guest must not get a {@linkplain #chainOfNewImage new image}. The rule is
   * that of a start, and the guest may also have every file that it has already.
   */
  Optional<String> refusalOfNewImage(
      List<Image> chain,
      DomainXml running,
      Optional<DomainXml> defined,
      List<GuestRecord> records,
      Predicate<String> isDoubted) {
    List<Image> trusted =
        chainsOf(Stream.concat(Stream.of(running), defined.stream()))
            .flatMap(it -> it.images().stream())
            .toList();
    return refusal(chain, new Known(trusted, records), isDoubted)
        .map(why ->
            ("%s. If %s is a raw image whose guest has written that header, first add it to the"
                    + " persistent definition, as with \"virsh attach-disk --config\"")
                .formatted(why, chain.getFirst().name()));
  }

  private static Stream<Chain> chainsOf(Stream<DomainXml> definitions) {
    return definitions.flatMap(it -> it.chains(ConfigFiles.RUNNING_GUESTS).stream());
  }

  private Optional<String> refusal(List<Image> chain, Known known, Predicate<String> isDoubted) {
    // Doubt is passed down the chain. A forged header can name a local raw disk of the guest as a
    // qcow2 image, and the guest itself has then written the next header.
    List<String> doubted = new ArrayList<>();
    for (Image image : chain) {
      if (!doubted.isEmpty() && !known.allowsBackingFile(image, doubted)) {
        return Optional.of(foreignFile(doubted.getLast(), image, "<backingStore>"));
      }
      if (isDoubted.test(image.name())) {
        doubted.add(image.name());
      }
      if (doubted.isEmpty()) {
        continue;
      }
      Optional<String> refusal =
          image
              .dataFile()
              .filter(it -> !known.allowsDataFile(it, doubted))
              .map(it -> foreignFile(doubted.getLast(), it, "<dataStore>"))
              .or(() -> hiddenDataFile(image, doubted.getLast()));
      if (refusal.isPresent()) {
        return refusal;
      }
    }
    return Optional.empty();
  }

  /**
   * What nobody can have forged. In each method, {@code doubted} are the images that depend on the
   * file, and whose headers may be forged.
   */
  private final class Known {
    /** The images in the trusted definitions of the guest. */
    private final List<Image> images;

    /** The records of all guests. */
    private final List<GuestRecord> records;

    Known(List<Image> images, List<GuestRecord> records) {
      this.images = images;
      this.records = records;
    }

    boolean allowsBackingFile(Image file, List<String> doubted) {
      // guestfish and a rescue guest open another guest's disk, with that guest's backing files.
      boolean isRecorded =
          !file.isIndirect()
              && usersOf(doubted).stream()
                  .anyMatch(it -> it.guest().backingImages().contains(file.name()));
      return images.stream().anyMatch(it -> vouchesFor(it, file))
          || isRecorded
          || givesNothing(file, doubted);
    }

    /** QEMU writes to a data file, so a CD or a template that the guest only reads is none. */
    boolean allowsDataFile(Image file, List<String> doubted) {
      return images.stream()
              .flatMap(it -> it.dataFile().stream())
              .anyMatch(it -> vouchesFor(it, file))
          || givesNothing(file, doubted);
    }

    /** Whether the writer of the headers has the file anyway. */
    private boolean givesNothing(Image file, List<String> doubted) {
      return !file.isIndirect()
          && doubted.stream().allMatch(it -> isWithinReach(file.name(), it))
          && !isDiskOfNeighbour(file, doubted);
    }

    /** A guest that has escaped from QEMU can write its own header, but no other guest's disk. */
    private boolean isDiskOfNeighbour(Image file, List<String> doubted) {
      List<GuestRecord> users = usersOf(doubted);
      return users.stream().anyMatch(it -> it.hasRun() && it.isListed())
          && records.stream()
              .filter(it -> it.isListed() && !users.contains(it))
              .flatMap(it -> it.guest().disks().stream())
              .anyMatch(disk -> DiskAliases.isSameFile(disk, file.name()));
    }

    private List<GuestRecord> usersOf(List<String> disks) {
      return records.stream()
          .filter(it -> !Collections.disjoint(it.guest().disks(), disks))
          .toList();
    }
  }

  private static boolean vouchesFor(Image known, Image file) {
    return known.name().equals(file.name())
        && (!file.isIndirect() || known.format().equals(file.format()));
  }

  private static String foreignFile(String image, Image file, String element) {
    return ("the image %s depends on %s, which neither the guest's persistent definition nor its"
            + " record names. Whoever writes the shared storage could get that file by forging the"
            + " image's header. If the file is right, base the image on a copy on its own"
            + " storage, or name the file in the disk's %s with \"virsh edit\"; else find out who"
            + " has changed the image")
        .formatted(
            image,
            file.isIndirect() ? "%s (%s)".formatted(file.name(), file.format()) : file.name(),
            element);
  }

  /** Like {@link #hiddenDataFile(Image, String)}, for each image of a definition. */
  Optional<String> hiddenDataFile(DomainXml definition) {
    return chainsOf(Stream.of(definition))
        .flatMap(chain -> chain.images().stream())
        .flatMap(image -> hiddenDataFile(image, image.name()).stream())
        .findFirst();
  }

  /**
   * Names an image whose header has an external data file that the definition lacks, as every
   * definition does before libvirt 10.10. QEMU itself opens that file, which may be a local disk or
   * the UEFI variables of another guest. The writer of the header gains nothing by a file on the
   * storage of the image that he can write.
   *
   * @param writable that image: this image itself, or the nearest one above it
   */
  private Optional<String> hiddenDataFile(Image image, String writable) {
    return image.format().equals("qcow2") && !image.isIndirect() && image.dataFile().isEmpty()
        ? dataFileRefusal(image.name(), writable)
        : Optional.empty();
  }

  private Optional<String> dataFileRefusal(String image, String writable) {
    try {
      ImageHeader header = ImageHeader.read(image);
      return header.hasDataFile() && !isPlainNeighbour(header.dataFile().orElse(""), writable)
          ? Optional.of(
              ("the image %s keeps its data in another file, which no definition names, and which"
                      + " lies neither beside the image nor on its storage; move that file there,"
                      + " or find out who has changed the image")
                  .formatted(image))
          : Optional.empty();
    } catch (IOException e) {
      if (Reason.isNoAnswer(e)) {
        return Optional.of("the image %s cannot be checked: %s".formatted(image, Reason.of(e)));
      }
      return Optional.empty(); // The image is missing, or only the guest's own user may read it.
    }
  }

  /**
   * Whether a guest that is shut off is local, also with the backing files that only qcow2 headers
   * name.
   */
  static boolean isLocal(Domain defined, LocalDisks local) {
    return GuestDisks.isLocal(defined, local)
        && GuestDisks.images(defined).stream()
            .allMatch(top -> chainByHeaders(top).allMatch(local::isLocal));
  }

  /**
   * Returns an image and the backing files that the qcow2 headers name, from the top down. Each
   * header is read only when the next file is asked for.
   */
  static Stream<String> chainByHeaders(String top) {
    return Stream.iterate(Optional.of(top), Optional::isPresent, it -> backingOf(it.orElseThrow()))
        .limit(ImageHeader.MAX_CHAIN)
        .map(Optional::orElseThrow);
  }

  private static Optional<String> backingOf(String image) {
    try {
      return ImageHeader.read(image).backingFile(image);
    } catch (IOException e) {
      return Optional.empty(); // The image is missing, or is no file.
    }
  }

  /** Whether the header of an image can be read, and says that the image has bitmaps. */
  public static boolean hasBitmaps(String image) {
    try {
      return ImageHeader.read(image).hasBitmaps();
    } catch (IOException e) {
      return false;
    }
  }

  /**
   * Whether a backing file lies beside its disk or on the storage of that disk, judged by the text
   * of the paths. libvirt drops control characters from a path when it writes a status file, so
   * with ".." the path that Leasehold sees may lead elsewhere than libvirt's.
   */
  private boolean isWithinReach(String image, String disk) {
    Path path = SymbolicLinks.pathOf(image);
    boolean isBesideDisk =
        Objects.equals(path.getParent(), SymbolicLinks.pathOf(disk).getParent())
            && !path.startsWith("/dev")
            && !path.endsWith("..");
    return isBesideDisk || links.isOnStorageOf(image, disk);
  }
}

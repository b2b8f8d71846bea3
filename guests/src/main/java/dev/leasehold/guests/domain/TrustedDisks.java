// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.guests.domain;

import dev.leasehold.guests.domain.ImageRights.Right;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Stream;

/**
 * The part of {@link TrustedDefinitions} that decides about disks. An image counts if a trusted
 * definition names it, or if the {@link ImageRights} show that libvirt has given it to the guest.
 */
final class TrustedDisks {
  /** The attributes of a {@code <source>} that say where the image is, by the type of the image. */
  private static final Map<String, Set<String>> LOCATION =
      Map.of(
          "file", Set.of("file"),
          "block", Set.of("dev"),
          "dir", Set.of("dir"),
          "volume", Set.of("pool", "volume", "mode"));

  /** The children of the {@code <source>} of a network disk that only QEMU acts on. */
  private static final Set<String> CONNECTION =
      Set.of(
          "host",
          "config",
          "snapshot",
          "initiator",
          "timeout",
          "readahead",
          "ssl",
          "cookies",
          "reconnect");

  /** The formats of images whose header cannot name a backing file. */
  private static final Set<String> FLAT = Set.of("raw", "iso", "fat");

  private static final XmlElement NO_RELABEL =
      new XmlElement("seclabel", Map.of(), "", List.of())
          .with("model", "dac")
          .with("relabel", "no");

  private final DiskSources sources;

  /** The security labels of each trusted image, by its {@link #nameOf name}. */
  private final Map<String, List<XmlElement>> labels = new HashMap<>();

  private final Set<String> claims = new HashSet<>();
  private final Set<String> servers = new HashSet<>();

  /**
   * Thrown for a disk that must be left out of the vetted definition. The message continues the
   * words "its disk vda", as in "has the image /a, which QEMU has not opened".
   */
  static final class UntrustedException extends Exception {
    private static final long serialVersionUID = 1;

    UntrustedException(String why) {
      super(why, null, false, false);
    }
  }

  /** Collects the images of the disks. If two disks have the same image, the first one counts. */
  TrustedDisks(DiskSources sources, Stream<XmlElement> disks) {
    this.sources = sources;
    disks
        .flatMap(TrustedDisks::imagesOf)
        .forEach(
            image -> {
              nameOf(image).ifPresent(name -> labels.putIfAbsent(name, labelsOf(image)));
              claimsOf(image).forEach(claims::add);
              DiskSources.server(image).ifPresent(servers::add);
            });
  }

  /** An image, and its backing files and data files at any depth. */
  private static Stream<XmlElement> imagesOf(XmlElement top) {
    return Stream.concat(
        Stream.of(top),
        top.withDescendants()
            .filter(it -> Set.of("backingStore", "dataStore").contains(it.name())));
  }

  private static String typeOf(XmlElement image) {
    return image.attribute("type").isEmpty() ? "file" : image.attribute("type");
  }

  /** The path of an image, or {@code POOL/VOLUME} if only libvirt knows its path. */
  private Optional<String> nameOf(XmlElement image) {
    if (!LOCATION.containsKey(typeOf(image))) {
      return Optional.empty();
    }
    XmlElement located = image.changing("source", it -> located(image, it));
    return sources.path(located).or(() -> DomainXml.volume(located));
  }

  /** Drops the attributes of a source that its type does not use, so that it has one meaning. */
  private static XmlElement located(XmlElement image, XmlElement source) {
    Set<String> location = LOCATION.getOrDefault(typeOf(image), Set.of());
    Map<String, String> kept = new LinkedHashMap<>(source.attributes());
    kept.keySet().removeIf(key -> !location.contains(key) && !key.equals("startupPolicy"));
    return new XmlElement(source.name(), kept, "", source.children());
  }

  private static List<XmlElement> labelsOf(XmlElement image) {
    return image.all("source", "seclabel").toList();
  }

  /** The claims of one image beside its location and its labels, such as its secrets. */
  private static Stream<String> claimsOf(XmlElement image) {
    List<XmlElement> parts = new ArrayList<>();
    for (XmlElement part : image.children()) {
      if (part.name().equals("source")) {
        parts.addAll(partsOfSource(image, part));
      } else if (!Set.of("backingStore", "mirror").contains(part.name())) {
        parts.add(part);
      }
    }
    Stream<String> ofAttributes =
        image.attributes().entrySet().stream()
            .filter(it -> !HostClaims.isPlain(empty("disk").with(it.getKey(), it.getValue())))
            .map(Map.Entry::toString);
    return Stream.concat(
        ofAttributes, HostClaims.ofDevice(empty("disk").withChildren(parts.stream())));
  }

  private static XmlElement empty(String name) {
    return new XmlElement(name, Map.of(), "", List.of());
  }

  private static List<XmlElement> partsOfSource(XmlElement image, XmlElement source) {
    if (LOCATION.containsKey(typeOf(image))) {
      return source.children().stream()
          .filter(it -> !Set.of("seclabel", "dataStore").contains(it.name()))
          .map(TrustedDisks::withoutSocketOfHelper)
          .toList();
    }
    // QEMU reaches a network disk with its own rights, but libvirt runs a helper for ssh.
    boolean isOfQemu =
        typeOf(image).equals("network")
            && HostClaims.isPlain(source)
            && !source.attribute("protocol").equals("ssh");
    return isOfQemu
        ? source.children().stream().filter(it -> !CONNECTION.contains(it.name())).toList()
        : List.of(source.withoutAttributes("index"));
  }

  /** libvirt chooses the socket of the helper for SCSI reservations anew at each start. */
  private static XmlElement withoutSocketOfHelper(XmlElement part) {
    return part.name().equals("reservations") && part.attribute("managed").equals("yes")
        ? part.without(_ -> true)
        : part;
  }

  /** Whether a disk has a network image that no trusted definition names. */
  boolean hasUnknownServer(XmlElement disk) {
    return !imagesOf(disk)
        .flatMap(it -> DiskSources.server(it).stream())
        .allMatch(servers::contains);
  }

  /** Whether a path lies in the directory of a trusted image whose owner libvirt may change. */
  boolean isInKnownDirectory(String path) {
    return labels.entrySet().stream()
        .anyMatch(it -> it.getValue().isEmpty() && parentOf(it.getKey()).equals(parentOf(path)));
  }

  private static String parentOf(String path) {
    return path.substring(0, path.lastIndexOf('/') + 1);
  }

  /**
   * Returns a disk in a form in which libvirt gives QEMU's user nothing that he does not have.
   *
   * @param relabels whether libvirt changes the owners of the guest's files at all
   */
  XmlElement vet(XmlElement image, ImageRights rights, boolean relabels) throws UntrustedException {
    if (!claims.containsAll(claimsOf(image).toList()) || image.all("source").count() > 1) {
      throw new UntrustedException("has a secret or a setting that only root may give it");
    }
    List<XmlElement> parts = new ArrayList<>();
    for (XmlElement part : image.children()) {
      switch (part.name()) {
        case "source" -> parts.add(vetSource(image, part, rights, relabels));
        case "backingStore" -> parts.add(vet(part, rights, relabels));
        case "mirror" -> {} // The target of a block job is no part of the next start.
        default -> parts.add(part);
      }
    }
    return image.withChildren(parts.stream());
  }

  private XmlElement vetSource(
      XmlElement image, XmlElement source, ImageRights rights, boolean relabels)
      throws UntrustedException {
    if (!LOCATION.containsKey(typeOf(image))) {
      return source;
    }
    List<XmlElement> parts = new ArrayList<>();
    Optional<String> name = nameOf(image);
    if (name.isPresent()) {
      parts.addAll(labelsFor(name.get(), image, rights, relabels));
    }
    for (XmlElement part : source.children()) {
      switch (part.name()) {
        case "dataStore" -> parts.add(vet(part, rights, relabels));
        case "seclabel" -> {} // The labels were chosen above.
        default -> parts.add(withoutSocketOfHelper(part));
      }
    }
    return located(image, source).withChildren(parts.stream());
  }

  private List<XmlElement> labelsFor(
      String name, XmlElement image, ImageRights rights, boolean relabels)
      throws UntrustedException {
    List<XmlElement> trusted = labels.get(name);
    if (trusted != null) {
      return trusted;
    }
    Right right = name.startsWith("/") ? rights.to(name) : Right.NONE;
    if (right == Right.NONE) {
      throw new UntrustedException("has the image " + name + ", which QEMU has not opened");
    }
    // A label with relabel='no' gives QEMU's user no file, so it is kept even from a forged status
    // file.
    List<XmlElement> kept = new ArrayList<>();
    for (XmlElement label : labelsOf(image)) {
      if (label.attribute("relabel").equals("no")) {
        kept.add(NO_RELABEL.with("model", label.attribute("model")));
      }
    }
    if (right == Right.USE && relabels && !kept.contains(NO_RELABEL)) {
      kept.add(NO_RELABEL);
    }
    return kept;
  }

  /**
   * Whether libvirt would read the name of a further backing file from the header of an image,
   * which QEMU's user and the file server can write. A status file ends each chain with an empty
   * {@code <backingStore/>}, which forbids that (docs/spec/libvirt-lockd.md 7.4).
   */
  boolean hasOpenChain(XmlElement disk) {
    return imagesOf(disk)
        .anyMatch(
            image -> nameOf(image).isPresent() && !image.has("backingStore") && !isFlat(image));
  }

  private static boolean isFlat(XmlElement image) {
    List<XmlElement> formats =
        image.all(image.name().equals("disk") ? "driver" : "format").toList();
    return !formats.isEmpty()
        && formats.stream()
            .allMatch(it -> FLAT.contains(it.attribute("type")) && HostClaims.isPlain(it));
  }
}

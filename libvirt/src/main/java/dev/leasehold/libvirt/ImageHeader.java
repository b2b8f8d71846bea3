// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt;

import dev.leasehold.libvirt.domain.DomainXml.Image;
import dev.leasehold.linux.OpenDirectory;
import dev.leasehold.linux.Target;
import dev.leasehold.storage.Reason;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.Channels;
import java.nio.channels.FileChannel;
import java.nio.charset.StandardCharsets;
import java.nio.file.InvalidPathException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.stream.Stream;

/**
 * The first bytes of a disk image, interpreted by QEMU's specification of the qcow2 format. Anybody
 * who can write the image may have forged them. Immutable.
 */
public final class ImageHeader {
  /** The most images of one chain that are followed. */
  public static final int MAX_CHAIN = 200;

  private static final String QCOW2 = "qcow2";

  /**
   * The placeholder that ends a chain which cannot be followed, because it is too long or a header
   * names its backing file ambiguously.
   */
  private static final Image UNCLEAR = new Image("another file", "unclear name", Optional.empty());

  private static final int MAGIC = 0x514649fb;

  /** The offset of the version. */
  private static final int VERSION = 4;

  /**
   * The offset of the header field that says where the backing file's name is. The next field has
   * the length of that name.
   */
  private static final int BACKING_NAME = 8;

  /** The offset of the incompatible features. A header before version 3 ends there. */
  private static final int FEATURES = 72;

  private static final long HAS_DATA_FILE = 1 << 2;

  /** The offset of the autoclear features, which a header has from version 3 on. */
  private static final int AUTOCLEAR = 88;

  private static final long HAS_BITMAPS = 1;

  /** The offset of the length of the header, which the header extensions follow. */
  private static final int HEADER_LENGTH = 100;

  /** The type of the header extension that has the name of the data file. */
  private static final int DATA_FILE_NAME = 0x44415441;

  /** The type of the header extension that has the format of the backing file. */
  private static final int BACKING_FORMAT = 0xe2792aca;

  /** How much of an image is searched for names, which QEMU writes near the start. */
  private static final int HEADER_BYTES = 8192;

  /**
   * The first {@link #HEADER_BYTES} bytes of the image. A shorter file is padded with zeros, which
   * is how QEMU reads it.
   */
  private final ByteBuffer bytes = ByteBuffer.allocate(HEADER_BYTES);

  private ImageHeader(byte[] start) {
    bytes.put(0, start);
  }

  /** Reads the header of a regular file or a block device. Blocks as long as its storage does. */
  public static ImageHeader read(String image) throws IOException {
    try (FileChannel file = open(withoutLinks(Path.of(image)))) {
      return new ImageHeader(Channels.newInputStream(file).readNBytes(HEADER_BYTES));
    } catch (InvalidPathException e) {
      throw new IOException("this locale cannot encode its path", e);
    }
  }

  private static Path withoutLinks(Path path) {
    try {
      return path.toRealPath();
    } catch (IOException e) {
      return path.normalize(); // The file server may deny root the access.
    }
  }

  private static FileChannel open(Path image) throws IOException {
    if (isBlockDevice(image)) {
      return FileChannel.open(image);
    }
    try (OpenDirectory directory = OpenDirectory.open(image.resolveSibling("."))) {
      String name = String.valueOf(image.getFileName());
      // A file server that squashes root lets only QEMU's user read the image.
      OptionalInt user = QemuUid.ofThisHost();
      return user.isPresent() ? directory.readAlsoAs(name, user.getAsInt()) : directory.read(name);
    }
  }

  private static boolean isBlockDevice(Path path) {
    try {
      return path.startsWith("/dev") && Target.of(path) instanceof Target.Block;
    } catch (IOException e) {
      return false;
    }
  }

  /**
   * Returns an image and the backing files that qcow2 headers name, from the top down. The chain
   * ends at an image that is missing or may not be read, and at an {@linkplain Image#isIndirect
   * indirect} one.
   *
   * @param top is taken for a qcow2 image if it begins like one
   * @throws IOException if the storage of an image does not answer
   */
  public static List<Image> chain(String top) throws IOException {
    List<Image> chain = new ArrayList<>();
    String name = top;
    String declared = "";
    while (chain.size() < MAX_CHAIN) {
      // The guest of a raw image writes its first bytes, so they are no header.
      boolean hasHeader = name.startsWith("/") && (declared.isEmpty() || declared.equals(QCOW2));
      ImageHeader header = hasHeader ? readIfPresent(name) : new ImageHeader(new byte[0]);
      Optional<Image> dataFile =
          header.dataFile().map(it -> new Image(it, "raw", Optional.empty()));
      chain.add(new Image(name, declared.isEmpty() ? header.format() : declared, dataFile));
      if (!header.hasBackingFile()) {
        return chain;
      }
      Optional<String> below = header.backingFile(name);
      List<String> formats = header.extensions(BACKING_FORMAT);
      if (below.isEmpty() || formats.size() > 1) {
        break;
      }
      name = below.get();
      declared = formats.isEmpty() ? "" : formats.getFirst();
    }
    chain.add(UNCLEAR);
    return chain;
  }

  /** Returns the backing files and data files of a {@link #chain}, without its top image. */
  public static Stream<Image> filesBelow(List<Image> chain) {
    return Stream.concat(
        chain.stream().skip(1), chain.stream().flatMap(it -> it.dataFile().stream()));
  }

  private static ImageHeader readIfPresent(String image) throws IOException {
    try {
      return read(image);
    } catch (IOException e) {
      if (Reason.isNoAnswer(e)) {
        throw e;
      }
      return new ImageHeader(new byte[0]);
    }
  }

  /** Tells the formats that can name other files from those that cannot, which count as raw. */
  private String format() {
    return switch (text(0, Integer.BYTES)) {
      case "KDMV", "COWD", "# Di" -> "vmdk";
      case "QED\0" -> "qed";
      default -> isQcow2() ? QCOW2 : "raw";
    };
  }

  private boolean isQcow2() {
    return bytes.getInt(0) == MAGIC;
  }

  private boolean hasFeature(int field, long feature) {
    return isQcow2() && bytes.getInt(VERSION) >= 3 && (bytes.getLong(field) & feature) != 0;
  }

  /** Whether the image has bitmaps. */
  public boolean hasBitmaps() {
    return hasFeature(AUTOCLEAR, HAS_BITMAPS);
  }

  /** Whether the image keeps its data in an external data file. */
  public boolean hasDataFile() {
    return hasFeature(FEATURES, HAS_DATA_FILE);
  }

  /** The name of the data file; empty unless the header has exactly one, in printable ASCII. */
  public Optional<String> dataFile() {
    List<String> names = hasDataFile() ? extensions(DATA_FILE_NAME) : List.of();
    return names.size() == 1 && names.getFirst().matches("[ -~]+")
        ? Optional.of(names.getFirst())
        : Optional.empty();
  }

  private boolean hasBackingFile() {
    return isQcow2()
        && bytes.getLong(BACKING_NAME) != 0
        && bytes.getInt(BACKING_NAME + Long.BYTES) != 0;
  }

  /**
   * Returns the path of the backing file, or its name if that begins with a protocol. The result is
   * empty if there is none, or if QEMU may read another name than this method.
   *
   * @param image the path by which this header was read
   */
  public Optional<String> backingFile(String image) {
    long at = bytes.getLong(BACKING_NAME);
    int length = bytes.getInt(BACKING_NAME + Long.BYTES);
    if (!hasBackingFile() || at < 0 || length < 0 || at > HEADER_BYTES - length) {
      return Optional.empty();
    }
    String name = text((int) at, length);
    if (!name.matches("[^\\p{Cntrl}\\uFFFD]+")) {
      return Optional.empty();
    }
    boolean isRelative = !name.matches("(?s)/.*|[^/]*:.*");
    return Optional.of(isRelative ? image.substring(0, image.lastIndexOf('/') + 1) + name : name);
  }

  /**
   * Returns the texts of the header extensions of one type, or none if the list of extensions does
   * not end within the bytes that were read. Each has a type, a length, and data padded to 8 bytes.
   */
  private List<String> extensions(int wanted) {
    List<String> texts = new ArrayList<>();
    long at =
        bytes.getInt(VERSION) >= 3 ? Integer.toUnsignedLong(bytes.getInt(HEADER_LENGTH)) : FEATURES;
    while (at + Long.BYTES <= HEADER_BYTES) {
      int type = bytes.getInt((int) at);
      if (type == 0) {
        return List.copyOf(texts);
      }
      long length = Integer.toUnsignedLong(bytes.getInt((int) at + Integer.BYTES));
      at += Long.BYTES;
      if (type == wanted && at + length <= HEADER_BYTES) {
        texts.add(text((int) at, (int) length));
      }
      at += Math.ceilDiv(length, Long.BYTES) * Long.BYTES;
    }
    return List.of(); // QEMU may find another one further on.
  }

  private String text(int at, int length) {
    return StandardCharsets.UTF_8.decode(bytes.slice(at, length)).toString();
  }
}

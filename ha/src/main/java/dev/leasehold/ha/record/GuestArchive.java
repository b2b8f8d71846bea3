// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.record;

import dev.leasehold.libvirt.domain.SnapshotList;
import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.nio.charset.StandardCharsets;
import java.time.LocalDateTime;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.function.BooleanSupplier;
import java.util.function.Predicate;
import java.util.stream.Stream;
import java.util.zip.CRC32C;
import java.util.zip.ZipEntry;
import java.util.zip.ZipInputStream;
import java.util.zip.ZipOutputStream;

/**
 * What another host needs to start a guest: its definitions and its firmware state, as a zip
 * archive. Only the archive is held in memory. The UEFI variables have 64 MiB on ARM, but less than
 * one MiB of that is not padding. Nothing but padding is compressed ({@link PaddingZipStream}).
 * Immutable.
 */
public final class GuestArchive {
  /** The message for an archive that cannot be used. Only the guest's last host has its content. */
  public static final String DAMAGED =
      "its saved definition is damaged; start it with virsh on the host where it ran last";

  /**
   * The name of the zip entry with the domain XML that the guest ran with, as it was vetted. A
   * guest that has not run has none.
   */
  public static final String RUNNING = "running.xml";

  /** The name of the zip entry with the persistent domain XML; a transient guest has none. */
  public static final String DEFINED = "defined.xml";

  /** The name of the zip entry with the guest's {@link SnapshotList}, if it has snapshots. */
  public static final String SNAPSHOTS = "snapshots";

  /**
   * The name of the zip entry which says that {@link #SNAPSHOTS} is <i>parked</i>: it is the
   * guest's true list, whatever libvirt has. libvirt migrates no guest whose snapshots it knows, so
   * a command removes them there once it finds its own request in this entry. Every host passes a
   * parked list on unchanged, until the guest's host has given it back to libvirt.
   */
  public static final String PARKED = "parked";

  /**
   * The name of the zip entry that says what the archive lacks of the guest's hardware and
   * snapshots, with a clause for people in each line.
   */
  public static final String LEFT_OUT = "left-out";

  /** An archive without parts. */
  public static final GuestArchive EMPTY = new GuestArchive(new byte[0]);

  /** The maximum size of the archive, in bytes. */
  static final int MAX_BYTES = 2 << 20;

  /** The maximum size of one zip entry before its compression, in bytes. */
  public static final long MAX_PART_BYTES = 128 << 20;

  /** The maximum size of a domain XML, in bytes. libvirt itself accepts no longer text. */
  public static final int MAX_XML_BYTES = 4 << 20;

  private final byte[] zip;

  /** Takes the bytes of an archive that was authenticated with the cluster key. */
  public GuestArchive(byte[] zip) {
    this.zip = zip;
  }

  /**
   * Packs the parts, in the order of their names.
   *
   * @throws IOException also if a part or the archive would be too long
   */
  public static GuestArchive of(Map<String, InputStream> parts) throws IOException {
    return EMPTY.with(parts);
  }

  /** Returns an archive that has these parts, and the firmware state of this one that they lack. */
  public GuestArchive firmwareWith(Map<String, InputStream> parts) throws IOException {
    return with(parts, GuestArchive::isFirmware);
  }

  /** Returns this archive with the firmware state of another one. */
  GuestArchive withFirmwareOf(GuestArchive other) throws IOException {
    GuestArchive result = this;
    try (ZipInputStream in = new ZipInputStream(new ByteArrayInputStream(other.zip))) {
      for (ZipEntry part = in.getNextEntry(); part != null; part = in.getNextEntry()) {
        if (isFirmware(part.getName())) {
          result = result.with(Map.of(part.getName(), in));
        }
      }
    }
    return result;
  }

  private static boolean isFirmware(String part) {
    return Stream.of(FirmwareKind.values()).anyMatch(it -> it.part().equals(part));
  }

  /** Returns an archive that has these parts, and the parts of this one that have other names. */
  public GuestArchive with(Map<String, InputStream> parts) throws IOException {
    return with(parts, _ -> true);
  }

  private GuestArchive with(Map<String, InputStream> parts, Predicate<String> stays)
      throws IOException {
    ByteArrayOutputStream bytes = new ByteArrayOutputStream();
    try (ZipInputStream in = new ZipInputStream(new ByteArrayInputStream(zip));
        ZipOutputStream out = new PaddingZipStream(bytes)) {
      for (Map.Entry<String, InputStream> part : new TreeMap<>(parts).entrySet()) {
        out.putNextEntry(entry(part.getKey()));
        copy(part.getValue(), out, MAX_PART_BYTES, () -> bytes.size() > MAX_BYTES);
      }
      for (ZipEntry part = in.getNextEntry(); part != null; part = in.getNextEntry()) {
        if (!parts.containsKey(part.getName()) && stays.test(part.getName())) {
          out.putNextEntry(entry(part.getName()));
          copy(in, out, MAX_PART_BYTES, () -> bytes.size() > MAX_BYTES);
        }
      }
    }
    if (bytes.size() > MAX_BYTES) {
      throw tooLong();
    }
    return new GuestArchive(bytes.toByteArray());
  }

  private static ZipEntry entry(String name) {
    ZipEntry entry = new ZipEntry(name);
    entry.setTimeLocal(LocalDateTime.of(2000, 1, 1, 0, 0)); // Equal parts give equal bytes.
    return entry;
  }

  /**
   * Copies a stream that another process may lengthen meanwhile.
   *
   * @throws IOException also if the stream exceeds {@code max} bytes, or {@code isFull} is true
   */
  public static void copy(InputStream in, OutputStream out, long max, BooleanSupplier isFull)
      throws IOException {
    byte[] buffer = new byte[32 << 10];
    long copied = 0;
    for (int got = in.read(buffer); got >= 0; got = in.read(buffer)) {
      copied += got;
      if (copied > max) {
        throw new IOException("it has more than " + (max >> 20) + " MiB");
      }
      out.write(buffer, 0, got);
      if (isFull.getAsBoolean()) {
        throw tooLong();
      }
    }
  }

  private static IOException tooLong() {
    return new IOException("it has more than " + (MAX_BYTES >> 20) + " MiB apart from padding");
  }

  /** The part {@link #RUNNING}, {@link #DEFINED} or {@link #SNAPSHOTS}; empty if it is missing. */
  public Optional<byte[]> xml(String part) throws IOException {
    ByteArrayOutputStream xml = new ByteArrayOutputStream();
    return unpack(part, xml, MAX_XML_BYTES) ? Optional.of(xml.toByteArray()) : Optional.empty();
  }

  /** Returns the guest's snapshots. */
  public SnapshotList snapshots() throws IOException {
    return SnapshotList.parse(xml(SNAPSHOTS).orElse(new byte[0]));
  }

  /** Returns the request in {@link #PARKED}; empty if the list of snapshots is not parked. */
  public Optional<String> parking() throws IOException {
    return xml(PARKED).map(it -> new String(it, StandardCharsets.UTF_8));
  }

  /** Returns this archive with its snapshots {@link #PARKED}, unless it has none or they are. */
  public GuestArchive withParking(String request) throws IOException {
    return xml(SNAPSHOTS).isEmpty() || parking().isPresent()
        ? this
        : with(Map.of(PARKED, new ByteArrayInputStream(request.getBytes(StandardCharsets.UTF_8))));
  }

  /** Returns this archive without {@link #PARKED}. */
  public GuestArchive withoutParking() throws IOException {
    return with(Map.of(), name -> !name.equals(PARKED));
  }

  /** Returns an archive that has only the definitions of this one, and so is small. */
  public GuestArchive definitionsOnly() throws IOException {
    Map<String, InputStream> parts = new TreeMap<>();
    for (String part : List.of(RUNNING, DEFINED)) {
      xml(part).ifPresent(xml -> parts.put(part, new ByteArrayInputStream(xml)));
    }
    return of(parts);
  }

  /** Returns this archive with another persistent definition. */
  public GuestArchive withDefinition(byte[] xml) throws IOException {
    return with(Map.of(DEFINED, new ByteArrayInputStream(xml)));
  }

  /**
   * Returns this archive with another list of snapshots.
   *
   * @param leftOut the lines of {@link #LEFT_OUT}
   */
  public GuestArchive withSnapshots(SnapshotList list, List<String> leftOut) throws IOException {
    Map<String, InputStream> parts = new TreeMap<>();
    if (!list.snapshots().isEmpty()) {
      parts.put(SNAPSHOTS, new ByteArrayInputStream(list.toBytes()));
    }
    byte[] lines = String.join("\n", leftOut).getBytes(StandardCharsets.UTF_8);
    if (lines.length > 0) {
      parts.put(LEFT_OUT, new ByteArrayInputStream(lines));
    }
    boolean isSame =
        Arrays.equals(snapshots().toBytes(), list.toBytes())
            && Arrays.equals(xml(LEFT_OUT).orElse(new byte[0]), lines);
    return isSame ? this : with(parts, name -> !name.equals(SNAPSHOTS) && !name.equals(LEFT_OUT));
  }

  /** Writes a part of at most {@code max} bytes to a stream; false if the archive lacks it. */
  public boolean unpack(String part, OutputStream out, long max) throws IOException {
    try (ZipInputStream in = new ZipInputStream(new ByteArrayInputStream(zip))) {
      for (ZipEntry entry = in.getNextEntry(); entry != null; entry = in.getNextEntry()) {
        if (entry.getName().equals(part)) {
          copy(in, out, max, () -> false);
          return true;
        }
      }
      return false;
    }
  }

  /** Whether the archive has UEFI variables or a TPM state. */
  public boolean has(FirmwareKind kind) throws IOException {
    return unpack(kind.part(), OutputStream.nullOutputStream(), MAX_PART_BYTES);
  }

  /** A checksum that tells a host whether the archive has changed. It detects no forgery. */
  public long digest() {
    CRC32C sum = new CRC32C();
    sum.update(zip);
    return sum.getValue();
  }

  /** The bytes of the archive, which the caller must not change. */
  public byte[] bytes() {
    return zip;
  }
}

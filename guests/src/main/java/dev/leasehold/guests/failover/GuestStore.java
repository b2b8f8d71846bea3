// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.guests.failover;

import dev.leasehold.cluster.config.LeaseholdConfig;
import dev.leasehold.cluster.state.DamagedRecordException;
import dev.leasehold.cluster.state.Fields;
import dev.leasehold.cluster.state.PrivateDirectory;
import dev.leasehold.cluster.state.RecordKind;
import dev.leasehold.cluster.state.UntrustedDirectoryException;
import dev.leasehold.guests.failover.GuestRecord.RecordedLease;
import dev.leasehold.guests.failover.GuestRecord.Run;
import dev.leasehold.guests.failover.GuestRecord.Traits;
import dev.leasehold.lease.Member;
import java.io.ByteArrayOutputStream;
import java.io.EOFException;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.UUID;
import java.util.function.Consumer;
import java.util.stream.Stream;
import java.util.zip.CRC32C;
import java.util.zip.ZipEntry;
import java.util.zip.ZipException;
import java.util.zip.ZipInputStream;
import java.util.zip.ZipOutputStream;

/**
 * The directory {@code guests} beside the leases (docs/restarts.md, "What is kept"). Who may write
 * there decides what libvirt runs as root, so it is used only while it is root's alone.
 *
 * <p>Offers and pauses are plain records. The file of a guest is a zip archive whose first entry is
 * the record, followed by the definitions and the UEFI variables. So all of them are replaced
 * together, and a poll reads the record without the megabytes behind it.
 *
 * <p>A damaged file counts as missing. Every method blocks for as long as the storage does, and
 * throws an {@link UntrustedDirectoryException} if the directory is not root's alone. Thread-safe.
 */
public final class GuestStore {
  private static final RecordKind GUEST_KIND = new RecordKind("guest", 1);
  private static final RecordKind OFFER_KIND = new RecordKind("offer", 1);
  private static final RecordKind PAUSE_KIND = new RecordKind("pause", 1);

  /** The name of the record in the archive of a guest. */
  private static final String HEAD = "record";

  private static final String GUEST = "guest-";
  private static final String HOST = "host-";
  private static final String PAUSE = "pause-";
  private static final int MOST_BYTES = 128 << 20; // UEFI variables have 64 MiB on ARM

  private final Path leases;
  private final Path guests;

  /**
   * What a host with failover publishes about once a minute, for the {@link FailoverCheck} of other
   * hosts. This is not part of the cluster's host record: the list of guests can outgrow the 4 KiB
   * of that record on a device, and an offer belongs to a machine, whichever host id it has.
   *
   * @param room the memory that the host has for further guests, in MiB
   * @param networks as {@link GuestFiles#networks} names them
   * @param guests that are defined there, as {@link ThisMachine#guests} names them
   */
  public record Offer(
      String machine,
      String host,
      Member member,
      Instant at,
      long room,
      List<String> networks,
      List<String> guests) {}

  /** A record with the parts of its definition. */
  public record Kept(GuestRecord record, Map<String, byte[]> definition) {}

  /** Creates the store of a lease directory. Reads nothing yet. */
  public GuestStore(String leaseDirectory) {
    this.leases = Path.of(leaseDirectory);
    this.guests = leases.resolve("guests");
  }

  // ---- guests ----

  /** The records of all guests. */
  public List<GuestRecord> records() throws IOException {
    return all(GUEST, GuestStore::readRecord, _ -> {});
  }

  /** The files of guests that are damaged, or of a version that this one does not know. */
  public List<String> damaged() throws IOException {
    List<String> damaged = new ArrayList<>();
    var _ = all(GUEST, GuestStore::readRecord, damaged::add);
    return damaged;
  }

  /** The record of one guest, without its definition. */
  public Optional<GuestRecord> record(UUID guest) throws IOException {
    return one(GUEST + guest, GuestStore::readRecord);
  }

  /** The record of one guest, with its definition. */
  public Optional<Kept> kept(UUID guest) throws IOException {
    return one(GUEST + guest, (directory, name) -> readArchive(directory, name, true))
        .filter(kept -> kept.record().guest().digest() == digest(kept.definition()));
  }

  /** The checksum by which a record refers to its definition. */
  public static long digest(Map<String, byte[]> definition) {
    CRC32C sum = new CRC32C();
    Stream.of(GuestFiles.RUNNING, GuestFiles.DEFINED, GuestFiles.NVRAM)
        .forEach(part -> sum.update(definition.getOrDefault(part, new byte[0])));
    return sum.getValue();
  }

  /** Replaces what is kept of a guest. */
  public void keep(GuestRecord record, Map<String, byte[]> definition) throws IOException {
    Traits guest = record.guest();
    Run run = record.run();
    Fields head =
        new Fields()
            .put("uuid", guest.uuid())
            .put("name", guest.name())
            .put("wanted", guest.wanted())
            .put("autostart", guest.autostart())
            .put("memory", guest.memory())
            .putAll("disks", guest.disks())
            .putAll("network", guest.network())
            .putAll("below", guest.below())
            .putAll("former", guest.former())
            .putAll("devices", guest.devices())
            .put("bound", guest.bound())
            .put("unfit", guest.unfit())
            .put("digest", guest.digest())
            .put("machine", run.machine())
            .put("host", run.host())
            .put("member", text(run.member()))
            .put("watchdog", run.watchdog())
            .put("fire_timeout", run.fireTimeout())
            .put("pid", run.pid())
            .put("since", run.since())
            .put("noted", run.noted())
            .putItems("lease", record.leases().stream().map(GuestStore::fields).toList())
            .putAll("restarts", record.restarts())
            .put("tried", record.tried());
    record.starter().ifPresent(starter -> head.put("starter", text(starter)));
    ByteArrayOutputStream bytes = new ByteArrayOutputStream();
    try (ZipOutputStream zip = new ZipOutputStream(bytes)) {
      zip.putNextEntry(new ZipEntry(HEAD));
      zip.write(GUEST_KIND.encode(head));
      for (Map.Entry<String, byte[]> part : definition.entrySet()) {
        zip.putNextEntry(new ZipEntry(part.getKey()));
        zip.write(part.getValue());
      }
    }
    write(GUEST + guest.uuid(), bytes.toByteArray());
  }

  private static Fields fields(RecordedLease lease) {
    return new Fields()
        .put("name", lease.name())
        .put("disk", lease.disk())
        .put("lver", lease.lver());
  }

  private static GuestRecord readRecord(PrivateDirectory directory, String name)
      throws IOException {
    return readArchive(directory, name, false).record();
  }

  private static Kept readArchive(PrivateDirectory directory, String name, boolean withDefinition)
      throws IOException {
    try (ZipInputStream zip = new ZipInputStream(directory.newInputStream(name))) {
      if (zip.getNextEntry() == null) {
        throw new DamagedRecordException("it is no archive");
      }
      GuestRecord record = parse(GUEST_KIND.decode(zip.readNBytes(MOST_BYTES)));
      Map<String, byte[]> definition = new TreeMap<>();
      if (withDefinition) {
        for (ZipEntry part = zip.getNextEntry(); part != null; part = zip.getNextEntry()) {
          definition.put(part.getName(), zip.readNBytes(MOST_BYTES));
        }
      }
      return new Kept(record, definition);
    } catch (ZipException | EOFException | IllegalArgumentException e) {
      throw new DamagedRecordException("its archive is damaged");
    }
  }

  private static GuestRecord parse(Fields head) throws DamagedRecordException {
    List<RecordedLease> held = new ArrayList<>();
    for (Fields lease : head.items("lease")) {
      held.add(
          new RecordedLease(
              lease.text("name"), lease.text("disk"), lease.get("lver", Long::parseLong)));
    }
    return new GuestRecord(
        new Traits(
            head.get("uuid", UUID::fromString),
            head.text("name"),
            head.get("wanted", Boolean::parseBoolean),
            head.get("autostart", Boolean::parseBoolean),
            head.get("memory", Long::parseLong),
            head.all("disks"),
            head.all("network"),
            head.all("below"),
            head.all("former"),
            head.all("devices"),
            head.text("bound"),
            head.text("unfit"),
            head.get("digest", Long::parseLong)),
        new Run(
            head.text("machine"),
            head.text("host"),
            head.get("member", GuestStore::member),
            head.get("watchdog", Boolean::parseBoolean),
            head.get("fire_timeout", Integer::parseInt),
            head.get("pid", Integer::parseInt),
            head.get("since", Instant::parse),
            head.get("noted", Instant::parse)),
        held,
        head.all("restarts", Instant::parse),
        head.get("tried", Boolean::parseBoolean),
        head.find("starter", GuestStore::member));
  }

  private static String text(Member member) {
    return member.hostId() + ":" + member.generation();
  }

  private static Member member(String text) {
    String[] numbers = text.split(":", -1);
    if (numbers.length != 2) {
      throw new IllegalArgumentException(text + " is no host id with a generation");
    }
    return new Member(Long.parseLong(numbers[0]), Long.parseLong(numbers[1]));
  }

  /** Removes what is kept of a guest. */
  public void remove(UUID guest) throws IOException {
    try (PrivateDirectory directory = PrivateDirectory.open(guests)) {
      directory.remove(GUEST + guest);
    } catch (NoSuchFileException e) {
      // Nothing was kept.
    }
  }

  // ---- hosts, and maintenance ----

  /** The offers of all hosts that have ever made one. */
  public List<Offer> offers() throws IOException {
    return all(HOST, GuestStore::readOffer, _ -> {});
  }

  private static Offer readOffer(PrivateDirectory directory, String name) throws IOException {
    Fields offer = readFields(directory, name, OFFER_KIND);
    return new Offer(
        offer.text("machine"),
        offer.text("host"),
        offer.get("member", GuestStore::member),
        offer.get("at", Instant::parse),
        offer.get("room", Long::parseLong),
        offer.all("networks"),
        offer.all("guests"));
  }

  /** Replaces the offer of a host. */
  public void offer(Offer offer) throws IOException {
    Fields fields =
        new Fields()
            .put("machine", offer.machine())
            .put("host", offer.host())
            .put("member", text(offer.member()))
            .put("at", offer.at())
            .put("room", offer.room())
            .putAll("networks", offer.networks())
            .putAll("guests", offer.guests());
    write(HOST + offer.machine(), OFFER_KIND.encode(fields));
  }

  /**
   * Suspends failover until a given time.
   *
   * @param what a machine, or the UUID of a guest
   */
  public void pause(String what, Instant until) throws IOException {
    write(PAUSE + what, PAUSE_KIND.encode(new Fields().put("until", until)));
  }

  /** The end of the last of these pauses that is not over. */
  public Optional<Instant> pausedUntil(Instant now, String... whats) throws IOException {
    List<Instant> ends = new ArrayList<>();
    for (String what : whats) {
      one(PAUSE + what, GuestStore::readPause).ifPresent(ends::add);
    }
    return ends.stream().filter(now::isBefore).max(Instant::compareTo);
  }

  private static Instant readPause(PrivateDirectory directory, String name) throws IOException {
    return readFields(directory, name, PAUSE_KIND).get("until", Instant::parse);
  }

  // ---- files ----

  /** Reads one kind of file. */
  @FunctionalInterface
  private interface Decoder<T> {
    /**
     * Returns the content of a file.
     *
     * @throws NoSuchFileException if the file is missing
     * @throws DamagedRecordException if the file is damaged
     */
    T read(PrivateDirectory directory, String name) throws IOException;
  }

  private static Fields readFields(PrivateDirectory directory, String name, RecordKind kind)
      throws IOException {
    return directory.read(name, kind).orElseThrow(() -> new NoSuchFileException(name));
  }

  /** The content of a file; empty if the file is missing or damaged. */
  private <T> Optional<T> one(String name, Decoder<T> decoder) throws IOException {
    try (PrivateDirectory directory = PrivateDirectory.open(guests)) {
      return Optional.of(decoder.read(directory, name));
    } catch (NoSuchFileException | DamagedRecordException e) {
      return Optional.empty();
    }
  }

  /**
   * The contents of all sound files whose names begin with a prefix.
   *
   * @param damaged takes the path of each file that cannot be decoded
   */
  private <T> List<T> all(String prefix, Decoder<T> decoder, Consumer<String> damaged)
      throws IOException {
    List<T> all = new ArrayList<>();
    try (PrivateDirectory directory = PrivateDirectory.open(guests)) {
      for (String name : directory.names(prefix)) {
        try {
          all.add(decoder.read(directory, name));
        } catch (NoSuchFileException | DamagedRecordException e) {
          damaged.accept(directory.describe(name));
        }
      }
    } catch (NoSuchFileException e) {
      // Nothing was kept yet.
    }
    return all;
  }

  private void write(String name, byte[] content) throws IOException {
    // Without the lockspace this may be a mount point whose mount is gone.
    Path lockspace = leases.resolve(LeaseholdConfig.LOCKSPACE);
    if (!Files.exists(lockspace)) {
      throw new NoSuchFileException(lockspace.toString());
    }
    PrivateDirectory.create(guests);
    try (PrivateDirectory directory = PrivateDirectory.open(guests)) {
      directory.replace(name, content);
    }
  }
}

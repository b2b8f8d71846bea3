// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.guests.failover;

import dev.leasehold.cluster.config.LeaseholdConfig;
import dev.leasehold.guests.failover.GuestRecord.Held;
import dev.leasehold.guests.failover.GuestRecord.Run;
import dev.leasehold.guests.failover.GuestRecord.Traits;
import dev.leasehold.lease.Member;
import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.EOFException;
import java.io.IOException;
import java.io.Serial;
import java.nio.channels.Channels;
import java.nio.channels.FileChannel;
import java.nio.channels.SeekableByteChannel;
import java.nio.file.DirectoryIteratorException;
import java.nio.file.DirectoryStream;
import java.nio.file.FileAlreadyExistsException;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.nio.file.SecureDirectoryStream;
import java.nio.file.StandardOpenOption;
import java.nio.file.attribute.BasicFileAttributes;
import java.nio.file.attribute.PosixFileAttributeView;
import java.nio.file.attribute.PosixFileAttributes;
import java.nio.file.attribute.PosixFilePermissions;
import java.time.DateTimeException;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Properties;
import java.util.Set;
import java.util.TreeMap;
import java.util.UUID;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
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
 * <p>Each file is a zip archive that is replaced by a rename: whole or not at all, and with
 * checksums. One that is damaged counts as missing. Every method blocks for as long as the storage
 * does. Thread-safe.
 */
public final class GuestStore {
  private static final Path NAME = Path.of("guests");
  private static final String HEAD = "record";
  private static final String VERSION = "1";
  private static final String GUEST = "guest-";
  private static final String HOST = "host-";
  private static final String PAUSE = "pause-";
  private static final String APART = "\0";
  private static final int MOST_BYTES = 128 << 20; // UEFI variables have 64 MiB on ARM

  private final Path leases;
  private final Path guests;

  /** The directory is somebody else's, or open to others. */
  public static final class Untrusted extends IOException {
    @Serial private static final long serialVersionUID = 1L;

    Untrusted(Path directory) {
      super(
          directory
              + " is not for root alone: it must be a directory, belong to root and have mode 700"
              + " (on NFS: no_root_squash). Remove it if others have written there");
    }
  }

  /**
   * What a host that starts lost guests says of itself, about once a minute.
   *
   * @param room MiB that it has for them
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

  /** Of a lease directory. */
  public GuestStore(String leaseDirectory) {
    this.leases = Path.of(leaseDirectory);
    this.guests = leases.resolve(NAME);
  }

  // ---- guests ----

  /** Of all guests. */
  public List<GuestRecord> records() throws IOException {
    return all(GUEST, GuestStore::record, _ -> {});
  }

  /** The files of guests that are damaged, or of a version that this one does not know. */
  public List<String> damaged() throws IOException {
    List<String> damaged = new ArrayList<>();
    var _ = all(GUEST, GuestStore::record, name -> damaged.add(guests + "/" + name));
    return damaged;
  }

  /** Of one guest, without its definition. */
  public Optional<GuestRecord> record(UUID guest) throws IOException {
    return parsed(read(GUEST + guest, false), GuestStore::record);
  }

  /** Of one guest, with its definition. */
  public Optional<Kept> kept(UUID guest) throws IOException {
    Map<String, byte[]> parts = read(GUEST + guest, true);
    return parsed(parts, GuestStore::record)
        .filter(record -> record.guest().digest() == digest(parts))
        .map(record -> new Kept(record, parts));
  }

  /** By which a record knows its definition. */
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
            .putAll("disks", guest.disks().stream())
            .putAll("network", guest.network().stream())
            .putAll("below", guest.below().stream())
            .putAll("former", guest.former().stream())
            .putAll("devices", guest.devices().stream())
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
            .putAll("leases", record.leases().stream().map(Held::name))
            .putAll("lease_disks", record.leases().stream().map(Held::disk))
            .putAll("lvers", record.leases().stream().map(Held::lver))
            .putAll("restarts", record.restarts().stream())
            .put("tried", record.tried())
            .putAll("starter", record.starter().stream().map(GuestStore::text));
    write(GUEST + guest.uuid(), head, definition);
  }

  private static GuestRecord record(Fields head) {
    List<String> names = head.list("leases");
    List<String> disks = head.list("lease_disks");
    List<String> lvers = head.list("lvers");
    return new GuestRecord(
        new Traits(
            UUID.fromString(head.get("uuid")),
            head.get("name"),
            Boolean.parseBoolean(head.get("wanted")),
            Boolean.parseBoolean(head.get("autostart")),
            Long.parseLong(head.get("memory")),
            head.list("disks"),
            head.values().containsKey("network") ? head.list("network") : List.of(), // not in 0.1.0
            head.list("below"),
            head.list("former"),
            head.list("devices"),
            head.get("bound"),
            head.get("unfit"),
            Long.parseLong(head.get("digest"))),
        new Run(
            head.get("machine"),
            head.get("host"),
            member(head.get("member")),
            Boolean.parseBoolean(head.get("watchdog")),
            Integer.parseInt(head.get("fire_timeout")),
            Integer.parseInt(head.get("pid")),
            Instant.parse(head.get("since")),
            Instant.parse(head.get("noted"))),
        IntStream.range(0, names.size())
            .mapToObj(i -> new Held(names.get(i), disks.get(i), Long.parseLong(lvers.get(i))))
            .toList(),
        head.list("restarts").stream().map(Instant::parse).toList(),
        Boolean.parseBoolean(head.get("tried")),
        head.list("starter").stream().findFirst().map(GuestStore::member));
  }

  private static String text(Member member) {
    return member.hostId() + ":" + member.generation();
  }

  private static Member member(String text) {
    String[] numbers = text.split(":", -1);
    return new Member(Long.parseLong(numbers[0]), Long.parseLong(numbers[1]));
  }

  /** Removes what is kept of a guest. */
  public void remove(UUID guest) throws IOException {
    try (SecureDirectoryStream<Path> directory = open()) {
      directory.deleteFile(Path.of(GUEST + guest));
    } catch (NoSuchFileException e) {
      // Nothing was kept.
    }
  }

  // ---- hosts, and maintenance ----

  /** Of all hosts that ever made one. */
  public List<Offer> offers() throws IOException {
    return all(
        HOST,
        head ->
            new Offer(
                head.get("machine"),
                head.get("host"),
                member(head.get("member")),
                Instant.parse(head.get("at")),
                Long.parseLong(head.get("room")),
                head.list("networks"),
                head.list("guests")),
        _ -> {});
  }

  /** Replaces that of a host. */
  public void offer(Offer offer) throws IOException {
    write(
        HOST + offer.machine(),
        new Fields()
            .put("machine", offer.machine())
            .put("host", offer.host())
            .put("member", text(offer.member()))
            .put("at", offer.at())
            .put("room", offer.room())
            .putAll("networks", offer.networks().stream())
            .putAll("guests", offer.guests().stream()),
        Map.of());
  }

  /**
   * No restarts until then.
   *
   * @param what a machine, or the UUID of a guest
   */
  public void pause(String what, Instant until) throws IOException {
    write(PAUSE + what, new Fields().put("until", until), Map.of());
  }

  /** The end of the last of these pauses that is not over. */
  public Optional<Instant> pausedUntil(Instant now, String... whats) throws IOException {
    List<Instant> ends = new ArrayList<>();
    for (String what : whats) {
      parsed(read(PAUSE + what, false), head -> Instant.parse(head.get("until")))
          .ifPresent(ends::add);
    }
    return ends.stream().filter(now::isBefore).max(Instant::compareTo);
  }

  // ---- files ----

  /** The first part of every file. */
  private record Fields(Properties values) {
    Fields() {
      this(new Properties());
    }

    Fields put(String key, Object value) {
      values.setProperty(key, value.toString());
      return this;
    }

    Fields putAll(String key, Stream<?> all) {
      return put(key, all.map(String::valueOf).collect(Collectors.joining(APART)));
    }

    String get(String key) {
      return Optional.ofNullable(values.getProperty(key))
          .orElseThrow(() -> new IllegalArgumentException(key));
    }

    List<String> list(String key) {
      return get(key).isEmpty() ? List.of() : List.of(get(key).split(APART, -1));
    }
  }

  private static <T> Optional<T> parsed(Map<String, byte[]> parts, Function<Fields, T> parser) {
    try {
      Fields head = new Fields();
      head.values().load(new ByteArrayInputStream(parts.getOrDefault(HEAD, new byte[0])));
      return head.get("version").equals(VERSION)
          ? Optional.of(parser.apply(head))
          : Optional.empty();
    } catch (IOException
        | IllegalArgumentException
        | IndexOutOfBoundsException
        | DateTimeException e) {
      return Optional.empty();
    }
  }

  private <T> List<T> all(String kind, Function<Fields, T> parser, Consumer<String> damaged)
      throws IOException {
    List<T> all = new ArrayList<>();
    try (SecureDirectoryStream<Path> directory = open()) {
      for (Path file : directory) {
        String name = String.valueOf(file.getFileName());
        if (name.startsWith(kind)) {
          parsed(read(directory, name, false), parser)
              .ifPresentOrElse(all::add, () -> damaged.accept(name));
        }
      }
    } catch (NoSuchFileException e) {
      // Nothing was kept yet.
    } catch (DirectoryIteratorException e) {
      throw new IOException(guests + " cannot be listed", e);
    }
    return all;
  }

  /** The parts of a file; none if it is missing or damaged. */
  private Map<String, byte[]> read(String name, boolean whole) throws IOException {
    try (SecureDirectoryStream<Path> directory = open()) {
      return read(directory, name, whole);
    } catch (NoSuchFileException e) {
      return Map.of();
    }
  }

  private static Map<String, byte[]> read(
      SecureDirectoryStream<Path> directory, String name, boolean whole) throws IOException {
    Map<String, byte[]> parts = new TreeMap<>();
    try (SeekableByteChannel file =
            directory.newByteChannel(Path.of(name), Set.of(StandardOpenOption.READ));
        ZipInputStream zip = new ZipInputStream(Channels.newInputStream(file))) {
      for (ZipEntry part = zip.getNextEntry();
          part != null;
          part = whole ? zip.getNextEntry() : null) {
        parts.put(part.getName(), zip.readNBytes(MOST_BYTES));
      }
      return parts;
    } catch (NoSuchFileException | ZipException | EOFException | IllegalArgumentException e) {
      return Map.of();
    }
  }

  private void write(String name, Fields head, Map<String, byte[]> parts) throws IOException {
    ByteArrayOutputStream bytes = new ByteArrayOutputStream();
    try (ZipOutputStream zip = new ZipOutputStream(bytes)) {
      zip.putNextEntry(new ZipEntry(HEAD));
      head.put("version", VERSION).values().store(zip, null);
      for (Map.Entry<String, byte[]> part : parts.entrySet()) {
        if (!part.getKey().equals(HEAD)) {
          zip.putNextEntry(new ZipEntry(part.getKey()));
          zip.write(part.getValue());
        }
      }
    }
    make();
    Path next = Path.of("." + UUID.randomUUID());
    try (SecureDirectoryStream<Path> directory = open()) {
      try (SeekableByteChannel file =
          directory.newByteChannel(
              next,
              Set.of(StandardOpenOption.CREATE_NEW, StandardOpenOption.WRITE),
              PosixFilePermissions.asFileAttribute(PosixFilePermissions.fromString("rw-------")))) {
        try {
          bytes.writeTo(Channels.newOutputStream(file));
          ((FileChannel) file).force(true);
        } catch (IOException e) {
          directory.deleteFile(next);
          throw e;
        }
      }
      directory.move(next, directory, Path.of(name));
    }
    try (FileChannel directory = FileChannel.open(guests)) {
      directory.force(true);
    }
  }

  /** Not below a mount point whose mount is gone. */
  private void make() throws IOException {
    Path lockspace = leases.resolve(LeaseholdConfig.LOCKSPACE);
    if (!Files.exists(lockspace)) {
      throw new NoSuchFileException(lockspace.toString());
    }
    try {
      if (!Files.exists(guests, LinkOption.NOFOLLOW_LINKS)) {
        Files.createDirectory(
            guests,
            PosixFilePermissions.asFileAttribute(PosixFilePermissions.fromString("rwx------")));
      }
    } catch (FileAlreadyExistsException e) {
      // Another host was faster.
    }
  }

  /** Files are reached by this handle: who may write to the lease directory can change names. */
  private SecureDirectoryStream<Path> open() throws IOException {
    if (!Files.readAttributes(guests, BasicFileAttributes.class, LinkOption.NOFOLLOW_LINKS)
        .isDirectory()) {
      throw new Untrusted(guests);
    }
    try (DirectoryStream<Path> above = Files.newDirectoryStream(leases)) {
      SecureDirectoryStream<Path> directory =
          ((SecureDirectoryStream<Path>) above).newDirectoryStream(NAME, LinkOption.NOFOLLOW_LINKS);
      try {
        PosixFileAttributes is =
            directory.getFileAttributeView(PosixFileAttributeView.class).readAttributes();
        if (!is.owner().equals(Files.getOwner(Path.of("/proc/self")))
            || !PosixFilePermissions.toString(is.permissions()).endsWith("------")) {
          throw new Untrusted(guests);
        }
        return directory;
      } catch (IOException e) {
        directory.close();
        throw e;
      }
    }
  }
}

// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.cleanup;

import dev.leasehold.libvirt.conf.ConfigFiles;
import dev.leasehold.libvirt.naming.GuestLease;
import dev.leasehold.libvirt.naming.LeaseName;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.InvalidPathException;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.UUID;
import java.util.function.Predicate;
import java.util.regex.MatchResult;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * Which disk a lease is for. Its name is a digest, which cannot be turned round; but whoever says a
 * path can be checked by it.
 */
public final class KnownDisks {
  /** Where libvirt keeps the guests of this host, defined and running. */
  private static final List<Path> GUESTS =
      List.of(ConfigFiles.LIBVIRT.resolve("qemu"), ConfigFiles.RUNNING_GUESTS);

  private static final Pattern DISK = Pattern.compile("<disk[\\s>].*?</disk>", Pattern.DOTALL);

  /** A disk with a device of its own kind, for which libvirt asks for no lease. */
  private static final String VDPA = "type='vhostvdpa'";

  private static final Pattern SOURCE = Pattern.compile("<source\\s[^>]*>");

  private static final Pattern MIGRATES = Pattern.compile("<job [^>]*async='migration ");

  /** What a block job copies a disk to, or commits it into. */
  private static final Pattern MIRROR =
      Pattern.compile("<mirror[\\s>].*?</mirror>", Pattern.DOTALL);

  private static final Pattern ATTRIBUTE =
      Pattern.compile("\\s(file|dev|dir|pool|volume)=(?:'([^']*)'|\"([^\"]*)\")");

  private static final Pattern NETWORK = Pattern.compile("protocol='([a-z]+)'(?: name='([^']*)')?");

  private static final Pattern ID =
      Pattern.compile("<uuid>(\\p{XDigit}{8}(?:-\\p{XDigit}{4}){3}-\\p{XDigit}{12})</uuid>");

  /** Of pools whose volumes are files or devices in one directory. */
  private static final Pattern POOL =
      Pattern.compile(
          "<pool type=['\"](?:dir|fs|netfs|logical)['\"].*<target>\\s*<path>([^<]*)</path>",
          Pattern.DOTALL);

  private final Map<String, String> byLease = new HashMap<>();

  /** None but those that leases name themselves. */
  public static KnownDisks none() {
    return new KnownDisks();
  }

  /** The disks of the guests that are defined on this host. */
  public static KnownDisks ofThisHost() {
    return of(GUESTS);
  }

  /** Whether the path of one of them is like that. */
  public boolean any(Predicate<String> like) {
    return byLease.values().stream().anyMatch(like);
  }

  /**
   * A disk as a guest's definition has it.
   *
   * @param shared whether the guest shares it with others that do
   * @param below the images that it is based on, from the top down, if libvirt has noted them
   */
  public record GuestDisk(String path, boolean shared, List<String> below) {}

  /**
   * The disks that a guest writes to which is defined on this host: it needs their leases.
   *
   * @return empty if there is no guest of that name, or this user may not read it
   */
  public static Optional<List<GuestDisk>> ofGuest(String name) {
    return ofGuest(name, GUESTS);
  }

  static Optional<List<GuestDisk>> ofGuest(String name, List<Path> directories) {
    for (Path directory : directories) {
      try {
        return Optional.of(disks(Files.readString(directory.resolve(name + ".xml")), directory));
      } catch (IOException e) {
        // It is not there, or not for us to see.
      }
    }
    return Optional.empty();
  }

  /**
   * The disks that a guest writes to; the target of a block job is one of its own, and so is its
   * {@link GuestLease}.
   *
   * @param guest libvirt's XML
   * @param directory where that is
   */
  public static List<GuestDisk> disks(String guest, Path directory) {
    // Block jobs have chains of disks of their own, which stand before it.
    String domain = guest.substring(Math.max(0, guest.indexOf("<domain ")));
    Stream<GuestDisk> files =
        DISK.matcher(domain)
            .results()
            .map(MatchResult::group)
            .filter(disk -> !disk.contains("<readonly") && !disk.contains(VDPA))
            .flatMap(
                disk ->
                    Stream.concat(
                            Stream.of(withoutMirrors(disk)),
                            MIRROR.matcher(disk).results().map(MatchResult::group))
                        .flatMap(
                            part -> disk(part, disk.contains("<shareable"), directory).stream()));
    Stream<GuestDisk> network =
        uuid(domain).map(GuestLease::new).stream()
            .filter(own -> domain.contains("<key>" + own.key() + "</key>"))
            .map(own -> new GuestDisk(own.disk(), false, List.of()));
    return Stream.concat(files, network).toList();
  }

  /** The names of the guests or networks in a directory of libvirt; none if there is none. */
  public static List<String> names(Path directory) {
    List<String> names = new ArrayList<>();
    try (DirectoryStream<Path> files = Files.newDirectoryStream(directory, "*.xml")) {
      for (Path file : files) {
        String name = String.valueOf(file.getFileName());
        if (name.indexOf('\uFFFD') < 0) { // no letter of this locale: no path can be made of it
          names.add(name.substring(0, name.length() - ".xml".length()));
        }
      }
    } catch (IOException e) {
      // libvirt has not run yet.
    }
    return names.stream().sorted().toList();
  }

  /** Of a guest's definition. */
  public static Optional<UUID> uuid(String domain) {
    return ID.matcher(domain).results().findFirst().map(found -> UUID.fromString(found.group(1)));
  }

  /** Whether a guest moves to this host or from it, by what libvirt has noted of it. */
  public static boolean migrates(String status) {
    return MIGRATES.matcher(status).find();
  }

  /** The network disks that a guest writes to, as in {@code rbd:pool/web}. They have no leases. */
  public static List<String> networkDisks(String guest) {
    return DISK.matcher(withoutMirrors(guest))
        .results()
        .map(MatchResult::group)
        .filter(disk -> !disk.contains("<readonly"))
        .flatMap(disk -> SOURCE.matcher(disk).results().limit(1))
        .flatMap(source -> NETWORK.matcher(source.group()).results())
        .map(source -> source.group(1) + ":" + unescaped(Objects.toString(source.group(2), "")))
        .toList();
  }

  /** libvirt's XML without the targets of block jobs. */
  public static String withoutMirrors(String xml) {
    return MIRROR.matcher(xml).replaceAll("");
  }

  /** The first source is the disk itself; what follows is below it. */
  private static Optional<GuestDisk> disk(String xml, boolean shared, Path directory) {
    List<Optional<String>> images =
        SOURCE.matcher(xml).results().map(found -> path(found.group(), directory)).toList();
    return images.isEmpty()
        ? Optional.empty()
        : images
            .getFirst()
            .map(
                top ->
                    new GuestDisk(
                        top, shared, images.stream().skip(1).flatMap(Optional::stream).toList()));
  }

  static KnownDisks of(List<Path> directories) {
    KnownDisks known = new KnownDisks();
    for (Path directory : directories) {
      try (DirectoryStream<Path> guests = Files.newDirectoryStream(directory, "*.xml")) {
        for (Path guest : guests) {
          known.read(guest, directory);
        }
      } catch (IOException e) {
        // No libvirt here, or not for us to see.
      }
    }
    return known;
  }

  private void read(Path guest, Path directory) {
    try {
      SOURCE
          .matcher(Files.readString(guest))
          .results()
          .flatMap(source -> path(source.group(), directory).stream())
          .forEach(path -> byLease.put(LeaseName.ofPath(path), path));
    } catch (IOException e) {
      // Then its disks are not known; those of the others are.
    }
  }

  /**
   * What libvirt makes of a source.
   *
   * @param guests the directory of the guest's definition; that of the pools is beside it
   */
  private static Optional<String> path(String source, Path guests) {
    Map<String, String> has = new HashMap<>();
    Matcher found = ATTRIBUTE.matcher(source);
    while (found.find()) {
      has.put(found.group(1), unescaped(found.group(2) != null ? found.group(2) : found.group(3)));
    }
    return Stream.of("file", "dev", "dir")
        .flatMap(name -> Stream.ofNullable(has.get(name)))
        .findFirst()
        .or(() -> volume(guests.resolveSibling("storage"), has.get("pool"), has.get("volume")));
  }

  private static Optional<String> volume(
      Path pools, @Nullable String pool, @Nullable String volume) {
    if (pool == null || volume == null) {
      return Optional.empty();
    }
    try {
      Matcher found = POOL.matcher(Files.readString(pools.resolve(pool + ".xml")));
      return found.find()
          ? Optional.of(unescaped(found.group(1)) + "/" + volume)
          : Optional.empty();
    } catch (IOException | InvalidPathException e) {
      return Optional.empty();
    }
  }

  /** The text that libvirt's XML stands for. */
  public static String unescaped(String xml) {
    return xml.replace("&lt;", "<")
        .replace("&gt;", ">")
        .replace("&quot;", "\"")
        .replace("&apos;", "'")
        .replace("&amp;", "&");
  }

  /**
   * The disk of a lease.
   *
   * @param noted what the last holder's note says, empty if it says nothing
   */
  Optional<String> of(String leaseName, String noted) {
    boolean right =
        !noted.isEmpty() && LeaseName.of(noted.getBytes(StandardCharsets.UTF_8)).equals(leaseName);
    return right ? Optional.of(noted) : Optional.ofNullable(byLease.get(leaseName));
  }

  /**
   * Whether a directory is that of the disks, as far as can be seen. A disk on storage that is not
   * mounted looks like a deleted one, and a mount point with nothing mounted on it is empty.
   */
  private static boolean isMounted(Path directory) {
    try (Stream<Path> files = Files.list(directory)) {
      return files.findAny().isPresent();
    } catch (IOException e) {
      return false;
    }
  }

  static Item.DiskState state(Optional<String> disk) {
    if (disk.isEmpty()) {
      return Item.DiskState.UNKNOWN;
    }
    try {
      Path path = Path.of(disk.get());
      if (Files.exists(path, LinkOption.NOFOLLOW_LINKS)) {
        return Item.DiskState.EXISTS;
      }
      Path parent = path.getParent();
      // A device may only be inactive.
      boolean seen = parent != null && !path.startsWith("/dev") && isMounted(parent);
      return seen && Files.notExists(path) ? Item.DiskState.GONE : Item.DiskState.UNKNOWN;
    } catch (InvalidPathException e) {
      return Item.DiskState.UNKNOWN;
    }
  }
}

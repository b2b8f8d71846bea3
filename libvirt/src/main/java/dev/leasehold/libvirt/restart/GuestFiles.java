// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.restart;

import dev.leasehold.libvirt.check.LeaseStorage.Sharing;
import dev.leasehold.libvirt.cleanup.KnownDisks;
import dev.leasehold.libvirt.cleanup.KnownDisks.GuestDisk;
import dev.leasehold.libvirt.conf.ConfigFiles;
import dev.leasehold.libvirt.naming.DiskFacts;
import dev.leasehold.linux.ProcFile;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.InvalidPathException;
import java.nio.file.LinkOption;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.nio.file.attribute.BasicFileAttributes;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.UUID;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/**
 * A guest with a process on this host, as libvirt's files have it (docs/spec/libvirt-lockd.md 7.4,
 * 7.6).
 *
 * @param domain its running definition, which libvirt takes as it is
 */
public record GuestFiles(
    UUID uuid, String name, int pid, boolean paused, boolean migrates, String domain) {

  /** The part of a definition that the guest ran with. */
  public static final String RUNNING = "running.xml";

  /** The part that libvirt keeps for the next start; a transient guest has none. */
  public static final String DEFINED = "defined.xml";

  /** The part with its UEFI variables, if it has some. */
  public static final String NVRAM = "nvram";

  /** Where libvirt keeps definitions. */
  public static final Path DEFINITIONS = ConfigFiles.LIBVIRT.resolve("qemu");

  /** Has a link for each guest that libvirt starts at boot. */
  public static final Path AUTOSTART = DEFINITIONS.resolve("autostart");

  private static final String XML = ".xml";
  private static final DiskFacts FACTS = new DiskFacts();
  private static final Path VARIABLES = Path.of("/var/lib/libvirt/qemu/nvram");

  private static final Pattern STATUS =
      Pattern.compile("<domstatus state='([a-z]+)'[^>]* pid='([0-9]{1,9})'");

  private static final Pattern MEMORY = Pattern.compile("<memory [^>]*unit='KiB'>([0-9]{1,15})<");
  private static final Pattern UEFI =
      Pattern.compile("<nvram[^>]*>(?:\\s*<source file=')?(/[^<']*)");
  private static final Pattern NETWORK =
      Pattern.compile("<interface type='(network|bridge)'.*?<source \\1='([^']*)'", Pattern.DOTALL);

  /** The guest of a name, if it has a process. */
  public static Optional<GuestFiles> of(String name) {
    try {
      return parse(name, Files.readString(ConfigFiles.RUNNING_GUESTS.resolve(name + XML)))
          .filter(GuestFiles::lives);
    } catch (IOException | InvalidPathException e) {
      return Optional.empty(); // it has ended, or this locale does not have the letters of its name
    }
  }

  static Optional<GuestFiles> parse(String name, String text) {
    int begin = text.indexOf("<domain ");
    int end = text.lastIndexOf("</domain>");
    Matcher status = STATUS.matcher(text);
    Optional<UUID> id = KnownDisks.uuid(text.substring(Math.max(0, begin)));
    if (begin < 0 || end < begin || !status.find() || id.isEmpty()) {
      return Optional.empty();
    }
    int pid = Integer.parseInt(status.group(2));
    boolean paused = status.group(1).equals("paused");
    String domain = text.substring(begin, end) + "</domain>\n";
    return Optional.of(
        new GuestFiles(id.get(), name, pid, paused, KnownDisks.migrates(text), domain));
  }

  /** Where the guest of a name is defined, if it is. */
  public static Path defined(String name) {
    return DEFINITIONS.resolve(name + XML);
  }

  /** The UUID of the guest that is defined under a name. */
  public static Optional<UUID> uuidOf(String name) {
    return definitionOf(name).flatMap(KnownDisks::uuid);
  }

  /** The definition of the guest of a name, if it has one that this user may read. */
  public static Optional<String> definitionOf(String name) {
    try {
      return Optional.of(Files.readString(defined(name)));
    } catch (IOException | InvalidPathException e) {
      return Optional.empty();
    }
  }

  /** The disks that the guest of a name alone writes to, by its definition on this host. */
  public static List<String> definedDisks(String name) {
    return own(KnownDisks.ofGuest(name).orElse(List.of())).map(GuestDisk::path).toList();
  }

  /** The same of a definition. */
  public static List<String> disksIn(String domain) {
    return own(domain).map(GuestDisk::path).toList();
  }

  /** When libvirt has changed its note of the guest of a name. */
  public static Optional<Instant> noted(String name) {
    return changed(ConfigFiles.RUNNING_GUESTS.resolve(name + XML));
  }

  /** When a file was changed last, if it is there. */
  public static Optional<Instant> changed(Path file) {
    try {
      return Optional.of(Files.getLastModifiedTime(file).toInstant());
    } catch (IOException e) {
      return Optional.empty();
    }
  }

  /** Whether its process is still there. */
  public boolean lives() {
    return Files.exists(ProcFile.of(pid));
  }

  /** Whether libvirt is to start it at boot. */
  public boolean autostart() {
    return isMarked(name);
  }

  /** The same of the guest of a name, which need not run. */
  public static boolean isMarked(String name) {
    return Files.exists(AUTOSTART.resolve(name + XML), LinkOption.NOFOLLOW_LINKS);
  }

  private static Stream<GuestDisk> own(String domain) {
    return own(KnownDisks.disks(KnownDisks.withoutMirrors(domain), DEFINITIONS));
  }

  private static Stream<GuestDisk> own(List<GuestDisk> disks) {
    return disks.stream().filter(disk -> !disk.shared());
  }

  /** Those that it alone writes to, without the target of a block job. */
  public List<String> disks() {
    return disksIn(domain);
  }

  /** The images below these. */
  public List<String> below() {
    return belowIn(domain);
  }

  static List<String> belowIn(String domain) {
    return own(domain).flatMap(disk -> disk.below().stream()).toList();
  }

  /** MiB. Huge pages are set aside, and libvirt refuses a guest for which there are too few. */
  public long memory() {
    return domain.contains("<hugepages")
        ? 0
        : first(MEMORY, domain).map(kib -> Long.parseLong(kib) / 1024).orElse(0L);
  }

  /** What its interfaces need, as in {@code network default} and {@code bridge br0}. */
  public List<String> networks() {
    return NETWORK.matcher(domain).results().map(it -> it.group(1) + " " + it.group(2)).toList();
  }

  /**
   * What it has that only this host has. libvirt would not always refuse it elsewhere: there the
   * same path or address may be something else. Blocks for as long as the disks' storage does.
   */
  public String bound(String leaseDirectory) {
    if (domain.contains("<hostdev") || domain.contains("<interface type='hostdev'")) {
      return "a device of the host";
    }
    if (domain.contains("<tpm")) {
      return "a TPM";
    }
    boolean isCluster = Sharing.ofFile(leaseDirectory) != Sharing.LOCAL;
    for (String disk : Stream.concat(disks().stream(), below().stream()).toList()) {
      if (isDevice(disk)
          ? FACTS.key(disk).isEmpty()
          : isCluster && Sharing.ofFile(disk) == Sharing.LOCAL) {
        return "the local disk " + disk;
      }
    }
    return uefi(domain)
        .filter(file -> variables(domain).isEmpty() && Sharing.ofFile(file + "") == Sharing.LOCAL)
        .map(file -> "UEFI variables in the local file " + file)
        .orElse("");
  }

  /** Why its definition may not name the images with its data; empty if it does. */
  public String unfit() {
    if (domain.contains("<mirror")) {
      return "a block job was changing its disks";
    }
    return domain.contains("<transient") ? "it has a transient disk" : "";
  }

  /**
   * What the block devices among these disks are known by on all hosts. A path says little: each
   * host may have a volume of its own with that name.
   */
  public static List<String> devices(List<String> disks) {
    return disks.stream()
        .filter(GuestFiles::isDevice)
        .map(disk -> FACTS.key(disk).orElse("?"))
        .toList();
  }

  private static boolean isDevice(String disk) {
    try {
      return Files.readAttributes(Path.of(disk), BasicFileAttributes.class).isOther();
    } catch (IOException e) {
      return false;
    }
  }

  private static Optional<Path> uefi(String domain) {
    return first(UEFI, domain).map(path -> Path.of(KnownDisks.unescaped(path)).normalize());
  }

  /** The file with the UEFI variables of a definition, if it is in libvirt's own directory. */
  public static Optional<Path> variables(String domain) {
    return uefi(domain).filter(path -> VARIABLES.equals(path.getParent()));
  }

  private Map<String, Path> files() {
    Map<String, Path> files = new TreeMap<>(Map.of(DEFINED, defined(name)));
    variables(domain).ifPresent(file -> files.put(NVRAM, file));
    return files;
  }

  /** Another one whenever {@link #definition} may be another one; reads no file. */
  public List<Object> version() {
    return List.of(this, autostart(), files().values().stream().map(GuestFiles::changed).toList());
  }

  /** What another host needs to start it, by the names of the parts. */
  public Map<String, byte[]> definition() throws IOException {
    Map<String, byte[]> parts = new TreeMap<>();
    parts.put(RUNNING, domain.getBytes(StandardCharsets.UTF_8));
    for (Map.Entry<String, Path> part : files().entrySet()) {
      try {
        parts.put(part.getKey(), Files.readAllBytes(part.getValue()));
      } catch (NoSuchFileException e) {
        // It has none.
      }
    }
    return parts;
  }

  private static Optional<String> first(Pattern pattern, String text) {
    return pattern.matcher(text).results().findFirst().map(found -> found.group(1));
  }
}

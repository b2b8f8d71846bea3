// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.host;

import dev.leasehold.ha.host.DefinitionFiles.ParsedDefinition;
import dev.leasehold.ha.record.Definition;
import dev.leasehold.ha.record.FailoverObstacle;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.HugePages;
import dev.leasehold.ha.record.Namesake;
import dev.leasehold.libvirt.GuestDisks;
import dev.leasehold.libvirt.domain.DirectoryScan;
import dev.leasehold.libvirt.domain.Domain;
import dev.leasehold.libvirt.domain.DomainStatus;
import dev.leasehold.libvirt.domain.HostNeeds.Need;
import dev.leasehold.libvirt.domain.LibvirtFiles;
import dev.leasehold.linux.Mounts;
import java.io.IOException;
import java.net.InetAddress;
import java.net.NetworkInterface;
import java.net.SocketException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * What this host has for guests: networks, secrets, pools and the like, and the guests that it
 * knows already. It reads only the host's own files, each at most once, so an object serves one
 * start or one round of checks. Not thread-safe.
 */
public final class HostInventory {
  private static final List<String> PROGRAMS =
      List.of("usr/bin", "usr/sbin", "usr/local/bin", "usr/local/sbin");

  /**
   * Matches a UUID element. The first one in a definition or a status file is that of the guest.
   */
  private static final Pattern UUID_ELEMENT = Pattern.compile("<uuid>([^<]*)</uuid>");

  /** A line of /proc/net/tcp for a socket in the state LISTEN (proc_net(5)). */
  private static final Pattern LISTENER =
      Pattern.compile(" *[0-9]+: [0-9A-F]+:([0-9A-F]{4}) [0-9A-F]+:0000 0A ");

  private static final String DEVICES = "sys/class/net/";
  private static final Pattern LINK_NAME = Pattern.compile("[!-.0-~]{1,15}");

  private final Path root;
  private final Map<Need, Optional<FailoverObstacle>> lacks = new HashMap<>();
  private final Map<Need, Optional<String>> deadLinks = new HashMap<>();
  private final Map<Need, Boolean> hostOnly = new HashMap<>();
  private final Map<String, List<String>> tables = new HashMap<>();

  private final DirectoryScan<Guests> definitions;
  private final DirectoryScan<Guests> statusFiles;
  private final List<GuestRecord> records;
  private @Nullable Guests defined;
  private @Nullable Guests running;

  /**
   * The guests that have a file in one of libvirt's directories.
   *
   * @param parsed the definitions of the namesakes that have been looked at, by their names
   */
  private record Guests(
      Map<String, String> uuidsByName,
      Map<String, String> namesByUuid,
      Map<String, Optional<ParsedDefinition>> parsed) {
    static DirectoryScan<Guests> in(Path directory) {
      return new DirectoryScan<>(directory, () -> read(directory));
    }

    private static Guests read(Path directory) {
      Map<String, String> uuids = new HashMap<>();
      for (String name : LibvirtFiles.names(directory)) {
        LibvirtFiles.read(directory, name)
            .map(UUID_ELEMENT::matcher)
            .filter(Matcher::find)
            .ifPresent(found -> uuids.put(name, found.group(1).strip()));
      }
      Map<String, String> names = new HashMap<>();
      uuids.forEach((name, uuid) -> names.put(uuid, name));
      return new Guests(uuids, names, new HashMap<>());
    }

    boolean has(String name) {
      return uuidsByName.containsKey(name);
    }

    /** Whether a guest with another UUID has this name. */
    boolean hasOtherCalled(String name, String uuid) {
      return has(name) && !uuid.equals(uuidsByName.get(name));
    }
  }

  /** Creates the inventory of this host. Reads nothing yet. */
  public HostInventory() {
    this(Path.of("/"));
  }

  HostInventory(Path root) {
    this(
        root,
        Guests.in(root.resolve("etc/libvirt/qemu")),
        Guests.in(root.resolve("run/libvirt/qemu")),
        List.of());
  }

  private HostInventory(
      Path root,
      DirectoryScan<Guests> definitions,
      DirectoryScan<Guests> statusFiles,
      List<GuestRecord> records) {
    this.root = root;
    this.definitions = definitions;
    this.statusFiles = statusFiles;
    this.records = records;
  }

  /**
   * Returns a new inventory, which reads the files of the guests again only if their directory has
   * changed. One thread must make all checks of guests against this inventory and its successors.
   */
  public HostInventory next() {
    return with(records);
  }

  /**
   * Like {@link #next}, but the result also has the guests' records, which tell whether a namesake
   * has run.
   */
  HostInventory with(List<GuestRecord> current) {
    return new HostInventory(root, definitions, statusFiles, current);
  }

  /**
   * Says why this host does not meet a need; empty if it does. Files and directories may lie on
   * shared storage, so {@link HostSuitability} looks for those. {@link Hypervisor} knows the
   * secrets that have no file.
   */
  Optional<FailoverObstacle> lacks(Need need) {
    return lacks.computeIfAbsent(need, this::find);
  }

  private Optional<FailoverObstacle> find(Need need) {
    String name = need.name();
    return switch (need.kind()) {
      case NETWORK ->
          unless(
                  has(networks(), name),
                  "network " + name + " is not active",
                  "define network " + name + " on that host, start it, and enable its autostart")
              .or(() -> LibvirtFiles.hostBridgeOf(networks(), name).flatMap(this::lacksInterface));
      case INTERFACE -> lacksInterface(name);
      case FILTER ->
          unless(
              has(root.resolve("etc/libvirt/nwfilter"), name),
              "network filter " + name + " is not defined",
              "define the filter on that host: virsh nwfilter-define");
      case SECRET ->
          unless(
              !has(secrets(), name) || hasValue(name),
              "secret " + name + " has no value",
              "set the secret's value on that host: virsh secret-set-value");
      case POOL ->
          Optional.of(FailoverObstacle.inactivePool(name))
              .filter(_ -> !hasPoolState(name) && !has(root.resolve("etc/libvirt/storage"), name));
      case PROGRAM ->
          unless(
              PROGRAMS.stream().anyMatch(it -> Files.exists(root.resolve(it).resolve(name))),
              "the program " + name + " is not installed",
              "install " + name + " on that host");
      case PORT ->
          unless(
              !hasListener(Long.parseLong(name)),
              "port " + name + " of its display is in use",
              "the guest would lose that port; give the display a port that is free on all hosts,"
                  + " or autoport='yes'");
      case ADDRESS ->
          unless(
              hasAddress(name),
              "its display listens at " + name + ", which is no address of that host",
              "take that address out of its <graphics>, and set vnc_listen or spice_listen in the"
                  + " qemu.conf of each host");
      case PROCESSOR ->
          unless(
              Long.parseLong(name) <= last("cpu"),
              "it is pinned to processor " + name + ", which is missing",
              "change its <cputune>");
      case NUMA_NODE ->
          unless(
              Long.parseLong(name) <= last("node"),
              "it is pinned to NUMA node " + name + ", which is missing",
              "change its <numatune>");
      case FILE, DIRECTORY -> Optional.empty();
    };
  }

  private static Optional<FailoverObstacle> unless(boolean isMet, String cause, String remedy) {
    return isMet ? Optional.empty() : Optional.of(new FailoverObstacle(cause, remedy));
  }

  private static boolean has(Path directory, String name) {
    return LibvirtFiles.written(directory, name).isPresent();
  }

  private Path networks() {
    return root.resolve("run/libvirt/network");
  }

  private Path secrets() {
    return root.resolve("etc/libvirt/secrets");
  }

  /**
   * Whether libvirt has the state file of an active pool. It keeps none for a pool that it has
   * found active at boot, so only {@link Hypervisor} knows whether another defined pool is active.
   */
  boolean hasPoolState(String name) {
    return has(root.resolve("run/libvirt/storage"), name);
  }

  /** Whether libvirt has a file for the secret with this UUID. */
  boolean hasSecretFile(String uuid) {
    return has(secrets(), uuid);
  }

  /**
   * Whether a secret has a value. The value's file lies beside the definition, under a suffix that
   * depends on libvirt's version.
   */
  private boolean hasValue(String uuid) {
    return tables.computeIfAbsent("secrets", _ -> namesIn(secrets())).stream()
        .anyMatch(file -> file.startsWith(uuid + ".") && !file.endsWith(".xml"));
  }

  private static List<String> namesIn(Path directory) {
    return Stream.ofNullable(directory.toFile().list()).flatMap(Stream::of).toList();
  }

  private Optional<FailoverObstacle> lacksInterface(String name) {
    return unless(
        lines("proc/net/dev").stream().anyMatch(line -> line.strip().startsWith(name + ":")),
        "the bridge or interface " + name + " is missing",
        "create " + name + " on that host");
  }

  private static boolean hasAddress(String literal) {
    try {
      InetAddress address = InetAddress.ofLiteral(literal);
      return address.isAnyLocalAddress()
          || address.isLoopbackAddress()
          || NetworkInterface.getByInetAddress(address) != null;
    } catch (IllegalArgumentException | SocketException e) {
      return true; // Only QEMU resolves the name of a host, and so libvirt decides.
    }
  }

  /**
   * Names those networks and bridges among these needs that end at this host, because their bridge
   * has no uplink. libvirt's {@code default} network does not count: a guest gets it unless someone
   * chooses another, so it is no sign that its guests talk to each other.
   */
  List<String> hostOnlyNetworks(List<Need> needs) {
    return needs.stream()
        .filter(need -> hostOnly.computeIfAbsent(need, this::isHostOnly))
        .map(Need::name)
        .toList();
  }

  private boolean isHostOnly(Need need) {
    Optional<String> bridge =
        switch (need.kind()) {
          case NETWORK -> LibvirtFiles.bridgeOf(networks(), need.name());
          case INTERFACE -> Optional.of(need.name());
          default -> Optional.empty();
        };
    return bridge.flatMap(this::uplinksOf).filter(List::isEmpty).isPresent()
        && !bridge.equals(LibvirtFiles.bridgeOf(networks(), "default"));
  }

  /** Names a bridge or an interface among these needs that has no carrier. */
  Optional<String> deadLink(List<Need> needs) {
    for (Need need : needs) {
      Optional<String> link =
          deadLinks.computeIfAbsent(need, it -> linkOf(it).filter(this::lacksCarrier));
      if (link.isPresent()) {
        return link;
      }
    }
    return Optional.empty();
  }

  private Optional<String> linkOf(Need need) {
    return switch (need.kind()) {
      case NETWORK -> LibvirtFiles.hostBridgeOf(networks(), need.name());
      case INTERFACE -> Optional.of(need.name());
      default -> Optional.empty();
    };
  }

  /**
   * Whether an interface, or each uplink of a bridge, lacks its carrier. The bridge's own carrier
   * says nothing, because the tap of any guest keeps it up. A bridge without an uplink is isolated
   * on purpose.
   */
  private boolean lacksCarrier(String link) {
    Optional<List<String>> uplinks = uplinksOf(link);
    if (uplinks.isEmpty()) {
      return LINK_NAME.matcher(link).matches()
          && lines(DEVICES + link + "/carrier").contains("0")
          && !isTap(link);
    }
    return !uplinks.get().isEmpty()
        && uplinks.get().stream().noneMatch(it -> lines(DEVICES + it + "/carrier").contains("1"));
  }

  /** Names the ports of a bridge that are no taps; empty if the link is no bridge of Linux. */
  private Optional<List<String>> uplinksOf(String link) {
    if (!LINK_NAME.matcher(link).matches()) {
      return Optional.empty();
    }
    Path ports = root.resolve(DEVICES + link + "/brif");
    return Files.isDirectory(ports)
        ? Optional.of(namesIn(ports).stream().filter(it -> !isTap(it)).toList())
        : Optional.empty();
  }

  private boolean isTap(String link) {
    return !lines(DEVICES + link + "/tun_flags").isEmpty();
  }

  /** Whether a process of this host listens on a TCP port, at whichever address. */
  boolean hasListener(long port) {
    return Stream.of("proc/net/tcp", "proc/net/tcp6")
        .flatMap(table -> lines(table).stream())
        .map(LISTENER::matcher)
        .anyMatch(line -> line.lookingAt() && Long.parseLong(line.group(1), 16) == port);
  }

  /**
   * The highest number of a processor or a NUMA node; {@link Long#MAX_VALUE} if the kernel does not
   * report it.
   */
  private long last(String kind) {
    return lines("sys/devices/system/" + kind + "/online").stream()
        .map(ranges -> ranges.replaceAll(".*[-,]", ""))
        .filter(number -> number.matches("[0-9]{1,9}"))
        .mapToLong(Long::parseLong)
        .findFirst()
        .orElse(Long.MAX_VALUE);
  }

  private List<String> lines(String file) {
    return tables.computeIfAbsent(
        file,
        _ -> {
          try {
            return Files.readAllLines(root.resolve(file), StandardCharsets.ISO_8859_1);
          } catch (IOException e) {
            return List.of(); // The kernel lacks IPv6, NUMA or huge pages, or an interface is down.
          }
        });
  }

  /** Returns this host's memory outside its pools of huge pages, in MiB. */
  public long installedMemory() {
    return (number("proc/meminfo", "MemTotal:") - number("proc/meminfo", "Hugetlb:")) / 1024;
  }

  /** Returns the free huge pages of each size. */
  public List<HugePages> freeHugePages() {
    String directory = "sys/kernel/mm/hugepages/";
    return namesIn(root.resolve(directory)).stream()
        .filter(name -> name.matches("hugepages-[0-9]{1,18}kB"))
        .sorted()
        .map(name ->
            new HugePages(
                digits(name),
                number(directory + name + "/free_hugepages", "")
                    - number(directory + name + "/resv_hugepages", "")))
        .filter(pages -> pages.count() > 0)
        .toList();
  }

  /** Returns the size of the huge pages of a guest that names none, in KiB. */
  long defaultHugePageKiB() {
    return number("proc/meminfo", "Hugepagesize:");
  }

  private long number(String file, String key) {
    return lines(file).stream()
        .filter(line -> line.startsWith(key))
        .mapToLong(HostInventory::digits)
        .sum();
  }

  private static long digits(String text) {
    return Long.parseLong("0" + text.replaceAll("[^0-9]", ""));
  }

  /** Returns the status of the guest with this name, if it has a process here. */
  Optional<DomainStatus> process(String name) {
    return running().has(name)
        ? DomainStatus.read(root.resolve("run/libvirt/qemu"), name)
            .filter(status -> new GuestFiles(name, status).isAlive())
        : Optional.empty();
  }

  /** Whether a guest with this name is defined here. */
  boolean defines(String name) {
    return defined().has(name);
  }

  /** Returns the names of the guests that are defined here. */
  Map<UUID, String> definedNames() {
    Map<UUID, String> names = new HashMap<>();
    for (Map.Entry<String, String> guest : defined().namesByUuid().entrySet()) {
      try {
        names.put(UUID.fromString(guest.getKey()), guest.getValue());
      } catch (IllegalArgumentException e) {
        // libvirt has not written this file, so it defines no guest.
      }
    }
    return names;
  }

  /** Returns the name under which a UUID is defined here. */
  Optional<String> definedName(UUID uuid) {
    return Optional.ofNullable(defined().namesByUuid().get(uuid.toString()));
  }

  /** Whether libvirt would refuse a guest, because another guest has its name or its UUID. */
  boolean conflictsWith(UUID uuid, String name) {
    String id = uuid.toString();
    return defined().hasOtherCalled(name, id)
        || running().hasOtherCalled(name, id)
        || hasUnderOtherName(uuid, name);
  }

  /** Whether a guest with this UUID has another name here. */
  boolean hasUnderOtherName(UUID uuid, String name) {
    return !name.equals(definedName(uuid).orElse(name))
        || !name.equals(running().namesByUuid().getOrDefault(uuid.toString(), name));
  }

  /** Returns the definition that has a guest's name and another UUID, if this host has one. */
  public Optional<Namesake> namesakeOf(GuestRecord guest) {
    String name = guest.guest().name();
    if (!defined().hasOtherCalled(name, guest.uuid().toString())) {
      return Optional.empty();
    }
    return defined()
        .parsed()
        .computeIfAbsent(name, _ -> DefinitionFiles.readIn(root.resolve("etc/libvirt/qemu"), name))
        .filter(it -> !it.domain().uuid().equals(guest.uuid()))
        .map(it -> namesake(guest, it.domain(), it.file()));
  }

  private Namesake namesake(GuestRecord guest, Domain domain, Definition.Local file) {
    List<String> disks = new ArrayList<>(file.disks());
    disks.addAll(GuestDisks.unprotected(domain, _ -> false));
    disks.addAll(domain.unresolvedVolumes());
    boolean hasProcess = process(file.name()).isPresent();
    Path saved = root.resolve("var/lib/libvirt/qemu/save");
    boolean hasMemory = LibvirtFiles.changed(saved, file.name() + ".save").isPresent();
    return new Namesake(guest, domain.uuid(), file, disks, hasProcess, hasMemory);
  }

  /** Says why a namesake keeps its guest from this host; empty if it would be put aside. */
  Optional<FailoverObstacle> obstacleOf(Namesake namesake) {
    return namesake.obstacle(records);
  }

  private Guests defined() {
    if (defined == null) {
      defined = definitions.current();
    }
    return defined;
  }

  private Guests running() {
    if (running == null) {
      running = statusFiles.current();
    }
    return running;
  }

  /** A value that changes when file systems are mounted, or when storage pools are started. */
  public Object storageVersion() {
    Set<String> volatileTypes = Set.of("tmpfs", "overlay", "squashfs", "nsfs", "autofs");
    return List.of(
        LibvirtFiles.names(root.resolve("run/libvirt/storage")),
        Mounts.below(root).byId().values().stream()
            .filter(mount -> !volatileTypes.contains(mount.type()))
            .filter(mount -> !mount.point().startsWith("/run/"))
            .map(mount -> List.of(mount.point(), mount.type(), mount.source()))
            .collect(Collectors.toSet()));
  }
}

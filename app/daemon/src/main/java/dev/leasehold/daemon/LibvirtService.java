// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon;

import dev.leasehold.cluster.Cluster;
import dev.leasehold.cluster.ClusterFault;
import dev.leasehold.cluster.HostFacts;
import dev.leasehold.cluster.HostRecord;
import dev.leasehold.cluster.config.ClusterSettings;
import dev.leasehold.cluster.config.Key;
import dev.leasehold.cluster.config.LeaseholdConfig;
import dev.leasehold.cluster.config.StoreAddress;
import dev.leasehold.cluster.fault.Finding;
import dev.leasehold.cluster.fault.Obstacle;
import dev.leasehold.cluster.host.HostSystem;
import dev.leasehold.cluster.host.LinuxHost;
import dev.leasehold.cluster.naming.Sharing;
import dev.leasehold.daemon.events.EventName;
import dev.leasehold.daemon.verdict.StatusVerdict;
import dev.leasehold.guests.check.LockSocket;
import dev.leasehold.guests.failover.ThisMachine;
import dev.leasehold.guests.leases.DiskLeases;
import dev.leasehold.guests.leases.Guest;
import dev.leasehold.guests.leases.Log;
import dev.leasehold.lease.HoldMode;
import dev.leasehold.linux.Account;
import dev.leasehold.linux.HostName;
import dev.leasehold.linux.LinuxPorts;
import dev.leasehold.linux.Threads;
import dev.leasehold.linux.socket.HandedOver;
import dev.leasehold.linux.socket.SocketFile;
import dev.leasehold.ondisk.HostNames;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.ondisk.Name;
import dev.leasehold.virtlockd.server.VirtlockdServer;
import java.io.IOException;
import java.net.URLEncoder;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.time.Duration;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.function.Supplier;
import java.util.stream.Collectors;

/**
 * The virtlockd socket of a daemon, and the leases of guests' disks behind it
 * (docs/spec/libvirt-lockd.md 1). Where systemd listens, its descriptor is taken.
 */
public final class LibvirtService implements Service {
  /** Where libvirt's system daemon connects. */
  public static final String SYSTEM_SOCKET = "/run/libvirt/virtlockd-sock";

  static final String SYSTEMD_NAME = "virtlockd.socket";
  private static final int BACKLOG = 1024;
  private static final int OWNER_ONLY = 0600;
  private static final Duration LOOK = Duration.ofSeconds(5);

  /** How often it is looked for guests that have never asked for their leases. */
  private static final Duration UNKNOWN_GUESTS = Duration.ofSeconds(1);

  /**
   * For a text. All that the sanlock socket tells of the daemon must not have more than 4096 bytes.
   */
  private static final int MOST_BYTES = 1200;

  /** One stays open for every running guest. */
  private static final int MAX_CONNECTIONS = 16_384;

  private final DaemonContext context;
  private final LeaseholdConfig config;
  private final Cluster cluster;
  private final DiskLeases leases;
  private volatile Optional<VirtlockdServer> server = Optional.empty();
  private volatile Optional<Path> made = Optional.empty();
  private volatile Optional<LastingListener> socket = Optional.empty();
  private volatile List<Finding> storage = List.of();
  private volatile boolean hidesLeases;
  private volatile boolean closed;

  /**
   * Serves the socket of this configuration.
   *
   * @param version of this program, which the host publishes
   */
  public LibvirtService(
      DaemonContext context, LeaseholdConfig config, DiskLeases.Witness witness, String version) {
    this.context = context;
    this.config = config;
    LeaseLog log = new LeaseLog(context);
    HostSystem host =
        new LinuxHost(
            context.ports().storage(), context.clock(), context.environment().stateDirectory());
    Supplier<HostFacts> facts =
        () ->
            new HostFacts(
                version,
                context.watchdog().protects(),
                ThisMachine.free(List.of(), context.clock().wallTime())
                    - config.restarts().reserve());
    this.cluster = new Cluster(context.manager(), host, context.tasks(), config, facts, log);
    this.leases = new DiskLeases(context.manager(), cluster, world(context), config, witness, log);
  }

  /** The host records of the primary store, as they were read last. Does not block. */
  public List<HostRecord> hostRecords() {
    return cluster.hosts();
  }

  /** What the leases of guests need of this daemon and of its host. */
  static DiskLeases.World world(DaemonContext context) {
    LinuxPorts ports = context.ports();
    return new DiskLeases.World(
        ports.tasks(), ports.processes(), ports.clock(), DiskLeases.World.GUESTS);
  }

  /** What keeps this host out of its lease directory is an event, the rest is for the log. */
  private record LeaseLog(DaemonContext context) implements Log {
    @Override
    public void say(System.Logger.Level level, String line) {
      context.log().say(level, line);
    }

    @Override
    public void cannotJoin(Name lockspace, String why) {
      context.events().cannotJoin(lockspace, why);
    }

    @Override
    public void splitBrain(Guest guest, String words) {
      context.events().guestLeases(EventName.SPLIT_BRAIN, guest.name(), words);
    }

    @Override
    public void protectedAgain(Guest guest, String words) {
      context.events().guestLeases(EventName.GUEST_PROTECTED, guest.name(), words);
    }

    @Override
    public void removed(StoreAddress place) {
      Log.super.removed(place);
      context.restart().removed(Name.of(place.lockspace()));
    }
  }

  @Override
  public String name() {
    return "libvirt";
  }

  /** The lockspace is joined in the background: a guest that is started meanwhile waits for it. */
  @Override
  public void start() throws IOException {
    int uid = Account.current().uid();
    // Before anything is joined: somebody else may be in charge of that socket.
    LastingListener listener = listener(uid);
    socket = Optional.of(listener);
    cluster.start();
    leases.start();
    VirtlockdServer started =
        new VirtlockdServer(listener, leases, uid, MAX_CONNECTIONS, context.log()::say);
    server = Optional.of(started);
    started.start();
    // The JDK's file calls hold the carrier of a virtual thread, and renewals need those.
    Threads.start("leasehold-directory", this::watch);
    if (context.environment().ownsState()) {
      Threads.start("leasehold-unknown-guests", this::adoptGuests);
    }
  }

  /** Before the set-up libvirt asks nobody, and the lease directory may not be the right one. */
  private void adoptGuests() {
    while (!closed) {
      if (LockSocket.usesLockd()) {
        leases.adoptUnknownGuests();
      }
      context.tasks().sleep(UNKNOWN_GUESTS);
    }
  }

  /** Blocks while the storage hangs; then the last look is the best that is known. */
  private void watch() {
    while (!closed) {
      storage = cluster.stores().getFirst().storageFindings();
      hidesLeases = hidesLeases();
      context.tasks().sleep(LOOK);
    }
  }

  /** Whether other hosts see a disk that a guest has for itself, and not its lease here. */
  private boolean hidesLeases() {
    return Sharing.ofFile(config.diskLeaseDir()) == Sharing.LOCAL
        && context.manager().leases().snapshot().leases().stream()
            .filter(lease -> lease.mode() == HoldMode.EXCLUSIVE) // images below are only read
            .flatMap(lease -> lease.diskPath().stream())
            .anyMatch(disk -> Sharing.ofFile(disk) == Sharing.SHARED);
  }

  /**
   * Whether no other host was ever seen in the lease directory. If this one has not joined, why not
   * is more important.
   */
  private boolean isAlone() {
    String own = config.hostName().orElseGet(HostName::current);
    try {
      return context.manager().lockspaces().hostStatus(Name.of(LeaseholdConfig.LOCKSPACE)).stream()
          .allMatch(host -> HostNames.mayBeOf(host.ownerName().toString(), own));
    } catch (LeaseException e) {
      return false;
    }
  }

  /**
   * Who names a directory of one host alone may mean it; who names none has forgotten it, and where
   * disks are shared the name is wrong, or its storage was never mounted.
   */
  @Override
  public List<String> troubles() {
    boolean isMeant =
        !hidesLeases
            && (!config.diskLeaseDir().equals(LeaseholdConfig.USUAL_DIRECTORY) || !isAlone());
    String remedy =
        hidesLeases
            ? ", but disks of its guests are on storage that hosts share; set disk_lease_dir in"
                + " leasehold.conf to a directory there, the same on all hosts"
            : "; set disk_lease_dir in leasehold.conf to a directory that all hosts share, or to"
                + " another one if this host is alone";
    List<String> troubles = new ArrayList<>();
    socket
        .flatMap(LastingListener::fault)
        .ifPresent(
            why -> troubles.add(StatusVerdict.NOT_PROTECTED + "no guest can be started: " + why));
    leases
        .troubles()
        .forEach(
            one -> troubles.add((one.urgent() ? StatusVerdict.NOT_PROTECTED : "") + one.words()));
    cluster.faults().forEach(fault -> troubles.add(inWords(fault)));
    for (Finding found : storage) {
      if (found.level() != Finding.Level.OK
          && (found.topic() != Finding.Topic.SHARED || !isMeant)) {
        troubles.add(
            found.level() == Finding.Level.UNSAFE
                ? StatusVerdict.NOT_PROTECTED + found.words() + remedy
                : found.words() + "; " + found.remedy());
      }
    }
    return troubles;
  }

  private static String inWords(ClusterFault fault) {
    return switch (fault) {
      case ClusterFault.StoreUnavailable(
              StoreAddress store,
              Obstacle obstacle,
              boolean wasMember) ->
          (wasMember ? StatusVerdict.NOT_PROTECTED : "")
              + "no guest with a lease in %s can be started: %s"
                  .formatted(store.path(), obstacle.words());
      case ClusterFault.FailoverWithSeveralStores _ -> LeaseholdConfig.NO_RESTARTS;
      case ClusterFault.RecordFails(String cause) -> cause;
      case ClusterFault.SettingsPending(ClusterSettings changed) ->
          "the cluster's %s has changed; restart the daemon to take that, while guests keep running: systemctl restart leasehold"
              .formatted(
                  changed.values().keySet().stream()
                      .map(Key::text)
                      .collect(Collectors.joining(" and ")));
    };
  }

  private LastingListener listener(int uid) throws IOException {
    Path path = socketPath(uid);
    SocketFile file =
        new SocketFile(path, OWNER_ONLY, OptionalInt.of(uid), OptionalInt.empty(), BACKLOG);
    // By its name among those that systemd handed over, or the only one if they have no names.
    HandedOver handedOver = context.kept().handedOver();
    Optional<Integer> inherited = handedOver.take(SYSTEMD_NAME).or(handedOver::takeUnnamed);
    if (inherited.isPresent()) {
      return context.inherited(inherited.get(), file);
    }
    makeDirectory(path);
    try {
      LastingListener listener = context.listener(file);
      made = Optional.of(path);
      return listener;
    } catch (IOException e) {
      throw new IOException(
          "libvirt cannot be served: "
              + e.getMessage()
              + " (if virtlockd is in charge of this host's guests, hand over as \"man"
              + " leasehold-daemon\", MIGRATION, says, or set virtlockd_socket = \"\")",
          e);
    }
  }

  /** A libvirt that is not root's has its sockets elsewhere (libvirt-lockd.md 1). */
  private Path socketPath(int uid) {
    String configured = config.virtlockdSocket().orElse(SYSTEM_SOCKET);
    String runtime = context.environment().variables().getOrDefault("XDG_RUNTIME_DIR", "");
    boolean session = uid != 0 && configured.equals(SYSTEM_SOCKET) && runtime.startsWith("/");
    return session ? Path.of(runtime, "libvirt", "virtlockd-sock") : Path.of(configured);
  }

  /** Others' sockets are in it too, so the umask of the daemon must not close it to them. */
  private static void makeDirectory(Path socket) throws IOException {
    Path directory = socket.getParent();
    if (directory != null && !Files.isDirectory(directory)) {
      Files.createDirectories(directory);
      Files.setPosixFilePermissions(directory, PosixFilePermissions.fromString("rwxr-xr-x"));
    }
  }

  @Override
  public Map<String, String> facts() {
    Map<String, String> facts = new LinkedHashMap<>();
    String path = encoded(config.lockspacePath());
    if (path.length() <= MOST_BYTES) {
      facts.put("keeps_joined", path);
    }
    cluster.joinedBy().ifPresent(at -> facts.put("joined_by", Long.toString(at.getEpochSecond())));
    cluster
        .obstacle()
        .ifPresent(
            obstacle -> {
              facts.put("obstacle", cut(obstacle.words()));
              facts.put("storage_hangs", obstacle.hangs() ? "1" : "0");
            });
    return facts;
  }

  private static String encoded(String text) {
    return URLEncoder.encode(text, StandardCharsets.UTF_8);
  }

  /** Encoded, without the end if it is too long then: one character may have twelve bytes. */
  static String cut(String words) {
    StringBuilder text = new StringBuilder();
    for (int character : words.codePoints().toArray()) {
      String next = encoded(Character.toString(character));
      if (text.length() + next.length() > MOST_BYTES) {
        break;
      }
      text.append(next);
    }
    return text.toString();
  }

  /** The lockspace that was joined by itself is left by itself, if no guest has leases in it. */
  @Override
  public void retire() {
    cluster.retire();
  }

  @Override
  public void close() {
    closed = true;
    server.ifPresent(VirtlockdServer::close);
    leases.close();
    cluster.close();
    made.ifPresent(LibvirtService::removeSocket);
  }

  /** So that libvirt says that nothing is there, and not that it is broken. */
  private static void removeSocket(Path path) {
    try {
      Files.deleteIfExists(path);
    } catch (IOException e) {
      // The next daemon replaces it.
    }
  }
}

// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.host;

import dev.leasehold.cluster.config.ConfException;
import dev.leasehold.cluster.config.ConfigFiles;
import dev.leasehold.cluster.config.LastStart;
import dev.leasehold.cluster.config.LeaseholdConfig;
import dev.leasehold.cluster.config.MaintenanceSettings;
import dev.leasehold.cluster.fault.Problem;
import dev.leasehold.cluster.naming.Sharing;
import dev.leasehold.cluster.state.RecordDirectory;
import dev.leasehold.cluster.state.Records;
import dev.leasehold.ha.host.ForwardedMigration.Route;
import dev.leasehold.ha.placement.Mobility;
import dev.leasehold.ha.placement.Mobility.Limit;
import dev.leasehold.ha.ports.GuestMoves;
import dev.leasehold.ha.record.Definition;
import dev.leasehold.ha.record.GuestArchive;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.GuestStore;
import dev.leasehold.ha.record.GuestStore.RecordWithArchive;
import dev.leasehold.ha.record.RequestOutcome;
import dev.leasehold.ha.record.RequestOutcome.Code;
import dev.leasehold.lease.Clock;
import dev.leasehold.libvirt.client.DomainState;
import dev.leasehold.libvirt.client.Libvirt;
import dev.leasehold.libvirt.client.LibvirtException;
import dev.leasehold.libvirt.client.Virsh;
import dev.leasehold.libvirt.domain.Checkpoint;
import dev.leasehold.libvirt.domain.Domain;
import dev.leasehold.libvirt.domain.Domain.Feature;
import dev.leasehold.libvirt.domain.DomainStatus;
import dev.leasehold.libvirt.domain.DomainXml;
import dev.leasehold.libvirt.domain.LibvirtFiles;
import dev.leasehold.libvirt.domain.SnapshotList;
import dev.leasehold.libvirt.leases.Guest;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import java.util.function.Consumer;
import java.util.stream.Stream;

/** The real side of {@link GuestMoves}, which runs virsh against this host and against others. */
public final class LibvirtMoves implements GuestMoves {
  private static final int MAX_RECORD_BYTES = 4 << 20;

  private final LeaseholdConfig config;
  private final Path state;
  private final Path directory;
  private final GuestStore store;
  private final Clock clock;
  private final Consumer<String> log;
  private final String hostName;

  /** Its processes are not bound to the daemon, whose end would cut a migration off. */
  private final Virsh here;

  /** Knows which hosts have other versions. Each attempt of the connections begins anew. */
  private volatile ReturnCheck returns;

  /**
   * Creates the port.
   *
   * @param host the name of this host
   * @param state this host's state directory
   * @param directory see {@link #usualDirectory}
   */
  public LibvirtMoves(
      LeaseholdConfig config,
      String host,
      Path state,
      Path directory,
      GuestStore store,
      Clock clock,
      Consumer<String> log) {
    this.config = config;
    this.state = state;
    this.directory = directory;
    this.store = store;
    this.clock = clock;
    this.log = log;
    this.hostName = host;
    this.here = Virsh.at(config.libvirtUri());
    this.returns = new ReturnCheck(here, clock::bootNanos);
  }

  /** Returns root's directory for jobs. */
  public static Path usualDirectory() {
    return LastStart.directory().resolveSibling("requests");
  }

  /** Returns the records in that directory. */
  public static Records recordsIn(Path directory) {
    return RecordDirectory.runtime(directory, MAX_RECORD_BYTES);
  }

  /** Reads the settings anew, so that a mended {@code migrate_uri} counts for the next attempt. */
  private MaintenanceSettings settings() {
    try {
      return ConfigFiles.readUsualWithoutOwner().withClusterSettings(state).config().maintenance();
    } catch (ConfException e) {
      return config.maintenance(); // The daemon reports the mistake, and the command refuses it.
    }
  }

  private Virsh at(String host) {
    return Virsh.at(settings().uriOf(host));
  }

  // ---- before a move ----

  @Override
  public Optional<Mobility> mobility(Guest guest) {
    return GuestFiles.ofProcess(guest)
        .map(files ->
            new Mobility(
                Set.copyOf(Stream.of(Limit.values()).filter(it -> has(files, it)).toList()),
                files.disks(),
                files.domain().media().stream()
                    .filter(
                        path -> path.startsWith("/dev/") || Sharing.ofFile(path) == Sharing.LOCAL)
                    .findFirst(),
                files.hostBinding(config)));
  }

  private static boolean has(GuestFiles guest, Limit limit) {
    DomainStatus status = guest.status();
    Domain domain = guest.domain();
    return switch (limit) {
      case BACKUP -> !status.backupFiles().isEmpty();
      case BLOCK_JOB -> status.hasBlockJob();
      // A drain waits for the end of a start or a migration.
      case OTHER_JOB ->
          !status.job().started().isEmpty()
              && !status.migrates()
              && !status.is(DomainStatus.Operation.START);
      case TRANSIENT_DISK -> domain.has(Feature.TRANSIENT_DISK);
      case SNAPSHOTS -> !LibvirtFiles.names(SnapshotList.directoryOf(guest.name())).isEmpty();
      case UNPORTABLE_SNAPSHOTS -> !guest.canParkSnapshots();
      case HOST_CPU -> domain.has(Feature.HOST_CPU);
      case PEER_MEMORY -> domain.has(Feature.PEER_MEMORY);
      case REQUIRED_MEDIUM -> domain.has(Feature.REQUIRED_MEDIUM);
      case PAUSED -> !status.isRunning();
    };
  }

  @Override
  public List<Connection> connect(List<String> hosts, boolean triesWayBack) {
    returns = new ReturnCheck(here, clock::bootNanos);
    List<Connection> connections = new ArrayList<>();
    HostConnections attempts = new HostConnections(settings(), hostName);
    Optional<Problem> back = triesWayBack ? attempts.ownFault() : Optional.empty();
    for (HostConnections.Attempt tried : attempts.attempt(hosts)) {
      // A failed login to this host affects all hosts alike, so it is listed only with the first
      // one.
      List<RequestOutcome> faults =
          Stream.concat(tried.fault().stream(), back.stream())
              .map(it -> Code.CONNECTION_FAILS.of(it.cause(), it.remedy()))
              .toList();
      back = Optional.empty();
      connections.add(new Connection(tried.host(), tried.fault().isEmpty(), faults));
    }
    return connections;
  }

  @Override
  public Optional<String> obstacleToReturn(UUID guest, String host) {
    return returns.obstacle(guest, settings().uriOf(host));
  }

  @Override
  public boolean hasNamesakeOn(Guest guest, String host) throws LibvirtException {
    return at(host).hasOtherCalled(guest.name(), guest.uuid());
  }

  @Override
  public boolean isDefinedOn(UUID guest, String host) {
    try {
      return !at(host).persistentXml(guest).isEmpty();
    } catch (LibvirtException e) {
      return false; // If that libvirt has not answered, the migration fails too.
    }
  }

  @Override
  public DomainState stateOn(UUID guest, String host) throws LibvirtException {
    return at(host).state(guest);
  }

  @Override
  public void prepareFor(GuestRecord guest) throws IOException {
    Destination.activateVolumes(guest);
    new OldDefinitions(here, state).putNamesakeAside(guest, store, clock.wallTime()).ifPresent(log);
  }

  @Override
  public void forgetSnapshots(Guest guest, GuestArchive parked) throws IOException {
    SnapshotList recorded = parked.snapshots();
    List<String> listed = here.snapshotNames(guest.uuid());
    SnapshotList local =
        SnapshotList.read(SnapshotList.directoryOf(guest.name()), GuestArchive.MAX_XML_BYTES);
    if (!recorded.names().containsAll(listed)
        || !local.snapshots().stream().allMatch(recorded::has)) {
      throw new IOException("its snapshots have just changed; try again");
    }
    // Children go first, because libvirt cannot give them another parent on a read-only disk.
    for (String snapshot : listed.reversed()) {
      here.forgetSnapshot(guest.uuid(), snapshot);
    }
  }

  // ---- a migration ----

  @Override
  public PreparedMigration prepareMigration(Guest guest, Optional<GuestRecord> record, String host)
      throws IOException {
    UUID uuid = guest.uuid();
    new Destination(at(host)).refreshPools(here.migratableXml(uuid));
    Optional<String> persistent =
        DefinitionFiles.read(uuid, guest.name()).isPresent()
            ? Optional.of(definition(guest, record))
            : Optional.empty();
    OpenImages images = openImages(guest, record);
    // libvirt's own definition for the destination lacks the backing files.
    String running = images.withChains(here.migratableXml(uuid));
    Optional<String> refusal = images.refusal(running);
    if (refusal.isPresent()) {
      throw new IOException(refusal.get());
    }
    return takenPorts -> {
      MaintenanceSettings settings = settings();
      Route route =
          (uri, options) -> {
            String file = "migrating-" + uuid;
            recordsIn(directory)
                .replace(file, withoutPorts(running, takenPorts).getBytes(StandardCharsets.UTF_8));
            Libvirt.Migration migration =
                here.migrate(uuid, uri, directory.resolve(file), persistent, options);
            return new Watched(guest, images, file, migration);
          };
      return ForwardedMigration.isPossible(settings)
          ? new ForwardedMigration(guest.name(), host, settings, route, log)
          : route.begin(settings.uriOf(host), settings.optionsFor(host));
    };
  }

  private static String withoutPorts(String xml, List<Long> ports) {
    if (ports.isEmpty()) {
      return xml;
    }
    return DomainXml.parse(xml.getBytes(StandardCharsets.UTF_8))
        .map(it -> new AdaptedDefinition(it).withFreePorts(ports::contains).xml().text())
        .orElse(xml);
  }

  /** A migration that is cut off if the guest's disks change before libvirt has begun it. */
  private final class Watched implements Libvirt.Migration {
    private final Guest guest;
    private final OpenImages images;
    private final String file;
    private final Libvirt.Migration migration;
    private boolean hasBegun;

    Watched(Guest guest, OpenImages images, String file, Libvirt.Migration migration) {
      this.guest = guest;
      this.images = images;
      this.file = file;
      this.migration = migration;
    }

    @Override
    public boolean isDone() throws LibvirtException {
      if (!hasBegun) {
        Optional<DomainStatus> status = GuestFiles.ofProcess(guest).map(GuestFiles::status);
        hasBegun = status.map(DomainStatus::migrates).orElse(true);
        // A snapshot may have come before libvirt began. The destination would get the old images.
        if (status.filter(it -> !images.hasSameDisks(it)).isPresent()) {
          cutOff();
          abortIfBegun();
          throw LibvirtException.unanswered("its disks or snapshots have just changed; try again");
        }
        if (hasBegun) {
          removeFile();
        }
      }
      return migration.isDone();
    }

    private void abortIfBegun() {
      try {
        if (hasBegun) {
          here.abortJob(guest.uuid());
        }
      } catch (LibvirtException e) {
        // The migration has ended already, because its connection was closed.
      }
    }

    private void removeFile() {
      try {
        recordsIn(directory).remove(file);
      } catch (IOException e) {
        // Only root can read the file, and the guest's next migration replaces it.
      }
    }

    @Override
    public int percent() {
      return migration.percent();
    }

    @Override
    public void cutOff() {
      migration.cutOff();
      removeFile();
    }
  }

  /**
   * virsh passes on only the words of an error. A fault of the network is temporary, and so is a
   * refusal because of a snapshot that was taken during the move.
   */
  @Override
  public boolean isTemporary(IOException failure) {
    return !(failure instanceof LibvirtException error && error.isRefusal())
        || HostConnections.isBlamedBy(error.message())
        || error.message().contains(" snapshots");
  }

  @Override
  public void abortMigration(UUID guest) throws LibvirtException {
    here.abortJob(guest);
  }

  private OpenImages openImages(Guest guest, Optional<GuestRecord> record) throws IOException {
    return OpenImages.of(
        guest.name(),
        record.map(it -> it.guest().paths()).orElse(List.of()),
        Path.of(config.diskLeaseDir()));
  }

  /** Returns the guest's persistent definition, unless the running guest is newer. */
  private String definition(Guest guest, Optional<GuestRecord> record) throws IOException {
    return DefinitionFiles.read(guest.uuid(), guest.name()).isPresent()
            && !hasOlderDefinition(guest, record)
        ? DomainXml.withoutImpliedParts(here.persistentXml(guest.uuid()))
        : here.migratableXml(guest.uuid());
  }

  /**
   * Whether the definition here is older than the running guest. That happens when a guest has
   * migrated here without its definition, and this host still has a definition from an earlier
   * stay.
   */
  private static boolean hasOlderDefinition(Guest guest, Optional<GuestRecord> record) {
    String name = guest.name();
    List<String> below =
        GuestFiles.ofProcess(guest).map(GuestFiles::backingImages).orElse(List.of());
    return !Collections.disjoint(GuestFiles.definedDisks(name), below)
        || record
            .flatMap(it ->
                GuestFiles.definitionOf(name)
                    .flatMap(defined -> new DiskSuccession(it).refusal(name, defined))
                    .or(() -> DefinitionFiles.read(guest.uuid(), name).flatMap(it::olderHardware)))
            .isPresent();
  }

  // ---- after a move ----

  @Override
  public void setAutostartOn(UUID guest, String host, boolean isEnabled) throws LibvirtException {
    at(host).setAutostart(guest, isEnabled);
  }

  @Override
  public void disableAutostart(UUID guest) throws LibvirtException {
    here.setAutostart(guest, false);
  }

  @Override
  public List<String> checkpoints(Guest guest) throws LibvirtException {
    return LibvirtFiles.names(Checkpoint.directoryOf(guest.name())).isEmpty()
        ? List.of()
        : here.checkpoints(guest.uuid());
  }

  @Override
  public Optional<String> listCheckpointsOn(UUID guest, String host, List<String> checkpoints) {
    return new Destination(at(host)).listCheckpoints(guest, checkpoints);
  }

  // ---- stops and starts ----

  @Override
  public Optional<String> obstacleToBoot(Guest guest, GuestRecord record) throws IOException {
    OpenImages images = openImages(guest, Optional.of(record));
    return images.refusal(images.withChains(here.migratableXml(guest.uuid())));
  }

  @Override
  public void shutDown(UUID guest) throws LibvirtException {
    here.shutdown(guest);
  }

  @Override
  public void destroy(UUID guest) throws LibvirtException {
    here.destroy(guest);
  }

  private GuestFetcher fetcher() {
    return new GuestFetcher(config, this::at, here, state, store);
  }

  @Override
  public Optional<String> obstacleToFetch(RecordWithArchive kept, boolean isItsHostAlive)
      throws IOException {
    return fetcher().obstacle(kept, isItsHostAlive);
  }

  @Override
  public Optional<String> obstacleOfOwnDisks(RecordWithArchive kept) throws IOException {
    DiskIdentities here = new DiskIdentities(Path.of(config.diskLeaseDir()));
    return RestartDefinitions.persistentDomainIn(kept.archive())
        .flatMap(it -> here.refusal(kept.record().withDisksOf(it), it, /* isSameHost= */ true));
  }

  @Override
  public GuestRecord acceptingReplacedDisks(GuestRecord record) {
    return new DiskIdentities(Path.of(config.diskLeaseDir())).acceptingReplacedDisks(record);
  }

  @Override
  public Definition.Local fetch(
      RecordWithArchive kept, boolean isItsHostAlive, Consumer<String> notice) throws IOException {
    return fetcher().define(kept, isItsHostAlive, clock.wallTime(), notice);
  }
}

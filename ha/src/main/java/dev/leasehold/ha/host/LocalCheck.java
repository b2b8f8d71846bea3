// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.host;

import dev.leasehold.cluster.StoreWatch;
import dev.leasehold.cluster.config.LeaseholdConfig;
import dev.leasehold.cluster.state.Records;
import dev.leasehold.ha.host.GuestChecker.Examination;
import dev.leasehold.ha.record.DiskIdentity;
import dev.leasehold.ha.record.FailoverObstacle;
import dev.leasehold.ha.record.GuestArchive;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.GuestStore;
import dev.leasehold.ha.record.GuestStore.RecordWithArchive;
import dev.leasehold.ha.record.HostCpu;
import dev.leasehold.ha.record.Verdicts.StartVerdict;
import dev.leasehold.libvirt.client.Capabilities;
import dev.leasehold.libvirt.domain.HostNeeds;
import dev.leasehold.linux.Mounts;
import dev.leasehold.storage.Reason;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import java.util.function.LongSupplier;
import java.util.stream.Collectors;

/** Connects the {@link GuestChecker} to this host, its storage and its libvirt. Not thread-safe. */
public final class LocalCheck implements GuestChecker.CheckPort {
  private static final Duration EXAMINATION = Duration.ofSeconds(10);

  /** About how many requests an examination makes. Each may be as slow as the lease store. */
  private static final int REQUESTS = 20;

  private final GuestStore store;
  private final StoreWatch watch;
  private final String machine;
  private final Path leases;
  private final LongSupplier nanos;
  private final Hypervisor libvirt;
  private final CpuComparison cpus;
  private final RememberedRefusals refusals;
  private final HostInventory firstInventory = new HostInventory();
  private final Examinations examinations = new Examinations();

  /** A CD that hangs must leave time for the rest of the examination. */
  private final MediaProbe media = new MediaProbe(EXAMINATION.dividedBy(2));

  /**
   * Reads nothing yet.
   *
   * @param runtime records that outlast the daemon, but not a boot
   * @param nanos the time since the boot
   */
  public LocalCheck(
      LeaseholdConfig config,
      GuestStore store,
      StoreWatch watch,
      String machine,
      Capabilities libvirt,
      Records runtime,
      RememberedRefusals refusals,
      LongSupplier nanos) {
    this.store = store;
    this.watch = watch;
    this.machine = machine;
    this.leases = Path.of(config.diskLeaseDir());
    this.nanos = nanos;
    this.refusals = refusals;
    this.libvirt = new Hypervisor(libvirt, nanos);
    this.cpus = new CpuComparison(this.libvirt, runtime, nanos);
  }

  /** Compares this host's processor with those in the offers of other hosts, and returns it. */
  public Optional<HostCpu> compareCpus(List<GuestStore.Offer> offers) {
    Map<String, HostCpu> others = new HashMap<>();
    for (GuestStore.Offer offer : offers) {
      offer.verdicts().cpu().ifPresent(cpu -> others.put(offer.machine(), cpu));
    }
    others.remove(machine);
    return cpus.update(others);
  }

  @Override
  public long nanos() {
    return nanos.getAsLong();
  }

  @Override
  public Optional<RecordWithArchive> kept(UUID guest) throws IOException {
    return store.kept(guest);
  }

  @Override
  public Examination examine(RecordWithArchive guest) {
    try {
      return guest.record().run().machine().equals(machine)
          ? ofOwnGuest(guest)
          : examinations.run(() -> mountsOf(guest.record()), limit(), () -> onStorage(guest));
    } catch (IOException | RuntimeException e) {
      StartVerdict failed =
          StartVerdict.on(guest.record(), Optional.of(FailoverObstacle.of(Reason.of(e))));
      return _ -> failed;
    }
  }

  private Duration limit() {
    return watch.extended(EXAMINATION, REQUESTS);
  }

  private Examination ofOwnGuest(RecordWithArchive guest) throws IOException {
    refusals.noteOwnRun(guest.record());
    StartVerdict own = OwnGuestCheck.of(guest, filesOf(guest.record()), Mounts.own(), inventory());
    List<HostNeeds.Need> needs = needsOfRun(guest).map(HostNeeds::needs).orElse(List.of());
    return host ->
        own.withDeadLink(host.deadLink(needs)).withHostOnlyNetworks(host.hostOnlyNetworks(needs));
  }

  private static Optional<HostNeeds> needsOfRun(RecordWithArchive guest) throws IOException {
    return guest
        .archive()
        .xml(GuestArchive.RUNNING)
        .flatMap(it -> HostNeeds.parse(new String(it, StandardCharsets.UTF_8)));
  }

  /**
   * Resolves the disks of a guest of this host. Storage that hangs here is no obstacle to that
   * guest's failover, so its paths are then taken as they are.
   */
  private List<String> filesOf(GuestRecord guest) {
    List<String> paths = guest.guest().disks().stream().filter(it -> it.startsWith("/")).toList();
    try {
      return examinations.run(
          () -> mountsOf(guest),
          limit(),
          () -> paths.stream().map(it -> SymbolicLinks.withoutLinks(it).toString()).toList());
    } catch (IOException e) {
      return paths;
    }
  }

  private Examination onStorage(RecordWithArchive guest) throws IOException {
    GuestRecord record = guest.record();
    RestartDefinitions plan = RestartDefinitions.of(guest, false, leases, Optional.empty(), media);
    HostSuitability check = new HostSuitability(record, plan);
    boolean ejects = plan.ejects();
    Optional<FailoverObstacle> ofVolumes =
        LogicalVolumes.HOST.obstacle(DiskIdentities.recordedData(record, plan.domain()));
    Optional<HostNeeds.Emulation> running = needsOfRun(guest).map(HostNeeds::emulation);
    return host ->
        (check.isArriving(host)
                ? StartVerdict.arriving(record)
                : StartVerdict.on(
                    record, refusals.orRefusal(check.forecast(host, libvirt, ofVolumes), guest)))
            .ejecting(ejects)
            .withLiveObstacle(running.flatMap(it -> cpus.obstacle(record, it)))
            .withDeadLink(check.deadLink(host));
  }

  /** Returns the mount points without which a guest cannot start, so not those of its CDs. */
  private static Set<String> mountsOf(GuestRecord guest) {
    Mounts table = Mounts.own();
    List<String> cds =
        guest.guest().identities().stream()
            .filter(it -> it.type().equals(DiskIdentity.MEDIUM))
            .map(DiskIdentity::path)
            .toList();
    return guest.guest().paths().stream()
        .filter(path -> !cds.contains(path.path()))
        .flatMap(path -> table.above(path.path()).stream())
        .map(Mounts.Mount::point)
        .collect(Collectors.toSet());
  }

  @Override
  public HostInventory inventory() {
    return firstInventory.next();
  }

  @Override
  public Object storageVersion() {
    return List.of(inventory().storageVersion(), examinations.hanging(), media.hanging());
  }
}

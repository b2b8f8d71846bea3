// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.demo;

import dev.leasehold.cluster.StoreWatch;
import dev.leasehold.cluster.config.LeaseholdConfig;
import dev.leasehold.cluster.config.StoreAddress;
import dev.leasehold.console.HostPorts;
import dev.leasehold.console.Terminal;
import dev.leasehold.console.disk.Disk;
import dev.leasehold.daemon.witness.WitnessSocket;
import dev.leasehold.engine.EngineConfig;
import dev.leasehold.engine.JoinOptions;
import dev.leasehold.engine.LeaseManager;
import dev.leasehold.engine.LockspaceFormat;
import dev.leasehold.engine.LockspaceSpec;
import dev.leasehold.engine.holder.HolderId;
import dev.leasehold.engine.holder.HolderLabel;
import dev.leasehold.engine.holder.Lifetime;
import dev.leasehold.engine.outage.OutageView;
import dev.leasehold.engine.resource.AcquireOptions;
import dev.leasehold.engine.resource.AcquireRequest;
import dev.leasehold.engine.resource.AcquireResult;
import dev.leasehold.engine.resource.CreatePolicy;
import dev.leasehold.engine.resource.LeaseRequest;
import dev.leasehold.engine.resource.ResourceLocation;
import dev.leasehold.ha.ports.OwnLeases;
import dev.leasehold.ha.record.GuestArchive;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.GuestStore;
import dev.leasehold.ha.record.RunId;
import dev.leasehold.lease.HoldMode;
import dev.leasehold.libvirt.client.LibvirtException;
import dev.leasehold.linux.Scripts;
import dev.leasehold.linux.Threads;
import dev.leasehold.ondisk.Geometry;
import dev.leasehold.ondisk.LeaderRecord;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.ondisk.Name;
import dev.leasehold.storage.Reason;
import java.io.IOException;
import java.io.Writer;
import java.lang.foreign.MemorySegment;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Optional;
import java.util.UUID;
import java.util.function.BooleanSupplier;
import java.util.function.Predicate;

/**
 * One host of the demo. It has the real engine, the real failover, and the promises by which hosts
 * survive a storage outage, but neither libvirt nor a watchdog. Each method for a command of {@link
 * DemoHostCommand} returns its answer.
 */
final class DemoHost implements AutoCloseable {
  static final String GUEST = "web1";
  static final String DISK = "disk.img";
  static final String KEY = "cluster.key";

  /** Identifies the demo's cluster. Each demo has a key of its own. */
  static final UUID CLUSTER = new UUID(0, 1);

  /** The io timeout (N) of the demo, in seconds. Real hosts have 10. */
  static final int IO_TIMEOUT = 1;

  /** The watchdog timeout (W) of the demo, in seconds. Real hosts have 60. */
  static final int WATCHDOG = 6;

  /** The length of the outage, which is more than the 8 N after which leases usually expire. */
  private static final Duration OUTAGE = Duration.ofSeconds(10L * IO_TIMEOUT);

  private static final Duration TIMEOUT = Duration.ofSeconds(60);
  private static final long POLL_MILLIS = 100;

  /** The guest's script: QEMU where it is installed, else a shell loop that writes to the disk. */
  private static final String GUEST_PROGRAM = Scripts.text(DemoHost.class, "guest.sh");

  private final Path directory;
  private final String name;
  private final Terminal terminal;
  private final StoreAddress store;
  private final Name lockspace;
  private final UnpluggableStorage storage = new UnpluggableStorage(HostPorts.storage());
  private final LeaseManager manager;
  private final WitnessSocket socket;
  private final DemoNetwork network;
  private final StoreWatch clusterWatch;
  private final GuestStore records;
  private volatile Optional<Process> guest = Optional.empty();
  private Optional<DemoFailover> failover = Optional.empty();

  DemoHost(Path directory, String name, Terminal terminal) {
    this.directory = directory;
    this.name = name;
    this.terminal = terminal;
    this.store = new StoreAddress(directory.toString());
    this.lockspace = Name.of(LeaseholdConfig.LOCKSPACE);
    this.manager =
        HostPorts.engineOn(
            storage,
            EngineConfig.of(Name.ofOwner(name))
                .withIoTimeout(IO_TIMEOUT)
                .withWatchdog(WATCHDOG, WATCHDOG));
    this.socket =
        new WitnessSocket(
            Optional.of("127.0.0.1:0"), directory.resolve(KEY), (_, _) -> {}, terminal::printError);
    this.network = new DemoNetwork(socket);
    this.clusterWatch = new StoreWatch(manager, HostPorts.clock(), store, IO_TIMEOUT);
    Path state = directory.resolve(name);
    this.records =
        new GuestStore(
            HostPorts.system(state).records(store.leasePath("guests")),
            directory.resolve(KEY),
            state,
            () -> Optional.of(CLUSTER));
  }

  /**
   * Creates the lockspace in Leasehold's format, which outages need. No host has joined yet, so all
   * records are converted with one write.
   */
  String format() throws LeaseException, IOException {
    Geometry geometry = Geometry.SECTOR_512;
    Path file = Path.of(store.lockspacePath());
    manager
        .lockspaces()
        .createLockspace(new LockspaceFormat(lockspace, file.toString(), 0, geometry, 0));
    byte[] bytes = Files.readAllBytes(file);
    MemorySegment area = MemorySegment.ofArray(bytes);
    for (long hostId = 1; hostId <= geometry.maxHosts(); hostId++) {
      long at = geometry.deltaOffset(hostId);
      LeaderRecord.decode(area, at).inLeaseholdFormat(Optional.empty()).encode(area, at);
    }
    Files.write(file, bytes, StandardOpenOption.WRITE, StandardOpenOption.SYNC);
    return "has created the lease store";
  }

  /** Joins the lockspace, and from then on polls for lost guests. */
  String join(long hostId) throws LeaseException, IOException {
    socket.start(() -> true, (_, message) -> manager.outages().receive(lockspace, message));
    manager.outages().use(lockspace, store.lockspacePath(), network);
    manager
        .lockspaces()
        .addLockspace(
            LockspaceSpec.of(LeaseholdConfig.LOCKSPACE, hostId, store.lockspacePath()),
            JoinOptions.DEFAULT);
    DemoFailover started =
        new DemoFailover(name, directory.resolve(name), records, clusterWatch, this::restart);
    failover = Optional.of(started);
    Threads.start("demo-failover", () -> keepPolling(started));
    await("its UDP socket", () -> !socket.addresses().isEmpty());
    return "has joined, and listens at " + socket.addresses().getFirst();
  }

  private void keepPolling(DemoFailover started) {
    try {
      while (true) {
        started.poll();
        Threads.sleep(POLL_MILLIS);
      }
    } catch (IOException e) {
      terminal.printError("failover does not work: " + Reason.of(e));
    }
  }

  /**
   * Connects to the other host at this address, and waits until its promises would let this host
   * survive a storage outage.
   */
  String meet(String address) throws IOException {
    network.meet(address);
    awaitOutageView("a promise", view -> view.survivesOutage() && !view.witnesses().isEmpty());
    return "can reach the other host";
  }

  /**
   * Starts the guest. It waits behind a gate until its disk has a lease, as libvirt's guests do.
   */
  String start() throws LeaseException, IOException {
    String disk = directory.resolve(DISK).toString();
    ResourceLocation lease = store.lease(Disk.leaseName(disk));
    await("the holder's note", () -> !isHeldWithoutNote(Disk.leaseName(disk)));
    LeaseRequest request =
        LeaseRequest.of(lease, HoldMode.EXCLUSIVE).creating(CreatePolicy.DEFAULT).forDisk(disk);
    Process process =
        new ProcessBuilder("/bin/sh", "-c", GUEST_PROGRAM, GUEST, disk)
            .redirectErrorStream(true)
            .redirectOutput(directory.resolve("guest.log").toFile())
            .start();
    HolderLabel label = HolderLabel.guest(GUEST, Optional.empty());
    HolderId holder = manager.leases().register((int) process.pid(), Lifetime.CONNECTION, label);
    AcquireResult result =
        manager
            .leases()
            .acquire(holder, new AcquireRequest(List.of(request), AcquireOptions.DEFAULT));
    if (result instanceof AcquireResult.Refused refused) {
      process.destroyForcibly();
      manager.leases().unregister(holder);
      return "refused: " + refused.refusal().message();
    }
    records.keep(recordOf(disk, (int) process.pid()), GuestArchive.EMPTY);
    try (Writer gate = process.outputWriter()) {
      gate.write("go\n");
    }
    guest = Optional.of(process);
    return "granted: " + guestState();
  }

  /**
   * Whether a holder has no note yet. The note follows a moment after the acquisition, and the
   * demo's refusal should name the holder.
   */
  private boolean isHeldWithoutNote(String lease) {
    try {
      return Files.exists(Path.of(store.leasePath(lease)))
          && manager.leases().whoHolds(store.lease(lease)).stream()
              .anyMatch(held -> held.who().isEmpty());
    } catch (LeaseException e) {
      return false; // The acquisition reports the fault.
    }
  }

  /**
   * Builds the record from which the other host restarts the guest. The demo has no watchdog: the
   * simulated power cut ends the guest instead.
   */
  private GuestRecord recordOf(String disk, int pid) {
    Instant now = HostPorts.clock().wallTime();
    return GuestRecord.of(
        GuestRecord.Traits.of(new UUID(0, 2), GUEST, 0, List.of(disk)),
        new GuestRecord.Run(
            name,
            name,
            clusterWatch.member().orElseThrow(),
            true,
            WATCHDOG,
            RunId.ofPid(pid),
            now,
            now,
            false,
            GuestRecord.End.NONE,
            Optional.empty(),
            false),
        OwnLeases.heldBy(pid, clusterWatch.ownLeases()));
  }

  private String guestState() {
    return guest
        .filter(Process::isAlive)
        .map(process -> "guest %s runs as process %d".formatted(GUEST, process.pid()))
        .orElse("no guest runs here");
  }

  String plugStorage(boolean in) {
    storage.plug(in);
    return in ? "can reach the storage" : "cannot reach the storage";
  }

  /** Waits until the leases would have expired without the promises of the other host. */
  String outlast() throws IOException {
    OutageView view =
        awaitOutageView(
            "the outage", it -> it.isSurviving() && it.unrenewed().compareTo(OUTAGE) >= 0);
    return "keeps its leases after %d s without a heartbeat; %s"
        .formatted(view.unrenewed().toSeconds(), guestState());
  }

  /** Waits for the first renewal after the outage. */
  String recover() throws IOException {
    awaitOutageView("a renewal", view -> !view.isOverdue());
    return "writes heartbeats again; " + guestState();
  }

  /**
   * Waits until the guest's controller reports something. This call does not cause the failover.
   */
  String awaitFailover() throws IOException {
    DemoFailover running = failover.orElseThrow();
    await("the failover", () -> running.outcome().isPresent());
    return running.outcome().orElseThrow() + "; " + guestState();
  }

  /** Starts the guest for its controller. */
  private void restart() throws LibvirtException {
    try {
      String answer = start();
      if (guest.isEmpty()) {
        throw LibvirtException.refused(answer);
      }
    } catch (LeaseException | IOException e) {
      throw LibvirtException.refused(Reason.of(e));
    }
  }

  /** Ends the guest and the engine. */
  @Override
  public void close() {
    guest.ifPresent(Process::destroyForcibly);
    socket.close();
    manager.close();
  }

  private OutageView awaitOutageView(String what, Predicate<OutageView> test) throws IOException {
    await(what, () -> manager.outages().view(lockspace).filter(test).isPresent());
    return manager.outages().view(lockspace).orElseThrow();
  }

  private void await(String what, BooleanSupplier condition) throws IOException {
    long end = HostPorts.clock().bootNanos() + TIMEOUT.toNanos();
    while (!condition.getAsBoolean()) {
      if (HostPorts.clock().bootNanos() > end) {
        throw new IOException(name + " has waited in vain for " + what);
      }
      Threads.sleep(POLL_MILLIS);
    }
  }
}

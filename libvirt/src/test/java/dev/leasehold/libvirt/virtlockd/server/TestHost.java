// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.virtlockd.server;

import dev.leasehold.cluster.Cluster;
import dev.leasehold.cluster.HostFacts;
import dev.leasehold.cluster.PromiseNetwork;
import dev.leasehold.cluster.config.LeaseholdConfig;
import dev.leasehold.cluster.config.LostLeaseAction;
import dev.leasehold.cluster.config.MaintenanceSettings;
import dev.leasehold.cluster.config.OutageSettings;
import dev.leasehold.cluster.config.RestartPolicy;
import dev.leasehold.cluster.config.WatchdogChoice;
import dev.leasehold.cluster.fault.LeaseFailure;
import dev.leasehold.cluster.host.HostSystem;
import dev.leasehold.cluster.host.LinuxHost;
import dev.leasehold.engine.Engine;
import dev.leasehold.engine.EngineConfig;
import dev.leasehold.engine.EnginePorts;
import dev.leasehold.engine.LeaseJournal;
import dev.leasehold.engine.LeaseManager;
import dev.leasehold.engine.port.Tasks;
import dev.leasehold.lease.DeviceStorage;
import dev.leasehold.libvirt.leases.DiskLeases;
import dev.leasehold.libvirt.leases.Guest;
import dev.leasehold.linux.Account;
import dev.leasehold.linux.NoWatchdog;
import dev.leasehold.linux.VirtualTasks;
import dev.leasehold.linux.io.LinuxStorage;
import dev.leasehold.linux.process.LinuxProcesses;
import dev.leasehold.linux.socket.SocketFile;
import dev.leasehold.linux.socket.UnixSockets;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.ondisk.Name;
import dev.leasehold.testkit.Waiting;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.SplittableRandom;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Predicate;

/**
 * A host with the virtlockd socket on the real ports but a {@link FastClock}, without a watchdog.
 */
final class TestHost implements AutoCloseable {
  private static final int IO_TIMEOUT = 3;

  final List<String> log = new CopyOnWriteArrayList<>();
  final List<String> failures = new CopyOnWriteArrayList<>();
  final UnixSockets sockets = new UnixSockets();
  final Path socket;
  final Path notes;
  final LeaseManager manager;
  final DiskLeases.World world;
  final HostSystem system;
  final Cluster cluster;
  final DiskLeases leases;
  private final VirtlockdServer server;
  private final List<Process> guests = new ArrayList<>();

  /** Chooses the files whose opening times out on this host. */
  final AtomicReference<Predicate<String>> unanswered = new AtomicReference<>(_ -> false);

  /** The disks that a host with HA has been asked to record before it has granted them. */
  final List<String> recorded = new CopyOnWriteArrayList<>();

  /** Whether such a disk is refused instead. */
  final AtomicBoolean cannotRecord = new AtomicBoolean();

  /** The number of tasks that {@link #leases} has started and that still run. */
  private final AtomicInteger leaseTasks = new AtomicInteger();

  /** The number of tasks that {@link #cluster} has started and that still run. */
  private final AtomicInteger clusterTasks = new AtomicInteger();

  /** What may be told of the configuration. */
  record Setting(int hostId, boolean autoDiskLeases, boolean requireLease) {
    static final Setting PLAIN = new Setting(1, true, false);
  }

  TestHost(Path directory, Path leaseDirectory, String hostName, Setting setting)
      throws IOException {
    this(directory, hostName, config(leaseDirectory, setting));
  }

  TestHost(Path directory, String hostName, LeaseholdConfig config) throws IOException {
    this(directory, hostName, config, LeaseJournal.NONE);
  }

  TestHost(Path directory, String hostName, LeaseholdConfig config, LeaseJournal journal)
      throws IOException {
    FastClock clock = new FastClock();
    VirtualTasks tasks =
        new VirtualTasks(clock, (task, failure) -> failures.add(task + ": " + failure));
    LinuxProcesses processes = new LinuxProcesses(tasks);
    EnginePorts ports =
        new EnginePorts(
            clock,
            tasks,
            new DeviceStorage(new UnansweredOpens(new LinuxStorage(), unanswered)),
            processes,
            new NoWatchdog(),
            new SplittableRandom(7));
    this.manager =
        Engine.start(ports, EngineConfig.of(Name.of(hostName)).withIoTimeout(IO_TIMEOUT), journal);
    this.notes = Files.createDirectories(directory.resolve("guests"));
    this.world = new DiskLeases.World(tasks, processes, clock, notes);
    this.system = new LinuxHost(ports.storage(), clock, directory.resolve("state"));
    this.cluster =
        cluster(config, new VirtualTasks(clock, tasks.failures(), it -> counted(it, clusterTasks)));
    Tasks counted = new VirtualTasks(clock, tasks.failures(), it -> counted(it, leaseTasks));
    this.leases = leases(cluster, new DiskLeases.World(counted, processes, clock, notes), config);
    this.socket = directory.resolve("virtlockd-sock");
    this.server =
        new VirtlockdServer(
            sockets.listen(SocketFile.ownedByUs(socket)),
            leases,
            Account.current().uid(),
            100,
            (level, line) -> log.add(level + " " + line));
    server.start();
  }

  /** Begins to join, and to follow guests. */
  void start() {
    cluster.start();
    leases.start();
  }

  private static Runnable counted(Runnable task, AtomicInteger running) {
    running.incrementAndGet();
    return () -> {
      try {
        task.run();
      } finally {
        running.decrementAndGet();
      }
    };
  }

  /**
   * Ends {@link #leases} as the exit of a daemon would, but keeps the engine. Closing alone lets a
   * comparison that has begun go on, and that would change the leases of the next daemon's guests.
   */
  void stopLeases() {
    leases.close();
    Waiting.until(
        "the end of the tasks that follow guests",
        Duration.ofMinutes(1),
        () -> leaseTasks.get() == 0);
  }

  /**
   * Waits until a closed host writes no more files. A task of the cluster finishes the round that
   * it has begun, whereas the exit of a daemon would end it.
   */
  void awaitEnd() {
    Waiting.until(
        "the end of the tasks of the cluster and of the leases",
        Duration.ofMinutes(1),
        () -> clusterTasks.get() == 0 && leaseTasks.get() == 0);
  }

  /** For a daemon that goes on with another configuration. */
  Cluster cluster(LeaseholdConfig config) {
    return cluster(config, world.tasks());
  }

  private Cluster cluster(LeaseholdConfig config, Tasks tasks) {
    return new Cluster(
        manager,
        system,
        tasks,
        config,
        () -> new HostFacts("test", false, 0),
        PromiseNetwork.NONE,
        Optional::empty,
        (level, line) -> log.add(level + " " + line));
  }

  DiskLeases leases(Cluster of, LeaseholdConfig config) {
    return leases(of, world, config);
  }

  private DiskLeases leases(Cluster of, DiskLeases.World in, LeaseholdConfig config) {
    DiskLeases.StartListener listener =
        new DiskLeases.StartListener() {
          @Override
          public void onAcquired(Guest guest, String disk) throws LeaseFailure {
            if (cannotRecord.get()) {
              throw LeaseFailure.unavailable("the record cannot be written");
            }
            recorded.add(disk);
          }
        };
    return new DiskLeases(
        manager, of, in, config, listener, (level, line) -> log.add(level + " " + line));
  }

  static LeaseholdConfig config(Path leaseDirectory, Setting setting) {
    return new LeaseholdConfig(
        setting.autoDiskLeases(),
        leaseDirectory.toString(),
        setting.hostId() == 0 ? OptionalInt.empty() : OptionalInt.of(setting.hostId()),
        setting.requireLease(),
        IO_TIMEOUT,
        OptionalInt.empty(),
        OptionalInt.empty(),
        LostLeaseAction.KILL,
        0,
        WatchdogChoice.NONE,
        "/dev/watchdog",
        60,
        Optional.empty(),
        14,
        Optional.empty(),
        Optional.empty(),
        "qemu:///system",
        Optional.empty(),
        List.of(),
        Optional.empty(),
        Optional.empty(),
        Optional.empty(),
        List.of(),
        RestartPolicy.DEFAULT,
        List.of(),
        OutageSettings.DEFAULT,
        MaintenanceSettings.DEFAULT);
  }

  /** A process that stands for a guest's; it is gone with this host. */
  Process guest() throws IOException {
    Process process = new ProcessBuilder("sleep", "600").start();
    guests.add(process);
    return process;
  }

  /** Like {@link #guest}, but with the guest's UUID on its command line, as QEMU has it. */
  Process qemu(String guest) throws IOException {
    Process process = new ProcessBuilder("cat", "-", LibvirtClient.uuid(guest).toString()).start();
    guests.add(process);
    return process;
  }

  /** Like {@link #qemu}, with a file of saved memory open, as in a restore. */
  Process qemuRestoring(String guest, Path memory) throws IOException {
    String uuid = LibvirtClient.uuid(guest).toString();
    Process process =
        new ProcessBuilder("cat", "-", uuid)
            .redirectOutput(ProcessBuilder.Redirect.appendTo(memory.toFile()))
            .start();
    guests.add(process);
    return process;
  }

  /** All of them are killed. */
  void endGuests() {
    guests.forEach(Process::destroyForcibly);
  }

  /**
   * Writes the status file of a guest, as libvirt does.
   *
   * @param disks each the paths of its images, from the top down, with spaces between them; what
   *     stands before a {@code =} is copied to what stands behind it
   */
  void notes(String guest, GuestState state, String... disks) throws IOException {
    StringBuilder text = new StringBuilder(state.xml() + "<domain id='6'>");
    text.append(
        "<name>" + guest + "</name><uuid>" + LibvirtClient.uuid(guest) + "</uuid><devices>");
    for (String disk : disks) {
      String[] parts = disk.split("=");
      text.append("<disk type='file' device='disk'>").append(images(parts[0]));
      if (parts.length > 1) {
        text.append("<mirror type='file' job='copy'>").append(images(parts[1])).append("</mirror>");
      }
      text.append("<target dev='vda' bus='virtio'/></disk>");
    }
    Path file = notes.resolve(guest + ".xml");
    Path next =
        Files.writeString(notes.resolve(guest + ".new"), text + "</devices></domain></domstatus>");
    Files.move(next, file, StandardCopyOption.ATOMIC_MOVE);
  }

  /** Writes the pid file of a guest, as libvirt's child does before it calls the lock manager. */
  void notesPid(String guest, Process process) throws IOException {
    Files.writeString(notes.resolve(guest + ".pid"), Long.toString(process.pid()));
  }

  private static String images(String paths) {
    String[] images = paths.split(" ");
    StringBuilder text = new StringBuilder("<source " + location(images[0]) + " index='1'/>");
    for (int i = 1; i < images.length; i++) {
      text.append("<backingStore type='file'><format type='raw'/>");
      text.append("<source " + location(images[i]) + "><privateData/></source>");
    }
    return text + "<backingStore/>" + "</backingStore>".repeat(images.length - 1);
  }

  /** The attributes of the {@code <source>} of a file, or of an image such as {@code rbd:vms/a}. */
  private static String location(String image) {
    return image.startsWith("rbd:")
        ? "protocol='rbd' name='" + image.substring(4) + "'"
        : "file='" + image + "'";
  }

  LibvirtClient connect() throws IOException {
    return new LibvirtClient(sockets, socket);
  }

  @Override
  public void close() {
    guests.forEach(Process::destroyForcibly);
    server.close();
    leases.close();
    cluster.close();
    try {
      manager.shutdown(true);
    } catch (LeaseException e) {
      failures.add("shutdown: " + e);
    }
    manager.close();
    sockets.close();
  }
}

// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli;

import dev.leasehold.cluster.Cluster;
import dev.leasehold.cluster.HostFacts;
import dev.leasehold.cluster.PromiseNetwork;
import dev.leasehold.cluster.config.ConfException;
import dev.leasehold.cluster.config.ConfFile;
import dev.leasehold.cluster.config.ConfigFiles;
import dev.leasehold.cluster.config.LeaseholdConfig;
import dev.leasehold.cluster.fault.LeaseFailure;
import dev.leasehold.cluster.state.AtomicFile;
import dev.leasehold.console.HostPorts;
import dev.leasehold.engine.EngineConfig;
import dev.leasehold.engine.LeaseManager;
import dev.leasehold.lease.HoldMode;
import dev.leasehold.libvirt.leases.DiskLeases;
import dev.leasehold.libvirt.leases.Guest;
import dev.leasehold.libvirt.leases.Log;
import dev.leasehold.libvirt.leases.Wanted;
import dev.leasehold.linux.Threads;
import dev.leasehold.ondisk.Name;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Optional;
import java.util.UUID;

/**
 * Plays both sides of a live migration for {@link WarmUpCommand}, with two engines, a private lease
 * store, and idle processes in place of QEMU.
 *
 * <p>A guest stands still while its leases are handed over. Without this run, the first migration
 * after each start of a daemon would link more than a hundred classes in that pause. On a patch
 * day, every destination has just been rebooted.
 */
final class MigrationWarmUp implements AutoCloseable {
  private static final UUID GUEST = new UUID(0, 1);
  private static final String NAME = "web1";
  private static final Duration TIMEOUT = Duration.ofSeconds(20);
  private static final Log NO_LOG = (_, _) -> {};

  private final Path statusFiles;
  private final Wanted.Disk disk;
  private final LeaseManager manager;
  private final Cluster cluster;
  private final DiskLeases leases;
  private final Process qemu;
  private final Guest guest;

  /** Starts one of the two hosts. */
  private MigrationWarmUp(Path directory, int hostId) throws IOException, ConfException {
    String name = "host" + hostId;
    String text =
        "disk_lease_dir = \"%s\"\nhost_id = %d\nhost_name = \"%s\"\nio_timeout = 1\n"
            .formatted(Files.createDirectories(directory.resolve("leases")), hostId, name);
    ConfFile file = ConfFile.parse(name, text.getBytes(StandardCharsets.UTF_8));
    LeaseholdConfig config = ConfigFiles.of(file, ConfFile.empty("empty")).config();
    statusFiles = Files.createDirectories(directory.resolve(name).resolve("guests"));
    disk = new Wanted.Disk(Files.writeString(directory.resolve("disk"), "").toString(), false);
    // The process ends with its standard input, so it cannot outlive this process.
    qemu = new ProcessBuilder("cat", "-", GUEST.toString()).start();
    guest = new Guest(GUEST, NAME, (int) qemu.pid());
    manager = HostPorts.engine(EngineConfig.of(Name.ofOwner(name)).withIoTimeout(1));
    cluster =
        new Cluster(
            manager,
            HostPorts.system(directory.resolve(name)),
            HostPorts.tasks(),
            config,
            () -> new HostFacts("", false, 0),
            PromiseNetwork.NONE,
            Optional::empty,
            NO_LOG);
    DiskLeases.World world =
        new DiskLeases.World(
            HostPorts.tasks(), HostPorts.processes(), HostPorts.clock(), statusFiles);
    leases = new DiskLeases(manager, cluster, world, config, DiskLeases.StartListener.NONE, NO_LOG);
    cluster.start();
    leases.start();
  }

  /**
   * Starts a guest on one host and migrates it to the other, with the calls that libvirt makes.
   *
   * @param directory a private directory with an absolute path; it must be empty
   * @throws IOException also if the destination does not get the lease of the disk
   */
  static void play(Path directory) throws IOException, ConfException, LeaseFailure {
    try (MigrationWarmUp source = new MigrationWarmUp(directory, 1);
        MigrationWarmUp destination = new MigrationWarmUp(directory, 2)) {
      source.writeStatus("paused", "starting up", "start", "");
      source.leases.beforeExec(source.guest);
      source.startCpus();

      source.writeStatus("running", "booted", "migration out", "perform3");
      destination.writeStatus("paused", "starting up", "migration in", "prepare");
      destination.leases.beforeExec(destination.guest);

      source.leases.connected(source.guest);
      var _ = source.leases.belongsToAnother(source.guest, source.disk.key());
      source.leases.release(source.guest, source.disk.key());
      source.writeStatus("paused", "migration", "migration out", "perform3");
      destination.writeStatus("paused", "migration", "migration in", "finish3");
      destination.startCpus();
      destination.writeStatus("running", "migrated", "none", "");
      source.qemu.destroy();
      destination.awaitExclusiveLease();
    }
  }

  private void startCpus() throws LeaseFailure {
    leases.connected(guest);
    leases.acquire(guest, disk);
  }

  /** Writes what matters for leases of libvirt's status file (docs/spec/libvirt-lockd.md 7.4). */
  private void writeStatus(String state, String reason, String job, String phase)
      throws IOException {
    String xml =
        """
        <domstatus state='%s' reason='%s' pid='%d'><job async='%s' phase='%s' flags='0x3'/>
        <domain id='1'><name>%s</name><uuid>%s</uuid><devices><disk type='file' device='disk'>
        <source file='%s'/><target dev='vda'/></disk></devices></domain></domstatus>
        """
            .formatted(state, reason, guest.pid(), job, phase, NAME, GUEST, disk.path());
    AtomicFile.replace(
        statusFiles.resolve(NAME + ".xml"), xml.getBytes(StandardCharsets.UTF_8), 0600);
  }

  /** Waits until the hand-over has ended, so that this host has the disk for itself. */
  private void awaitExclusiveLease() throws IOException {
    long end = HostPorts.clock().bootNanos() + TIMEOUT.toNanos();
    while (manager.leases().snapshot().leases().stream()
        .noneMatch(lease -> lease.diskPath().isPresent() && lease.mode() == HoldMode.EXCLUSIVE)) {
      if (HostPorts.clock().bootNanos() > end) {
        throw new IOException("the destination of the migration has not got its lease");
      }
      Threads.sleep(20);
    }
  }

  @Override
  public void close() {
    qemu.destroy();
    leases.close();
    cluster.close();
    manager.close();
  }
}

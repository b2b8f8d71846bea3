// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.leases;

import dev.leasehold.cluster.config.ConfException;
import dev.leasehold.cluster.config.ConfFile;
import dev.leasehold.cluster.config.Key;
import dev.leasehold.cluster.config.LeaseholdConfig;
import dev.leasehold.cluster.config.StoreAddress;
import dev.leasehold.cluster.fault.LeaseFailure;
import dev.leasehold.cluster.host.TimedCalls;
import dev.leasehold.cluster.naming.LeaseName;
import dev.leasehold.engine.LeaseManager;
import dev.leasehold.engine.holder.HolderId;
import dev.leasehold.engine.holder.HolderLabel;
import dev.leasehold.engine.port.Processes;
import dev.leasehold.engine.resource.AcquireOptions;
import dev.leasehold.engine.resource.DiskLocation;
import dev.leasehold.engine.resource.LeaseRequest;
import dev.leasehold.engine.resource.Refusal;
import dev.leasehold.engine.resource.ResourceId;
import dev.leasehold.engine.resource.ResourceLocation;
import dev.leasehold.lease.HoldMode;
import dev.leasehold.libvirt.domain.DomainDisk;
import dev.leasehold.libvirt.domain.DomainStatus;
import dev.leasehold.libvirt.domain.DomainStatus.Operation;
import dev.leasehold.libvirt.domain.LibvirtFiles;
import dev.leasehold.ondisk.ErrorCode;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.ondisk.Name;
import java.io.File;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.Set;

/**
 * Gives the guests of libvirt's sanlock plugin the leases of their disks before QEMU is executed.
 *
 * <p>The plugin asks for leases only when the guest's CPUs are about to run, and QEMU has written
 * to the images by then. But the guest's new process restricts its connection before it becomes
 * QEMU, and an error in that reply ends the start (docs/spec/libvirt-sanlock.md 5.1). At that
 * moment this class takes the leases that the plugin will ask for, and no others: the plugin
 * releases nothing for a migration if the process has more leases than it expects. From then on the
 * plugin alone decides about the leases.
 *
 * <p>Thread-safe. It keeps no state, so a restart of the daemon loses nothing.
 */
public final class PluginGuests {
  /** How long the lease directory may take to answer one file access. */
  private static final Duration ACCESS_TIMEOUT = Duration.ofSeconds(30);

  /** For how long to wait for the leases of a process of this guest that has just ended. */
  private static final Duration PREDECESSOR = Duration.ofMillis(500);

  private final LeaseManager manager;
  private final DiskLeases.World world;
  private final Path pluginConfig;
  private final Log log;
  private final TimedCalls files = new TimedCalls(ACCESS_TIMEOUT);

  /**
   * @param pluginConfig the plugin's {@code qemu-sanlock.conf}; it is read at each start
   */
  public PluginGuests(LeaseManager manager, DiskLeases.World world, Path pluginConfig, Log log) {
    this.manager = manager;
    this.world = world;
    this.pluginConfig = pluginConfig;
    this.log = log;
  }

  /**
   * Takes the leases of a starting guest's disks, and waits for hosts that may be dead. Does
   * nothing for any other process, nor for an incoming migration, whose source has the leases.
   *
   * @throws LeaseException if QEMU must not be executed, with the code that the plugin's own
   *     request would get
   */
  public void beforeExec(HolderId holder, int pid) throws LeaseException {
    Optional<DomainStatus> status =
        LibvirtFiles.guestOf(world.guests(), pid)
            .flatMap(guest -> FirstStatus.await(world, guest, pid, log))
            .filter(it -> it.isStarting() && !it.is(Operation.MIGRATION_IN));
    if (status.isEmpty()) {
      return;
    }
    Guest guest = new Guest(status.get().domain().uuid(), status.get().domain().name(), pid);
    try {
      List<LeaseRequest> requests =
          files.get("the leases of " + guest, () -> requests(status.get()));
      if (!requests.isEmpty()) {
        acquire(guest, holder, requests);
      }
    } catch (LeaseFailure e) {
      throw ErrorCode.EIO.fault(guest + " is not started: " + e.message());
    }
  }

  private void acquire(Guest guest, HolderId holder, List<LeaseRequest> requests)
      throws LeaseException, LeaseFailure {
    AcquireOptions options =
        AcquireOptions.DEFAULT
            .named(HolderLabel.command(guest.name()))
            .reportingTo(new WaitLogger(guest, world.clock(), log));
    try (Processes.Handle process =
        world
            .processes()
            .find(guest.pid())
            .orElseThrow(() -> ErrorCode.ESRCH.fault("no " + guest))) {
      // The server does not read the plugin's socket while we wait, so we watch the process.
      process.onExit(() -> manager.leases().unregister(holder));
      Optional<Refusal> refusal =
          new HeldLeases(manager, world, guest, holder, log)
              .acquire(requests, options, PREDECESSOR);
      if (refusal.isPresent()) {
        throw refusal.get().code().fault(guest + " is not started: " + refusal.get().message());
      }
    }
  }

  /**
   * The automatic leases that the plugin will ask for (docs/spec/libvirt-sanlock.md 4). The plugin
   * has just made their files. If a file is missing, libvirt works with an older configuration, or
   * knows the disk under another path.
   */
  private List<LeaseRequest> requests(DomainStatus status) {
    List<DomainDisk> disks =
        status.domain().writableDisks().stream()
            .filter(disk -> status.domain().isAnnounced(disk.path()))
            .toList();
    if (disks.stream().map(DomainDisk::path).distinct().count() < disks.size()) {
      return List.of(); // the plugin holds such a lease twice, so its request cannot be repeated
    }
    return leaseDirectory().stream()
        .flatMap(directory ->
            disks.stream()
                // QEMU only reads the image of a transient disk.
                .filter(disk -> disk.access() != DomainDisk.Access.TRANSIENT)
                .map(disk -> request(directory, disk)))
        .filter(request -> new File(request.where().disks().getFirst().path()).exists())
        .toList();
  }

  private static LeaseRequest request(String directory, DomainDisk disk) {
    String name = LeaseName.ofPath(disk.path());
    ResourceLocation where =
        ResourceLocation.of(
            ResourceId.of(LeaseholdConfig.LOCKSPACE, name),
            DiskLocation.of(directory + "/" + name));
    return LeaseRequest.of(where, disk.shared() ? HoldMode.SHARED : HoldMode.EXCLUSIVE)
        .forDisk(disk.path());
  }

  /** The directory of the plugin's automatic leases; empty if no lease is to be taken early. */
  private Optional<String> leaseDirectory() {
    try {
      ConfFile file = ConfFile.readOrEmpty(pluginConfig);
      // The owner check needs the lock value block, which is read only by the plugin's own request.
      return isOn(file, Key.AUTO_DISK_LEASES.text()) && !isOn(file, "check_disk_lease_owner")
          ? file.text(Key.DISK_LEASE_DIR.text())
              .or(() -> Optional.of(LeaseholdConfig.DEFAULT_DIRECTORY))
          : Optional.empty();
    } catch (ConfException e) {
      log.warn("guests get their leases only after QEMU has opened their disks: " + e.getMessage());
      return Optional.empty();
    }
  }

  private static boolean isOn(ConfFile file, String key) {
    return file.number(key).orElse(0L) == 1;
  }

  /**
   * Whether a request is the plugin's for a guest whose CPUs are stopped. Such a guest may have the
   * leases from {@link #beforeExec}, and must be granted them again. A guest that runs is still
   * refused a disk that it has: the release of the second disk would take the lease of the first.
   */
  public boolean mayRepeat(int pid, List<ResourceId> leases) {
    Name disks = StoreAddress.LOCKSPACE;
    return leases.stream().anyMatch(lease -> lease.lockspace().sameName(disks))
        && Set.copyOf(leases).size() == leases.size()
        && DomainStatus.ofProcess(world.guests(), pid).filter(it -> !it.isRunning()).isPresent();
  }
}

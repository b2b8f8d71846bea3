// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.run;

import dev.leasehold.cluster.fault.LeaseFailure;
import dev.leasehold.cluster.naming.NetworkDisks;
import dev.leasehold.cluster.store.NewLockspace;
import dev.leasehold.console.ExitCode;
import dev.leasehold.console.Failure;
import dev.leasehold.console.Faults;
import dev.leasehold.console.HostPorts;
import dev.leasehold.console.Printable;
import dev.leasehold.console.Terminal;
import dev.leasehold.console.TimedFileAccess;
import dev.leasehold.console.disk.Disk;
import dev.leasehold.console.disk.DiskLeaseNames;
import dev.leasehold.console.disk.DiskMode;
import dev.leasehold.console.disk.LeaseDirectories;
import dev.leasehold.console.disk.LeaseDirectory;
import dev.leasehold.linux.process.InheritedLock;
import dev.leasehold.run.local.LocalRuns;
import dev.leasehold.run.local.Reaper;
import dev.leasehold.run.local.RunEntry;
import dev.leasehold.run.local.RunRecord;
import dev.leasehold.storage.NewFile;
import dev.leasehold.storage.Reason;
import dev.leasehold.storage.StorageException;
import java.io.IOException;
import java.nio.file.AccessDeniedException;
import java.util.HashSet;
import java.util.List;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.Set;
import java.util.UUID;
import java.util.stream.Stream;

/**
 * One run from its start to its end. It first locks its disks against the other runs of this
 * machine. Without a lease directory it then executes the command in place of this process.
 * Otherwise it acquires leases, through this host's daemon or with its own engine.
 *
 * @param allowsSecondStore whether the user has asked for a new lease directory beside the guests'
 */
record RunSession(
    RunOptions options, Terminal terminal, OtherWriters guests, boolean allowsSecondStore) {
  /** Stands for the file of a disk whose storage hangs. It equals no real file. */
  private static final Optional<String> HANGS = Optional.of("");

  /** Runs the command, and returns the exit code. */
  int run() throws Failure {
    LeaseDirectory directory = options.directory();
    remarkDisks();
    LocalHolders holders = new LocalHolders(options, terminal);
    List<Disk> disks = options.leasedDisks();
    if (directory.isDefault()) {
      try (RunEntry entry = holders.enter(RunRecord.local(options.commandLine(), disks))) {
        requireNoGuest(disks.stream().filter(it -> it.mode() == DiskMode.EXCLUSIVE).toList());
        return become(entry.lock());
      }
    }
    boolean _ = isNew(); // reports a faulty directory before this run waits for another run
    if (options.isOnDevice() && !options.named().isEmpty()) {
      throw new Failure(
          ExitCode.USAGE,
          directory.displayPath()
              + " is a device, but named leases need a directory\nName one with --lease-dir.");
    }
    String path = LocalRuns.realPath(directory);
    RunRecord own = RunRecord.of(path, options.ioTimeout(), options.commandLine(), disks);
    try (RunEntry entry = holders.enter(own)) {
      new Reaper(LocalRuns.HERE, directory, options.watchdogFire()).reap().forEach(this::remark);
      return withLeases(entry, isNew());
    }
  }

  /**
   * Fails if a guest uses one of the disks. Guests of libvirt have no run records, and even a
   * paused guest counts, because it would resume with stale memory state.
   */
  private void requireNoGuest(List<Disk> disks) throws Failure {
    Set<String> hanging = new HashSet<>();
    for (OtherWriters.GuestProcess guest : guests.find()) {
      if (guest.pid() == ProcessHandle.current().pid()) {
        continue; // this run is the guest's emulator, and will execute QEMU
      }
      for (String path : Stream.concat(guest.disks().stream(), guest.backing().stream()).toList()) {
        Disk used = seen(path, hanging);
        for (Disk disk : disks) {
          if ((disk.mode() == DiskMode.EXCLUSIVE || guest.disks().contains(path))
              && disk.isSameAs(used)) {
            throw new Failure(
                ExitCode.LEASE_BUSY,
                "disk %s is in use by guest %s on this host\nShut that down first."
                    .formatted(disk.displayPath(), Printable.line(guest.name())));
          }
        }
      }
    }
  }

  /**
   * Fails if a local guest, which has no leases, uses a disk of this run. Call this after the run
   * has got its leases: a guest that starts later sees those leases, and is refused. A run that
   * names no directory checks all its exclusive disks, which a guest may use by another path.
   */
  private void requireNoLocalGuest() throws Failure {
    boolean isUnnamed = options.directory().origin() == LeaseDirectory.Origin.DAEMON;
    List<Disk> local =
        options.leasedDisks().stream()
            .filter(it ->
                (isUnnamed && it.mode() == DiskMode.EXCLUSIVE)
                    || DiskLeaseNames.mayBeOfLocalGuest(it.path()))
            .toList();
    if (!local.isEmpty()) {
      requireNoGuest(local);
    }
  }

  /**
   * Identifies a disk of a guest. A host may have hundreds, and each access to storage that hangs
   * takes seconds.
   *
   * @param hanging the directories in which a disk has hung; further disks there are identified
   *     only by their paths
   */
  private static Disk seen(String path, Set<String> hanging) {
    String directory = path.substring(0, path.lastIndexOf('/') + 1);
    Optional<String> file =
        hanging.contains(directory) ? HANGS : TimedFileAccess.call(() -> Disk.fileAt(path), HANGS);
    if (file.equals(HANGS)) {
      hanging.add(directory);
    }
    return new Disk(path, DiskMode.EXCLUSIVE, file);
  }

  /**
   * Whether the lease directory has no lockspace yet. Another run may create it while this run
   * waits.
   */
  private boolean isNew() throws Failure {
    if (options.directory().origin() == LeaseDirectory.Origin.DAEMON) {
      return false;
    }
    List<String> files = LeaseDirectories.list(options.directory(), HostPorts.storage());
    return !files.contains(LeaseDirectory.LOCKSPACE) && !options.isOnDevice();
  }

  /** Executes the command in place of this process. Returns only if that fails. */
  private int become(InheritedLock lock) throws Failure {
    terminal.flush();
    try {
      NewDisks.note(options, lock, ProcessHandle.current().pid());
      lock.become(options.command());
      return ExitCode.INTERNAL.number();
    } catch (IOException e) {
      throw new Failure(
          ExitCode.CANNOT_EXECUTE,
          "command %s cannot be started: %s"
              .formatted(Printable.line(options.command().getFirst()), Reason.of(e)),
          e);
    }
  }

  /**
   * @param isNew whether the directory has no lockspace yet
   */
  private int withLeases(RunEntry entry, boolean isNew) throws Failure {
    Optional<ServingDaemon> daemon =
        isNew ? Optional.empty() : ServingDaemon.find(options, System.getenv(), terminal);
    Optional<DaemonConnection> connection =
        daemon.isPresent() ? daemon.get().connect(options, terminal) : Optional.empty();
    if (connection.isPresent()) {
      try (DaemonConnection kept = connection.get()) {
        remark(daemon.get().message());
        for (String option : options.joinOptions()) {
          remark(
              option
                  + " has no effect, because this run does not join the lease directory by itself");
        }
        return Supervision.run(
            options,
            terminal,
            entry,
            kept,
            this::requireNoLocalGuest,
            run -> new DaemonLeases(run, daemon.get(), kept));
      }
    }
    if (!allowsSecondStore) {
      StoreChoice.requireNoOtherStore(options.directory(), isNew, options.disks());
    }
    if (isNew) {
      makeLockspace(options);
    }
    int unpublishedFire = WatchdogFire.outsideTheCluster();
    try (RunWatchdog watchdog = RunWatchdog.of(options)) {
      remark(watchdog.remark());
      return Supervision.run(
          options,
          terminal,
          entry,
          watchdog,
          this::requireNoLocalGuest,
          run -> new EngineLeases(run, watchdog, unpublishedFire));
    }
  }

  /**
   * Atomically creates the lockspace of a directory that has none. If another host is faster, its
   * file stays.
   */
  static void makeLockspace(RunOptions options) throws Failure {
    LeaseDirectory directory = options.directory();
    try {
      Joiner.requireNew(directory);
      int mode = directory.permissions();
      new NewLockspace(HostPorts.system(), directory.address())
          .make(
              UUID.randomUUID(),
              options.ioTimeout(), // recorded for the first join of each host id
              image -> NewFile.of(image, mode, OptionalInt.empty(), OptionalInt.empty()));
    } catch (LeaseFailure e) {
      throw new Failure(ExitCode.BAD_CONFIGURATION, Printable.line(e.message()), e);
    } catch (StorageException e) {
      throw Faults.of(e);
    } catch (IOException e) {
      boolean denied =
          e instanceof AccessDeniedException
              || String.valueOf(e.getMessage()).contains("Read-only");
      throw new Failure(
          denied ? ExitCode.NO_PERMISSION : ExitCode.CANNOT_CREATE,
          ("lease directory %s cannot be written to: %s\nGive this user the right to write"
                  + " there, or name another directory.")
              .formatted(directory.displayPath(), Printable.line(Reason.of(e))),
          e);
    }
  }

  private void remark(String message) {
    if (!options.quiet()) {
      terminal.printError(message);
    }
  }

  /** Warns of disks that are protected only on this machine, or that do not exist yet. */
  private void remarkDisks() {
    if (options.directory().isDefault() && !options.leasedDisks().isEmpty()) {
      remark(
          "this protects from other starts on this machine; from guests that libvirt starts, and"
              + " from other hosts, only with a --lease-dir that all of them use");
    }
    for (Disk disk : options.disks()) {
      if (disk.file().isEmpty() && !NetworkDisks.is(disk.path())) {
        remark(
            "disk "
                + disk.displayPath()
                + " does not exist yet: the command is expected to create it");
      }
    }
  }
}

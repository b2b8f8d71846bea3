// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.host;

import dev.leasehold.cluster.config.ConfigFiles;
import dev.leasehold.cluster.config.LeaseholdConfig;
import dev.leasehold.engine.port.Processes;
import dev.leasehold.ha.ports.GuestProcess;
import dev.leasehold.ha.ports.LocalProcesses;
import dev.leasehold.ha.record.RunId;
import dev.leasehold.lease.Clock;
import dev.leasehold.libvirt.client.GuestLog;
import dev.leasehold.libvirt.client.GuestWatch;
import dev.leasehold.libvirt.client.Halt;
import dev.leasehold.libvirt.domain.DirectoryChanges;
import dev.leasehold.libvirt.domain.DomainStatus;
import dev.leasehold.libvirt.domain.LibvirtFiles;
import dev.leasehold.libvirt.leases.Guest;
import dev.leasehold.linux.SystemProgram;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Consumer;
import java.util.function.Supplier;
import java.util.function.ToIntFunction;
import java.util.stream.Collectors;

/**
 * The guests that have a process on this host. The kernel says when a process exits or a status
 * file changes, and the {@link GuestWatch} says why a guest has ended. Thread-safe.
 */
public final class LocalGuests implements LocalProcesses {
  /** About how much memory a guest takes beside the text of its status file. */
  private static final int GUEST_BYTES = 4096;

  private final LeaseholdConfig config;
  private final Processes processes;
  private final Clock clock;
  private final GuestWatch watch;
  private final Supplier<Set<Guest>> leftPaused;
  private final Consumer<String> log;
  private final SystemShutdown shutdown;
  private final Map<String, Seen> guests = new HashMap<>();

  /** The guests of {@link #guests}, as {@link #poll} returns them. */
  private List<GuestProcess> listed = List.of();

  /** The version of the directory of status files that was read last; empty to read it again. */
  private Optional<Long> version = Optional.empty();

  /** The handles through which the kernel reports the exits of the guests, by pid. */
  private final Map<Integer, Processes.Handle> handles = new HashMap<>();

  /**
   * The times at which guests have exited, by pid. If the kernel gives no handle for a process,
   * that process counts as exited.
   */
  private final Map<Integer, Instant> exited = new ConcurrentHashMap<>();

  /** For each suspended process, whether it was suspended before any shutdown of the host began. */
  private final Map<Integer, Boolean> isSuspendedByUser = new ConcurrentHashMap<>();

  private volatile Runnable onExit = () -> {};

  /**
   * A guest as its status file was read last.
   *
   * @param noted when libvirt had written that file
   * @param hasRun false for a process that has only tried to start. Its exit is not reported,
   *     because it must not replace the noted end of the guest's last run
   */
  private record Seen(GuestFiles guest, Optional<Instant> noted, boolean hasRun) {}

  /**
   * Reads nothing yet.
   *
   * @param leftPaused gives the guests that libvirt has not resumed after a job
   * @param log is told of each file of a guest's firmware state that is replaced
   */
  public LocalGuests(
      LeaseholdConfig config,
      Processes processes,
      Clock clock,
      GuestWatch watch,
      Supplier<Set<Guest>> leftPaused,
      Consumer<String> log) {
    this.config = config;
    this.processes = processes;
    this.clock = clock;
    this.watch = watch;
    this.leftPaused = leftPaused;
    this.log = log;
    this.shutdown = new SystemShutdown(SystemProgram.within(5), clock::bootNanos);
  }

  /** Sets what is run as soon as a guest's process exits. It must not block. */
  public void onExit(Runnable action) {
    onExit = action;
  }

  /** Returns the process that a status file describes. */
  public GuestProcess processOf(String name, DomainStatus status) {
    return processOf(new GuestFiles(name, status));
  }

  private GuestProcess processOf(GuestFiles files) {
    return new QemuProcess(files, config, log);
  }

  @Override
  public synchronized Poll poll() {
    Optional<Long> now = Optional.of(DirectoryChanges.versionOf(ConfigFiles.RUNNING_GUESTS));
    List<Exit> exits = new ArrayList<>();
    if (!now.equals(version) || !exited.isEmpty()) {
      version = now;
      for (Seen seen : List.copyOf(guests.values())) {
        if (!seen.guest().isAlive()) {
          guests.remove(seen.guest().name());
          if (seen.hasRun()) {
            exits.add(
                new Exit(
                    processOf(seen.guest()),
                    exited.getOrDefault(seen.guest().pid(), clock.wallTime())));
          }
        }
      }
      readStatusFiles();
      watchProcesses();
    }
    return new Poll(listed, exits);
  }

  private void readStatusFiles() {
    for (String name : LibvirtFiles.names(ConfigFiles.RUNNING_GUESTS)) {
      Optional<Instant> noted = GuestFiles.noted(name);
      if (!guests.containsKey(name) || !guests.get(name).noted().equals(noted)) {
        // A file counts only under the name of its guest. Otherwise QEMU's user could add any
        // number of entries to the map by renaming one status file.
        GuestFiles.of(name)
            .filter(guest -> guest.domain().name().equals(name))
            .ifPresent(guest -> observe(guest, noted));
        forgetLargest(
            guests,
            seen -> seen.guest().status().length() + GUEST_BYTES,
            LibvirtFiles.MAX_BYTES_TOGETHER);
      }
    }
  }

  private void observe(GuestFiles guest, Optional<Instant> noted) {
    boolean hasRun =
        !guest.status().isStarting()
            || Optional.ofNullable(guests.get(guest.name()))
                .filter(before -> before.hasRun() && before.guest().pid() == guest.pid())
                .isPresent();
    guests.put(guest.name(), new Seen(guest, noted, hasRun));
    if (guest.status().isSuspended()) {
      // The answer is remembered now, because a shutdown of the host may begin later.
      boolean _ = isSuspendedByUser(processOf(guest));
    } else {
      isSuspendedByUser.remove(guest.pid());
    }
  }

  /** Has the kernel report the exit of each listed process, and of no other. */
  private void watchProcesses() {
    listed = guests.values().stream().map(it -> processOf(it.guest())).toList();
    Set<Integer> pids = listed.stream().map(it -> it.guest().pid()).collect(Collectors.toSet());
    for (int pid : List.copyOf(handles.keySet())) {
      if (!pids.contains(pid)) {
        Optional.ofNullable(handles.remove(pid)).ifPresent(Processes.Handle::close);
      }
    }
    exited.keySet().retainAll(pids);
    isSuspendedByUser.keySet().retainAll(pids);
    for (int pid : pids) {
      if (!handles.containsKey(pid)) {
        Optional<Processes.Handle> handle = processes.find(pid);
        handle.ifPresent(it -> handles.put(pid, it));
        handle.ifPresentOrElse(
            it -> it.onExit(() -> noteExit(pid)), () -> exited.put(pid, clock.wallTime()));
      }
    }
  }

  /**
   * Removes the largest entries until the rest fit. A guest is remembered after its status file has
   * gone, so QEMU's user could otherwise fill the heap with guests that he invents one by one.
   */
  static <T> void forgetLargest(Map<String, T> entries, ToIntFunction<T> size, long max) {
    long sum = entries.values().stream().mapToLong(size::applyAsInt).sum();
    while (sum > max) {
      T largest = Collections.max(entries.values(), Comparator.comparingInt(size));
      entries.values().remove(largest);
      sum -= size.applyAsInt(largest);
    }
  }

  private void noteExit(int pid) {
    exited.put(pid, clock.wallTime());
    onExit.run();
  }

  @Override
  public Optional<GuestProcess> find(Guest guest) {
    return GuestFiles.ofProcess(guest).map(this::processOf);
  }

  @Override
  public boolean hasProcess(UUID guest, String name) {
    return GuestFiles.of(name).filter(it -> it.uuid().equals(guest)).isPresent();
  }

  @Override
  public boolean isAlive(UUID guest, int pid) {
    return DomainStatus.isQemuOf(guest, pid);
  }

  @Override
  public RunId idOf(Guest guest) {
    return GuestFiles.idOf(guest.pid());
  }

  @Override
  public synchronized void watch(GuestProcess process) {
    if (process instanceof QemuProcess qemu) {
      guests.put(qemu.files().name(), new Seen(qemu.files(), Optional.empty(), true));
      version = Optional.empty(); // libvirt may have written the file since the caller has read it.
    }
    if (process.isStarting()) {
      watch.forgetLastProcess(process.guest().name());
    }
  }

  @Override
  public Optional<GuestWatch.Ending> endingOf(Guest exitedProcess) {
    Optional<DomainStatus> status =
        DomainStatus.read(ConfigFiles.RUNNING_GUESTS, exitedProcess.name());
    boolean isCleanedUp = status.filter(it -> it.pid() == exitedProcess.pid()).isEmpty();
    GuestLog guestLog = GuestLog.of(exitedProcess.name(), isCleanedUp && status.isPresent());
    return watch.endingOf(exitedProcess, isCleanedUp, guestLog);
  }

  @Override
  public Map<Guest, Halt> halts() {
    Map<Guest, Halt> halts = new HashMap<>(watch.halts());
    leftPaused.get().forEach(guest -> halts.put(guest, Halt.NOT_RESUMED));
    return halts;
  }

  @Override
  public boolean isSuspendedByUser(GuestProcess process) {
    // The status file of a failed migration's source looks like that of a guest restored paused.
    if (process.isSuspended() && leftPaused.get().contains(process.guest())) {
      return false;
    }
    int pid = process.guest().pid();
    if (process.isSuspended() && !isSuspendedByUser.containsKey(pid)) {
      isSuspendedByUser.putIfAbsent(pid, !isHostShuttingDown());
    }
    return process.isSuspended() && isSuspendedByUser.getOrDefault(pid, true);
  }

  @Override
  public boolean isHostShuttingDown() {
    return shutdown.hasBegun();
  }

  @Override
  public long installedMemory() {
    return new HostInventory().installedMemory();
  }

  @Override
  public void kill(Guest guest) {
    ProcessHandle.of(guest.pid()).ifPresent(ProcessHandle::destroyForcibly);
  }
}

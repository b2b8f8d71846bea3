// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.failover;

import dev.leasehold.cluster.config.ConfigFiles;
import dev.leasehold.cluster.config.StoreAddress;
import dev.leasehold.daemon.DaemonContext;
import dev.leasehold.daemon.journal.LossReport;
import dev.leasehold.engine.port.Processes;
import dev.leasehold.guests.domain.DirectoryChanges;
import dev.leasehold.guests.domain.DomainStatus;
import dev.leasehold.guests.domain.LibvirtFiles;
import dev.leasehold.guests.failover.GuestFiles;
import dev.leasehold.guests.failover.GuestRecord;
import dev.leasehold.guests.failover.GuestRecord.End;
import dev.leasehold.guests.leases.Guest;
import dev.leasehold.guests.libvirt.GuestWatch;
import dev.leasehold.guests.libvirt.GuestWatch.Ending;
import dev.leasehold.guests.libvirt.Halt;
import dev.leasehold.linux.SystemProgram;
import dev.leasehold.storage.Reason;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.time.Instant;
import java.util.Arrays;
import java.util.Collections;
import java.util.Comparator;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.ToIntFunction;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * The guests that have a process on this host, and how their processes have ended. The kernel says
 * when a process exits or a status file changes, and the {@link GuestWatch} says why a guest ended.
 * While the storage is unreachable a guest cannot release its leases, and looks lost to all other
 * hosts. This class uses only this host's own files, so it keeps working then. Thread-safe.
 */
final class LocalGuests {
  /** About how much memory a guest takes beside the text of its status file. */
  private static final int GUEST_BYTES = 4096;

  private final DaemonContext context;

  /**
   * A directory with a file for each process that has ended, unless it ended for the loss of the
   * primary store. The file names the last disks of the process.
   */
  private final Path ended;

  private final SystemShutdown shutdown;
  private final GuestWatch watch;
  private final Map<String, Seen> guests = new HashMap<>();

  /** The guests of {@link #guests}, as {@link #poll} returns them. */
  private List<GuestFiles> listed = List.of();

  /** The version of the directory of status files that was read last; empty to read it again. */
  private Optional<Long> version = Optional.empty();

  /** The handles through which the kernel reports the exits of the guests, by pid. */
  private final Map<Integer, Processes.Handle> handles = new HashMap<>();

  /** The pids of the guests that have exited, or for which the kernel gives no handle. */
  private final Set<Integer> exited = ConcurrentHashMap.newKeySet();

  /** Processes that were killed here, and have not ended yet. */
  private final Set<Integer> killed = new HashSet<>();

  /** The causes of ends that could not be written to {@link #ended}, as on a full disk. */
  private final Map<Guest, Ending> unwritten = new HashMap<>();

  /** For each suspended process, whether it was suspended before any shutdown of the host began. */
  private final Map<Integer, Boolean> isSuspendedByPerson = new ConcurrentHashMap<>();

  /**
   * @param hasRun false for a process that has only tried to start. Its end is not noted, because
   *     after a boot it may have the pid of the process in the guest's record
   */
  private record Seen(GuestFiles guest, Optional<Instant> noted, boolean hasRun) {}

  LocalGuests(DaemonContext context, Path ended, GuestWatch watch) {
    this.context = context;
    this.ended = ended;
    this.watch = watch;
    this.shutdown = new SystemShutdown(SystemProgram.within(5), context.clock()::bootNanos);
  }

  /** Whether this host is being shut down or rebooted. */
  boolean isHostShuttingDown() {
    return shutdown.hasBegun();
  }

  /**
   * Whether a person has suspended the guest, or is saving it. libvirt and libvirt-guests do the
   * same in a shutdown of the host, which does not count.
   */
  boolean isSuspended(GuestFiles guest) {
    if (!guest.status().isSuspended()) {
      return false;
    }
    if (!isSuspendedByPerson.containsKey(guest.pid())) {
      isSuspendedByPerson.putIfAbsent(guest.pid(), !isHostShuttingDown());
    }
    return isSuspendedByPerson.getOrDefault(guest.pid(), true);
  }

  /** Returns why libvirt has halted guests of this host. */
  Map<Guest, Halt> halts() {
    return watch.halts();
  }

  /**
   * How a process has ended.
   *
   * @param isKnown false if nobody knows, in which case the end counts as one on purpose
   */
  record Cause(End end, boolean isKnown) {}

  /**
   * Says how the process of a record has ended; empty while libvirt has yet to say that. The
   * process must have exited, and not for the loss of the primary store.
   */
  synchronized Optional<Cause> causeOfEnd(GuestRecord record) {
    Guest process = new Guest(record.uuid(), record.guest().name(), record.run().pid());
    // libvirt is not awaited in these two cases, because it may hang on the store, or have exited.
    if (endedWithStore(process.uuid(), process.pid())) {
      return Optional.of(new Cause(End.STORE_LOST, true));
    }
    if (Files.exists(shutdownMark(process.uuid(), process.pid()))) {
      return Optional.of(new Cause(End.HOST_SHUTDOWN, true));
    }
    return endingOf(process)
        .map(
            it ->
                new Cause(
                    it == Ending.CRASHED ? End.CRASHED : End.ON_PURPOSE, it != Ending.UNKNOWN));
  }

  private Optional<Ending> endingOf(Guest process) {
    Optional<Ending> noted =
        Arrays.stream(Ending.values())
            .filter(ending -> Files.exists(causeMark(process, ending)))
            .findFirst()
            .or(() -> Optional.ofNullable(unwritten.get(process)));
    if (noted.isPresent()) {
      return noted;
    }
    Optional<DomainStatus> status =
        DomainStatus.read(ConfigFiles.RUNNING_GUESTS, process.name())
            .filter(it -> it.pid() == process.pid());
    Optional<Ending> told = watch.endingOf(process, status.isEmpty());
    told.ifPresent(ending -> note(process, ending));
    return told;
  }

  /**
   * Notes that this daemon kills the process of a start that hangs. libvirt calls that a failed
   * start, but the guest is to be restarted, however late its process exits.
   */
  synchronized void abandons(Guest process) {
    note(process, Ending.CRASHED);
  }

  /** Keeps the cause of an end, which libvirt forgets, until the storage takes the record. */
  private void note(Guest process, Ending ending) {
    try {
      write(causeMark(process, ending), "\n");
    } catch (IOException e) {
      unwritten.put(process, ending);
    }
  }

  private Path causeMark(Guest process, Ending ending) {
    return ended.resolve(
        process.uuid() + "." + process.pid() + "." + ending.name().toLowerCase(Locale.ROOT));
  }

  private void write(Path mark, String text) throws IOException {
    Files.createDirectories(ended);
    Files.writeString(
        mark,
        text,
        StandardOpenOption.TRUNCATE_EXISTING,
        StandardOpenOption.CREATE,
        StandardOpenOption.SYNC);
  }

  /** Whether this process of a guest was stopped because an additional store was lost. */
  boolean endedWithStore(UUID guest, int pid) {
    return Files.exists(storeMark(guest, pid));
  }

  private Path storeMark(UUID guest, int pid) {
    return ended.resolve(guest + "." + pid + ".store");
  }

  /** Whether the process of a record is known to have had other disks at its end. */
  boolean endedWithOtherDisks(GuestRecord record) throws IOException {
    int pid = record.run().pid();
    for (Path mark : List.of(mark(record.uuid(), pid), storeMark(record.uuid(), pid))) {
      String disks = Files.exists(mark) ? Files.readString(mark) : "";
      if (!disks.isBlank() && !disks.equals(markText(record.guest().disks()))) {
        return true;
      }
    }
    return false;
  }

  private static String markText(List<String> disks) {
    return "disks\n" + String.join("\n", disks) + "\n";
  }

  private Path shutdownMark(UUID guest, int pid) {
    return ended.resolve(guest + "." + pid + ".shutdown");
  }

  /** Notes which guests have ended since the last call, and returns the guests that run now. */
  synchronized List<GuestFiles> poll() {
    Optional<Long> now = Optional.of(DirectoryChanges.versionOf(ConfigFiles.RUNNING_GUESTS));
    if (!now.equals(version) || !exited.isEmpty()) {
      version = now;
      for (Seen seen : List.copyOf(guests.values())) {
        if (!seen.guest().lives()) {
          guests.remove(seen.guest().name());
          if (seen.hasRun()) {
            hasEnded(seen.guest());
          }
        }
      }
      readStatusFiles();
      watchProcesses();
    }
    return listed;
  }

  /** Whether the last {@link #poll} has found the process of a record. */
  synchronized boolean isListed(GuestRecord record) {
    Seen seen = guests.get(record.guest().name());
    return seen != null && seen.guest().pid() == record.run().pid();
  }

  private void readStatusFiles() {
    for (String name : LibvirtFiles.names(ConfigFiles.RUNNING_GUESTS)) {
      Optional<Instant> noted = GuestFiles.noted(name);
      if (!guests.containsKey(name) || !guests.get(name).noted().equals(noted)) {
        // A file counts only under the name of its guest. Otherwise QEMU's user could add any
        // number of entries to the map by renaming one status file.
        GuestFiles.of(name)
            .filter(guest -> guest.domain().name().equals(name))
            .ifPresent(guest -> see(guest, noted));
        forgetLargest(
            guests,
            seen -> seen.guest().status().length() + GUEST_BYTES,
            LibvirtFiles.MOST_BYTES_TOGETHER);
      }
    }
  }

  private void see(GuestFiles guest, Optional<Instant> noted) {
    boolean hasRun =
        !guest.status().isStarting()
            || Optional.ofNullable(guests.get(guest.name()))
                .filter(before -> before.hasRun() && before.guest().pid() == guest.pid())
                .isPresent();
    guests.put(guest.name(), new Seen(guest, noted, hasRun));
    if (guest.status().isSuspended()) {
      boolean _ = isSuspended(guest); // The answer depends on the moment of the suspension.
    } else {
      isSuspendedByPerson.remove(guest.pid());
    }
  }

  /** Has the kernel report the exit of each listed process, and of no other. */
  private void watchProcesses() {
    listed = guests.values().stream().map(Seen::guest).toList();
    Set<Integer> pids = listed.stream().map(GuestFiles::pid).collect(Collectors.toSet());
    for (int pid : List.copyOf(handles.keySet())) {
      if (!pids.contains(pid)) {
        Optional.ofNullable(handles.remove(pid)).ifPresent(Processes.Handle::close);
      }
    }
    exited.retainAll(pids);
    isSuspendedByPerson.keySet().retainAll(pids);
    for (int pid : pids) {
      if (!handles.containsKey(pid)) {
        Optional<Processes.Handle> handle = context.ports().processes().find(pid);
        handle.ifPresent(it -> handles.put(pid, it));
        handle.ifPresentOrElse(it -> it.onExit(() -> exited.add(pid)), () -> exited.add(pid));
      }
    }
  }

  /**
   * Removes the largest entries until the rest fit. A guest is remembered after its status file has
   * gone, so QEMU's user could otherwise fill the heap with guests that he invents one by one.
   */
  static <T> void forgetLargest(Map<String, T> entries, ToIntFunction<T> size, long most) {
    long sum = entries.values().stream().mapToLong(size::applyAsInt).sum();
    while (sum > most) {
      T largest = Collections.max(entries.values(), Comparator.comparingInt(size));
      entries.values().remove(largest);
      sum -= size.applyAsInt(largest);
    }
  }

  /** Kills a guest because its leases are lost. */
  synchronized void kill(GuestFiles guest) {
    if (killed.add(guest.pid())) {
      String why = "it has no leases, and must be restarted";
      context.log().warn("guest " + guest.name() + " is killed: " + why);
      ProcessHandle.of(guest.pid()).ifPresent(ProcessHandle::destroyForcibly);
    }
  }

  /** Whether a process was ever told to stop because its leases in any store were lost. */
  boolean hasLostLeases(int pid) {
    return lossesOf(pid).findAny().isPresent();
  }

  /**
   * Whether a guest was told to stop in a loss of leases that is not over yet. If the guest ends
   * after that loss is over, its end has another cause.
   */
  private boolean wasToldToStop(GuestFiles guest) {
    return lossesOf(guest.pid()).anyMatch(loss -> loss.over().isEmpty());
  }

  private Stream<LossReport> lossesOf(int pid) {
    return context.restart().losses().stream()
        .filter(loss -> loss.holders().stream().anyMatch(holder -> holder.process().pid() == pid));
  }

  private void hasEnded(GuestFiles guest) {
    boolean wasLost = killed.remove(guest.pid()) || wasToldToStop(guest);
    // The other hosts do not know of a suspension while this host cannot reach the storage.
    boolean isOwnEnd = !wasLost || guest.status().isSuspended();
    if (isOwnEnd
        || lossesOf(guest.pid())
            .anyMatch(
                loss -> loss.over().isEmpty() && StoreAddress.isAdditional(loss.lockspace()))) {
      try {
        if (!wasLost && isHostShuttingDown()) {
          write(shutdownMark(guest.uuid(), guest.pid()), "\n");
        } else if (wasLost && isOwnEnd) {
          // Our own signal is no crash.
          note(new Guest(guest.uuid(), guest.name(), guest.pid()), Ending.INTENDED);
        }
        write(
            isOwnEnd ? mark(guest.uuid(), guest.pid()) : storeMark(guest.uuid(), guest.pid()),
            markText(guest.disks()));
      } catch (IOException e) {
        context
            .log()
            .warn(ended + ": the end of " + guest.name() + " is not recorded: " + Reason.of(e));
      }
    }
  }

  private Path mark(UUID guest, int pid) {
    return ended.resolve(guest + "." + pid);
  }

  /**
   * Whether this process of a guest is suspended, or has ended for another cause than lost leases.
   */
  synchronized boolean endedOnPurpose(UUID guest, int pid) {
    for (GuestFiles here : poll()) {
      if (here.uuid().equals(guest)
          && here.pid() == pid
          && here.status().isSuspended()
          && !killed.contains(pid)) {
        return true;
      }
    }
    return Files.exists(mark(guest, pid));
  }

  /** Notes that a guest has leases again, and forgets how its earlier processes ended. */
  synchronized void runs(GuestFiles guest) throws IOException {
    guests.put(guest.name(), new Seen(guest, Optional.empty(), true));
    version = Optional.empty(); // libvirt may have written the file since the caller has read it.
    unwritten.keySet().removeIf(process -> process.uuid().equals(guest.uuid()));
    if (guest.status().isStarting()) {
      watch.hasNewProcess(guest.name());
    }
    if (Files.isDirectory(ended)) {
      try (var marks = Files.newDirectoryStream(ended, guest.uuid() + ".*")) {
        for (Path mark : marks) {
          Files.delete(mark);
        }
      }
    }
  }
}

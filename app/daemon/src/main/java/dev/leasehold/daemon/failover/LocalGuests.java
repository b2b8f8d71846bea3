// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.failover;

import dev.leasehold.cluster.config.ConfigFiles;
import dev.leasehold.cluster.config.StoreAddress;
import dev.leasehold.daemon.DaemonContext;
import dev.leasehold.daemon.journal.LossReport;
import dev.leasehold.guests.domain.DirectoryChanges;
import dev.leasehold.guests.domain.LibvirtFiles;
import dev.leasehold.guests.failover.GuestFiles;
import dev.leasehold.guests.failover.GuestRecord;
import dev.leasehold.linux.SystemProgram;
import dev.leasehold.storage.Reason;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.time.Instant;
import java.util.Collections;
import java.util.Comparator;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import java.util.function.ToIntFunction;
import java.util.stream.Stream;

/**
 * The guests that have a process on this host, and which of them have ended on purpose. While the
 * storage is unreachable a guest cannot release its leases, and looks lost to all other hosts. This
 * class uses only this host's own files, so it keeps working then. Thread-safe.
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
  private final DirectoryChanges statusFiles;
  private final Map<String, Seen> guests = new HashMap<>();

  /** Processes that were killed here, and have not ended yet. */
  private final Set<Integer> killed = new HashSet<>();

  private record Seen(GuestFiles guest, Optional<Instant> noted) {}

  LocalGuests(DaemonContext context, Path ended) {
    this.context = context;
    this.ended = ended;
    this.shutdown = new SystemShutdown(SystemProgram.within(5), context.clock()::bootNanos);
    this.statusFiles = new DirectoryChanges(ConfigFiles.RUNNING_GUESTS, context.clock()::bootNanos);
  }

  /** Whether this host is being shut down or rebooted. */
  boolean isHostShuttingDown() {
    return shutdown.hasBegun();
  }

  /**
   * Whether a person has suspended the guest, or is saving it. A save by libvirt-guests in a
   * shutdown of the host does not count.
   */
  boolean isSuspended(GuestFiles guest) {
    return guest.status().isSuspended()
        && (guest.status().isPausedByPerson() || !isHostShuttingDown());
  }

  /** Whether this process of a guest has ended while the host was being shut down. */
  boolean endedWithHost(UUID guest, int pid) {
    return Files.exists(shutdownMark(guest, pid));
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
    for (Seen seen : List.copyOf(guests.values())) {
      if (!seen.guest().lives()) {
        guests.remove(seen.guest().name());
        statusFiles.assumeChange();
        hasEnded(seen.guest());
      }
    }
    if (statusFiles.isScanDue()) {
      readStatusFiles();
    }
    return guests.values().stream().map(Seen::guest).toList();
  }

  private void readStatusFiles() {
    for (String name : LibvirtFiles.names(ConfigFiles.RUNNING_GUESTS)) {
      Optional<Instant> noted = GuestFiles.noted(name);
      if (!guests.containsKey(name) || !guests.get(name).noted().equals(noted)) {
        // A file counts only under the name of its guest. Otherwise QEMU's user could add any
        // number of entries to the map by renaming one status file.
        GuestFiles.of(name)
            .filter(guest -> guest.domain().name().equals(name))
            .ifPresent(guest -> guests.put(name, new Seen(guest, noted)));
        forgetLargest(
            guests,
            seen -> seen.guest().status().length() + GUEST_BYTES,
            LibvirtFiles.MOST_BYTES_TOGETHER);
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
        Files.createDirectories(ended);
        if (!wasLost && isHostShuttingDown()) {
          Path cause = shutdownMark(guest.uuid(), guest.pid());
          Files.writeString(cause, "\n", StandardOpenOption.CREATE, StandardOpenOption.SYNC);
        }
        Path mark =
            isOwnEnd ? mark(guest.uuid(), guest.pid()) : storeMark(guest.uuid(), guest.pid());
        Files.writeString(
            mark,
            markText(guest.disks()),
            StandardOpenOption.TRUNCATE_EXISTING,
            StandardOpenOption.CREATE,
            StandardOpenOption.SYNC);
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
    guests.put(guest.name(), new Seen(guest, Optional.empty()));
    statusFiles.assumeChange(); // libvirt may have written the file since the caller has read it.
    if (Files.isDirectory(ended)) {
      try (var marks = Files.newDirectoryStream(ended, guest.uuid() + ".*")) {
        for (Path mark : marks) {
          Files.delete(mark);
        }
      }
    }
  }
}

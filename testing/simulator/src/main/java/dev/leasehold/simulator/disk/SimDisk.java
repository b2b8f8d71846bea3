// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.simulator.disk;

import dev.leasehold.ondisk.AreaImage;
import dev.leasehold.simulator.kernel.Invariant;
import dev.leasehold.simulator.kernel.Scheduler;
import dev.leasehold.simulator.kernel.SimTask;
import dev.leasehold.simulator.node.Node;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;

/** The shared storage itself: names, files, and the transfers in flight. */
public final class SimDisk {

  /** A listener for every sector that changes, and every file name that a host removes. */
  public interface Monitor {
    /**
     * Called when a sector has changed.
     *
     * @param sector the index of the sector in the file
     * @param before the old content
     * @param after the new content
     * @param lane the number of the host that wrote it, or 0 for the simulator itself
     */
    void landed(SimFile file, int sector, byte[] before, byte[] after, int lane);

    /** Called when a host sends a write. */
    default void sent(SimFile file, int sector, int lane) {}

    /** Called when a host has removed a file name. */
    default void unlinked(String path) {}
  }

  /**
   * The duration in nanoseconds beyond which a transfer counts as trouble. A healthy storage never
   * takes so long.
   */
  private static final long SLOW = 1_000_000_000L;

  final Scheduler scheduler;
  final DiskFaults faults;
  final FreeBlocks pool = new FreeBlocks();
  final TreeMap<String, SimFile> names = new TreeMap<>();
  private final Set<Integer> unmounted = new HashSet<>();
  private final Set<SimTransfer> inFlight = new LinkedHashSet<>();

  /** The last reset of each machine, by lane. */
  private final Map<Integer, Reset> resets = new HashMap<>();

  private final List<Monitor> monitors = new ArrayList<>();
  private final int unit;

  /** While the storage is split, the replica of each file by its inode number. */
  private final Map<Long, SimFile> replicas = new HashMap<>();

  /** The machine that reads and writes the replicas. */
  private int laneOfReplicas;

  private long inodes;
  private long lateLandings;
  private final Map<Integer, Long> lastFault = new HashMap<>();

  /**
   * Creates an empty storage.
   *
   * @param unit the sector size of every file: 512 or 4096 bytes
   */
  public SimDisk(Scheduler scheduler, DiskFaults faults, int unit) {
    this.scheduler = scheduler;
    this.faults = faults;
    this.unit = unit;
  }

  /** Adds a monitor, which is told of every sector that changes. */
  public void monitor(Monitor monitor) {
    monitors.add(monitor);
  }

  /** Creates a file of {@code size} bytes at once, without a host's I/O. */
  public SimFile make(String path, long size) {
    SimFile file = newFile(path, size);
    names.put(path, file);
    return file;
  }

  /** Creates a file of 1 MiB with a lockspace or a lease in it, without a host's I/O. */
  public void make(String path, AreaImage image) {
    SimFile file = make(path, 1 << 20);
    int size = image.geometry().sectorSize();
    image
        .pieces()
        .forEach((at, piece) -> {
          for (int from = 0; from < piece.length; from += size) {
            byte[] sector = Arrays.copyOfRange(piece, from, from + size);
            overwrite(file, (int) ((at + from) / size), sector);
          }
        });
  }

  /** Removes a file name, without a host's I/O. Hosts that have the file open can still use it. */
  public void remove(String path) {
    names.remove(path);
  }

  /** Removes a file name for a host, and tells the monitors. */
  void unlink(String path) {
    names.remove(path);
    monitors.forEach(monitor -> monitor.unlinked(path));
  }

  /** The file a name leads to. */
  public Optional<SimFile> find(String path) {
    return Optional.ofNullable(names.get(path));
  }

  /**
   * Mounts or unmounts the storage on a host. While it is unmounted, paths lead to a local
   * directory that is empty at first, and open files stay usable.
   *
   * @return whether the state has changed
   */
  public boolean mounted(int lane, boolean is) {
    return is ? unmounted.remove(lane) : unmounted.add(lane);
  }

  /** Whether a host has the storage mounted. */
  public boolean mounted(int lane) {
    return !unmounted.contains(lane);
  }

  /** Resolves a path on a host. Without the mount, it leads below the mount point. */
  String place(int lane, String path) {
    return unmounted.contains(lane) ? "/below/" + lane + path : path;
  }

  /**
   * Splits the storage, like a mirror that loses its replication link. From now on one machine
   * reads and writes its own replica of each file that exists now, and no transfer fails.
   */
  public void split(int lane) {
    laneOfReplicas = lane;
    names.values().forEach(file -> replicas.put(file.id(), file.replica()));
  }

  /** Ends a split, and discards what was written to the replicas. */
  public void discardReplicas() {
    replicas.clear();
  }

  /** Whether the storage is split. */
  public boolean isSplit() {
    return !replicas.isEmpty();
  }

  /** Replaces one sector at once, without a host's I/O. */
  public void overwrite(SimFile file, int sector, byte[] content) {
    put(file, sector, content, 0, 0);
  }

  /** The number of writes so far that took effect after their issuer gave up waiting. */
  public long lateLandings() {
    return lateLandings;
  }

  /** Whether a host's path is down. */
  public boolean pathDown(int lane) {
    return faults.isDown(lane);
  }

  /** Whether a host's path is down in the way that makes all its transfers hang. */
  public boolean pathHangs(int lane) {
    return faults.hangs(lane);
  }

  /**
   * When a host last had an error from the storage, or waited for it for more than a second; -1 for
   * never.
   */
  public long lastFault(int lane) {
    boolean waits = inFlight.stream().anyMatch(each -> each.store.lane() == lane && isSlow(each));
    return waits ? scheduler.now() : lastFault.getOrDefault(lane, -1L);
  }

  private boolean isSlow(SimTransfer transfer) {
    return scheduler.now() - transfer.issuedAt > SLOW;
  }

  /** Whether a process has transfers in flight. The kernel does not let such a process exit yet. */
  public boolean inFlight(SimStorage storage) {
    return inFlight.stream().anyMatch(transfer -> transfer.store.storage() == storage);
  }

  /**
   * Whether an operation that a machine began before its last reset can no longer take effect.
   *
   * @param begun when the operation began, in nanoseconds
   */
  boolean isLost(int lane, long begun) {
    Reset last = resets.get(lane);
    return last != null && last.at() >= begun && scheduler.now() > last.landsUntil();
  }

  /** Whether a transfer of an ended process of this machine is still in flight. */
  public boolean hasLeft(int lane) {
    return inFlight.stream().anyMatch(each -> each.orphaned && each.store.lane() == lane);
  }

  /** How many transfers are in flight. */
  public int inFlight() {
    return inFlight.size();
  }

  /** The sector size of every file. */
  public int unit() {
    return unit;
  }

  /**
   * Brings a host's path up. Its hung transfers land now or a little later, in any order, or fail.
   */
  public void bringUp(int lane) {
    faults.bringUp(lane);
    for (SimTransfer transfer : List.copyOf(inFlight)) {
      if (transfer.held && transfer.store.lane() == lane) {
        plan(transfer, faults.released(lane));
      }
    }
  }

  /** Takes a host's path down. Its transfers in flight hang, if the outage is of that kind. */
  public void takeDown(int lane, DiskFaults.Outage outage) {
    faults.takeDown(lane, outage);
    if (outage != DiskFaults.Outage.FAILS) {
      for (SimTransfer transfer : inFlight) {
        boolean hangs = transfer.write || outage == DiskFaults.Outage.HANGS;
        if (hangs && transfer.store.lane() == lane && !transfer.orphaned) {
          plan(transfer, TransferOutcome.held());
        }
      }
    }
  }

  /** Makes every transfer that hangs or is late end within seconds. */
  public void unblockTransfers() {
    for (SimTransfer transfer : List.copyOf(inFlight)) {
      if (transfer.held || transfer.abandoned) {
        plan(transfer, faults.released(transfer.store.lane()));
      }
    }
  }

  /**
   * Orphans the transfers of a machine that was reset. Its writes land within {@code within}
   * nanoseconds, or never.
   */
  public void orphan(int lane, long within) {
    resets.put(lane, new Reset(scheduler.now(), scheduler.now() + within));
    for (SimTransfer transfer : List.copyOf(inFlight)) {
      if (transfer.store.lane() == lane) {
        transfer.orphaned = true;
        plan(transfer, transfer.write ? faults.orphaned(within) : TransferOutcome.failed(0, false));
      }
    }
  }

  /** Orphans the transfers of a killed process. They continue, but no task waits for them. */
  public void disown(SimStorage storage) {
    for (SimTransfer transfer : inFlight) {
      if (transfer.store.storage() == storage) {
        transfer.orphaned = true;
      }
    }
  }

  /** Tells the monitors of the sectors of a file that was filled before it got its name. */
  void announce(SimFile file, int lane) {
    byte[] zero = new byte[file.unit()];
    for (int i = 0; i < file.size() / file.unit(); i++) {
      if (!file.hole(i)) {
        byte[] content = file.sector(i);
        for (Monitor monitor : monitors) {
          monitor.landed(file, i, zero, content, lane);
        }
      }
    }
  }

  SimFile newFile(String path, long size) {
    return new SimFile(++inodes, path, unit, size);
  }

  void issue(SimTransfer transfer, TransferOutcome fate) {
    transfer.issuedAt = scheduler.now();
    inFlight.add(transfer);
    scheduler
        .trace()
        .line(
            scheduler.now(),
            transfer.store.lane(),
            2 + transfer.first,
            () -> SectorDescriptions.issued(transfer));
    if (transfer.sectors > 1 && faults.torn()) {
      takeEffect(transfer, faults.tear(transfer.sectors));
    }
    if (transfer.write) {
      monitors.forEach(each -> each.sent(transfer.file, transfer.first, transfer.store.lane()));
    }
    plan(transfer, fate);
  }

  private void plan(SimTransfer transfer, TransferOutcome fate) {
    int number = ++transfer.fateNumber;
    transfer.held = fate.completeAfter() == TransferOutcome.HELD;
    if (transfer.held) {
      return;
    }
    if (fate.effective() && fate.effectAfter() < fate.completeAfter() && transfer.write) {
      scheduler.after(
          fate.effectAfter(),
          () -> {
            if (transfer.fateNumber == number && mayLand(transfer)) {
              takeEffect(transfer, transfer.sectors);
            }
          });
    }
    scheduler.after(
        fate.completeAfter(),
        () -> {
          if (transfer.fateNumber == number) {
            complete(transfer, fate);
          }
        });
  }

  private boolean mayLand(SimTransfer transfer) {
    boolean lease = !transfer.file.originalName().equals(Node.AREA);
    return faults.mayLand(transfer.store.lane(), lease, scheduler.now() - transfer.issuedAt);
  }

  private void complete(SimTransfer transfer, TransferOutcome planned) {
    boolean tooOld = transfer.write && transfer.effective == 0 && !mayLand(transfer);
    TransferOutcome fate = tooOld ? TransferOutcome.failed(0, false) : planned;
    if (fate.effective()) {
      takeEffect(transfer, transfer.sectors);
    }
    if (transfer.write && !Arrays.equals(transfer.content, transfer.block.memory())) {
      scheduler.fail(
          Invariant.MEMORY, "a block changed while in flight: " + transfer.description());
    }
    transfer.errno = fate.errno();
    if (transfer.errno != 0 || isSlow(transfer)) {
      lastFault.put(transfer.store.lane(), scheduler.now());
    }
    transfer.completed = true;
    inFlight.remove(transfer);
    transfer.block.land();
    scheduler
        .trace()
        .line(
            scheduler.now(),
            transfer.store.lane(),
            4001 + fate.errno(),
            () -> SectorDescriptions.completed(transfer));
    transfer.store.completed(transfer);
    SimTask waiter = transfer.waiter;
    if (waiter != null && !transfer.orphaned) {
      scheduler.wake(waiter, transfer.waitToken, 0);
    }
  }

  /** Makes sectors up to {@code end} of the transfer take effect, if they have not yet. */
  private void takeEffect(SimTransfer transfer, int end) {
    int from = transfer.effective;
    if (from >= end) {
      return;
    }
    transfer.effective = end;
    SimFile file =
        transfer.store.lane() == laneOfReplicas
            ? replicas.getOrDefault(transfer.file.id(), transfer.file)
            : transfer.file;
    int bytes = file.unit();
    if (!transfer.write) {
      transfer.block.read(file, transfer.first, from, end);
      return;
    }
    int at = 0;
    if (transfer.compares) {
      at = transfer.sectors * bytes;
      byte[] found = new byte[at];
      file.copy(transfer.first, transfer.first + transfer.sectors, found, 0);
      transfer.miscompared = Arrays.mismatch(found, 0, at, transfer.content, 0, at) >= 0;
      if (transfer.miscompared) {
        return;
      }
    }
    if (transfer.abandoned) {
      lateLandings++;
    }
    for (int i = from; i < end; i++) {
      put(file, transfer.first + i, transfer.content, at + i * bytes, transfer.store.lane());
    }
  }

  private void put(SimFile file, int sector, byte[] from, int offset, int lane) {
    if (file.hole(sector) && file.isZero(from, offset)) {
      return;
    }
    byte[] before = file.sector(sector);
    file.put(sector, from, offset);
    if (!monitors.isEmpty()) {
      byte[] after = file.sector(sector);
      scheduler.trace().mix(file.id() * 4096 + sector, Arrays.hashCode(after));
      if (!Arrays.equals(before, after)) {
        for (Monitor monitor : monitors) {
          monitor.landed(file, sector, before, after, lane);
        }
      }
    }
  }

  private record Reset(long at, long landsUntil) {}
}

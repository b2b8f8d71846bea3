// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.simulator.disk;

import dev.leasehold.ondisk.AreaImage;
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

  /** Told of every sector that changes, and every name that a host takes away. */
  public interface Monitor {
    /**
     * A sector changed.
     *
     * @param file which file
     * @param sector index of the sector in units of the file
     * @param before content until now
     * @param after content from now on
     * @param lane number of the host whose write it was, 0 for the world
     */
    void landed(SimFile file, int sector, byte[] before, byte[] after, int lane);

    /** A host sends a write, of which nothing has landed yet. */
    default void sent(SimFile file, int sector, int lane) {}

    /** A host removed a name. */
    default void unlinked(String path) {}
  }

  /** A healthy storage never takes so long, in nanoseconds. */
  private static final long SLOW = 1_000_000_000L;

  final Scheduler scheduler;
  final DiskFaults faults;
  final FreeBlocks pool = new FreeBlocks();
  final TreeMap<String, SimFile> names = new TreeMap<>();
  private final Set<Integer> unmounted = new HashSet<>();
  private final Set<SimTransfer> inFlight = new LinkedHashSet<>();

  /** The last one of each machine. */
  private final Map<Integer, Reset> resets = new HashMap<>();

  private final List<Monitor> monitors = new ArrayList<>();
  private final int unit;
  private long inodes;
  private long lateLandings;
  private final Map<Integer, Long> lastTrouble = new HashMap<>();

  /**
   * Sets it up.
   *
   * @param scheduler simulated time
   * @param faults what goes wrong
   * @param unit sector size of every file: 512 or 4096
   */
  public SimDisk(Scheduler scheduler, DiskFaults faults, int unit) {
    this.scheduler = scheduler;
    this.faults = faults;
    this.unit = unit;
  }

  /** Has {@code monitor} told of every sector that changes. */
  public void monitor(Monitor monitor) {
    monitors.add(monitor);
  }

  /** Makes a file at once, by the world itself. */
  public SimFile make(String path, long size) {
    SimFile file = newFile(path, size);
    names.put(path, file);
    return file;
  }

  /** Makes a file of 1 MiB with a lockspace or a lease in it, by the world itself. */
  public void make(String path, AreaImage image) {
    SimFile file = make(path, 1 << 20);
    int size = image.geometry().sectorSize();
    image
        .pieces()
        .forEach(
            (at, piece) -> {
              for (int from = 0; from < piece.length; from += size) {
                byte[] sector = Arrays.copyOfRange(piece, from, from + size);
                overwrite(file, (int) ((at + from) / size), sector);
              }
            });
  }

  /** Takes a name away, by the world itself; who has the file open still has it. */
  public void remove(String path) {
    names.remove(path);
  }

  /** A host takes a name away. */
  void unlink(String path) {
    names.remove(path);
    monitors.forEach(monitor -> monitor.unlinked(path));
  }

  /** The file a name leads to. */
  public Optional<SimFile> find(String path) {
    return Optional.ofNullable(names.get(path));
  }

  /**
   * Whether a host has the storage mounted. If not, names lead to a directory of its own, which is
   * empty at first; it still has the files that it had open.
   *
   * @return whether that is new
   */
  public boolean mounted(int lane, boolean is) {
    return is ? unmounted.remove(lane) : unmounted.add(lane);
  }

  /** Whether a host has it mounted. */
  public boolean mounted(int lane) {
    return !unmounted.contains(lane);
  }

  /** Where a name leads on this host. */
  String place(int lane, String path) {
    return unmounted.contains(lane) ? "/below/" + lane + path : path;
  }

  /** Replaces one sector at once, by the world itself. */
  public void overwrite(SimFile file, int sector, byte[] content) {
    put(file, sector, content, 0, 0);
  }

  /** Writes so far that took effect after their issuer gave up waiting. */
  public long lateLandings() {
    return lateLandings;
  }

  /** Whether a host's path is down. */
  public boolean pathDown(int lane) {
    return faults.isDown(lane);
  }

  /**
   * Whether what a host sends hangs: it would fail at once if its path were down in another way.
   */
  public boolean pathHangs(int lane) {
    return faults.hangs(lane);
  }

  /**
   * When a host last had an error from the storage, or waited for it for more than a second; -1 for
   * never.
   */
  public long lastTrouble(int lane) {
    boolean waits = inFlight.stream().anyMatch(each -> each.store.lane() == lane && isSlow(each));
    return waits ? scheduler.now() : lastTrouble.getOrDefault(lane, -1L);
  }

  private boolean isSlow(SimTransfer transfer) {
    return scheduler.now() - transfer.issuedAt > SLOW;
  }

  /** Whether a process has transfers in flight: then the kernel does not let it go yet. */
  public boolean inFlight(SimStorage storage) {
    return inFlight.stream().anyMatch(transfer -> transfer.store.storage() == storage);
  }

  /**
   * Whether something that a machine began before it was reset does not take effect any more.
   *
   * @param begun when that was
   */
  boolean isLost(int lane, long begun) {
    Reset last = resets.get(lane);
    return last != null && last.at() >= begun && scheduler.now() > last.landsUntil();
  }

  /** Whether anything is under way that a process of this machine has left which has ended. */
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

  /** The host's path is back: what hung lands now, or a little later, in any order, or fails. */
  public void bringUp(int lane) {
    faults.bringUp(lane);
    for (SimTransfer transfer : List.copyOf(inFlight)) {
      if (transfer.held && transfer.store.lane() == lane) {
        plan(transfer, faults.released(lane));
      }
    }
  }

  /** The host's path is gone: what is in flight hangs, if that is how the path fails. */
  public void takeDown(int lane, DiskFaults.Outage outage) {
    faults.takeDown(lane, outage);
    if (outage != DiskFaults.Outage.FAILS) {
      for (SimTransfer transfer : inFlight) {
        boolean hangs = transfer.write || outage == DiskFaults.Outage.HANGS;
        if (hangs && transfer.store.lane() == lane && !transfer.orphaned) {
          plan(transfer, Fate.held());
        }
      }
    }
  }

  /** Everything that hangs or is late ends within seconds. */
  public void letGo() {
    for (SimTransfer transfer : List.copyOf(inFlight)) {
      if (transfer.held || transfer.abandoned) {
        plan(transfer, faults.released(transfer.store.lane()));
      }
    }
  }

  /**
   * The machine that issued these transfers is gone. Its writes land within {@code within}
   * nanoseconds or never.
   */
  public void orphan(int lane, long within) {
    resets.put(lane, new Reset(scheduler.now(), scheduler.now() + within));
    for (SimTransfer transfer : List.copyOf(inFlight)) {
      if (transfer.store.lane() == lane) {
        transfer.orphaned = true;
        plan(transfer, transfer.write ? faults.orphaned(within) : Fate.failed(0, false));
      }
    }
  }

  /** The process that issued these transfers was killed: they go on, but nobody waits for them. */
  public void disown(SimStorage storage) {
    for (SimTransfer transfer : inFlight) {
      if (transfer.store.storage() == storage) {
        transfer.orphaned = true;
      }
    }
  }

  /** A file that was filled before it had a name has one now. */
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

  void issue(SimTransfer transfer, Fate fate) {
    transfer.issuedAt = scheduler.now();
    inFlight.add(transfer);
    scheduler
        .trace()
        .line(
            scheduler.now(),
            transfer.store.lane(),
            2 + transfer.first,
            () -> SectorWords.issued(transfer));
    if (transfer.sectors > 1 && faults.torn()) {
      takeEffect(transfer, faults.tear(transfer.sectors));
    }
    if (transfer.write) {
      monitors.forEach(each -> each.sent(transfer.file, transfer.first, transfer.store.lane()));
    }
    plan(transfer, fate);
  }

  private void plan(SimTransfer transfer, Fate fate) {
    int number = ++transfer.fateNumber;
    transfer.held = fate.completeAfter() == Fate.HELD;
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
    boolean lease = !transfer.file.madeAs().equals(Node.AREA);
    return faults.mayLand(transfer.store.lane(), lease, scheduler.now() - transfer.issuedAt);
  }

  private void complete(SimTransfer transfer, Fate planned) {
    boolean tooOld = transfer.write && transfer.effective == 0 && !mayLand(transfer);
    Fate fate = tooOld ? Fate.failed(0, false) : planned;
    if (fate.effective()) {
      takeEffect(transfer, transfer.sectors);
    }
    if (transfer.write && !Arrays.equals(transfer.content, transfer.block.memory())) {
      scheduler.fail("memory", "a block changed while in flight: " + transfer.words());
    }
    transfer.errno = fate.errno();
    if (transfer.errno != 0 || isSlow(transfer)) {
      lastTrouble.put(transfer.store.lane(), scheduler.now());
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
            () -> SectorWords.completed(transfer));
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
    int bytes = transfer.file.unit();
    if (!transfer.write) {
      transfer.block.read(transfer.file, transfer.first, from, end);
      return;
    }
    int at = 0;
    if (transfer.compares) {
      at = transfer.sectors * bytes;
      byte[] found = new byte[at];
      transfer.file.copy(transfer.first, transfer.first + transfer.sectors, found, 0);
      transfer.miscompared = Arrays.mismatch(found, 0, at, transfer.content, 0, at) >= 0;
      if (transfer.miscompared) {
        return;
      }
    }
    if (transfer.abandoned) {
      lateLandings++;
    }
    for (int i = from; i < end; i++) {
      put(
          transfer.file,
          transfer.first + i,
          transfer.content,
          at + i * bytes,
          transfer.store.lane());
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

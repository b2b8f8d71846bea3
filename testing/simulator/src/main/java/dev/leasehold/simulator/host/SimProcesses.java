// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.simulator.host;

import dev.leasehold.engine.port.Processes;
import java.util.List;
import java.util.Optional;

/** The processes of a machine as one daemon sees them. */
public final class SimProcesses implements Processes {

  /** The one program that simulated holders name as their kill program; its argument is a pid. */
  public static final String KILL_PROGRAM = "/sim/stop-guest";

  private static final long NOTICE = 500_000;

  /**
   * The pending writes to the guests' disks in this machine's kernel, whichever process issued
   * them.
   */
  public interface Unwritten {
    /** No pending writes. */
    Unwritten NONE =
        new Unwritten() {
          @Override
          public boolean mayLandOn(List<String> disks) {
            return false;
          }

          @Override
          public void cutOff(List<String> disks) {}
        };

    /** Whether a write may still reach one of these disks. */
    boolean mayLandOn(List<String> disks);

    /** Tries to keep the pending writes from reaching these disks. */
    void cutOff(List<String> disks);
  }

  private final Unwritten unwritten;
  private final Seat seat;
  private final ProcessTable table;
  private final SimProcess self;
  private final String bootId;

  /**
   * Creates the view for the daemon at {@code seat}.
   *
   * @param table the machine's processes
   * @param self the daemon's own process
   * @param bootId an id that differs at every boot
   * @param unwritten the pending writes of this machine's guests
   */
  public SimProcesses(
      Seat seat, ProcessTable table, SimProcess self, String bootId, Unwritten unwritten) {
    this.unwritten = unwritten;
    this.seat = seat;
    this.table = table;
    this.self = self;
    this.bootId = bootId;
  }

  @Override
  public Optional<Handle> find(int pid) {
    seat.enter();
    return table.find(pid).map(process -> new Pinned(seat, process, Optional.empty()));
  }

  @Override
  public Optional<Handle> find(ProcessId id) {
    seat.enter();
    return table
        .find(id.pid())
        .filter(process -> process.id().equals(id))
        .map(process -> new Pinned(seat, process, Optional.empty()));
  }

  @Override
  public Handle ended(ProcessId id, List<String> files) {
    seat.enter();
    return new Pinned(seat, table.known(id), Optional.of(new Disks(unwritten, files)));
  }

  @Override
  public boolean run(List<String> argv) {
    seat.enter();
    if (!argv.getFirst().equals(KILL_PROGRAM)) {
      return false;
    }
    if (argv.size() > 1) {
      table
          .find(Integer.parseInt(argv.get(1)))
          .ifPresent(
              process -> {
                process.stopped();
                process.stop();
              });
    }
    return true;
  }

  @Override
  public String bootId() {
    return bootId;
  }

  @Override
  public ProcessId self() {
    return self.id();
  }

  private record Disks(Unwritten unwritten, List<String> names) {}

  /**
   * A handle to a simulated process.
   *
   * @param disks the disks of a process that ended while no daemon watched it; any pending write to
   *     them may be that process's
   */
  private record Pinned(Seat seat, SimProcess process, Optional<Disks> disks) implements Handle {
    @Override
    public ProcessId id() {
      return process.id();
    }

    @Override
    public boolean alive() {
      seat.enter();
      return process.alive();
    }

    @Override
    public boolean ending() {
      return !alive();
    }

    @Override
    public boolean settled() {
      return !alive()
          && !process.pendingWrites().mayLand()
          && disks.filter(some -> some.unwritten().mayLandOn(some.names())).isEmpty();
    }

    @Override
    public void cutOff() {
      seat.enter();
      process.pendingWrites().cutOff();
      disks.ifPresent(some -> some.unwritten().cutOff(some.names()));
    }

    @Override
    public String mayLandOn() {
      return process.pendingWrites().mayLand() ? "simulated disks" : "";
    }

    @Override
    public void onExit(Runnable action) {
      seat.enter();
      process.whenItEnds(
          () ->
              seat.scheduler()
                  .after(
                      NOTICE,
                      () -> {
                        if (!seat.group().dead()) {
                          seat.scheduler().start(seat.group(), "exit of " + process.name(), action);
                        }
                      }));
    }

    @Override
    public boolean signal(int signal) {
      seat.enter();
      if (!process.alive()) {
        return false;
      }
      seat.scheduler()
          .trace()
          .line(
              seat.scheduler().now(),
              seat.lane(),
              6000 + signal,
              () -> "signal " + signal + " to " + process.name());
      process.stopped();
      process.signal(signal);
      return true;
    }

    @Override
    public void close() {}
  }
}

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

  /** What the kernel of this machine has for the guests' disks, whoever wrote it. */
  public interface Unwritten {
    /** Nothing. */
    Unwritten NONE =
        new Unwritten() {
          @Override
          public boolean mayLandOn(List<String> disks) {
            return false;
          }

          @Override
          public void cutOff(List<String> disks) {}
        };

    /** Whether something may still reach one of these disks. */
    boolean mayLandOn(List<String> disks);

    /** Tries to make that impossible. */
    void cutOff(List<String> disks);
  }

  private final Unwritten unwritten;
  private final Seat seat;
  private final ProcessTable table;
  private final SimProcess self;
  private final String bootId;

  /**
   * Sets it up.
   *
   * @param seat whose view this is
   * @param table the machine's processes
   * @param self the daemon itself
   * @param bootId differs at every boot
   * @param unwritten what guests of this machine have under way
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
   * @param disks of a process that ended unseen: whatever is under way to them may be its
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

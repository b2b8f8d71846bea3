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
  private final SimContext context;
  private final ProcessTable table;
  private final SimProcess self;
  private final String bootId;

  /**
   * Creates the view for the daemon at {@code context}.
   *
   * @param table the machine's processes
   * @param self the daemon's own process
   * @param bootId an id that differs at every boot
   * @param unwritten the pending writes of this machine's guests
   */
  public SimProcesses(
      SimContext context, ProcessTable table, SimProcess self, String bootId, Unwritten unwritten) {
    this.unwritten = unwritten;
    this.context = context;
    this.table = table;
    this.self = self;
    this.bootId = bootId;
  }

  @Override
  public Optional<Handle> find(int pid) {
    context.enter();
    return table.find(pid).map(process -> new Pinned(context, process, Optional.empty()));
  }

  @Override
  public Optional<Handle> find(ProcessId id) {
    context.enter();
    return table
        .find(id.pid())
        .filter(process -> process.id().equals(id))
        .map(process -> new Pinned(context, process, Optional.empty()));
  }

  @Override
  public Handle ended(ProcessId id, List<String> files) {
    context.enter();
    return new Pinned(context, table.known(id), Optional.of(new Disks(unwritten, files)));
  }

  @Override
  public boolean run(List<String> argv) {
    context.enter();
    if (!argv.getFirst().equals(KILL_PROGRAM)) {
      return false;
    }
    if (argv.size() > 1) {
      table
          .find(Integer.parseInt(argv.get(1)))
          .ifPresent(process -> {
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
  private record Pinned(SimContext context, SimProcess process, Optional<Disks> disks)
      implements Handle {
    @Override
    public ProcessId id() {
      return process.id();
    }

    @Override
    public boolean alive() {
      context.enter();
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
      context.enter();
      process.pendingWrites().cutOff();
      disks.ifPresent(some -> some.unwritten().cutOff(some.names()));
    }

    @Override
    public String mayLandOn() {
      return process.pendingWrites().mayLand() ? "simulated disks" : "";
    }

    @Override
    public void onExit(Runnable action) {
      context.enter();
      process.onEnd(() ->
          context
              .scheduler()
              .after(
                  NOTICE,
                  () -> {
                    if (!context.group().dead()) {
                      context
                          .scheduler()
                          .start(context.group(), "exit of " + process.name(), action);
                    }
                  }));
    }

    @Override
    public boolean signal(int signal) {
      context.enter();
      if (!process.alive()) {
        return false;
      }
      context
          .scheduler()
          .trace()
          .line(
              context.scheduler().now(),
              context.lane(),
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

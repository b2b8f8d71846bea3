// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.simulator.kernel;

import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.PriorityQueue;
import java.util.concurrent.locks.LockSupport;
import org.jspecify.annotations.Nullable;

/**
 * The scheduler of simulated time. Tasks are virtual threads that run strictly one at a time. The
 * right to run is called the <em>baton</em>: the task that has it runs until it waits, and then
 * hands it straight to the task whose event is next. The order of events follows from simulated
 * time and from the seed alone.
 *
 * <p>All methods except {@link #run} and {@link #close} are for the holder of the baton.
 */
public final class Scheduler implements AutoCloseable {

  /** Why a run ended. */
  public enum End {
    /** The run has reached its limit of simulated time. */
    TIME,
    /** The event budget was used up. */
    BUDGET,
    /** No event is left. */
    QUIET,
    /** An invariant did not hold. */
    VIOLATION,
    /** {@link Scheduler#stop} was called. */
    STOPPED
  }

  /**
   * How often a task may catch {@link Killed} and continue before that is reported as a violation.
   */
  private static final int MAX_UNWINDINGS = 10_000;

  private final PriorityQueue<Event> queue = new PriorityQueue<>(256);
  private final List<TaskGroup> groups = new ArrayList<>();
  private final Dice ties;
  private final Trace trace;
  private final SimTask driver;
  private SimTask current;
  private long now;
  private long sequence;
  private long taskIds;
  private long events;
  private long switches;
  private long until;
  private long budget;
  private boolean closing;
  private @Nullable End end;
  private @Nullable Violation violation;

  /**
   * Creates a scheduler at time 0.
   *
   * @param seed decides the order of simultaneous events
   * @param trace receives the event log
   */
  public Scheduler(long seed, Trace trace) {
    this.ties = Dice.named(seed, "ties");
    this.trace = trace;
    this.driver = new SimTask("driver", -1, newGroup("driver"), null);
    this.current = driver;
  }

  /** Nanoseconds since the start of the run. */
  public long now() {
    return now;
  }

  /** The number of events so far. */
  public long events() {
    return events;
  }

  /** The number of hand-overs of the baton so far. */
  public long switches() {
    return switches;
  }

  /** The event log of the run. */
  public Trace trace() {
    return trace;
  }

  /** The first violation of an invariant, if there was one. */
  public Optional<Violation> violation() {
    return Optional.ofNullable(violation);
  }

  /** Creates an empty group of tasks. */
  public TaskGroup newGroup(String name) {
    TaskGroup group = new TaskGroup(this, name);
    groups.add(group);
    return group;
  }

  /** Starts a task; it first runs when its event is next. */
  public SimTask start(TaskGroup group, String name, Runnable body) {
    group.checkAlive();
    SimTask task = new SimTask(name, taskIds++, group, body);
    group.live.add(task);
    schedule(now, null, task, task.waits, false);
    return task;
  }

  /**
   * Schedules a callback for {@code time}, in nanoseconds. The callback is no task, and must not
   * wait.
   */
  public void at(long time, Runnable call) {
    schedule(Math.max(time, now), call, null, 0, false);
  }

  /** Schedules a callback for {@code nanos} nanoseconds from now. */
  public void after(long nanos, Runnable call) {
    at(now + Math.max(0, nanos), call);
  }

  /**
   * Like {@link #after}, but draws no random number to break a tie. So all other events keep their
   * order, and a seed gives the same run with and without this callback.
   */
  public void afterWithoutTieBreak(long nanos, Runnable call) {
    queue.add(new Event(now + Math.max(0, nanos), 0, sequence++, call, null, 0, false));
  }

  /** The task that has the baton. */
  public SimTask current() {
    return current;
  }

  /**
   * Makes the current task wait until {@code deadline}, or until {@link #wake} is called with its
   * {@link #waitToken}.
   *
   * @return true if it was woken, false if the deadline came first
   */
  public boolean waitUntil(long deadline) {
    SimTask self = current;
    if (self == driver) {
      throw new IllegalStateException("the machinery must not wait");
    }
    if (deadline != Long.MAX_VALUE) {
      schedule(Math.max(deadline, now), null, self, self.waits, true);
    }
    giveUpBaton(self);
    if (self.killed) {
      unwind();
    }
    return !self.timedOut;
  }

  /** Identifies the next wait of the current task, for {@link #wake}. */
  public long waitToken() {
    return current.waits;
  }

  /**
   * Wakes a task after {@code delay} nanoseconds, if it is still in the wait that {@code token}
   * identifies.
   */
  public void wake(SimTask task, long token, long delay) {
    if (!task.ended && task.waits == token) {
      schedule(now + delay, null, task, token, false);
    }
  }

  /** Reports that an invariant does not hold; the run ends at the next hand-over. */
  public void fail(Invariant invariant, String message) {
    if (violation == null && !closing) {
      violation = new Violation(now, invariant.toString(), message);
      end = End.VIOLATION;
      trace.line(now, 0, 1, () -> "VIOLATION " + invariant + ": " + message);
      trace.endText();
    }
  }

  /** Ends the run at the next hand-over. */
  public void stop() {
    if (end == null) {
      end = End.STOPPED;
    }
  }

  /**
   * Runs events until one of the reasons of {@link End} applies. After {@code TIME} it may be
   * called again to continue.
   *
   * @param untilNanos the simulated time at which to stop
   * @param eventBudget the number of events at which to stop, counted from the start of the run
   */
  public End run(long untilNanos, long eventBudget) {
    until = untilNanos;
    budget = eventBudget;
    if (end != End.VIOLATION) {
      end = null;
    }
    driver.adoptCurrentThread();
    giveUpBaton(driver);
    return end == null ? End.QUIET : end;
  }

  /** Unwinds every task that is left. */
  @Override
  public void close() {
    closing = true;
    end = null;
    until = Long.MAX_VALUE;
    budget = Long.MAX_VALUE;
    driver.adoptCurrentThread();
    for (int i = 0; i < groups.size(); i++) {
      groups.get(i).kill();
    }
    giveUpBaton(driver);
    for (TaskGroup group : groups) {
      if (!group.live.isEmpty()) {
        throw new IllegalStateException("tasks left in " + group.name() + ": " + group.live);
      }
    }
    queue.clear();
  }

  void makeDue(SimTask task) {
    schedule(now, null, task, task.waits, task.timedOut);
  }

  /** Removes the timeout events of a group's tasks from the queue, and returns them in order. */
  List<Event> takeTimeouts(TaskGroup group) {
    List<Event> taken = new ArrayList<>();
    for (Event event : queue) {
      SimTask task = event.task();
      if (event.timeout() && task != null && task.group == group) {
        taken.add(event);
      }
    }
    queue.removeAll(taken);
    taken.sort(null);
    return taken;
  }

  /** Queues events again, {@code nanos} later than they were planned. */
  void postpone(List<Event> events, long nanos) {
    for (Event event : events) {
      queue.add(
          new Event(
              event.time() + nanos,
              event.tie(),
              sequence++,
              event.call(),
              event.task(),
              event.token(),
              event.timeout()));
    }
  }

  void killTask(SimTask task) {
    if (task.ended) {
      return;
    }
    task.killed = true;
    if (!task.started) {
      finish(task);
    } else if (task != current) {
      queue.add(new Event(now, Integer.MIN_VALUE, sequence++, null, task, task.waits, false));
    }
  }

  /** Throws {@link Killed} in the current task, whose process is gone. */
  void unwind() {
    SimTask self = current;
    if (++self.unwindings > MAX_UNWINDINGS) {
      fail(Invariant.UNWINDING, "task " + self.name() + " swallows the end of its process");
      abandon(self);
    }
    throw new Killed();
  }

  /** Leaves a task that cannot be ended parked for ever. */
  private void abandon(SimTask self) {
    finish(self);
    giveUpBaton(self);
    while (true) {
      LockSupport.park(self);
    }
  }

  private void schedule(
      long time, @Nullable Runnable call, @Nullable SimTask task, long wait, boolean timeout) {
    queue.add(new Event(time, ties.below(1 << 30), sequence++, call, task, wait, timeout));
  }

  private void giveUpBaton(SimTask self) {
    current = driver;
    SimTask next = nextTask();
    current = next;
    if (next == self) {
      return;
    }
    switches++;
    if (next.started || next == driver) {
      next.giveBaton();
    } else {
      next.start(() -> runTask(next));
    }
    if (!self.ended || self == driver) {
      self.awaitBaton();
    }
  }

  private void runTask(SimTask self) {
    self.awaitBaton();
    try {
      self.body().run();
    } catch (Killed killed) {
      // The task's process is gone, so there is nothing to report.
    } catch (Throwable thrown) {
      if (!self.killed) {
        fail(Invariant.UNCAUGHT, "task " + self.name() + ": " + Failures.describe(thrown));
      }
    }
    finish(self);
    giveUpBaton(self);
  }

  private void finish(SimTask task) {
    task.ended = true;
    task.waits++;
    task.group.live.remove(task);
  }

  private SimTask nextTask() {
    while (true) {
      if (end != null) {
        return driver;
      }
      Event event = queue.peek();
      if (event == null) {
        end = End.QUIET;
        now = closing ? now : Math.max(now, until);
      } else if (event.time() > until) {
        end = End.TIME;
        now = Math.max(now, until);
      } else if (events >= budget) {
        end = End.BUDGET;
      } else {
        queue.poll();
        now = event.time();
        SimTask next = take(event);
        if (next != null) {
          return next;
        }
      }
    }
  }

  /**
   * Carries out an event. Returns the task that is to run next, or null if the event wakes none.
   */
  private @Nullable SimTask take(Event event) {
    Runnable call = event.call();
    if (call != null) {
      if (!closing) {
        events++;
        trace.mix(now, -1);
        runCall(call);
      }
      return null;
    }
    SimTask task = event.task();
    if (task == null || task.ended || task.waits != event.token() || (closing && !task.killed)) {
      return null;
    }
    task.timedOut = event.timeout();
    if (task.group.paused() && !task.killed) {
      task.waits++;
      task.group.deferred.add(task);
      return null;
    }
    events++;
    trace.mix(now, task.id);
    task.waits++;
    return task;
  }

  private void runCall(Runnable call) {
    try {
      call.run();
    } catch (RuntimeException | AssertionError thrown) {
      fail(Invariant.MACHINERY, Failures.describe(thrown));
    }
  }
}

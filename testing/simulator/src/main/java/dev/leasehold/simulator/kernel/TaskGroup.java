// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.simulator.kernel;

import java.util.ArrayList;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Set;

/**
 * Tasks that are paused, continued and killed together, such as those of one daemon process. Not
 * thread-safe: only the task that the scheduler is running may use this class.
 */
public final class TaskGroup {

  private final Scheduler scheduler;
  private final String name;
  final Set<SimTask> live = new LinkedHashSet<>();
  final List<SimTask> deferred = new ArrayList<>();
  private final List<Event> stopped = new ArrayList<>();
  private long stoppedAt;
  private boolean paused;
  private boolean dead;

  TaskGroup(Scheduler scheduler, String name) {
    this.scheduler = scheduler;
    this.name = name;
  }

  /** The group's name, for messages. */
  public String name() {
    return name;
  }

  /**
   * Keeps all tasks of the group from running until {@link #resume}, as SIGSTOP, a long garbage
   * collection or a suspension does.
   */
  public void pause() {
    paused = true;
  }

  /** Like {@link #pause}, but the timeouts of the group's tasks stop too. */
  public void stopTime() {
    pause();
    stoppedAt = scheduler.now();
    stopped.addAll(scheduler.takeTimeouts(this));
  }

  /**
   * Ends a pause. The events that became due meanwhile run now, in an order that the seed picks.
   */
  public void resume() {
    paused = false;
    for (SimTask task : deferred) {
      scheduler.makeDue(task);
    }
    deferred.clear();
    scheduler.postpone(stopped, scheduler.now() - stoppedAt);
    stopped.clear();
  }

  /** Whether the group is paused. */
  public boolean paused() {
    return paused;
  }

  /** Whether the group was killed. */
  public boolean dead() {
    return dead;
  }

  /** Ends every task of the group: each is unwound by {@link Killed} out of its port call. */
  public void kill() {
    if (dead) {
      return;
    }
    dead = true;
    deferred.clear();
    for (SimTask task : new ArrayList<>(live)) {
      scheduler.killTask(task);
    }
  }

  /**
   * To be called first in every port call.
   *
   * @throws Killed if the caller's process is gone
   */
  public void checkAlive() {
    if (dead) {
      scheduler.unwind();
    }
  }
}

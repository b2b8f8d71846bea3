// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.engine.lockspace;

import dev.leasehold.engine.port.Tasks;
import java.time.Duration;

/** The tasks of one host: while its machine stands still, none of them goes on. */
final class HostTasks implements Tasks {
  private final Tasks tasks;
  private final Runnable standStill;

  /**
   * @param standStill returns when the machine runs
   */
  HostTasks(Tasks tasks, Runnable standStill) {
    this.tasks = tasks;
    this.standStill = standStill;
  }

  @Override
  public Task start(String name, Runnable body) {
    return tasks.start(name, body);
  }

  @Override
  public void sleep(Duration duration) {
    tasks.sleep(duration);
    standStill.run();
  }

  @Override
  public Signal newSignal() {
    Signal signal = tasks.newSignal();
    return new Signal() {
      @Override
      public long version() {
        return signal.version();
      }

      @Override
      public void raise() {
        signal.raise();
      }

      @Override
      public boolean await(long seen, Duration timeout) {
        boolean raised = signal.await(seen, timeout);
        standStill.run();
        return raised;
      }
    };
  }
}

// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.simulator.watchdog;

import dev.leasehold.linux.watchdog.KernelWatchdogs;
import dev.leasehold.linux.watchdog.WatchdogDevice;
import dev.leasehold.linux.watchdog.WatchdogDevices;
import dev.leasehold.linux.watchdog.WatchdogFacts;
import dev.leasehold.simulator.kernel.Scheduler;
import java.io.IOException;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.OptionalInt;

/**
 * A model of one watchdog device behind the kernel's driver. One process can have it open. An open,
 * a new timeout and a close without the magic character all start its timer anew.
 */
final class Chip {
  final String path;
  boolean hasSysfs = true;
  boolean isStoppable = true;

  /** Only for wdmd: the guard's halving of the timeout lies below this model. */
  boolean countsTwice;

  /** Only what systemd says: its open of the device is not modelled. */
  boolean isWantedBySystemd;

  int minTimeout = 1;
  int failures;
  Optional<String> defect = Optional.empty();

  private final Scheduler scheduler;
  private int timeout = 30;
  private long firesAt = Long.MAX_VALUE;
  private Optional<Object> owner = Optional.empty();

  Chip(String path, Scheduler scheduler) {
    this.path = path;
    this.scheduler = scheduler;
  }

  boolean runs() {
    return firesAt != Long.MAX_VALUE;
  }

  boolean hasFired() {
    return defect.isEmpty() && scheduler.now() >= firesAt;
  }

  int timeout() {
    return timeout;
  }

  WatchdogFacts facts() {
    WatchdogFacts.Timer timer = runs() ? WatchdogFacts.Timer.RUNNING : WatchdogFacts.Timer.STOPPED;
    return hasSysfs
        ? new WatchdogFacts("chip", timer, isStoppable, OptionalInt.of(timeout), defect)
        : new WatchdogFacts(
            "", WatchdogFacts.Timer.UNKNOWN, true, OptionalInt.empty(), Optional.empty());
  }

  /** Closes the device if this process has it open, as the kernel does when a process ends. */
  void closeFor(Object process) {
    if (owner.filter(process::equals).isPresent()) {
      owner = Optional.empty();
      restart();
    }
  }

  private void restart() {
    if (!hasFired()) {
      firesAt = scheduler.now() + (countsTwice ? 2 : 1) * timeout * Host.SECOND;
    }
  }

  WatchdogDevice open(Object process) throws IOException {
    if (owner.isPresent()) {
      throw new IOException(path + " is busy");
    }
    owner = Optional.of(process);
    restart();
    return new WatchdogDevice() {
      @Override
      public void setFireTimeout(int seconds) throws IOException {
        if (failures > 0) {
          failures--;
          throw new IOException(path + " does not answer");
        }
        if (seconds < minTimeout) {
          throw new RefusedException(path + " refuses " + seconds + " s");
        }
        timeout = seconds;
        restart();
      }

      @Override
      public void ping() {
        restart();
      }

      @Override
      public boolean stoppable() {
        return isStoppable;
      }

      @Override
      public void disarm() {
        closeFor(process);
        firesAt = isStoppable ? Long.MAX_VALUE : firesAt;
      }

      @Override
      public void abandon() {
        closeFor(process);
      }
    };
  }

  /** The devices of a host as one process sees them. */
  record Port(List<Chip> chips, Object process) implements WatchdogDevices {
    @Override
    public List<String> candidates(String configured) {
      return chips.stream()
          .filter(chip -> configured.equals(KernelWatchdogs.FIRST) || configured.equals(chip.path))
          .sorted(Comparator.comparing(chip -> !(chip.hasSysfs && chip.runs())))
          .map(chip -> chip.path)
          .toList();
    }

    @Override
    public WatchdogFacts facts(String path) {
      return chip(path).facts();
    }

    @Override
    public WatchdogDevice open(String path) throws IOException {
      return chip(path).open(process);
    }

    private Chip chip(String path) {
      return chips.stream().filter(it -> it.path.equals(path)).findAny().orElseThrow();
    }
  }
}

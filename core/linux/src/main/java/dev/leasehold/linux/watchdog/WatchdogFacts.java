// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.linux.watchdog;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.OptionalInt;

/**
 * What sysfs says about a watchdog device. The device is not opened for this, because that would
 * start its timer. Without {@code CONFIG_WATCHDOG_SYSFS} the device is assumed to be stoppable and
 * not running.
 *
 * @param stoppable whether its timer ends with an orderly close; not with {@code nowayout}: then it
 *     resets the host whenever it is not pinged
 * @param running whether its timer runs
 */
public record WatchdogFacts(boolean stoppable, boolean running) {
  /** Where the kernel has its watchdogs. */
  public static final Path WATCHDOGS = Path.of("/sys/class/watchdog");

  /**
   * Reads the facts from sysfs.
   *
   * @param watchdogs usually {@link #WATCHDOGS}
   * @param device e.g. {@code /dev/watchdog}, which is the first watchdog
   */
  public static WatchdogFacts of(Path watchdogs, String device) {
    Path facts = directoryOf(watchdogs, device);
    return new WatchdogFacts(
        !text(facts.resolve("nowayout")).equals("1"),
        text(facts.resolve("state")).equals("active"));
  }

  /**
   * Reads the timeout of a device in seconds, with the parameters of {@link #of}.
   *
   * @return empty if the timer does not run, or sysfs does not have the timeout
   */
  public static OptionalInt runningTimeout(Path watchdogs, String device) {
    String seconds = text(directoryOf(watchdogs, device).resolve("timeout"));
    return of(watchdogs, device).running() && seconds.matches("[1-9][0-9]{0,8}")
        ? OptionalInt.of(Integer.parseInt(seconds))
        : OptionalInt.empty();
  }

  private static Path directoryOf(Path watchdogs, String device) {
    String name = device.substring(device.lastIndexOf('/') + 1);
    return watchdogs.resolve(name.equals("watchdog") ? "watchdog0" : name);
  }

  private static String text(Path file) {
    try {
      return Files.readString(file).strip();
    } catch (IOException e) {
      return "";
    }
  }
}

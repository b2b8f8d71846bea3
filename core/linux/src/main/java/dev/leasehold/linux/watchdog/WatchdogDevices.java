// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.linux.watchdog;

import java.io.IOException;
import java.util.List;

/** The port to the watchdog devices of a host. Thread-safe. */
public interface WatchdogDevices {
  /**
   * Lists the devices that exist and that a setting allows, the best one first.
   *
   * @param configured the setting {@code watchdog_device}; its default allows every device
   */
  List<String> candidates(String configured);

  /** Describes a device without opening it. */
  WatchdogFacts facts(String path);

  /**
   * Opens a device, which starts its timer anew.
   *
   * @throws IOException if the device is missing, or another process has it open
   */
  WatchdogDevice open(String path) throws IOException;
}

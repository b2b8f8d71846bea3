// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.guard;

import java.util.List;
import java.util.Optional;

/**
 * What the guard has made of its {@link Orders}.
 *
 * @param path the device whose timer runs under the guard's control
 * @param fireTimeout the timeout of that device in seconds; 0 if it is not known
 * @param faults why devices of the orders cannot be used, each as a sentence
 */
public record DeviceState(Optional<String> path, int fireTimeout, List<String> faults) {
  /** The state of a guard that has tried no device. */
  public static final DeviceState NONE = new DeviceState(Optional.empty(), 0, List.of());

  /** Copies the list. */
  public DeviceState {
    faults = List.copyOf(faults);
  }
}

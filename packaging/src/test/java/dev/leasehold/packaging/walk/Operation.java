// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.packaging.walk;

import java.util.List;
import java.util.function.Consumer;
import java.util.function.Predicate;
import java.util.stream.Stream;

/**
 * Something that an administrator does to a guest.
 *
 * @param weight how often the walk chooses it, relative to the other possible operations
 * @param isPossible whether libvirt can do it to a guest in this state
 * @param action does it and updates the model; its commands must succeed unless it says otherwise
 */
record Operation(String name, int weight, Predicate<Guest> isPossible, Consumer<Step> action) {
  static List<Operation> all() {
    return Stream.of(
            LifeCycle.OPERATIONS,
            Migrations.OPERATIONS,
            Snapshots.OPERATIONS,
            DiskChanges.OPERATIONS,
            HighAvailability.OPERATIONS)
        .flatMap(List::stream)
        .toList();
  }

  static Predicate<Guest> in(Guest.State... states) {
    return guest -> List.of(states).contains(guest.state);
  }
}

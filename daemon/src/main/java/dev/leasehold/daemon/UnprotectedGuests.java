// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon;

import dev.leasehold.console.HolderNames;
import dev.leasehold.daemon.verdict.StatusVerdict;
import dev.leasehold.engine.resource.LeaseSnapshot;
import dev.leasehold.engine.resource.ResourceSnapshot;
import dev.leasehold.libvirt.cleanup.RunningGuest;
import dev.leasehold.ondisk.ShellWord;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.function.Supplier;

/**
 * Guests of libvirt that run on this host and write to disks without a lease, because they were
 * started before libvirt asked for leases, or while it did not. Every other host can start them,
 * too. Not thread-safe.
 */
final class UnprotectedGuests {
  private static final String ABOUT = "guests";

  private final Path directory;
  private final Supplier<ResourceSnapshot> leases;
  private final Troubles troubles;
  private Set<Integer> before = Set.of();
  private Set<Integer> told = Set.of();

  /**
   * @param directory where libvirt notes which guests run
   */
  UnprotectedGuests(Path directory, Supplier<ResourceSnapshot> leases, Troubles troubles) {
    this.directory = directory;
    this.leases = leases;
    this.troubles = troubles;
  }

  /** Says what has changed. One that is seen but once may just be stopping, or starting. */
  void look() {
    Map<Integer, String> now = withoutLeases();
    SortedMap<Integer, String> sure = new TreeMap<>(now);
    sure.keySet().retainAll(before);
    before = now.keySet();
    if (sure.keySet().equals(told)) {
      return;
    }
    told = sure.keySet();
    if (sure.isEmpty()) {
      troubles.over(ABOUT, "each guest that runs here has leases");
      return;
    }
    HolderNames guests = new HolderNames();
    sure.values().forEach(guests::addGuest);
    boolean one = guests.isOne();
    // libvirt asks for a guest's leases whenever its CPUs begin to run.
    String name = one ? ShellWord.of(sure.sequencedValues().getFirst()) : "GUEST";
    String words =
        ("%s %s here without leases, and can be started on other hosts at the same time; see that"
                + " \"leasehold check\" finds nothing else, then give %s its leases: virsh suspend"
                + " %4$s && virsh resume %4$s")
            .formatted(guests.words(), one ? "runs" : "run", one ? "it" : "each", name);
    troubles.begin(ABOUT, StatusVerdict.NOT_PROTECTED + words);
  }

  /** Their names, by process. */
  private Map<Integer, String> withoutLeases() {
    Map<Integer, String> found = new TreeMap<>();
    List<RunningGuest> guests = RunningGuest.writers(directory);
    if (!guests.isEmpty()) {
      List<LeaseSnapshot> held = leases.get().leases();
      guests.stream()
          .filter(guest -> !guest.hasLeases(held))
          .forEach(guest -> found.put(guest.pid(), guest.name()));
    }
    return found;
  }
}

// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.libvirt;

import dev.leasehold.cluster.fault.Problem;
import dev.leasehold.cluster.fault.ProblemKind;
import dev.leasehold.cluster.naming.LocalDisks;
import dev.leasehold.daemon.events.ProblemRegistry;
import dev.leasehold.engine.resource.LeaseSnapshot;
import dev.leasehold.engine.resource.ResourceSnapshot;
import dev.leasehold.libvirt.RunningGuest;
import dev.leasehold.libvirt.domain.DirectoryScan;
import dev.leasehold.libvirt.domain.StatusFile;
import dev.leasehold.linux.ProcFile;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.function.Supplier;

/**
 * Guests of libvirt that run on this host and write to disks without a lease, because they were
 * started before libvirt asked for leases, or while it did not. Every other host can start them,
 * too. With {@code lock_manager = "lockd"} such a guest gets its leases by itself, so this class
 * finds the guests for which that setting is missing, those for which the acquisition has failed,
 * and those with a disk that can have no lease. Not thread-safe.
 */
public final class UnprotectedGuests {
  private static final String ABOUT = "guests";

  private final DirectoryScan<List<RunningGuest>> writers;
  private final Supplier<ResourceSnapshot> leases;
  private final LocalDisks local;
  private final ProblemRegistry problems;
  private Set<Integer> before = Set.of();

  /**
   * @param directory where libvirt keeps the status files of running guests
   */
  public UnprotectedGuests(
      Path directory,
      Supplier<ResourceSnapshot> leases,
      LocalDisks local,
      ProblemRegistry problems) {
    this.local = local;
    Map<String, StatusFile> statusFiles = new HashMap<>();
    this.writers =
        new DirectoryScan<>(directory, () -> RunningGuest.writers(directory, statusFiles));
    this.leases = leases;
    this.problems = problems;
  }

  /**
   * Polls the guests. A guest is reported only if two polls in a row find it without leases,
   * because it may just be stopping or starting.
   */
  public void poll() {
    Map<Integer, Problem> now = withoutLeases();
    SortedMap<Integer, Problem> sure = new TreeMap<>(now);
    sure.keySet().retainAll(before);
    before = now.keySet();
    problems.note(ABOUT, new ArrayList<>(sure.values()));
  }

  private Optional<Problem> problemOf(RunningGuest guest, List<LeaseSnapshot> held) {
    if (!guest.hasLeases(held) && !guest.withoutLocalDisks(local).hasLeases(held)) {
      return Optional.of(ProblemKind.GUEST_WITHOUT_LEASES.ofGuest(guest.name()));
    }
    return guest.unidentified().stream()
        .filter(disk -> !local.declares(disk))
        .findFirst()
        .map(disk -> ProblemKind.DISK_WITHOUT_LEASE.ofGuest(guest.name()).because(disk));
  }

  /** The problem of each guest that is not protected, by pid. */
  private Map<Integer, Problem> withoutLeases() {
    Map<Integer, Problem> found = new TreeMap<>();
    List<RunningGuest> guests = writers.current();
    if (!guests.isEmpty()) {
      List<LeaseSnapshot> held = leases.get().leases();
      for (RunningGuest guest : guests) {
        problemOf(guest, held)
            // A guest that ends while libvirt is down leaves the directory unchanged.
            .filter(_ -> Files.exists(ProcFile.of(guest.pid())))
            .ifPresent(problem -> found.put(guest.pid(), problem));
      }
    }
    return found;
  }
}

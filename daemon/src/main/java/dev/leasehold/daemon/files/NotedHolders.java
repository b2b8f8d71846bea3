// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.files;

import dev.leasehold.engine.Resumption;
import dev.leasehold.engine.holder.HolderSnapshot;
import dev.leasehold.engine.port.Processes;
import dev.leasehold.engine.resource.LeaseSnapshot;
import dev.leasehold.ondisk.Name;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.function.Predicate;

/**
 * The journal of this host's daemon as commands read it: who has leases, even if the daemon does
 * not run.
 *
 * @param running whether that daemon runs
 * @param guarded whether a watchdog resets this host if no daemon resumes its leases
 */
public record NotedHolders(boolean running, boolean guarded, Resumption left) {

  /**
   * Reads the daemon's journal.
   *
   * @param socket the daemon's sanlock socket, beside which the journal lies
   * @return empty if there is no journal of this boot, or this user may not read it
   */
  public static Optional<NotedHolders> read(Path socket, Processes processes) {
    return journal(socket, processes)
        .map(found ->
            new NotedHolders(
                processes.isAlive(found.left().program()),
                found.guards().values().stream().anyMatch(kind -> kind != ResetKind.NONE),
                inUse(found.left())));
  }

  /**
   * Returns the lockspaces and leases that the next daemon has to open with its own rights. Those
   * that an operator has joined are opened with the operator's rights, and are left out.
   */
  public static List<String> filesOfDaemon(Path socket, Processes processes) {
    Set<String> files = new LinkedHashSet<>();
    for (JournalText.Content found : journal(socket, processes).stream().toList()) {
      for (Resumption.Joined space : inUse(found.left()).lockspaces()) {
        Name name = space.spec().name();
        if (!found.credentials().containsKey(name)) {
          files.add(space.spec().path());
          found.left().resources().leases().stream()
              .filter(lease -> lease.where().id().lockspace().sameName(name))
              .flatMap(lease -> lease.where().disks().stream())
              .forEach(disk -> files.add(disk.path()));
        }
      }
    }
    return List.copyOf(files);
  }

  private static Optional<JournalText.Content> journal(Path socket, Processes processes) {
    try {
      return new JournalFile(socket.resolveSibling(JournalFile.HOLDERS))
          .read()
          .filter(found -> found.bootId().equals(processes.bootId()));
    } catch (IOException e) {
      return Optional.empty();
    }
  }

  /**
   * Drops each lockspace that is lost and has no leases. The daemon has left such a lockspace, but
   * the journal still lists it, because the host id could not be freed.
   */
  private static Resumption inUse(Resumption left) {
    Predicate<Resumption.Joined> hasLeases =
        space ->
            left.resources().leases().stream()
                .anyMatch(lease -> lease.where().id().lockspace().sameName(space.spec().name()));
    return new Resumption(
        left.program(),
        left.lockspaces().stream().filter(space -> !space.lost() || hasLeases.test(space)).toList(),
        left.resources());
  }

  /** Returns the live processes that have leases in this lockspace. */
  public List<HolderSnapshot> liveHolders(String lockspacePath, Processes processes) {
    return left.resources().holdersOf(heldIn(lockspacePath)).stream()
        .filter(holder -> processes.isAlive(holder.process()))
        .toList();
  }

  /** Whether any holder of leases is alive. */
  public boolean isAnyAlive(Processes processes) {
    return left.resources().holdersOf(_ -> true).stream()
        .anyMatch(holder -> processes.isAlive(holder.process()));
  }

  /** Returns the paths of the joined lockspaces. */
  public List<String> lockspacePaths() {
    return left.lockspaces().stream().map(space -> space.spec().path()).toList();
  }

  private Predicate<LeaseSnapshot> heldIn(String lockspacePath) {
    Optional<Name> name = space(lockspacePath).map(space -> space.spec().name());
    return lease ->
        lease.granted() && name.filter(lease.where().id().lockspace()::sameName).isPresent();
  }

  private Optional<Resumption.Joined> space(String path) {
    return left.lockspaces().stream().filter(space -> space.spec().path().equals(path)).findFirst();
  }

  /**
   * Returns the time until the leases in this lockspace are lost if nobody renews them; negative if
   * they are lost.
   *
   * @param bootNanos the present time by the boot-time clock
   */
  public Optional<Duration> good(String lockspacePath, long bootNanos) {
    return space(lockspacePath).map(space -> space.left(bootNanos));
  }

  /**
   * Whether the renewal of a lockspace is long overdue: half of the time until its leases are lost
   * has passed.
   */
  public boolean isOverdue(String lockspacePath, long bootNanos) {
    return space(lockspacePath)
        .filter(space -> space.left(bootNanos).compareTo(space.validFor().dividedBy(2)) < 0)
        .isPresent();
  }
}

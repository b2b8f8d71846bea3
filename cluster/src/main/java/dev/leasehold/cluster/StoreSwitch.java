// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster;

import dev.leasehold.cluster.HeartbeatMonitor.Sighting;
import dev.leasehold.cluster.fault.LeaseFailure;
import dev.leasehold.cluster.host.HostSystem;
import dev.leasehold.cluster.state.Fields;
import dev.leasehold.cluster.state.RecordKind;
import dev.leasehold.cluster.state.Records;
import dev.leasehold.cluster.store.LeaseStore;
import dev.leasehold.cluster.store.LockspaceSnapshot;
import dev.leasehold.lease.Timing;
import dev.leasehold.ondisk.ErrorCode;
import dev.leasehold.ondisk.HostNames;
import dev.leasehold.ondisk.LeaderRecord;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.ondisk.LockspaceIdentity;
import dev.leasehold.ondisk.Name;
import dev.leasehold.ondisk.ShellWord;
import dev.leasehold.storage.Reason;
import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.function.Predicate;

/**
 * Moves this host to another lease store, after {@code disk_lease_dir} was edited. Hosts with
 * different lease stores could start the same guest twice, even if one store is a copy of the
 * other. So a host switches only when no other live host is left in the old store. It leaves a
 * record there that names the new store, for hosts that were powered off meanwhile.
 *
 * <p>All methods block on storage.
 *
 * @param next the store that this host is to use
 * @param timing the timeouts of this host
 * @param sleep waits, and returns false if the wait is cancelled
 */
public record StoreSwitch(
    HostSystem host, KnownStore next, Timing timing, Predicate<Duration> sleep) {
  private static final Duration POLL = Duration.ofSeconds(1);
  static final String SUCCESSOR = "successor";
  private static final RecordKind SUCCESSOR_KIND = new RecordKind(SUCCESSOR, 1);

  /**
   * Checks that the next store is not local to this host if the previous store was shared.
   * Otherwise a forgotten {@code disk_lease_dir} on one host would cause a split brain.
   */
  void requireShared() throws LeaseFailure {
    Optional<String> own = next.store().storageType().filter(type -> !LeaseStore.mayBeShared(type));
    Optional<KnownStore> former = own.flatMap(_ -> next.former());
    Optional<String> shared =
        former.flatMap(KnownStore::storageType).filter(LeaseStore::mayBeShared);
    if (shared.isPresent()) {
      throw LeaseFailure.unavailable(
          ("the lease directory %s is on %s, which no other host sees, and this host has used %s,"
                  + " on %s, before: set disk_lease_dir in leasehold.conf to the directory that all"
                  + " hosts share. If this host is to be alone from now on: %s")
              .formatted(
                  next.store().path(),
                  own.orElseThrow(),
                  former.orElseThrow().store().path(),
                  shared.get(),
                  KnownStore.FORGET));
    }
  }

  /**
   * Checks that no other host is left in the lease store that this host has joined last. Blocks
   * until a host is seen to renew there, which fails the check, or until all other hosts there
   * count as dead.
   */
  public void requireFormerVacated() throws LeaseFailure {
    requireShared();
    Optional<KnownStore> former = next.former();
    if (former.isEmpty() || former.get().store().isAlsoAt(next.store().path())) {
      return;
    }
    Optional<Sighting> living;
    try {
      living = firstLiving(former.get(), former.get().store(), _ -> true);
    } catch (LeaseException e) {
      requireGoneAndNotCopied(former.get(), e);
      return;
    }
    if (living.isPresent() && !isAlsoInNext(living.get().record())) {
      throw LeaseFailure.unavailable(
          ("host %s has its leases in %s, as this host had until now: with leases in %s each could"
                  + " start the other's guests. Set disk_lease_dir in leasehold.conf to the same"
                  + " directory on all hosts; this one changes over when the others have left the"
                  + " old one. If it shares no disk with them any more: %s")
              .formatted(
                  HostNames.displayName(living.get().record().resourceName()),
                  former.get().store().path(),
                  next.store().path(),
                  KnownStore.FORGET));
    }
  }

  /**
   * Watches a store until another host is seen to be alive there, or no host is left to wait for.
   *
   * @param isWaitedFor whether a host that has not renewed yet is still waited for
   * @return a host that renews, or whose leases do not expire by time; empty if there is none
   */
  private Optional<Sighting> firstLiving(
      KnownStore former, LeaseStore store, Predicate<Liveness> isWaitedFor)
      throws LeaseFailure, LeaseException {
    HeartbeatMonitor monitor = new HeartbeatMonitor(store, host, timing);
    while (true) {
      List<Sighting> others =
          monitor.poll().stream()
              .filter(other -> !former.isOwn(other.record()) && isWaitedFor.test(other.liveness()))
              .toList();
      Optional<Sighting> living =
          others.stream()
              .filter(it -> it.heartbeat().wasSeen() || it.heartbeat().deadAfter().isEmpty())
              .findFirst();
      if (living.isPresent() || others.isEmpty()) {
        return living;
      }
      if (!sleep.test(POLL)) {
        throw LeaseFailure.unavailable(
            "it is not known whether another host has its leases in %s: the wait was interrupted"
                .formatted(former.store().path()));
      }
    }
  }

  /** Whether the next store has this renewal too, and so is another mount of the same storage. */
  private boolean isAlsoInNext(LeaderRecord living) {
    try {
      return next.store().lockspace().stream()
          .flatMap(lockspace -> lockspace.members().stream())
          .filter(record -> !next.isOwn(record) && record.ownerId() == living.ownerId())
          .filter(record -> record.ownerGeneration() == living.ownerGeneration())
          .anyMatch(record -> record.timestamp() >= living.timestamp());
    } catch (LeaseException e) {
      return false;
    }
  }

  /**
   * Handles a former store that cannot be read. That is harmless only if it is gone, and the next
   * store is not a copy of it.
   */
  private void requireGoneAndNotCopied(KnownStore former, LeaseException why) throws LeaseFailure {
    String path = former.store().path();
    Optional<LeaseStore.Detachment> away =
        Reason.isNoAnswer(why) || why.code() == ErrorCode.ESTALE
            ? Optional.of(
                new LeaseStore.Detachment(
                    "the storage of " + path + " does not answer", "check that storage"))
            : former.store().detachment();
    if (away.isPresent()) {
      throw LeaseFailure.unavailable(
          ("%s, and this host had its leases in %s until now: other hosts may have theirs there,"
                  + " and with leases in %s each could start the other's guests; %s; if that"
                  + " storage is gone for good: %s")
              .formatted(
                  away.get().cause(),
                  path,
                  next.store().path(),
                  away.get().remedy(),
                  Recovery.command(next.store().path())));
    }
    try {
      Optional<LockspaceSnapshot> copy =
          next.store().lockspace().filter(found -> former.has(found.identity()));
      List<Name> others =
          copy.stream()
              .flatMap(lockspace -> lockspace.members().stream())
              .filter(record -> !former.isOwn(record))
              .map(LeaderRecord::resourceName)
              .toList();
      if (!others.isEmpty()
          && firstLiving(former, next.store(), it -> it != Liveness.UNRESPONSIVE).isEmpty()) {
        throw LeaseFailure.unavailable(
            ("the lockspace in %s is a copy of the one in %s, made while %s used that, and may"
                    + " still do so: each host could start the other's guests. End all guests that"
                    + " have leases there, on all hosts, then on each: %s")
                .formatted(
                    next.store().path(),
                    path,
                    String.join(", ", HostNames.ofHosts(others.stream())),
                    Recovery.command(next.store().path())));
      }
    } catch (LeaseException e) {
      if (Reason.isNoAnswer(e)) {
        throw LeaseFailure.unavailable(
            "it is not known whether %s is a copy of %s".formatted(next.store().path(), path), e);
      }
      // The join will report that the next store is damaged.
    }
  }

  // ---- the record for hosts that come back ----

  /**
   * Records in the former store where the leases are now, after this host has joined the next
   * store.
   *
   * @param joined the identity of the next store, which may be the former store under another path
   */
  void announceIn(KnownStore former, Optional<LockspaceIdentity> joined) throws LeaseFailure {
    boolean isSameStore = former.has(joined) && !former.isCopy(next.store());
    if (joined.isEmpty() || former.identity().isEmpty() || isSameStore) {
      return;
    }
    try {
      Fields fields = new Fields().put("path", next.store().path());
      former.store().records().replace(SUCCESSOR, SUCCESSOR_KIND.encode(fields));
    } catch (IOException e) {
      if (Reason.isNoAnswer(e)) {
        throw LeaseFailure.unavailable(Reason.of(e));
      }
      // The former store is not there any more, so no host comes back to it.
    }
  }

  /**
   * Checks that the hosts have not left the next store for another store while this host was
   * powered off. A host that is switching back from that other store may pass, because it has
   * checked that no host is left there. The record of the move is then removed.
   */
  void requireNotLeft() throws LeaseFailure {
    Records records = next.store().records();
    String path = next.store().path();
    try {
      Optional<String> successor =
          records.read(SUCCESSOR, SUCCESSOR_KIND).flatMap(fields -> fields.find("path"));
      if (successor.isEmpty()) {
        return;
      }
      boolean comesBack = next.former().map(it -> it.store().path()).equals(successor);
      if (!comesBack && !successor.get().equals(path)) {
        throw LeaseFailure.unavailable(
            ("the hosts that had their leases in %s have them in %s now: with leases here this one"
                    + " could start their guests. Set disk_lease_dir in leasehold.conf to the same"
                    + " directory on all hosts; if that is to be this one again: %s")
                .formatted(
                    path,
                    ShellWord.of(successor.get().lines().findFirst().orElse("")),
                    Recovery.command(path)));
      }
      records.remove(SUCCESSOR);
    } catch (IOException e) {
      throw LeaseFailure.unavailable(
          "%s cannot be used: %s; check that storage. If the record is damaged: %s"
              .formatted(records.describe(SUCCESSOR), Reason.of(e), Recovery.command(path)));
    }
  }
}

// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster;

import dev.leasehold.cluster.config.StoreAddress;
import dev.leasehold.cluster.fault.LeaseFailure;
import dev.leasehold.cluster.host.HostSystem;
import dev.leasehold.cluster.store.LeaseStore;
import dev.leasehold.cluster.store.LockspaceSnapshot;
import dev.leasehold.lease.FormatConversion;
import dev.leasehold.lease.LeaseArea;
import dev.leasehold.lease.Timing;
import dev.leasehold.ondisk.HostNames;
import dev.leasehold.ondisk.LeaderRecord;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.ondisk.OutageTerms;
import dev.leasehold.storage.BlockStore;
import dev.leasehold.storage.Reason;
import dev.leasehold.storage.StorageException;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.function.Consumer;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * Prepares one store for an outage of its storage (docs/guide/outages.md), by converting it to
 * another format or by announcing the outage. Both operations write a record that the daemons
 * follow, and then watch the delta leases until every live host has done so. Both may be
 * interrupted and repeated.
 *
 * <p>All methods block on storage. Thread-safe.
 *
 * @param sleep waits for the given time
 */
public record OutagePreparation(HostSystem host, LeaseStore store, Consumer<Duration> sleep) {
  private static final Duration TIMEOUT = Duration.ofSeconds(10);
  private static final Duration POLL = Duration.ofSeconds(1);

  /**
   * The most renewals that are waited for. The slowest change, the conversion back to sanlock's
   * format, takes five renewals on each host.
   */
  private static final int MAX_RENEWALS = 8;

  /**
   * The hosts that have not followed a change.
   *
   * @param live the hosts that still renew
   * @param unresponsive the hosts that are unresponsive
   */
  public record Stragglers(List<LeaderRecord> live, List<LeaderRecord> unresponsive) {}

  /** A step that runs once a second while hosts are waited for. */
  @FunctionalInterface
  private interface Round {
    void run(LockspaceSnapshot lockspace) throws LeaseException, StorageException;
  }

  /**
   * Converts the store.
   *
   * @param progress is told the names of the hosts that are waited for
   */
  public void convert(StoreFormat format, Consumer<String> progress) throws LeaseFailure {
    boolean toLeasehold = format == StoreFormat.LEASEHOLD;
    try {
      if (toLeasehold) {
        requireNoSanlockHost();
      }
      format.want(store.records());
      progress.accept("the unused host ids");
      Stragglers left =
          await(
              member -> member.hasLeaseholdFormat() == toLeasehold,
              lockspace -> convertUnused(lockspace, toLeasehold),
              progress);
      List<LeaderRecord> pending =
          Stream.concat(left.live().stream(), left.unresponsive().stream()).toList();
      if (!pending.isEmpty()) {
        throw LeaseFailure.unavailable(
            ("the conversion of %s is not finished, because %s has not followed it. Start this"
                    + " version of Leasehold there, or run \"leasehold fenced\" for a host that is"
                    + " off; then run this again")
                .formatted(store.path(), names(pending)));
      }
    } catch (IOException | StorageException | LeaseException e) {
      throw failure(e);
    }
  }

  /** Fails if a member may run sanlock's daemon, which could not rejoin after its next boot. */
  public void requireNoSanlockHost() throws IOException, LeaseException, LeaseFailure {
    List<LeaderRecord> others = new ArrayList<>();
    for (LeaderRecord member : members(read())) {
      boolean isLeasehold =
          member.hasLeaseholdFormat()
              || HostNames.isRun(member.resourceName().toString())
              || HostNames.isGenerated(member.resourceName())
              || HostRecord.readFor(store.records(), member).isPresent();
      if (!isLeasehold) {
        others.add(member);
      }
    }
    if (!others.isEmpty()) {
      throw LeaseFailure.unavailable(
          ("%s is not converted, because %s may run sanlock's daemon, which could not join it any"
               + " more. Change that host to Leasehold first, or run \"leasehold fenced\" if it is"
               + " off for good")
              .formatted(store.path(), names(others)));
    }
  }

  private void convertUnused(LockspaceSnapshot lockspace, boolean toLeasehold)
      throws LeaseException, StorageException {
    try (BlockStore file = host.storage().open(store.address().lockspacePath(), TIMEOUT)) {
      try {
        FormatConversion.convertUnused(
            new LeaseArea(file, 0, lockspace.geometry()),
            StoreAddress.LOCKSPACE,
            toLeasehold,
            TIMEOUT,
            host.clock());
      } finally {
        file.awaitWritesSettled();
      }
    }
  }

  /**
   * Announces an outage, which replaces any earlier announcement.
   *
   * @param progress is told the names of the hosts that are waited for
   * @return the hosts whose guests the outage would still stop
   */
  public Stragglers announce(AnnouncedOutage outage, Consumer<String> progress)
      throws LeaseFailure {
    try {
      outage.write(store.records());
      long seconds = outage.length().toSeconds();
      Predicate<OutageTerms> isEnough = it -> it.witnesses().isEmpty() && it.longTime() > seconds;
      return await(member -> member.outageTerms().filter(isEnough).isPresent(), _ -> {}, progress);
    } catch (IOException | StorageException | LeaseException e) {
      throw failure(e);
    }
  }

  /**
   * Waits until each host has followed the change, is unresponsive, or has had all the time that it
   * needs.
   */
  private Stragglers await(
      Predicate<LeaderRecord> hasFollowed, Round round, Consumer<String> progress)
      throws LeaseException, StorageException, LeaseFailure {
    List<LeaderRecord> atFirst = members(read());
    long begun = host.clock().bootNanos();
    while (true) {
      // Measure the time before the read, because the read proves nothing about later moments.
      Duration waited = Duration.ofNanos(host.clock().bootNanos() - begun);
      LockspaceSnapshot lockspace = read();
      round.run(lockspace);
      List<LeaderRecord> pending =
          members(lockspace).stream().filter(hasFollowed.negate()).toList();
      Predicate<LeaderRecord> isUnresponsive =
          it ->
              atFirst.contains(it)
                  && waited.compareTo(Timing.DEFAULT.renewedWithin(it.ioTimeout())) > 0;
      List<LeaderRecord> live = pending.stream().filter(isUnresponsive.negate()).toList();
      int slowest = members(lockspace).stream().mapToInt(LeaderRecord::ioTimeout).max().orElse(0);
      Duration timeout = Timing.DEFAULT.renewedWithin(slowest).multipliedBy(MAX_RENEWALS);
      if (live.isEmpty() || waited.compareTo(timeout) > 0) {
        return new Stragglers(live, pending.stream().filter(isUnresponsive).toList());
      }
      progress.accept(names(live));
      sleep.accept(POLL);
    }
  }

  private static List<LeaderRecord> members(LockspaceSnapshot lockspace) {
    return lockspace.members().stream()
        .filter(it -> !it.hasFlag(LeaderRecord.DECLARED_DEAD))
        .toList();
  }

  private LockspaceSnapshot read() throws LeaseException, LeaseFailure {
    return store
        .lockspace()
        .filter(found -> StoreAddress.isStore(found.first().spaceName().toString()))
        .orElseThrow(() ->
            LeaseFailure.unavailable(
                "the cluster's lockspace is not in %s; mount its storage, or set this host up first"
                    .formatted(store.path())));
  }

  /** The display names of the hosts that have these delta leases. */
  public static String names(List<LeaderRecord> members) {
    return members.stream()
        .map(it -> HostNames.displayName(it.resourceName()) + " (host id " + it.ownerId() + ")")
        .collect(Collectors.joining(", "));
  }

  private LeaseFailure failure(Exception e) {
    return LeaseFailure.unavailable(
        "%s cannot be read or written: %s; check that storage, and run this again as root"
            .formatted(
                store.path(), e instanceof LeaseException fault ? fault.detail() : Reason.of(e)));
  }
}

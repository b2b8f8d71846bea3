// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.simulator.failover;

import dev.leasehold.guests.failover.GuestRecord;
import dev.leasehold.guests.failover.GuestRecord.RecordedLease;
import dev.leasehold.guests.failover.GuestStore;
import dev.leasehold.guests.failover.Policy;
import dev.leasehold.guests.failover.Room;
import dev.leasehold.guests.failover.Verdicts;
import dev.leasehold.lease.Member;
import dev.leasehold.simulator.disk.SimStorage;
import dev.leasehold.simulator.kernel.Dice;
import dev.leasehold.storage.StorageException;
import java.io.IOException;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.UUID;
import java.util.function.Supplier;

/**
 * The records of the guests as one host reaches them, in place of a {@link GuestStore}. Each call
 * goes over the host's path to the primary store. So it may hang, land long after other hosts have
 * written, fail, or fail and take effect all the same.
 */
final class SharedRecords {
  /** The records on the storage. */
  static final class Content {
    private final SortedMap<UUID, GuestRecord> guests = new TreeMap<>();
    private final Map<String, Policy> policies = new TreeMap<>();
    private final Map<String, GuestStore.Offer> offers = new TreeMap<>();
    private final Set<UUID> setBack = new HashSet<>();

    SortedMap<UUID, GuestRecord> guests() {
      return guests;
    }

    Map<String, Policy> policies() {
      return policies;
    }

    /** Whether a write has ever replaced a record of the guest that its writer had not seen. */
    boolean wasSetBack(UUID guest) {
      return setBack.contains(guest);
    }
  }

  private final FailoverRun run;
  private final FailoverHost host;
  private final SimStorage storage;
  private final Content content;

  /** For how long this host uses a listing again, as if no writer had set the change mark. */
  private final long staleFor;

  private List<GuestRecord> listed = List.of();
  private long listedUntil;

  SharedRecords(FailoverRun run, FailoverHost host, SimStorage storage, Dice dice) {
    this.run = run;
    this.host = host;
    this.storage = storage;
    this.content = run.records();
    this.staleFor = dice.pick(List.of(2, 20)) * FailoverRun.SECOND;
  }

  private <T> T call(Supplier<T> effect) throws IOException {
    List<T> result = new ArrayList<>();
    try {
      storage.callWithoutDeadline("records", () -> result.add(effect.get()));
    } catch (StorageException e) {
      throw new IOException(e.getMessage(), e);
    }
    return result.getFirst();
  }

  /** The records of all guests, from a cache that may be stale. */
  List<GuestRecord> all() throws IOException {
    long now = run.scheduler().now();
    if (now >= listedUntil) {
      listed = call(() -> List.copyOf(content.guests.values()));
      listedUntil = now + staleFor;
    }
    return listed;
  }

  Optional<GuestRecord> read(UUID guest) throws IOException {
    Optional<GuestRecord> stored = call(() -> Optional.ofNullable(content.guests.get(guest)));
    if (stored.filter(listed::contains).isEmpty()) {
      listedUntil = 0;
    }
    return stored;
  }

  /**
   * Replaces a record, whatever it has become since the writer read it.
   *
   * @param seen what the writer has read
   */
  void write(Optional<GuestRecord> seen, GuestRecord record) throws IOException {
    long delay = run.delayOfWrite(host, run.guest(record.uuid()));
    if (delay > 0) {
      run.scheduler().waitUntil(run.scheduler().now() + delay);
    }
    listedUntil = 0;
    var _ =
        call(
            () -> {
              host.say("record " + brief(record));
              GuestRecord old = content.guests.put(record.uuid(), record);
              if (!seen.equals(Optional.ofNullable(old))) {
                content.setBack.add(record.uuid());
                run.count("write over an unseen record");
              }
              return true;
            });
    listedUntil = 0;
  }

  void withdraw(UUID guest) throws IOException {
    var _ = call(() -> content.guests.computeIfPresent(guest, (_, it) -> it.withdrawn()) != null);
  }

  Policy policy(String what) throws IOException {
    return call(() -> content.policies.getOrDefault(what, Policy.USUAL));
  }

  Map<String, Policy> policies() throws IOException {
    return call(() -> new TreeMap<>(content.policies));
  }

  /** Publishes that this host has checked all guests that it knows, and can start them. */
  void offer(Member me) throws IOException {
    Verdicts verdicts =
        Verdicts.of(all().stream().map(it -> Verdicts.Verdict.on(it, Optional.empty())).toList());
    GuestStore.Offer offer =
        new GuestStore.Offer(
            host.machine(),
            host.toString(),
            me,
            run.now(),
            Room.of(host.room()),
            false,
            verdicts,
            List.of());
    var _ = call(() -> Optional.ofNullable(content.offers.put(host.machine(), offer)));
  }

  List<GuestStore.Offer> offers() throws IOException {
    return call(() -> List.copyOf(content.offers.values()));
  }

  static String brief(GuestRecord record) {
    return "%s of %s pid %d, end %s, versions %s, tried %s, starter %s"
        .formatted(
            record.guest().name(),
            record.run().member(),
            record.run().pid(),
            record.run().end(),
            record.leases().stream().map(RecordedLease::lver).toList(),
            record.tried(),
            record.starter().map(Member::toString).orElse("none"));
  }
}

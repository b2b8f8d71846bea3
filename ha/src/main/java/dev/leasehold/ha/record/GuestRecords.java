// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.record;

import dev.leasehold.cluster.key.ClusterKeyException;
import dev.leasehold.ha.record.GuestStore.Offer;
import dev.leasehold.ha.record.GuestStore.RecordWithArchive;
import java.io.IOException;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.UUID;

/**
 * The port through which controllers reach the records in the lease store. {@link GuestStore} is
 * its real side.
 *
 * <p>The storage has no compare-and-swap, and a write may land at any later time. So a write that
 * has succeeded can still lose against a simultaneous one, in the order of {@link RecordVersion}.
 * Unless a method says otherwise, it blocks for as long as the storage does, and throws a {@link
 * ClusterKeyException} if it needs the cluster key and this host has none. Thread-safe.
 */
public interface GuestRecords {

  /** Returns the records of all guests. They may be some seconds old, so they decide no start. */
  List<GuestRecord> records() throws IOException;

  /** Returns the policies that were ever changed, by the machine id or the UUID of the guest. */
  Map<String, Policy> policies() throws IOException;

  /** The results of {@link GuestRecords#records} and {@link GuestRecords#policies}. */
  record RecordsAndPolicies(List<GuestRecord> records, Map<String, Policy> policies) {}

  /** Returns the records and the policies, for which the real storage is polled only once. */
  RecordsAndPolicies recordsAndPolicies() throws IOException;

  /** Returns the offers of all hosts that have ever made one. */
  List<Offer> offers() throws IOException;

  /** Returns the ids of this host's cluster keys, the newest first. Does not touch the storage. */
  List<String> keyIds() throws ClusterKeyException;

  /** Reads the record of one guest from the storage; empty if it is missing or refused. */
  Optional<GuestRecord> record(UUID guest) throws IOException;

  /** Like {@link #record}, but also reads the guest's archive. */
  Optional<RecordWithArchive> kept(UUID guest) throws IOException;

  /**
   * Reads one policy from the storage.
   *
   * @param what a machine id, or the UUID of a guest
   */
  Policy policy(String what) throws IOException;

  /** Reads the policies of a guest and of its recorded host from the storage. */
  default Home.MovePolicies policiesOfMove(GuestRecord before) throws IOException {
    return new Home.MovePolicies(
        policy(before.uuid().toString()),
        before.isForgotten() ? Policy.DEFAULT : policy(before.run().machine()));
  }

  /** Whether a guest has a file, whatever is in it. Needs no key. */
  boolean hasFile(UUID guest) throws IOException;

  /** Whether the file of a guest claims to be sealed with a key that this host lacks. */
  boolean hasForeignKey(UUID guest) throws IOException;

  /**
   * Records a process that holds the guest's leases, and ends a withdrawal of the record. The
   * caller must have checked those leases after it has read the record.
   *
   * @param read the record that the caller has read; empty if it was missing or refused
   * @return false if nothing was written, because the guest has another record by now
   */
  boolean recordRun(Optional<GuestRecord> read, GuestRecord next, GuestArchive archive)
      throws IOException;

  /**
   * Writes anything else: the end of a run, an attempt to restart the guest, or a person's choice.
   * However late that lands, it never hides a later run.
   *
   * @return false if nothing was written, because the guest no longer has the record {@code read}
   */
  boolean amend(GuestRecord read, GuestRecord next, GuestArchive archive) throws IOException;

  /**
   * Writes the first record of a guest that {@linkplain GuestRecord#hasRun has not run}. However
   * late that lands, it never hides a run.
   *
   * @return false if nothing was written, because the guest has or had a record, or because the
   *     hosts disagree about the cluster key
   */
  boolean recordDefinition(GuestRecord first, GuestArchive archive) throws IOException;

  /** Records that a guest is migrating to a process, before that process can get its leases. */
  void announceArrival(UUID guest, GuestRecord.Run arrival) throws IOException;

  /** Reads the announced destinations of a guest's latest migrations, failed ones included. */
  List<GuestRecord.Run> arrivals(UUID guest) throws IOException;

  /**
   * Does the housekeeping for one guest of a machine, if {@link #records} has found any to do. That
   * is the removal of obsolete files, or telling the other hosts of a replay.
   */
  void tidy(String machine) throws IOException;

  /**
   * Marks the record of a guest as out of date, until the next {@link #recordRun}. No host restarts
   * the guest by a withdrawn record, but each still compares definitions with it. Needs no key.
   */
  void withdraw(UUID guest) throws IOException;

  /** Removes the record and the archive of a guest. Needs no key. */
  void remove(UUID guest) throws IOException;
}

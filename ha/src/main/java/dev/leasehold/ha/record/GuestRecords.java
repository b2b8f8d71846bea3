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
 * <p>The storage has no compare-and-swap: of two hosts that write one record, the later write wins.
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
  default RecordsAndPolicies recordsAndPolicies() throws IOException {
    return new RecordsAndPolicies(records(), policies());
  }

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

  /** Replaces the record and the archive of a guest, and ends a withdrawal of its record. */
  void keep(GuestRecord record, GuestArchive archive) throws IOException;

  /**
   * Marks the record of a guest as out of date, until the next {@link #keep}. No host restarts the
   * guest by a withdrawn record, but each still compares definitions with it. Needs no key.
   */
  void withdraw(UUID guest) throws IOException;

  /** Removes the record and the archive of a guest. Needs no key. */
  void remove(UUID guest) throws IOException;
}

// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.status;

import dev.leasehold.console.area.LeaseLine;
import java.io.IOException;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.function.Function;

/**
 * The leases that a command asks for with {@link Detail#QUERY}. These names come from a client, so
 * the daemon only compares them with the names that it has listed itself.
 *
 * @param leases the names of leases. The first name is the lease that the command's operand has if
 *     that operand is a disk
 * @param guest the guest that the user means if that disk has no lease. The daemon then reads every
 *     lease, because only the holder notes say which leases a guest has had
 */
public record LeaseQuery(List<String> leases, Optional<String> guest) {
  /** The empty query, which goes with every detail other than {@link Detail#QUERY}. */
  public static final LeaseQuery NOTHING = new LeaseQuery(List.of(), Optional.empty());

  /**
   * Drops the guest from this query if the store lists the first lease, because the command's
   * operand is then a disk.
   */
  LeaseQuery given(List<String> listed) {
    return leases.stream().limit(1).anyMatch(listed::contains)
        ? new LeaseQuery(leases, Optional.empty())
        : this;
  }

  /**
   * Returns the job that finds the leases of this query in one store.
   *
   * @param listed the names of the store's leases; no other name is read
   * @param room the most leases and holders that may be found, counted together
   */
  ReadJob<List<LeaseLine>> among(
      List<String> listed, Function<String, LeaseLine> reader, int room) {
    List<LeaseLine> found = new CopyOnWriteArrayList<>();
    return new ReadJob<>(
        listed.stream()
            .filter(name -> guest.isPresent() || leases.contains(name))
            .<ReadJob.Read>map(name -> () -> addIfWanted(reader.apply(name), found, room))
            .toList(),
        () -> List.copyOf(found));
  }

  private void addIfWanted(LeaseLine read, List<LeaseLine> found, int room) throws IOException {
    LeaseLine line = read.withGuests(guest.flatMap(read::lastNoteOf).stream().toList());
    if (leases.contains(line.name()) || !line.guests().isEmpty()) {
      found.add(line);
      if (found.stream().mapToInt(it -> 1 + it.holders().size()).sum() > room) {
        throw new IOException("the leases have too many holders to be kept");
      }
    }
  }
}

// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster;

import dev.leasehold.cluster.state.Fields;
import dev.leasehold.cluster.state.RecordKind;
import dev.leasehold.cluster.state.Records;
import dev.leasehold.lease.Member;
import java.io.IOException;
import java.util.Optional;

/**
 * The marks of hosts that were retired for good. A delta lease keeps the name of its last host, and
 * is not rewritten, because a late write could show the next owner of that host id as gone. So a
 * mark takes the place of the {@link HostRecord}, until that next owner publishes its own.
 *
 * <p>A mark only hides a name in reports. Callers apply it only to a host that has left or is
 * fenced, so a forged mark hides no live host.
 */
public final class RetiredHosts {
  private static final RecordKind KIND = new RecordKind("retired-host", 1);
  private static final String GENERATION = "generation";

  private RetiredHosts() {}

  /** Replaces the record of a host that has left, or is fenced, with the mark. */
  public static void mark(Records records, Member host) throws IOException {
    Fields fields = new Fields().put(GENERATION, Long.toUnsignedString(host.generation()));
    records.replace(HostRecord.nameOf(host.hostId()), KIND.encode(fields));
  }

  /** Whether this generation of a host id was retired; false if that cannot be read. */
  public static boolean isMarked(Records records, Member host) {
    try {
      return records
          .read(HostRecord.nameOf(host.hostId()), KIND)
          .flatMap(fields -> fields.find(GENERATION))
          .equals(Optional.of(Long.toUnsignedString(host.generation())));
    } catch (IOException e) {
      return false; // An ordinary host record is of another kind, and so counts as damaged.
    }
  }
}

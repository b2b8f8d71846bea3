// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster;

import dev.leasehold.cluster.state.Fields;
import dev.leasehold.cluster.state.RecordKind;
import dev.leasehold.cluster.state.Records;
import dev.leasehold.lease.Member;
import java.io.IOException;
import java.util.Optional;

/**
 * Marks hosts that were retired permanently. A delta lease keeps the name of its last host. That
 * name is not erased, because the write could land late and show the next owner of the host id as
 * gone. Instead, a mark replaces the {@link HostRecord} until the next owner publishes its own
 * record.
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
    return markedGeneration(records, host.hostId())
        .equals(Optional.of(Long.toUnsignedString(host.generation())));
  }

  /** The generation in the mark of a host id; empty if no mark can be read. */
  static Optional<String> markedGeneration(Records records, long hostId) {
    try {
      return records
          .read(HostRecord.nameOf(hostId), KIND)
          .flatMap(fields -> fields.find(GENERATION));
    } catch (IOException e) {
      return Optional.empty(); // A normal host record fails to decode as this kind of record.
    }
  }
}

// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster;

import dev.leasehold.cluster.state.Fields;
import dev.leasehold.cluster.state.RecordKind;
import dev.leasehold.cluster.state.Records;
import java.io.IOException;
import java.util.Optional;

/**
 * The format that the administrator wants for the lockspace of a store (docs/guide/outages.md). It
 * is a record in that store, and each member converts its own delta lease accordingly. A store
 * without the record keeps the format that it has.
 */
public enum StoreFormat {
  /** Hosts with sanlock's daemon can join, and guests are stopped in an outage of the storage. */
  SANLOCK,

  /** sanlock's daemon refuses the store, and guests can outlive an outage of the storage. */
  LEASEHOLD;

  private static final String RECORD = "format";
  private static final RecordKind KIND = new RecordKind("format", 1);

  /**
   * Reads which format is wanted.
   *
   * @return empty if no format was requested
   * @throws IOException also if the record is damaged
   */
  public static Optional<StoreFormat> wanted(Records store) throws IOException {
    return store.read(RECORD, KIND, fields -> fields.get("format", StoreFormat::valueOf));
  }

  /** Asks all members of a store to convert their delta leases to this format. */
  public void want(Records store) throws IOException {
    store.replace(RECORD, KIND.encode(new Fields().put("format", name())));
  }
}

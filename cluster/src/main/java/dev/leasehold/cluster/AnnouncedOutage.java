// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster;

import dev.leasehold.cluster.config.OutageSettings;
import dev.leasehold.cluster.state.DamagedRecordException;
import dev.leasehold.cluster.state.Fields;
import dev.leasehold.cluster.state.RecordKind;
import dev.leasehold.cluster.state.Records;
import java.io.IOException;
import java.time.Duration;
import java.time.Instant;
import java.util.Optional;

/**
 * A planned storage outage that an administrator has announced for one store
 * (docs/guide/outages.md). The announcement is saved as a record in that store. While the
 * announcement is in effect, no host names a witness, so every host keeps its leases even if the
 * network is down too. The wall clock decides only when hosts name their witnesses again, and
 * safety does not depend on that.
 *
 * @param until when the announcement ends
 * @param length how long the outage may last
 */
public record AnnouncedOutage(Instant until, Duration length) {
  private static final String RECORD = "maintenance";
  private static final RecordKind KIND = new RecordKind("maintenance", 1);

  /**
   * Reads the last announcement, which may have ended.
   *
   * @throws IOException also if the record is damaged
   */
  public static Optional<AnnouncedOutage> read(Records store) throws IOException {
    return store.read(RECORD, KIND, AnnouncedOutage::of);
  }

  private static AnnouncedOutage of(Fields fields) throws DamagedRecordException {
    long max = OutageSettings.MAX_OUTAGE.toSeconds();
    long seconds = Math.clamp(fields.get("seconds", Long::parseLong), 0, max);
    return new AnnouncedOutage(fields.get("until", Instant::parse), Duration.ofSeconds(seconds));
  }

  /** Announces this outage, which replaces any earlier announcement. */
  public void write(Records store) throws IOException {
    store.replace(
        RECORD, KIND.encode(new Fields().put("until", until).put("seconds", length.toSeconds())));
  }

  /** Ends the announcement, if there is one. */
  public static void end(Records store) throws IOException {
    store.remove(RECORD);
  }

  /**
   * Whether the announcement is in effect. An end that is much later than any outage may last
   * counts as a mistake, and is ignored.
   */
  public boolean runs(Instant now) {
    return now.isBefore(until)
        && until.isBefore(now.plus(OutageSettings.MAX_OUTAGE.multipliedBy(2)));
  }
}

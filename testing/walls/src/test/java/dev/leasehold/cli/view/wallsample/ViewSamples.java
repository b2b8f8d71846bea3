// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.view.wallsample;

import dev.leasehold.cluster.config.LeaseholdConfig;
import dev.leasehold.daemon.files.SealedHistory;
import dev.leasehold.daemon.status.StatusProvider;
import dev.leasehold.ha.record.GuestArchive;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.GuestStore;
import java.io.IOException;

/** Code that a view must never hold; see {@code WallsTest}. */
public final class ViewSamples {
  private ViewSamples() {}

  public static final class ReadsTheHistory {
    final Class<?> source = SealedHistory.Part.class;
  }

  public static final class AmendsARecord {
    boolean forget(GuestStore store, GuestRecord record) throws IOException {
      return store.amend(record, record.forgotten(), GuestArchive.EMPTY);
    }
  }

  public static final class AsksForTheMode {
    boolean hasRecords(LeaseholdConfig config) {
      return config.restarts().isSet();
    }
  }

  public static final class UsesTheDaemon {
    final Class<?> source = StatusProvider.class;
  }
}

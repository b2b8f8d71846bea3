// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.view.wallsample;

import dev.leasehold.daemon.files.SealedHistory;
import dev.leasehold.daemon.status.StatusProvider;

/** Code that a view must never hold; see {@code WallsTest}. */
public final class ViewSamples {
  private ViewSamples() {}

  public static final class ReadsTheHistory {
    final Class<?> source = SealedHistory.Part.class;
  }

  public static final class UsesTheDaemon {
    final Class<?> source = StatusProvider.class;
  }
}

// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.console;

import dev.leasehold.cluster.fault.LeaseFailure;
import dev.leasehold.cluster.host.TimedCalls;
import java.time.Duration;
import java.util.function.Supplier;

/** Accesses files with a time limit, because they may lie on storage that does not answer. */
public final class TimedFileAccess {
  /** How long the caller waits for one access to a file. */
  public static final Duration LIMIT = Duration.ofSeconds(2);

  private static final TimedCalls CALLS = new TimedCalls(LIMIT);

  private TimedFileAccess() {}

  /**
   * Runs a file access and waits up to {@link #LIMIT} for its result. An access that hangs is left
   * running.
   *
   * @param unseen the result if the access does not finish in time
   */
  public static <T> T call(Supplier<T> access, T unseen) {
    try {
      return CALLS.get("a file", access::get);
    } catch (LeaseFailure e) {
      return unseen;
    }
  }
}

// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.console;

import dev.leasehold.cluster.fault.LeaseFailure;
import dev.leasehold.cluster.host.TimedCalls;
import java.time.Duration;
import java.util.function.Supplier;

/** Looks at files that may lie on storage which does not answer. */
public final class Briefly {
  /** How long the caller waits for one access to a file. */
  public static final Duration LIMIT = Duration.ofSeconds(2);

  private static final TimedCalls LOOKS = new TimedCalls(LIMIT);

  private Briefly() {}

  /**
   * What a look finds within two seconds. One that hangs is left to itself.
   *
   * @param unseen what counts if it finds nothing by then
   */
  public static <T> T look(Supplier<T> look, T unseen) {
    try {
      return LOOKS.get("a file", look::get);
    } catch (LeaseFailure e) {
      return unseen;
    }
  }
}

// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.interop;

import dev.leasehold.testkit.Waiting;
import java.time.Duration;

/**
 * Waits for conditions that are worded as statements, such as "the lease is free".
 *
 * @param limit the time after which a wait fails
 */
record Eventually(Duration limit) {

  static Eventually within(Duration limit) {
    return new Eventually(limit);
  }

  /** Returns as soon as the condition holds. */
  void holds(String what, Waiting.Condition condition) {
    Waiting.until("this: " + what, limit, condition);
  }
}

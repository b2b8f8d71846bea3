// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.rules;

import dev.leasehold.ha.record.RequestOutcome;
import java.util.List;

/** What {@link GuestMachine} has decided about the orders of a guest. Immutable. */
public sealed interface Step {

  /**
   * The first order stays in its stage.
   *
   * @param progress what it waits for, in words for people; may be empty
   */
  record Wait(String progress) implements Step {}

  /** Like {@link Wait}, and a worker reads the guest's record again and again meanwhile. */
  record WaitForRecord(String progress) implements Step {}

  /** A worker is to make the calls of the first order's stage. */
  record Work() implements Step {}

  /**
   * The worker is to stop. If it has changed nothing yet, it is abandoned, and its result is {@link
   * StageResult.Abandoned}. Otherwise it returns its own result as soon as it safely can.
   */
  record CallOff() implements Step {}

  /**
   * An order is replaced by its next value. Its worker, if it has one, is abandoned.
   *
   * @param told the outcomes for the reply
   */
  record Enter(Order next, List<RequestOutcome> told) implements Step {}
}

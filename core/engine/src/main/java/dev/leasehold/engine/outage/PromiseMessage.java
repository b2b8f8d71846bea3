// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.engine.outage;

import dev.leasehold.lease.Member;
import dev.leasehold.ondisk.Name;
import java.time.Duration;

/** A message between a host and one of its witnesses. */
public sealed interface PromiseMessage {
  /**
   * Asks a witness to promise that it will not count the asker's leases as run out.
   *
   * @param signature the name in the asker's delta lease
   * @param witness the host id that is asked
   * @param nonce a random number that the answer repeats, so that an older answer is not accepted
   * @param timestamp the asker's CLOCK_MONOTONIC in seconds, by which a replayed question is
   *     detected
   * @param length for how long the promise is wanted
   * @param isOverdue whether the asker has missed a renewal
   */
  record Question(
      Member asker,
      Name signature,
      long witness,
      long nonce,
      long timestamp,
      Duration length,
      boolean isOverdue)
      implements PromiseMessage {}

  /**
   * A witness's answer to a question.
   *
   * @param witness the host id that answers
   * @param nonce the nonce of the question
   * @param length for how long it promises, counted from the moment when the question was sent
   */
  record Answer(Member asker, long witness, long nonce, AnswerKind verdict, Duration length)
      implements PromiseMessage {}

  /**
   * Asks a host for its last renewal, to detect split storage (docs/internals/split-storage.md). It
   * asks for no promise. It is sent each second, and so is also a heartbeat.
   *
   * @param asker the host id that asks
   * @param witness the host id that is asked
   * @param nonce a random number that the answer repeats, so that an older answer is not accepted
   */
  record RenewalQuestion(long asker, long witness, long nonce) implements PromiseMessage {}

  /**
   * Confirms that the storage has reported a renewal of the answering host as written.
   *
   * @param witness the host that answers
   * @param signature the name in its delta lease
   * @param nonce the nonce of the question
   * @param timestamp the timestamp of that renewal
   * @param hasDoubts whether it would not yet use the short time of some live host, as after its
   *     reboot. This is only shown, and decides nothing
   * @param isPrepared whether it hears the asker, and would renew at once and promptly if it did
   *     not any more. Only then may the asker find it {@linkplain Outages#isSilent silent}
   */
  record RenewalAnswer(
      Member witness,
      Name signature,
      long nonce,
      long timestamp,
      boolean hasDoubts,
      boolean isPrepared)
      implements PromiseMessage {}

  /** The kinds of answer to a {@link Question}. */
  enum AnswerKind {
    /** The witness promises, and is willing to promise again. */
    PROMISED,
    /** The asker's disks are wanted, or the asker is fenced: the promise will not be extended. */
    REFUSED,
    /**
     * The witness is leaving, and will not apply the asker's short time until the asker renews
     * again.
     */
    FAREWELL
  }
}

// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.engine.resource;

import dev.leasehold.ondisk.ErrorCode;
import dev.leasehold.ondisk.LeaseException;
import java.util.Optional;
import java.util.OptionalInt;

/**
 * Why an acquire command was refused. It describes the first resource, in request order, that could
 * not be acquired.
 *
 * @param code what clients of the sanlock socket see
 * @param index position of that resource in the request; empty when the command itself was refused
 * @param lease that resource's request
 * @param message a human-readable sentence, which names the holder if that is known
 * @param culprit who holds the lease, as far as it could be found out
 */
public record Refusal(
    ErrorCode code,
    OptionalInt index,
    Optional<LeaseRequest> lease,
    String message,
    Optional<LeaseHolder> culprit) {

  /** A refusal of the command as a whole. */
  static Refusal of(LeaseException why) {
    return new Refusal(
        why.code(), OptionalInt.empty(), Optional.empty(), why.detail(), Optional.empty());
  }

  /** A refusal of one lease for which no other holder is to blame. */
  static Refusal of(int index, LeaseRequest lease, LeaseException why) {
    return new Refusal(
        why.code(),
        OptionalInt.of(index),
        Optional.of(lease),
        lease.described() + ": " + why.detail(),
        Optional.empty());
  }
}

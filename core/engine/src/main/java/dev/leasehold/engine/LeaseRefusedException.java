// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.engine;

import dev.leasehold.engine.resource.Refusal;
import dev.leasehold.ondisk.LeaseException;

/** A lease was refused; {@link #refusal} names its holder, if known. */
public final class LeaseRefusedException extends LeaseException {
  private static final long serialVersionUID = 1L;

  private final transient Refusal refusal;

  /** Creates the exception from the refusal of an acquire command. */
  public LeaseRefusedException(Refusal refusal) {
    super(refusal.code(), refusal.message());
    this.refusal = refusal;
  }

  /** Why the lease was refused, and who holds it. */
  public Refusal refusal() {
    return refusal;
  }
}

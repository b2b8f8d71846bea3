// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.console.area;

import dev.leasehold.engine.holder.HolderLabel;
import dev.leasehold.ondisk.HolderNote;
import java.util.Optional;

/**
 * One holder of a lease, as the lease's file names it.
 *
 * @param acquired CLOCK_MONOTONIC seconds of the owner's host at the acquisition; 0 if shared
 * @param note the holder note, if it matches the current state of the lease
 */
public record HolderLine(
    long hostId, long generation, boolean shared, long acquired, Optional<HolderNote> note) {
  /**
   * Whether the holder is a {@code leasehold run} of this machine that uses no lease directory, and
   * so has no host id.
   */
  public boolean isLocal() {
    return hostId == 0;
  }

  /** The holder's label from its note. */
  public Optional<HolderLabel> label() {
    return note.filter(it -> !it.holderName().isEmpty())
        .map(it -> new HolderLabel(it.holderName(), it.guest(), Optional.empty()));
  }
}

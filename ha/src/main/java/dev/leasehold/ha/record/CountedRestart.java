// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.record;

import dev.leasehold.cluster.state.StoredTime;
import dev.leasehold.lease.Member;
import java.time.Instant;
import java.util.Optional;

/**
 * A restart that counts towards {@link GuestRecord#MAX_RESTARTS}.
 *
 * @param death the death of a host that has caused the restart; empty if only QEMU had crashed
 */
public record CountedRestart(Instant at, Optional<Death> death) {

  /** One death of a machine. All guests that were lost in it name the same generation. */
  public record Death(String machine, Member member) {
    /** Returns the death that has ended a lost run; empty if its host has recorded another end. */
    public static Optional<Death> of(GuestRecord.Run lost) {
      return Optional.of(new Death(lost.machine(), lost.member()))
          .filter(_ -> lost.end() == GuestRecord.End.NONE);
    }
  }

  /** Whether this restart was made in the hour before {@code now}. */
  public boolean isRecent(Instant now) {
    return now.minusSeconds(3600).isBefore(at);
  }

  String text() {
    return at
        + death.map(it -> "," + RecordFormat.text(it.member()) + "," + it.machine()).orElse("");
  }

  static CountedRestart parse(String text) {
    String[] parts = text.split(",", 3);
    return new CountedRestart(
        StoredTime.parse(parts[0]),
        parts.length < 3
            ? Optional.empty()
            : Optional.of(new Death(parts[2], RecordFormat.member(parts[1]))));
  }
}

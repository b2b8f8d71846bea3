// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.sanlock.wire;

import dev.leasehold.ondisk.LeaderRecord;
import java.lang.foreign.MemorySegment;

/**
 * The given fields of a host's new delta record, for INIT_LOCKSPACE_HOST (docs/spec/sanlock-5.md
 * 5.2).
 */
public record WireRecord(LeaderRecord leader) implements WirePart {

  static WireRecord read(Layout in) {
    byte[] bytes = in.octets(LeaderRecord.SIZE).bytes();
    return new WireRecord(LeaderRecord.decode(MemorySegment.ofArray(bytes), 0));
  }

  @Override
  public void write(Layout out) {
    byte[] bytes = new byte[LeaderRecord.SIZE];
    leader.encode(MemorySegment.ofArray(bytes), 0);
    out.put(bytes);
  }
}

// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.sanlock.wire;

/** A message, or a structure in one (docs/spec/wire.md 2). */
public interface WirePart {

  /** Appends the bytes of this part. */
  void write(Layout out);

  /** The bytes of this part. */
  default byte[] encode() {
    Layout out = Layout.writing();
    write(out);
    return out.array();
  }
}

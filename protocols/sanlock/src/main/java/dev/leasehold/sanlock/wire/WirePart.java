// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.sanlock.wire;

/** A message, or a structure in one (docs/spec/wire.md 2). */
public interface WirePart {

  /** Appends its bytes. */
  void write(Layout out);

  /** Its bytes. */
  default byte[] encode() {
    Layout out = Layout.writing();
    write(out);
    return out.array();
  }
}

// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.sanlock.wire;

import java.io.EOFException;
import java.io.IOException;

/** Where the bytes of a message come from. */
public interface ByteSource {

  /**
   * Reads exactly {@code count} bytes.
   *
   * @throws EOFException if the stream ends first
   * @throws IOException if the read fails or times out
   */
  byte[] take(int count) throws IOException;
}

// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster.config;

import java.io.IOException;
import java.util.Optional;

/**
 * The value of {@code restart_guests} that root has sealed with the cluster key. Whoever can write
 * to the shared storage can forge the {@link ClusterSettings}, but not this value. The methods
 * block for as long as the storage does.
 */
public interface SealedHaSetting {
  /** The sealed value of a cluster in which root has never sealed one. */
  SealedHaSetting NONE =
      new SealedHaSetting() {
        @Override
        public Optional<String> read() {
          return Optional.empty();
        }

        @Override
        public void expire() {}
      };

  /**
   * Reads the sealed value; empty if there is none.
   *
   * @throws IOException if this host cannot check the seal, or refuses the record. The message says
   *     what to do
   */
  Optional<String> read() throws IOException;

  /** Makes this host refuse every value that was sealed up to now. */
  void expire();
}

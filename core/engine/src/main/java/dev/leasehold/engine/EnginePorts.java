// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.engine;

import dev.leasehold.engine.port.Processes;
import dev.leasehold.engine.port.Tasks;
import dev.leasehold.engine.port.Watchdog;
import dev.leasehold.lease.Clock;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.storage.BlockStore;
import dev.leasehold.storage.Storage;
import dev.leasehold.storage.StorageException;
import java.time.Duration;
import java.util.random.RandomGenerator;

/**
 * The outside world as the engine may see it.
 *
 * @param clock the clocks
 * @param tasks everything concurrent
 * @param storage shared storage
 * @param processes processes of this host
 * @param watchdog what resets this host
 * @param random for back-offs and the numbers of questions; must be thread-safe, and need not be
 *     secure
 */
public record EnginePorts(
    Clock clock,
    Tasks tasks,
    Storage storage,
    Processes processes,
    Watchdog watchdog,
    RandomGenerator random) {

  /**
   * Opens an existing file or device, for writing too or for reading only.
   *
   * @throws LeaseException the errno; AIO_TIMEOUT
   */
  public BlockStore open(String path, boolean writing, Duration timeout) throws LeaseException {
    try {
      return writing ? storage.open(path, timeout) : storage.openReadOnly(path, timeout);
    } catch (StorageException e) {
      throw e.toLeaseException();
    }
  }
}

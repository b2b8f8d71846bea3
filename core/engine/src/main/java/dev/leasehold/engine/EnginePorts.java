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
 * The interfaces through which the engine reaches the outside world.
 *
 * @param clock the clocks
 * @param tasks starts tasks and waits for them
 * @param storage the shared storage
 * @param processes the processes of this host
 * @param watchdog resets this host
 * @param random for back-offs and the nonces of questions to witnesses; must be thread-safe, and
 *     need not be secure
 */
public record EnginePorts(
    Clock clock,
    Tasks tasks,
    Storage storage,
    Processes processes,
    Watchdog watchdog,
    RandomGenerator random) {

  /**
   * Opens an existing file or device, read-write or read-only.
   *
   * @throws LeaseException with the errno of the storage, or AIO_TIMEOUT if the deadline passed
   */
  public BlockStore open(String path, boolean writing, Duration timeout) throws LeaseException {
    try {
      return writing ? storage.open(path, timeout) : storage.openReadOnly(path, timeout);
    } catch (StorageException e) {
      throw e.toLeaseException();
    }
  }
}

// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.simulator.failover;

import dev.leasehold.storage.Block;
import dev.leasehold.storage.BlockStore;
import dev.leasehold.storage.Outcome;
import java.time.Duration;

/**
 * A file whose writes land after a fixed wait. With an outage of the path, the seed decides that.
 */
record LateWritingStore(BlockStore file, Runnable beforeWrite) implements BlockStore {
  @Override
  public Outcome write(long offset, Block from, Duration timeout) {
    beforeWrite.run();
    return file.write(offset, from, timeout);
  }

  @Override
  public Outcome read(long offset, Block into, Duration timeout) {
    return file.read(offset, into, timeout);
  }

  @Override
  public String path() {
    return file.path();
  }

  @Override
  public int ioUnit() {
    return file.ioUnit();
  }

  @Override
  public Block block(int length) {
    return file.block(length);
  }

  @Override
  public int unsettledWrites() {
    return file.unsettledWrites();
  }

  @Override
  public boolean awaitWritesSettled(Duration timeout) {
    return file.awaitWritesSettled(timeout);
  }

  @Override
  public void close() {
    file.close();
  }
}

// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.virtlockd.server;

import dev.leasehold.storage.BlockStore;
import dev.leasehold.storage.NewFile;
import dev.leasehold.storage.Publication;
import dev.leasehold.storage.Storage;
import dev.leasehold.storage.StorageException;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Predicate;

/** A storage on which the opening of chosen files times out. */
record UnansweredOpens(Storage real, AtomicReference<Predicate<String>> chosen) implements Storage {

  private String answered(String path) throws StorageException {
    if (chosen.get().test(path)) {
      throw new StorageException(StorageException.TIMED_OUT, path, "gives no answer");
    }
    return path;
  }

  @Override
  public BlockStore open(String path, Duration timeout) throws StorageException {
    return real.open(answered(path), timeout);
  }

  @Override
  public BlockStore openReadOnly(String path, Duration timeout) throws StorageException {
    return real.openReadOnly(answered(path), timeout);
  }

  @Override
  public Publication publish(String path, NewFile file, Duration timeout) {
    return real.publish(path, file, timeout);
  }

  @Override
  public boolean unlink(String path, BlockStore expected, Duration timeout)
      throws StorageException {
    return real.unlink(path, expected, timeout);
  }

  @Override
  public boolean leadsTo(String path, BlockStore store, Duration timeout) throws StorageException {
    return real.leadsTo(path, store, timeout);
  }

  @Override
  public List<String> list(String directory, Duration timeout) throws StorageException {
    return real.list(directory, timeout);
  }
}

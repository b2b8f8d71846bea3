// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.demo;

import dev.leasehold.storage.Block;
import dev.leasehold.storage.BlockStore;
import dev.leasehold.storage.NewFile;
import dev.leasehold.storage.Outcome;
import dev.leasehold.storage.Publication;
import dev.leasehold.storage.Storage;
import dev.leasehold.storage.StorageException;
import java.time.Duration;
import java.util.List;

/**
 * The real storage, with a switch for an outage. While it is unplugged, each read and write of a
 * file that was opened for writing fails, and so does each renewal. Thread-safe.
 */
final class UnpluggableStorage implements Storage {
  private static final int EIO = 5;

  private final Storage real;
  private volatile boolean isPlugged = true;

  UnpluggableStorage(Storage real) {
    this.real = real;
  }

  void plug(boolean in) {
    isPlugged = in;
  }

  @Override
  public BlockStore open(String path, Duration timeout) throws StorageException {
    return new OpenFile(real.open(path, timeout));
  }

  @Override
  public BlockStore openReadOnly(String path, Duration timeout) throws StorageException {
    return real.openReadOnly(path, timeout);
  }

  @Override
  public Publication publish(String path, NewFile file, Duration timeout) {
    return real.publish(path, file, timeout);
  }

  @Override
  public boolean unlink(String path, BlockStore expected, Duration timeout)
      throws StorageException {
    return real.unlink(path, unwrapped(expected), timeout);
  }

  @Override
  public boolean leadsTo(String path, BlockStore store, Duration timeout) throws StorageException {
    return real.leadsTo(path, unwrapped(store), timeout);
  }

  @Override
  public List<String> list(String directory, Duration timeout) throws StorageException {
    return real.list(directory, timeout);
  }

  private static BlockStore unwrapped(BlockStore store) {
    return store instanceof OpenFile open ? open.file : store;
  }

  private final class OpenFile implements BlockStore {
    private final BlockStore file;

    OpenFile(BlockStore file) {
      this.file = file;
    }

    @Override
    public Outcome read(long offset, Block into, Duration timeout) {
      return isPlugged ? file.read(offset, into, timeout) : new Outcome.Failed(EIO, "read");
    }

    @Override
    public Outcome write(long offset, Block from, Duration timeout) {
      return isPlugged ? file.write(offset, from, timeout) : new Outcome.Failed(EIO, "write");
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
    public String fileId() {
      return file.fileId();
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
}

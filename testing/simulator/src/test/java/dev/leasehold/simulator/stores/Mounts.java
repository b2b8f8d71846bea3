// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.simulator.stores;

import dev.leasehold.simulator.disk.SimStorage;
import dev.leasehold.storage.BlockStore;
import dev.leasehold.storage.NewFile;
import dev.leasehold.storage.Publication;
import dev.leasehold.storage.Storage;
import dev.leasehold.storage.StorageException;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Objects;

/** All storages as one host sees them: each call takes the host's path to the right one. */
public record Mounts(Map<Volume, SimStorage> paths) implements Storage {
  private static final int ENOTDIR = 20;

  /** The storage that a path lies on. */
  public SimStorage of(String path) {
    return Objects.requireNonNull(paths.get(Volume.of(path).orElseThrow()));
  }

  /** The kernel answers so for a name below a device, and that is how a device is recognised. */
  private SimStorage outsideDevices(String path) throws StorageException {
    Volume volume = Volume.of(path).orElseThrow();
    if (volume.isVolumeGroup() && path.startsWith(volume.store() + "/")) {
      throw new StorageException(ENOTDIR, path, path + ": not a directory");
    }
    return of(path);
  }

  @Override
  public BlockStore open(String path, Duration timeout) throws StorageException {
    return outsideDevices(path).open(path, timeout);
  }

  @Override
  public BlockStore openReadOnly(String path, Duration timeout) throws StorageException {
    return outsideDevices(path).openReadOnly(path, timeout);
  }

  @Override
  public Publication publish(String path, NewFile file, Duration timeout) {
    try {
      return outsideDevices(path).publish(path, file, timeout);
    } catch (StorageException e) {
      return new Publication.Failed(e);
    }
  }

  @Override
  public boolean unlink(String path, BlockStore expected, Duration timeout)
      throws StorageException {
    return outsideDevices(path).unlink(path, expected, timeout);
  }

  @Override
  public boolean leadsTo(String path, BlockStore store, Duration timeout) throws StorageException {
    return outsideDevices(path).leadsTo(path, store, timeout);
  }

  @Override
  public List<String> list(String directory, Duration timeout) throws StorageException {
    return outsideDevices(directory + "/").list(directory, timeout);
  }
}

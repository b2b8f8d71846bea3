// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.simulator.stores;

import dev.leasehold.cluster.host.BoundedCalls;
import dev.leasehold.cluster.host.HostSystem;
import dev.leasehold.cluster.host.Share;
import dev.leasehold.cluster.state.Records;
import dev.leasehold.lease.Clock;
import dev.leasehold.linux.ConfiguredMounts;
import dev.leasehold.simulator.host.ProcessTable;
import dev.leasehold.simulator.host.SimContext;
import dev.leasehold.simulator.host.SimProcess;
import dev.leasehold.simulator.host.SimTasks;
import dev.leasehold.storage.Storage;
import dev.leasehold.storage.StorageException;
import java.io.IOException;
import java.time.Duration;
import java.time.ZoneId;
import java.time.ZoneOffset;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.Set;
import java.util.UUID;

/**
 * A simulated host as the cluster's code sees it. Transfers and records go through the simulated
 * disk with all its faults. What the kernel answers from its caches is answered at once.
 *
 * @param storage the mounts, with the leases on devices as if they were files
 */
record SimHostSystem(
    Site site,
    SiteHost host,
    SimContext context,
    ProcessTable processes,
    Mounts mounts,
    Storage storage)
    implements HostSystem {

  @Override
  public Clock clock() {
    return context.clock();
  }

  @Override
  public ZoneId zone() {
    return ZoneOffset.UTC;
  }

  @Override
  public UUID randomId() {
    return new UUID(context.dice().any(), context.dice().any());
  }

  @Override
  public BoundedCalls calls(Duration limit, int max) {
    return new SimCalls(new SimTasks(context), limit, max);
  }

  @Override
  public Records memory(String topic) {
    return host.memory(topic);
  }

  @Override
  public Records records(String directory) {
    return new MemoryRecords(
        directory,
        site.directory(directory),
        effect -> {
          try {
            mounts.of(directory).callWithoutDeadline(directory, effect);
          } catch (StorageException e) {
            throw new IOException(e.getMessage(), e);
          }
        });
  }

  @Override
  public boolean exists(String path) {
    return typeOf(path) != FileType.MISSING;
  }

  @Override
  public FileType typeOf(String path) {
    Optional<Volume> store = Volume.of(path).filter(it -> it.store().equals(path));
    if (store.isPresent()) {
      return store.get().isVolumeGroup() ? FileType.BLOCK_DEVICE : FileType.DIRECTORY;
    }
    return site.disk().find(path).isPresent() ? FileType.FILE : FileType.MISSING;
  }

  @Override
  public long sizeOf(String path) {
    return site.disk().find(path).orElseThrow().size();
  }

  @Override
  public boolean isSameDevice(String one, String other) {
    return one.equals(other);
  }

  @Override
  public Optional<String> fileSystemType(String path) {
    return Optional.of("gfs2");
  }

  @Override
  public Optional<String> inodeOf(String file) {
    return site.disk().find(file).map(found -> Long.toString(found.id()));
  }

  @Override
  public Optional<String> deviceIdOf(String device) {
    return inodeOf(device);
  }

  @Override
  public Optional<ConfiguredMounts.Missing> missingMount(String path) {
    return Optional.empty();
  }

  /** A simulated volume has room for only one store. */
  @Override
  public Optional<Share> shareAround(String directory) {
    return Optional.empty();
  }

  @Override
  public int ioUnitIn(String directory) {
    return site.disk().unit();
  }

  @Override
  public void changeOwner(String file, OptionalInt uid, OptionalInt gid) {}

  @Override
  public Set<String> networkCards() {
    return Set.of("card of " + host);
  }

  @Override
  public Placeholder startPlaceholder() {
    SimProcess process = processes.start("placeholder", SimProcess.SignalBehavior.COOPERATIVE);
    return new Placeholder(process.id().pid(), process::end);
  }
}

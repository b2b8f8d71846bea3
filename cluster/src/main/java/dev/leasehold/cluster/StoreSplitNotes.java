// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster;

import dev.leasehold.cluster.config.StoreAddress;
import dev.leasehold.cluster.host.HostSystem;
import dev.leasehold.cluster.naming.LeaseName;
import dev.leasehold.cluster.state.Fields;
import dev.leasehold.cluster.state.RecordKind;
import dev.leasehold.cluster.state.Records;
import dev.leasehold.engine.LeaseManager;
import dev.leasehold.engine.LockspaceSpec;
import dev.leasehold.engine.outage.SplitNotes;
import java.io.IOException;
import java.util.HashSet;
import java.util.List;
import java.util.Optional;
import java.util.Set;

/**
 * Keeps on this host's own disk that the storage of a store has split
 * (docs/internals/split-storage.md). Thread-safe.
 */
public final class StoreSplitNotes implements SplitNotes {
  private static final RecordKind KIND = new RecordKind("storage-split", 1);

  private final Records memory;
  private final String name;

  private StoreSplitNotes(Records memory, StoreAddress store) {
    this.memory = memory;
    this.name = LeaseName.ofPath(store.path()) + "-split";
  }

  /**
   * Makes an engine detect split storage in the lease store. Call this before it resumes any lease.
   */
  public static void install(LeaseManager manager, HostSystem host) {
    manager.outages().detectSplits(lockspace -> of(host, lockspace));
  }

  private static Optional<SplitNotes> of(HostSystem host, LockspaceSpec lockspace) {
    return Optional.of(lockspace.name().toString())
        .filter(StoreAddress::isStore)
        .map(_ -> StoreAddress.ofLockspace(lockspace.path()))
        .map(store -> new StoreSplitNotes(host.memory(StoreOutagePort.TOPIC), store));
  }

  @Override
  public Set<StaleRecord> load() {
    try {
      Set<StaleRecord> records = new HashSet<>();
      for (Fields item : memory.read(name, KIND).orElseGet(Fields::new).items("host")) {
        records.add(
            new StaleRecord(
                item.get("host_id", Long::parseLong),
                item.get("generation", Long::parseUnsignedLong),
                item.get("timestamp", Long::parseUnsignedLong)));
      }
      return Set.copyOf(records);
    } catch (IOException e) {
      return Set.of(); // A split is detected again, if the other host still answers.
    }
  }

  @Override
  public void save(Set<StaleRecord> records) throws IOException {
    List<Fields> items =
        records.stream()
            .map(record ->
                new Fields()
                    .put("host_id", record.hostId())
                    .put("generation", Long.toUnsignedString(record.generation()))
                    .put("timestamp", Long.toUnsignedString(record.timestamp())))
            .toList();
    memory.save(name, KIND, new Fields().putItems("host", items));
  }
}

// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.simulator.failover;

import dev.leasehold.cluster.state.Records;
import java.io.IOException;
import java.util.List;
import java.util.Optional;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.function.BooleanSupplier;

/** Records on the own disk of a simulated host. */
class LocalDisk implements Records {
  private final SortedMap<String, byte[]> records;

  LocalDisk() {
    this.records = new TreeMap<>();
  }

  /** The records as one daemon process reaches them. It writes nothing once it has ended. */
  static class UntilEnd extends LocalDisk {
    private final BooleanSupplier hasEnded;

    UntilEnd(LocalDisk disk, BooleanSupplier hasEnded) {
      super(disk.records);
      this.hasEnded = hasEnded;
    }

    @Override
    boolean isWritable() {
      return !hasEnded.getAsBoolean();
    }
  }

  private LocalDisk(SortedMap<String, byte[]> records) {
    this.records = records;
  }

  boolean isWritable() {
    return true;
  }

  @Override
  public Optional<byte[]> read(String name) {
    return Optional.ofNullable(records.get(name));
  }

  @Override
  public void replace(String name, byte[] content) throws IOException {
    if (isWritable()) {
      records.put(name, content);
    }
  }

  @Override
  public boolean rename(String from, String to) {
    throw new UnsupportedOperationException("no note is renamed");
  }

  @Override
  public void remove(String name) {
    if (isWritable()) {
      records.remove(name);
    }
  }

  @Override
  public List<String> names(String prefix) {
    return records.keySet().stream().filter(name -> name.startsWith(prefix)).toList();
  }

  @Override
  public String describe(String name) {
    return name;
  }
}

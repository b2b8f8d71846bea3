// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.simulator.stores;

import dev.leasehold.cluster.state.Records;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.SortedMap;

/**
 * The records of one directory, in memory.
 *
 * @param files the content of the directory; other hosts may have the same map
 * @param access how a call reaches the directory
 */
public record MemoryRecords(String directory, SortedMap<String, byte[]> files, Access access)
    implements Records {
  /** Carries out one call, which may be slow, fail, or fail and take effect all the same. */
  @FunctionalInterface
  public interface Access {
    void call(Runnable effect) throws IOException;
  }

  @Override
  public Optional<byte[]> read(String name) throws IOException {
    List<byte[]> found = new ArrayList<>();
    access.call(() -> Optional.ofNullable(files.get(name)).ifPresent(found::add));
    return found.stream().findFirst();
  }

  @Override
  public void replace(String name, byte[] content) throws IOException {
    access.call(() -> files.put(name, content));
  }

  @Override
  public boolean rename(String from, String to) throws IOException {
    List<byte[]> found = new ArrayList<>();
    access.call(() -> {
      Optional.ofNullable(files.remove(from)).ifPresent(found::add);
      found.forEach(content -> files.put(to, content));
    });
    return !found.isEmpty();
  }

  @Override
  public void remove(String name) throws IOException {
    access.call(() -> files.remove(name));
  }

  @Override
  public List<String> names(String prefix) throws IOException {
    List<String> found = new ArrayList<>();
    access.call(() -> found.addAll(files.keySet()));
    return found.stream().filter(name -> name.startsWith(prefix)).toList();
  }

  @Override
  public String describe(String name) {
    return directory + "/" + name;
  }
}

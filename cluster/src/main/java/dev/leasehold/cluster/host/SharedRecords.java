// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster.host;

import dev.leasehold.cluster.state.Records;
import dev.leasehold.linux.FileRights;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.util.List;
import java.util.Objects;
import java.util.Optional;

/**
 * Records on shared storage, reached as the user that {@code uname} names, like the leases beside
 * them. A file server that squashes root would refuse the daemon itself. Thread-safe.
 */
record SharedRecords(Records files) implements Records {
  private interface Call<T> {
    T make() throws IOException;
  }

  private static <T> T reach(Call<T> call) throws IOException {
    // Rights belong to a thread of the kernel, and a virtual thread may change to another one.
    if (Thread.currentThread().isVirtual()) {
      return call.make();
    }
    try {
      return FileRights.<Optional<T>>reach(() -> Optional.of(unchecked(call)), Optional.empty())
          .orElseThrow(() -> new IOException("the daemon may not act as the user of uname"));
    } catch (UncheckedIOException e) {
      throw Objects.requireNonNull(e.getCause());
    }
  }

  private static <T> T unchecked(Call<T> call) {
    try {
      return call.make();
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  @Override
  public Optional<byte[]> read(String name) throws IOException {
    return reach(() -> files.read(name));
  }

  @Override
  public void replace(String name, byte[] content) throws IOException {
    boolean _ =
        reach(
            () -> {
              files.replace(name, content);
              return true;
            });
  }

  @Override
  public void remove(String name) throws IOException {
    boolean _ =
        reach(
            () -> {
              files.remove(name);
              return true;
            });
  }

  @Override
  public List<String> names(String prefix) throws IOException {
    return reach(() -> files.names(prefix));
  }

  @Override
  public String describe(String name) {
    return files.describe(name);
  }

  @Override
  public String removalCommand(String name) {
    return files.removalCommand(name);
  }
}

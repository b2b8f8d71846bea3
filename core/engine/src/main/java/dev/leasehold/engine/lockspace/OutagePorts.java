// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.engine.lockspace;

import dev.leasehold.engine.LockspaceSpec;
import dev.leasehold.engine.outage.OutagePort;
import dev.leasehold.ondisk.Name;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.ConcurrentHashMap;

/** The {@link OutagePort} of each lockspace that has one. Thread-safe. */
final class OutagePorts {
  private final Map<Where, OutagePort> ports = new ConcurrentHashMap<>();

  private record Where(String lockspace, String path) {}

  void set(Name lockspace, String path, OutagePort port) {
    ports.put(new Where(lockspace.toString(), path), port);
  }

  Optional<OutagePort> of(LockspaceSpec spec) {
    return Optional.ofNullable(ports.get(new Where(spec.name().toString(), spec.path())));
  }
}

// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.simulator.stores;

import java.util.Optional;
import java.util.stream.Stream;

/** One of the shared storages of a simulated site. Each host has a path of its own to each. */
public enum Volume {
  NAS1("/nas1"),
  NAS2("/nas2"),
  SAN1("/dev/san1");

  private final String root;

  Volume(String root) {
    this.root = root;
  }

  /** The storage that a path lies on. */
  public static Optional<Volume> of(String path) {
    return Stream.of(values()).filter(it -> path.startsWith(it.root + "/")).findFirst();
  }

  boolean isVolumeGroup() {
    return root.startsWith("/dev/");
  }

  /** The path of the directory or the logical volume that has the leases on this storage. */
  public String store() {
    return root + "/leases";
  }

  /** The path of a guest's disk on this storage. */
  String disk(String name) {
    return root + "/" + name;
  }

  /** The number under which the simulated disk knows the path from a host to this storage. */
  public int lane(int host) {
    return host + 10 * ordinal();
  }
}

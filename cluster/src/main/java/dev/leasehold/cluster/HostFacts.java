// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster;

import dev.leasehold.cluster.key.SshKeys;
import java.util.List;
import java.util.Optional;

/**
 * What a daemon tells the other hosts about its machine.
 *
 * @param version the version of Leasehold
 * @param hasWatchdog whether a watchdog resets the host if its guests cannot be stopped
 * @param room the memory that it has for further guests, in MiB
 * @param addresses where it answers as a witness, each as {@code ADDRESS:PORT}
 * @param isUnprotected whether its libvirt starts guests without leases
 * @param leasesNetworkDisks false if the host starts guests on network disks without their leases,
 *     because it uses libvirt's sanlock plugin
 * @param setup what the host's configuration has; empty if its record does not say
 * @param keys the ids of its cluster keys, the newest first; none if it has no key
 * @param ssh its keys for migrations; empty if it has none
 */
public record HostFacts(
    String version,
    boolean hasWatchdog,
    long room,
    List<String> addresses,
    boolean isUnprotected,
    boolean leasesNetworkDisks,
    Optional<HostSetup> setup,
    List<String> keys,
    Optional<SshKeys> ssh) {
  /** The most addresses that a host publishes, or accepts from another host. */
  public static final int MAX_ADDRESSES = 8;

  /** Keeps only the first {@link #MAX_ADDRESSES} addresses. */
  public HostFacts {
    addresses = addresses.stream().limit(MAX_ADDRESSES).toList();
    keys = List.copyOf(keys);
  }

  /** The facts of a protected host that does not answer as a witness. */
  public HostFacts(String version, boolean hasWatchdog, long room) {
    this(
        version,
        hasWatchdog,
        room,
        List.of(),
        false,
        true,
        Optional.empty(),
        List.of(),
        Optional.empty());
  }
}

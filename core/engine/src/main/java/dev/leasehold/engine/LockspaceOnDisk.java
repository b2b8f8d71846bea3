// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.engine;

import dev.leasehold.ondisk.Geometry;
import dev.leasehold.ondisk.LockspaceIdentity;
import dev.leasehold.ondisk.Name;
import java.util.Optional;

/**
 * A lockspace as it was read from the disk.
 *
 * @param name its name
 * @param geometry its sizes
 * @param ioTimeout seconds, as recorded in the record of the host that was asked for
 * @param generation of that host
 * @param timestamp of that host, in seconds of its own clock; 0 if it has left or was never there
 * @param isFenced whether that host is confirmed as fenced, so that its leases are free
 * @param neverExpires see {@link LockspaceFormat}
 * @param identity the identity by which hosts recognise the lockspace, if it has one
 */
public record LockspaceOnDisk(
    Name name,
    Geometry geometry,
    int ioTimeout,
    long generation,
    long timestamp,
    boolean isFenced,
    boolean neverExpires,
    Optional<LockspaceIdentity> identity) {}

// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.engine;

import dev.leasehold.ondisk.Geometry;
import dev.leasehold.ondisk.LockspaceIdentity;
import dev.leasehold.ondisk.Name;
import java.util.Optional;

/**
 * What lockspace was found at a place.
 *
 * @param name its name
 * @param geometry its sizes
 * @param ioTimeout seconds, as recorded in the record of the host that was asked for
 * @param generation of that host
 * @param timestamp of that host, in seconds of its own clock; 0 if it has left or was never there
 * @param neverExpires see {@link LockspaceFormat}
 * @param identity by which hosts know it again, if it has one
 */
public record LockspaceOnDisk(
    Name name,
    Geometry geometry,
    int ioTimeout,
    long generation,
    long timestamp,
    boolean neverExpires,
    Optional<LockspaceIdentity> identity) {}

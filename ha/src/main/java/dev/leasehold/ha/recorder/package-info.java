// SPDX-License-Identifier: Apache-2.0
/**
 * Reads the cluster's records, and keeps the record of each guest of this host true to its process,
 * its definition and its firmware state. {@link GuestLedger} is the one way to a guest's record.
 *
 * <p>This package must not start, stop or move a guest. It does all I/O through the ports.
 */
@NullMarked
package dev.leasehold.ha.recorder;

import org.jspecify.annotations.NullMarked;

// SPDX-License-Identifier: Apache-2.0

/**
 * Resources and every command on them: acquire, release, convert, inquire, request, examine,
 * orphans, lock value blocks, first-lease creation, and finding the holder of a refused lease
 * (docs/spec/algorithms.md 3.5 to 3.9, 5.3 to 5.7). The entry point is {@link
 * dev.leasehold.engine.Leases}; {@code HolderCommands} implements it.
 *
 * <h2>Why a lease that is granted has one owner</h2>
 *
 * <p>Six checks, in the order in which an acquisition passes them. Each one closes one way to split
 * brain (two writers on one disk), and each is decided in one place only:
 *
 * <ol>
 *   <li><b>No holder on this host has it</b> ({@code ResourceTable.place}). The disk cannot tell:
 *       it knows owners by host, not by process.
 *   <li><b>The former owner is gone</b> ({@code OwnerLiveness.evaluate}, in {@code
 *       dev.leasehold.lease}): it released the lease, or its host has not renewed for so long that
 *       its watchdog has reset it. A host without a watchdog must have been fenced, or have joined
 *       anew.
 *   <li><b>The next version is ours</b> ({@code Ballot.run}): a majority of the disks has accepted
 *       this host as its owner, and every later ballot for that version comes to the same result.
 *   <li><b>No living host shares it</b> ({@code Acquisition.exclusive}): shared holders do not show
 *       in the leader record, only in their own sectors.
 *   <li><b>The lease file is still the one that its name leads to</b> ({@code
 *       LeaseAcquirer.checkName}): a cleanup may have removed it, and another host may have made it
 *       anew, after we opened it. Before, {@code checkPath} has shown that the directory is still
 *       the one with our lockspace.
 *   <li><b>Our own host lease still holds</b> ({@code AcquireCommand.grant}): asked last, when
 *       recovery already knows the holder and would stop it. Without it other hosts may count us as
 *       dead and take the lease.
 * </ol>
 *
 * <p>A lease file that this host has just made skips checks 2 to 5: it got its name complete,
 * naming us as the owner, and only because the name was free ({@code LeaseFiles.openOrMake}).
 *
 * <h2>What does not belong here</h2>
 *
 * <p>This package must not decide whether a host is alive (that is {@code engine.lockspace}) nor
 * write a sector by itself (that is {@code dev.leasehold.lease}), and it never calls a port while
 * it holds a lock.
 */
@NullMarked
package dev.leasehold.engine.resource;

import org.jspecify.annotations.NullMarked;

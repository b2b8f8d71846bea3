// SPDX-License-Identifier: Apache-2.0
/**
 * The local journal of the leases that this daemon holds, and for which processes; and the recovery
 * from the journal of a daemon that was killed. Its holders may still run, and the engine resumes
 * their leases (docs/internals/design.md, "Recovery after a crash").
 */
@NullMarked
package dev.leasehold.daemon.journal;

import org.jspecify.annotations.NullMarked;

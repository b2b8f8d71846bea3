// SPDX-License-Identifier: Apache-2.0

/**
 * Planned work on a host: the drain that empties it, and its retirement
 * (docs/guide/maintenance.md).
 *
 * <p>This package must not call libvirt except through a port. Safety does not depend on it.
 */
@NullMarked
package dev.leasehold.guests.maintenance;

import org.jspecify.annotations.NullMarked;

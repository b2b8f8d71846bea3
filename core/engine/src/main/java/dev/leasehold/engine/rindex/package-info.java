// SPDX-License-Identifier: Apache-2.0

/**
 * The resource index: many leases on one device, found by name (docs/spec/ondisk.md 7,
 * docs/spec/wire.md 4.26); and the default sizes of a new lease area.
 *
 * <p>This package knows neither clients nor holders: an index operation belongs to this host as a
 * whole.
 */
@NullMarked
package dev.leasehold.engine.rindex;

import org.jspecify.annotations.NullMarked;

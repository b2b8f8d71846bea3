// SPDX-License-Identifier: Apache-2.0
/**
 * Reports whether the guests of this host would survive a storage outage, and what stands in the
 * way. The engine decides about an outage, and this package must not.
 */
@NullMarked
package dev.leasehold.daemon.outage;

import org.jspecify.annotations.NullMarked;

// SPDX-License-Identifier: Apache-2.0
/**
 * A {@link dev.leasehold.cluster.store.LeaseStore}: a directory or a device with a lockspace,
 * leases, and small records. This is the only package that knows which of the two a store is. A
 * third kind of store is a subclass of {@code LeaseStore}, and a line in its method {@code at}.
 *
 * <p>A store knows nothing of hosts, and grants no lease.
 */
@NullMarked
package dev.leasehold.cluster.store;

import org.jspecify.annotations.NullMarked;

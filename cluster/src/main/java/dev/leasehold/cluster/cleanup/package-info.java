// SPDX-License-Identifier: Apache-2.0
/**
 * Frees the space of leases that are not in use: acquires each lease exclusively, marks it as
 * cleared on the storage, and removes it (docs/spec/libvirt-sanlock.md 7 and 8, rows 3, 4 and 17).
 *
 * <p>Leases are acquired through the caller's {@link dev.leasehold.cluster.store.Claim}.
 */
@NullMarked
package dev.leasehold.cluster.cleanup;

import org.jspecify.annotations.NullMarked;

// SPDX-License-Identifier: Apache-2.0
/**
 * The faults of a cluster, with messages for administrators: a request that fails, an obstacle to
 * joining a store, and a finding of {@code leasehold check}. This package has only value types.
 */
@NullMarked
package dev.leasehold.cluster.fault;

import org.jspecify.annotations.NullMarked;

// SPDX-License-Identifier: Apache-2.0
/**
 * What can be wrong with a cluster, in words for administrators: a request that fails, an obstacle
 * to joining a store, and a finding of {@code leasehold check}. Values only.
 */
@NullMarked
package dev.leasehold.cluster.fault;

import org.jspecify.annotations.NullMarked;

// SPDX-License-Identifier: Apache-2.0
/**
 * The cluster key: the secret by which hosts know that a record on the shared storage was written
 * by one of them (docs/guide/cluster-key.md).
 *
 * <p>This package must never write the key to the shared storage or to a log. No lease may depend
 * on it.
 */
@NullMarked
package dev.leasehold.cluster.key;

import org.jspecify.annotations.NullMarked;

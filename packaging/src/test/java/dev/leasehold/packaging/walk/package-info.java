// SPDX-License-Identifier: Apache-2.0

/**
 * A random walk over real libvirt operations on booted Debian hosts, which checks the data in the
 * images after each step. Begin to read at {@link dev.leasehold.packaging.walk.RandomWalk}.
 *
 * <p>This package must use nothing but the JDK and the product's jar, since {@code
 * testing/lab/walk.sh} compiles it without Maven.
 */
package dev.leasehold.packaging.walk;

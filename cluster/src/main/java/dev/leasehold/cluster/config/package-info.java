// SPDX-License-Identifier: Apache-2.0

/**
 * Configuration: libvirt's {@code .conf} syntax, and what {@code leasehold.conf} and {@code
 * qemu-sanlock.conf} may say in it (docs/reference/configuration.md, docs/spec/libvirt-sanlock.md
 * 2).
 *
 * <p>This package reads files and looks up users; it starts nothing, and writes only the records of
 * the cluster's settings.
 */
@NullMarked
package dev.leasehold.cluster.config;

import org.jspecify.annotations.NullMarked;

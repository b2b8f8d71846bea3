// SPDX-License-Identifier: Apache-2.0

/**
 * The commands for a host with libvirt and for its guests: {@code check}, {@code guests}, {@code
 * ha}, {@code drain} and {@code migrate}. They decide nothing about leases.
 */
@NullMarked
package dev.leasehold.cli.libvirt;

import org.jspecify.annotations.NullMarked;

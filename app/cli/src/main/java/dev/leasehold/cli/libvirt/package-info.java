// SPDX-License-Identifier: Apache-2.0

/** The commands of a host with libvirt: setup, stores, check, guests and cleanup. */
@NullMarked
package dev.leasehold.cli.libvirt;

import org.jspecify.annotations.NullMarked;

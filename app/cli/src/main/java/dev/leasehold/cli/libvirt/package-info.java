// SPDX-License-Identifier: Apache-2.0

/**
 * The commands that set up and administer a host with libvirt and its cluster, such as setup,
 * check, ha, drain and cleanup.
 */
@NullMarked
package dev.leasehold.cli.libvirt;

import org.jspecify.annotations.NullMarked;

// SPDX-License-Identifier: Apache-2.0
/**
 * What the daemon asks of systemd: to keep descriptors open between two daemons, and why it is
 * ending this one. Everything here must also work without systemd, and then does nothing.
 */
@NullMarked
package dev.leasehold.daemon.systemd;

import org.jspecify.annotations.NullMarked;

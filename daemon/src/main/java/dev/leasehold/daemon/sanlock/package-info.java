// SPDX-License-Identifier: Apache-2.0
/**
 * The service for the clients of the sanlock socket. It connects the server of that protocol to the
 * daemon, and decides nothing about a lease.
 */
@NullMarked
package dev.leasehold.daemon.sanlock;

import org.jspecify.annotations.NullMarked;

// SPDX-License-Identifier: Apache-2.0
/**
 * The daemon: connects the engine to the ports of this host, starts the services, and shuts down in
 * order.
 *
 * <p>This is the only package that puts the parts together. It decides nothing about leases: every
 * request goes from a service straight to the engine.
 */
@NullMarked
package dev.leasehold.daemon;

import org.jspecify.annotations.NullMarked;

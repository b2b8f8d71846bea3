// SPDX-License-Identifier: Apache-2.0

/**
 * The server for clients of the sanlock socket: reads requests, turns each into one call of the
 * engine, and writes the reply that sanlock gives (docs/spec/wire.md).
 *
 * <p>Each connection has a thread of its own, so no client waits for another: a virtual thread for
 * root and operators, and a platform thread for read-only clients. The server decides nothing about
 * leases: it checks what belongs to the protocol (who may act for whom, one command at a time,
 * sizes and times) and leaves the rest to the engine.
 */
@NullMarked
package dev.leasehold.sanlock.server;

import org.jspecify.annotations.NullMarked;

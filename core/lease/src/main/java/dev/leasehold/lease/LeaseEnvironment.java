// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.lease;

import dev.leasehold.ondisk.Name;
import java.util.function.Consumer;
import java.util.random.RandomGenerator;

/**
 * Everything that a Paxos lease needs from its lockspace and from the outside world. There is one
 * instance per joined lockspace, and it does not change.
 *
 * @param lockspace name of the joined lockspace
 * @param member this host's id and generation in the lockspace
 * @param timing the lockspace's io timeout and watchdog fire timeout
 * @param hosts the other hosts
 * @param validity checked before every write
 * @param clock the clocks
 * @param random for back-offs; need not be secure
 * @param log receives one-line log messages about events that are not reported as faults. Must not
 *     block
 */
public record LeaseEnvironment(
    Name lockspace,
    Member member,
    Timing timing,
    HostViews hosts,
    ValidityCheck validity,
    Clock clock,
    RandomGenerator random,
    Consumer<String> log) {}

// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.rules;

import dev.leasehold.ha.record.RunId;
import dev.leasehold.ha.record.Wish;
import java.util.Optional;

/**
 * What an {@link Order} needs in the record of the process that it stops or moves. The order only
 * says that, and each record of the process is written with it. So the record loses it again
 * however the order ends, even if an earlier write lands late.
 *
 * @param parking the id under which the list of snapshots is to be {@link GuestArchive#PARKED}
 */
public record Departure(RunId run, Wish wish, Optional<String> parking) {}

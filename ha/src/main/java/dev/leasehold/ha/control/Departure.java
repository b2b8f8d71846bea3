// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.control;

import dev.leasehold.ha.record.GuestArchive;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.RunId;
import java.util.Optional;

/**
 * What a {@link Move} needs in the record of the process that it moves. The move only says that,
 * and {@link RunRecorder} writes it. So the record loses it again however the move ends.
 *
 * @param destination see {@link GuestRecord#destination}
 * @param parking the id under which the list of snapshots is to be {@link GuestArchive#PARKED}
 */
record Departure(RunId run, Optional<String> destination, Optional<String> parking) {}

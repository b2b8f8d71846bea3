// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.engine.holder;

import dev.leasehold.engine.port.Processes.ProcessId;
import java.util.Optional;

/**
 * A snapshot of one registration, for status and for resuming after a restart.
 *
 * @param ended whether its process or connection has ended; the registration stays until its
 *     running command is done
 * @param commandActive whether a command is running for the holder
 * @param killAttempts how many times the holder was signalled or its kill program was run; 0 if it
 *     is not being killed
 * @param memo what the socket server needs to serve the holder again after a restart
 */
public record HolderSnapshot(
    HolderId id,
    ProcessId process,
    Lifetime lifetime,
    HolderLabel label,
    Restrictions restrictions,
    Optional<KillPath> killPath,
    boolean ended,
    boolean commandActive,
    int killAttempts,
    String memo) {}

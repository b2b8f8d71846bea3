// SPDX-License-Identifier: Apache-2.0
/**
 * High availability: the shared records of guests ({@code .record}), which host takes which guest
 * ({@code .placement}), the controllers that restart guests ({@code .control}), their ports on a
 * real host ({@code .host}), and drain, migration and site recovery ({@code .maintenance}).
 *
 * <p>Nothing here grants the lease of a disk. libvirt asks for it at a restart as at any start.
 */
@NullMarked
package dev.leasehold.ha;

import org.jspecify.annotations.NullMarked;

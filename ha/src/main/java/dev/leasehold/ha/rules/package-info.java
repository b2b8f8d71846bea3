// SPDX-License-Identifier: Apache-2.0
/**
 * The pure rules of HA. {@link GuestMachine} turns a {@link GuestView} into a {@link Decision}: the
 * guest's state, the upkeep that it needs, and the next {@link Step} of the {@link Order}s that
 * persons have given.
 *
 * <p>This package must do no I/O, read no clock, and keep no state. Of the ports it uses only the
 * values.
 */
@NullMarked
package dev.leasehold.ha.rules;

import org.jspecify.annotations.NullMarked;

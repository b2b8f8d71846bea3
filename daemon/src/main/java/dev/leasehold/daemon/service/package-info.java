// SPDX-License-Identifier: Apache-2.0
/**
 * The contract between the daemon and its services, and what the daemon provides to them. This
 * package must not know any one service.
 */
@NullMarked
package dev.leasehold.daemon.service;

import org.jspecify.annotations.NullMarked;

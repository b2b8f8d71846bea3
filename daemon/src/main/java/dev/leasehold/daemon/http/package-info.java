// SPDX-License-Identifier: Apache-2.0

/**
 * What people and monitoring systems see of a daemon: metrics for Prometheus, a status page, and
 * that page's data as JSON. The service is off unless it is configured. It is read-only: nothing
 * here can change a lease, and nothing else in the product depends on it.
 */
@NullMarked
package dev.leasehold.daemon.http;

import org.jspecify.annotations.NullMarked;

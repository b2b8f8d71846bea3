// SPDX-License-Identifier: Apache-2.0
/**
 * The daemon's options: the command-line options and configuration keys of sanlock's daemon, with
 * its defaults (docs/spec/algorithms.md 7.1 – 7.3). This package only parses text.
 */
@NullMarked
package dev.leasehold.daemon.config;

import org.jspecify.annotations.NullMarked;

// SPDX-License-Identifier: Apache-2.0

/**
 * Builds the installed files (the Java runtime image, man pages and shell completion), and the .deb
 * and .rpm packages from them. It runs only in the build; no part of the product depends on it.
 */
@NullMarked
package dev.leasehold.packaging;

import org.jspecify.annotations.NullMarked;

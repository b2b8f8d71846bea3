// SPDX-License-Identifier: Apache-2.0

/** A program that embeds the engine directly. Applications use the module run/library instead. */
@NullMarked
package dev.leasehold.example;

import org.jspecify.annotations.NullMarked;

// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.testkit;

import java.lang.annotation.ElementType;
import java.lang.annotation.Inherited;
import java.lang.annotation.Retention;
import java.lang.annotation.RetentionPolicy;
import java.lang.annotation.Target;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.condition.EnabledIfSystemProperty;

/**
 * Marks a test, or a class of tests, that an ordinary user cannot run: it mounts a file system,
 * boots a host, or acts as another user. The test is skipped for everybody but root.
 *
 * <p>{@code -Dgroups=root} selects these tests. {@code .ci/run} runs them as root, and all others
 * as an ordinary user.
 */
@Target({ElementType.TYPE, ElementType.METHOD})
@Retention(RetentionPolicy.RUNTIME)
@Inherited
@Tag("root")
@EnabledIfSystemProperty(named = "user.name", matches = "root", disabledReason = "needs root")
public @interface NeedsRoot {}

// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.testkit;

import java.lang.annotation.ElementType;
import java.lang.annotation.Retention;
import java.lang.annotation.RetentionPolicy;
import java.lang.annotation.Target;
import org.junit.jupiter.api.condition.EnabledIf;

/**
 * Keeps a test or a class of tests out of a plain {@code ./mvnw verify}, because it runs whole
 * programs, waits for real timeouts, or computes for many seconds. It runs with {@code -Dslow},
 * which {@code .ci/run} always gives, and when {@code -Dtest} names it.
 */
@Target({ElementType.TYPE, ElementType.METHOD})
@Retention(RetentionPolicy.RUNTIME)
@EnabledIf(
    value = "dev.leasehold.testkit.Needs#areSlowTestsWanted",
    disabledReason = "needs more time: ./mvnw verify -Dslow")
public @interface Slow {}

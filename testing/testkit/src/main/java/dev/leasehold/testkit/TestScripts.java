// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.testkit;

import java.io.IOException;
import java.io.InputStream;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.util.Objects;

/** Turns the scripts among a test's resources into commands for a host that cannot read them. */
public final class TestScripts {
  private TestScripts() {}

  /**
   * Returns a command for {@code sh -c} that runs a script of the test's package with these
   * arguments.
   */
  public static String command(Class<?> test, String name, String... arguments) {
    StringBuilder set = new StringBuilder("set --");
    for (String argument : arguments) {
      set.append(" '").append(argument.replace("'", "'\\''")).append('\'');
    }
    try (InputStream script = Objects.requireNonNull(test.getResourceAsStream(name), name)) {
      return set + "\n" + new String(script.readAllBytes(), StandardCharsets.UTF_8);
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }
}

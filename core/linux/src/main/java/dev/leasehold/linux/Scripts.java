// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.linux;

import java.io.IOException;
import java.io.InputStream;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;

/** Loads shell scripts. They are resources and not Java strings, so that ShellCheck reads them. */
public final class Scripts {
  private Scripts() {}

  /** Returns the text of a script, or of another resource, in the package of {@code owner}. */
  public static String text(Class<?> owner, String name) {
    try (InputStream stream = owner.getResourceAsStream(name)) {
      if (stream == null) {
        throw new IllegalStateException("the resource " + name + " is missing in this build");
      }
      return new String(stream.readAllBytes(), StandardCharsets.UTF_8);
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }
}

// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.console;

import java.io.IOException;
import java.nio.file.AccessDeniedException;
import java.nio.file.NoSuchFileException;

/** Describes failures for an administrator. */
public final class FailureMessages {
  private FailureMessages() {}

  /** Describes a failure. The JDK's message for a missing or forbidden file is only the path. */
  public static String describe(Exception failure) {
    return switch (failure) {
      case NoSuchFileException missing -> missing.getFile() + ": no such file or directory";
      case AccessDeniedException denied -> denied.getFile() + ": permission denied";
      case IOException io -> String.valueOf(io.getMessage());
      default -> failure.toString();
    };
  }
}

// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.storage;

import java.util.Locale;

/**
 * Temporary names for files that are being created and do not have their final name yet ({@link
 * Storage#publish}). Such a file is left behind if its creator crashes. It is not a lease file, and
 * may be removed once its creator is certainly gone.
 */
public final class TemporaryName {

  private static final String PREFIX = ".leasehold-";
  private static final String SUFFIX = ".tmp";

  private TemporaryName() {}

  /**
   * Builds a temporary file name, without a directory.
   *
   * @param random a random number that makes the name unique
   */
  public static String of(long random) {
    return PREFIX + String.format(Locale.ROOT, "%016x", random) + SUFFIX;
  }

  /** Whether a directory entry is such a temporary name. */
  public static boolean is(String name) {
    return name.startsWith(PREFIX) && name.endsWith(SUFFIX);
  }
}

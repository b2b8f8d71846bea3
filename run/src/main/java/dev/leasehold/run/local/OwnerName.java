// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.run.local;

import dev.leasehold.linux.HostName;
import dev.leasehold.ondisk.SafeText;
import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HexFormat;

/**
 * The name with which a run signs its delta lease: the host's name, a dot, and 12 random digits, at
 * most 47 bytes. Never the same twice, so that a record under it is this very run's
 * (docs/spec/algorithms.md 8, item 0).
 */
public final class OwnerName {
  private static final int RANDOM_BYTES = 6;
  private static final int LONGEST_HOST = 47 - 1 - 2 * RANDOM_BYTES;

  private OwnerName() {}

  /** A new one. */
  public static String unique() {
    return SafeText.start(HostName.current(), LONGEST_HOST) + "." + random(RANDOM_BYTES);
  }

  /** So many random bytes in hexadecimal digits, which nobody can guess. */
  static String random(int bytes) {
    // As good as SecureRandom, which would take longer to load than the rest of this command.
    try (InputStream source = Files.newInputStream(Path.of("/dev/urandom"))) {
      return HexFormat.of().formatHex(source.readNBytes(bytes));
    } catch (IOException e) {
      throw new IllegalStateException("/dev/urandom cannot be read", e);
    }
  }
}

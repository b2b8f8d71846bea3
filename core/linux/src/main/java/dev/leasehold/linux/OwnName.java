// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.linux;

import dev.leasehold.ondisk.Name;
import dev.leasehold.ondisk.SafeText;
import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HexFormat;
import java.util.Optional;

/**
 * The owner names that this host writes into its delta leases. Part of each name is random, so that
 * no record of an earlier start is mistaken for the present one (docs/spec/algorithms.md 8, item
 * 0). Names are only ever compared.
 */
public final class OwnName {
  private static final int DAEMON_BYTES = 8;
  private static final int RUN_BYTES = 6;
  private static final int MAX_RUN_HOST_LENGTH = Name.SIZE - 2 - 2 * RUN_BYTES;

  private OwnName() {}

  /**
   * Returns the name of a daemon, cut to fit a record: the configured name, else 16 random digits,
   * a dot and the host's name. sanlock's daemon has a UUID before the dot, which leaves 10
   * characters for the host's name; this leaves 30.
   */
  public static Name of(Optional<String> configured) {
    return Name.ofOwner(
        configured.orElseGet(() -> random(DAEMON_BYTES) + "." + HostName.current()));
  }

  /**
   * Returns the name of a {@code leasehold run}: the host's name, a dot, and 12 random digits, at
   * most 47 bytes.
   */
  public static String ofRun() {
    return SafeText.start(HostName.current(), MAX_RUN_HOST_LENGTH) + "." + random(RUN_BYTES);
  }

  /** Returns {@code bytes} unguessable random bytes as hexadecimal digits. */
  public static String random(int bytes) {
    // /dev/urandom is as good as SecureRandom, which would take longer to load than the rest
    // of the start.
    try (InputStream source = Files.newInputStream(Path.of("/dev/urandom"))) {
      return HexFormat.of().formatHex(source.readNBytes(bytes));
    } catch (IOException e) {
      throw new IllegalStateException("/dev/urandom cannot be read", e);
    }
  }
}

// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.config;

import dev.leasehold.cluster.config.ConfFile;
import dev.leasehold.storage.Reason;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * Reads {@code /etc/sanlock/sanlock.conf} (docs/spec/algorithms.md 7.2): lines {@code key = value},
 * and comments whose first character is {@code #}. Unknown keys are skipped.
 */
public final class SanlockConf {
  /** The usual path of the file. */
  public static final Path DEFAULT = Path.of("/etc/sanlock/sanlock.conf");

  private static final int MAX_LENGTH = 127;
  private static final Pattern LINE = Pattern.compile("(?s)(?!#)\\s*([^\\s=]*)[^=]*=\\s*(\\S*).*");

  private SanlockConf() {}

  /**
   * Applies a file to {@code options}. A missing file sets nothing.
   *
   * @throws BadOptionException naming file, line and what is expected
   */
  public static void read(Path file, DaemonOptions.Builder options) throws BadOptionException {
    List<String> lines;
    try {
      lines = new String(ConfFile.bytesOf(file), StandardCharsets.ISO_8859_1).lines().toList();
    } catch (NoSuchFileException e) {
      return;
    } catch (IOException e) {
      throw new BadOptionException(file + " cannot be read: " + Reason.of(e));
    }
    for (int i = 0; i < lines.size(); i++) {
      String line = lines.get(i).substring(0, Math.min(MAX_LENGTH, lines.get(i).length()));
      Matcher matcher = LINE.matcher(line);
      if (matcher.matches()) {
        try {
          take(matcher.group(1), matcher.group(2), options);
        } catch (BadOptionException e) {
          throw new BadOptionException(file + " line " + (i + 1) + ": " + e.message());
        }
      }
    }
  }

  /**
   * Applies a file that the user has named.
   *
   * @throws BadOptionException as {@link #read}, and also if the file is missing, because settings
   *     such as the watchdog timeout would silently be lost
   */
  public static void readNamed(Path file, DaemonOptions.Builder options) throws BadOptionException {
    if (Files.notExists(file)) {
      throw new BadOptionException(file + ": there is no such file; name the one that is meant");
    }
    read(file, options);
  }

  private static void take(String key, String value, DaemonOptions.Builder options)
      throws BadOptionException {
    // Ignored keys: debug_io, debug_cmd, paxos_debug_all, names_log_priority, and later additions.
    Optional<DaemonOption> option = DaemonOption.ofKey(key);
    if (option.equals(Optional.of(DaemonOption.MAX_SECTORS_KB)) && !isSectors(value)) {
      throw new BadOptionException(
          key + " is " + value + ", expected ignore, align, or an even number up to 8192");
    }
    if (option.isPresent()) {
      options.set(option.get(), key, value);
    }
  }

  private static boolean isSectors(String value) {
    if (!value.matches("[0-9]{1,4}")) {
      return value.equals("ignore") || value.equals("align");
    }
    int kilobytes = Integer.parseInt(value);
    return kilobytes > 0 && kilobytes <= 8192 && kilobytes % 2 == 0;
  }
}

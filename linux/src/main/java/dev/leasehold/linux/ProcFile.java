// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.linux;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.OptionalInt;
import java.util.OptionalLong;

/** What /proc tells of a process. */
public final class ProcFile {

  /** Fields of /proc/PID/stat (proc_pid_stat(5)), counted from the third. */
  private static final int STATE = 0;

  private static final int PROCESS_GROUP = 5 - 3;
  private static final int TERMINAL_GROUP = 8 - 3;
  private static final int FLAGS = 9 - 3;
  private static final int START_TIME = 22 - 3;
  private static final int EXITING = 4;

  /** For {@link #id}: who has started a process. */
  public static final int REAL = 1;

  /** Likewise: with whose rights it acts. */
  public static final int EFFECTIVE = 2;

  /** Likewise: with whose rights it reaches files. */
  public static final int OF_FILES = 4;

  private ProcFile() {}

  /** The directory of a process. */
  public static Path of(int pid) {
    return Path.of("/proc", Integer.toString(pid));
  }

  /**
   * The fields of a process or thread from the third on (proc_pid_stat(5)).
   *
   * @param task its directory in /proc
   */
  public static List<String> stat(Path task) throws IOException {
    return fields(Files.readString(task.resolve("stat"), StandardCharsets.ISO_8859_1));
  }

  private static List<String> stat(int pid) {
    try {
      return stat(of(pid));
    } catch (IOException e) {
      return List.of(); // ENOENT and ESRCH both mean: gone
    }
  }

  /**
   * From the third on. The second is the command in parentheses and may itself have spaces and
   * parentheses, so the last ")" counts.
   */
  static List<String> fields(String stat) {
    return List.of(stat.substring(stat.lastIndexOf(')') + 1).strip().split(" ", -1));
  }

  /** Start time in clock ticks since boot; empty if there is no such process. */
  public static OptionalLong startTicks(int pid) {
    return startTicks(stat(pid));
  }

  static OptionalLong startTicks(List<String> stat) {
    return stat.size() > START_TIME && stat.get(START_TIME).matches("[0-9]{1,18}")
        ? OptionalLong.of(Long.parseLong(stat.get(START_TIME)))
        : OptionalLong.empty();
  }

  /**
   * Whether a process runs no code of its own any more: it is gone, or on its way out, by the flag
   * PF_EXITING, which is set before its files are closed.
   */
  public static boolean ending(int pid) {
    return ending(stat(pid));
  }

  static boolean ending(List<String> stat) {
    boolean known = stat.size() > FLAGS;
    return stat.isEmpty()
        || (known && stat.get(STATE).matches("[ZX]"))
        || (known && (Long.parseLong(stat.get(FLAGS)) & EXITING) != 0);
  }

  /** Whether this process is in its terminal's foreground, where Ctrl-C goes to its whole group. */
  public static boolean isInForeground() {
    try {
      List<String> stat = stat(Path.of("/proc/self"));
      return stat.get(PROCESS_GROUP).equals(stat.get(TERMINAL_GROUP));
    } catch (IOException e) {
      return false;
    }
  }

  /**
   * A user or group id.
   *
   * @param process its directory in /proc
   * @param line "Uid:" or "Gid:"
   * @return empty if there is no such process
   */
  public static OptionalInt id(Path process, String line, int which) {
    try {
      return lines(process.resolve("status")).stream()
          .filter(one -> one.startsWith(line))
          .mapToInt(one -> Integer.parseUnsignedInt(one.split("\\s+", -1)[which]))
          .findFirst();
    } catch (IOException e) {
      return OptionalInt.empty();
    }
  }

  /** The lines of a file in /proc. */
  public static List<String> lines(Path file) throws IOException {
    return lines(Files.readAllBytes(file));
  }

  /**
   * The same of its bytes. Users choose names that stand in them: with a carriage return, which
   * ends no line here, or in no character set.
   */
  public static List<String> lines(byte[] text) {
    return List.of(new String(text, StandardCharsets.UTF_8).split("\n", -1));
  }

  /** Identity of this boot. */
  public static String bootId() {
    Path file = Path.of("/proc/sys/kernel/random/boot_id");
    try {
      return Files.readString(file, StandardCharsets.US_ASCII).strip();
    } catch (IOException e) {
      throw new IllegalStateException(file + " cannot be read: is /proc mounted?", e);
    }
  }
}

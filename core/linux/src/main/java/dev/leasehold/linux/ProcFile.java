// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.linux;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.DirectoryIteratorException;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.OptionalLong;

/** Reads information about a process from /proc. */
public final class ProcFile {

  /** For {@link #id}: the real id, of the user who started the process. */
  public static final int REAL = 1;

  /** For {@link #id}: the effective id. */
  public static final int EFFECTIVE = 2;

  /** Lists the children of the calling thread. A kernel without PROC_CHILDREN has no such file. */
  public static final Path OWN_CHILDREN = Path.of("/proc/thread-self/children");

  private ProcFile() {}

  /** The directory of a process. */
  public static Path of(int pid) {
    return Path.of("/proc", Integer.toString(pid));
  }

  /**
   * What /proc/PID/stat says (proc_pid_stat(5)).
   *
   * @param fields the fields after the process name; the first is field 3
   */
  public record Stat(List<String> fields) {
    private static final long PF_EXITING = 4;
    private static final long PF_KTHREAD = 0x0020_0000;

    /** Reads the stat file of a process or thread, given its directory in /proc. */
    public static Stat of(Path task) throws IOException {
      return parse(Files.readString(task.resolve("stat"), StandardCharsets.ISO_8859_1));
    }

    /**
     * Parses a stat line. The name is in parentheses and may itself contain spaces and parentheses,
     * so the last ")" ends it.
     */
    static Stat parse(String line) {
      return new Stat(List.of(line.substring(line.lastIndexOf(')') + 1).strip().split(" ", -1)));
    }

    private String field(int number) {
      return fields.get(number - 3);
    }

    private boolean has(int number) {
      return number - 3 < fields.size();
    }

    OptionalLong startTicks() {
      return has(22) && field(22).matches("[0-9]{1,18}")
          ? OptionalLong.of(Long.parseLong(field(22)))
          : OptionalLong.empty();
    }

    boolean isEnding() {
      return has(9) && (isDead() || (Long.parseLong(field(9)) & PF_EXITING) != 0);
    }

    /** Whether the task is a kernel thread. */
    public boolean isKernel() {
      return (Long.parseLong(field(9)) & PF_KTHREAD) != 0;
    }

    /** Whether the task has exited; other threads of its process may still run. */
    public boolean isDead() {
      return field(3).equals("Z") || field(3).equals("X");
    }

    /** Whether a signal such as SIGSTOP has stopped the task. */
    public boolean isStopped() {
      return field(3).equals("T");
    }

    /** The processor time that the process has used, in clock ticks of usually 10 ms. */
    public long usedTicks() {
      return Long.parseLong(field(14)) + Long.parseLong(field(15));
    }

    /** The number of threads in the task's process. */
    public int threads() {
      return Integer.parseInt(field(20));
    }

    /**
     * Whether the environment is really empty. Until exec(2) has set it up, its start and end are
     * 0, and this is false.
     */
    public boolean hasEmptyEnvironment() {
      return !field(51).equals("0") && field(50).equals(field(51));
    }
  }

  private static Optional<Stat> stat(Path process) {
    try {
      return Optional.of(Stat.of(process));
    } catch (IOException e) {
      return Optional.empty(); // ENOENT and ESRCH both mean that the process is gone.
    }
  }

  /** Start time in clock ticks since boot; empty if there is no such process. */
  public static OptionalLong startTicks(int pid) {
    return stat(of(pid)).map(Stat::startTicks).orElse(OptionalLong.empty());
  }

  /**
   * Whether a process no longer runs its own code: it is gone, or has the flag PF_EXITING, which is
   * set before its files are closed.
   */
  public static boolean ending(int pid) {
    return stat(of(pid)).map(Stat::isEnding).orElse(true);
  }

  /** The pid of the parent of a process; 0 if there is no such process. */
  public static int parent(int pid) {
    return stat(of(pid)).map(stat -> Integer.parseInt(stat.field(4))).orElse(0);
  }

  /** Whether a process is in the session whose leader has the pid {@code leader}. */
  public static boolean isInSession(int pid, int leader) {
    return stat(of(pid)).filter(stat -> stat.field(6).equals("" + leader)).isPresent();
  }

  /** The short name of a process (proc_pid_comm(5)); empty if there is no such process. */
  public static String name(int pid) {
    try {
      return lines(of(pid).resolve("comm")).getFirst();
    } catch (IOException e) {
      return "";
    }
  }

  /**
   * The pids of the children of all threads of a process; none if there is no such process. A child
   * may be missing if another child ends meanwhile (proc_tid_children(5)).
   */
  public static List<Integer> children(int pid) throws IOException {
    List<Integer> children = new ArrayList<>();
    Path tasks = of(pid).resolve("task");
    String[] threads = tasks.toFile().list();
    if (threads == null) {
      if (Files.exists(tasks)) {
        throw new IOException(tasks + " cannot be listed");
      }
      return children;
    }
    for (String thread : threads) {
      Path list = tasks.resolve(thread).resolve("children");
      try {
        Arrays.stream(lines(list).getFirst().split(" ", -1))
            .filter(child -> !child.isEmpty())
            .forEach(child -> children.add(Integer.parseInt(child)));
      } catch (IOException e) {
        if (Files.exists(list)) { // If the file is missing, the thread has ended.
          throw e;
        }
      }
    }
    return children;
  }

  /** Whether this process is in its terminal's foreground, where Ctrl-C goes to its whole group. */
  public static boolean isInForeground() {
    // Compare the process's own group with the terminal's foreground group.
    return stat(Path.of("/proc/self")).filter(own -> own.field(5).equals(own.field(8))).isPresent();
  }

  /**
   * Reads a user or group id of a process.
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

  /**
   * The text of a file in /proc or /sys without white space at its ends; empty if it cannot be
   * read.
   */
  public static String textOrEmpty(Path file) {
    try {
      return Files.readString(file).strip();
    } catch (IOException e) {
      return "";
    }
  }

  /** Like {@link #lines(Path)}, but a file that cannot be read has no lines. */
  public static List<String> linesOrEmpty(Path file) {
    try {
      return lines(file);
    } catch (IOException e) {
      return List.of();
    }
  }

  /** The entries of a directory whose names match a glob; none if it cannot be listed. */
  public static List<Path> entries(Path directory, String glob) {
    List<Path> found = new ArrayList<>();
    try (DirectoryStream<Path> entries = Files.newDirectoryStream(directory, glob)) {
      entries.forEach(found::add);
    } catch (IOException | DirectoryIteratorException e) {
      // The directory is missing, its process has exited, or this user may not list it.
    }
    return found;
  }

  /**
   * The lines of a file in /proc. Users choose names that appear there, so a line may contain a
   * carriage return, which does not end it, or invalid UTF-8.
   */
  public static List<String> lines(Path file) throws IOException {
    return List.of(new String(Files.readAllBytes(file), StandardCharsets.UTF_8).split("\n", -1));
  }

  /** The id of the current boot. */
  public static String bootId() {
    Path file = Path.of("/proc/sys/kernel/random/boot_id");
    try {
      return Files.readString(file, StandardCharsets.US_ASCII).strip();
    } catch (IOException e) {
      throw new IllegalStateException(file + " cannot be read: is /proc mounted?", e);
    }
  }
}

// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.console;

import dev.leasehold.linux.TerminalWidth;
import java.io.IOError;
import java.io.IOException;
import java.io.PrintStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Optional;
import java.util.OptionalInt;

/**
 * Where a command writes: answers to standard output, everything else to standard error. Progress
 * is shown only if standard error is a terminal. Thread-safe.
 */
public final class Terminal {
  private static final String PREFIX = "leasehold: ";
  private static final String INDENT = "    ";
  private static final String ERASE = "\r\033[K";

  /** The most columns of a progress line. A line that wrapped could not be erased. */
  private static final int PROGRESS_WIDTH = 79;

  private final PrintStream out;
  private final PrintStream err;
  private final boolean showsProgress;
  private boolean progressShown;

  /**
   * Creates a terminal on two streams.
   *
   * @param showsProgress whether {@code err} can erase a line
   */
  public Terminal(PrintStream out, PrintStream err, boolean showsProgress) {
    this.out = out;
    this.err = err;
    this.showsProgress = showsProgress;
  }

  /** The terminal of this process. */
  public static Terminal ofProcess() {
    boolean dumb = "dumb".equals(System.getenv("TERM"));
    return new Terminal(System.out, System.err, !dumb && isTerminal(2));
  }

  /**
   * Whether a file descriptor is a terminal. This reads /proc, because System.console() would load
   * many more classes than a command needs.
   */
  public static boolean isTerminal(int descriptor) {
    try {
      String target = Files.readSymbolicLink(Path.of("/proc/self/fd/" + descriptor)).toString();
      return target.startsWith("/dev/pts/")
          || target.startsWith("/dev/tty")
          || target.equals("/dev/console");
    } catch (IOException e) {
      return false;
    }
  }

  /** Where answers go, for commands that print line by line. */
  public PrintStream out() {
    return out;
  }

  /** Prints text to standard output, unchanged. */
  public synchronized void print(String text) {
    endProgress();
    out.print(text);
  }

  /**
   * Prints text for people to standard output. On a terminal, lines that are too long are wrapped
   * between words.
   */
  public void printWrapped(String text) {
    OptionalInt columns =
        out.equals(System.out) && isTerminal(1) ? TerminalWidth.ofOutput() : OptionalInt.empty();
    int width = columns.orElse(Integer.MAX_VALUE);
    // Standard output is flushed with every call, so a long table is printed with a single call.
    StringBuilder all = new StringBuilder(text.length());
    text.lines().forEach(line -> all.append(wrapped(line, width)).append('\n'));
    print(all.toString());
  }

  private static String wrapped(String line, int width) {
    int cut = line.length() <= width ? 0 : line.lastIndexOf(' ', width);
    return cut <= INDENT.length()
        ? line
        : line.substring(0, cut).stripTrailing()
            + "\n"
            + wrapped(INDENT + line.substring(cut).strip(), width);
  }

  /**
   * Prints a message to standard error, with control characters escaped and later lines indented.
   */
  public synchronized void printError(String message) {
    endProgress();
    err.println(
        PREFIX + Printable.lines(message).replace("\n", "\n" + " ".repeat(PREFIX.length())));
  }

  /**
   * Asks a person, and waits for the answer.
   *
   * @return a line; empty if standard input is no terminal, or has ended
   */
  public Optional<String> ask(String question) {
    if (!isTerminal(0)) {
      return Optional.empty();
    }
    synchronized (this) {
      endProgress();
      out.flush();
      err.print(Printable.lines(question));
      err.flush();
    }
    try {
      // A new reader for each question would drop the answers that were typed ahead.
      return Optional.ofNullable(IO.readln());
    } catch (IOError e) {
      return Optional.empty();
    }
  }

  /** Whether the answer to a question that ends in "[y/N]" is a yes. */
  public static boolean isYes(String answer) {
    return answer.strip().matches("(?i)y|yes");
  }

  /** Whether {@link #progress} shows anything. */
  public boolean showsProgress() {
    return showsProgress;
  }

  /**
   * Shows or replaces the line that says what is being waited for. Does nothing if standard error
   * is not a terminal.
   */
  public synchronized void progress(String line) {
    if (showsProgress) {
      String whole = PREFIX + Printable.line(line);
      err.print(ERASE + whole.substring(0, Math.min(PROGRESS_WIDTH, whole.length())));
      err.flush();
      progressShown = true;
    }
  }

  /** Erases the progress line. */
  public synchronized void endProgress() {
    if (progressShown) {
      err.print(ERASE);
      err.flush();
      progressShown = false;
    }
  }

  /** Flushes both streams. Call this before the process exits. */
  public synchronized void flush() {
    endProgress();
    out.flush();
    err.flush();
  }
}

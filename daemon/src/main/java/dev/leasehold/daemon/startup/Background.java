// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.startup;

import dev.leasehold.daemon.config.Environment;
import java.io.File;
import java.io.IOException;
import java.io.InputStream;
import java.lang.ProcessBuilder.Redirect;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;

/**
 * Puts the daemon into the background. A JVM cannot fork, so the same command is started again as
 * the daemon. The original process, called the starter, waits until the daemon serves, so that a
 * script may use the daemon in its next line.
 *
 * <p>As with sanlock's daemon (docs/spec/wire.md 7.6), the starter's exit code is 0 even if the
 * daemon then fails, e.g. because another daemon runs. Unlike sanlock's daemon, the starter prints
 * the reason.
 */
public final class Background {
  private static final String MARK = "LEASEHOLD_IN_BACKGROUND";
  private static final String READY = "ready";

  private Background() {}

  /** Whether this process is the daemon that a starter has put into the background. */
  public static boolean isInside(Environment environment) {
    return environment.variables().containsKey(MARK);
  }

  @SuppressWarnings("SystemOut") // the user who started the daemon reads this
  public static int launch() {
    ProcessBuilder builder =
        new ProcessBuilder(commandLine())
            .redirectInput(Redirect.from(new File("/dev/null")))
            .redirectError(Redirect.DISCARD);
    builder.environment().put(MARK, "1");
    try {
      Process process = builder.start();
      try (InputStream told = process.getInputStream()) {
        String text = new String(told.readAllBytes(), StandardCharsets.UTF_8).strip();
        if (!text.equals(READY)) {
          System.err.println("the daemon did not start: " + text);
        }
      }
      return 0;
    } catch (IOException e) {
      System.err.println("the daemon cannot be started: " + e.getMessage());
      return 1;
    }
  }

  /** Returns the command line with which this process was started. */
  public static List<String> commandLine() {
    try {
      // ProcessHandle returns at most one page of the command line, and a class path may be longer.
      String all = Files.readString(Path.of("/proc/self/cmdline"), StandardCharsets.UTF_8);
      List<String> text = new ArrayList<>(List.of(all.split("\0", -1)));
      text.removeLast();
      text.set(0, Files.readSymbolicLink(Path.of("/proc/self/exe")).toString());
      return text;
    } catch (IOException e) {
      throw new IllegalStateException("/proc is not mounted", e);
    }
  }

  /** Tells the starter that the daemon serves, so that the starter exits. */
  public static void ready() {
    report(READY);
  }

  /** Sends the starter its one message: that the daemon is ready, or why it does not start. */
  @SuppressWarnings("SystemOut") // standard output is a pipe to the starter
  public static void report(String text) {
    System.out.println(text);
    System.out.close();
  }
}

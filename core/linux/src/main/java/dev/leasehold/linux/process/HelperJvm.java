// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.linux.process;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;

/** Builds the command line that starts another JVM with the classes of this JVM. */
public final class HelperJvm {
  private HelperJvm() {}

  /** The command line, up to the name of the main class. */
  public static List<String> commandLine(JvmOptions options) {
    List<String> line = new ArrayList<>();
    line.add(System.getProperty("java.home") + "/bin/java");
    line.addAll(options.list());
    line.addAll(List.of("-cp", System.getProperty("java.class.path")));
    return line;
  }

  /**
   * Like {@link #commandLine}, for a JVM that must start quickly. It uses the start-up cache of
   * this JVM, and writes no warnings to its output.
   */
  public static List<String> quickCommandLine(JvmOptions options) throws IOException {
    List<String> line = new ArrayList<>(commandLine(options));
    line.add("-Xlog:disable");
    byte[] own = Files.readAllBytes(Path.of("/proc/self/cmdline"));
    Arrays.stream(new String(own, StandardCharsets.UTF_8).split("\0", -1))
        .takeWhile(word -> !word.equals("-cp"))
        .filter(word -> word.startsWith("-XX:AOTCache="))
        .forEach(line::add);
    return line;
  }
}

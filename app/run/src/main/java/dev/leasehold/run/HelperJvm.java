// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.run;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;

/** Builds the command line with which a run starts another JVM with the classes of this JVM. */
final class HelperJvm {
  private HelperJvm() {}

  /** The command line, up to the name of the main class. */
  static List<String> commandLine() {
    List<String> line = new ArrayList<>();
    line.add(System.getProperty("java.home") + "/bin/java");
    line.addAll(List.of("-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-XX:-UsePerfData"));
    line.addAll(List.of("-Xmx64m", "--enable-native-access=ALL-UNNAMED"));
    line.addAll(List.of("-cp", System.getProperty("java.class.path")));
    return line;
  }

  /**
   * Like {@link #commandLine}, for a JVM that must start quickly, because the run's command starts
   * only after it. It uses the start-up cache of this JVM, and writes no warnings to the output of
   * the command.
   */
  static List<String> quickCommandLine() throws IOException {
    List<String> line = new ArrayList<>(commandLine());
    line.add("-Xlog:disable");
    byte[] own = Files.readAllBytes(Path.of("/proc/self/cmdline"));
    Arrays.stream(new String(own, StandardCharsets.UTF_8).split("\0", -1))
        .takeWhile(word -> !word.equals("-cp"))
        .filter(word -> word.startsWith("-XX:AOTCache="))
        .forEach(line::add);
    return line;
  }
}

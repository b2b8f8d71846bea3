// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.testkit;

import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;

/** Command lines of programs of ours in a JVM of their own, on this JVM and class path. */
public final class OurJvm {

  static final String MAIN = "dev.leasehold.cli.Main";

  /** As {@code ./leasehold} starts the JVM. */
  private static final List<String> FLAGS =
      List.of(
          "-XX:+UseSerialGC",
          "-XX:TieredStopAtLevel=1",
          "-XX:-UsePerfData",
          "-Xmx64m",
          "--enable-native-access=ALL-UNNAMED");

  private OurJvm() {}

  /** The command {@code leasehold}, which must be on our class path. */
  public static List<String> leasehold(List<String> arguments) {
    return command(MAIN, arguments);
  }

  /** Another main class beside it. */
  public static List<String> command(String mainClass, List<String> arguments) {
    List<String> command = java();
    command.addAll(StartUpCache.OPTIONS);
    command.add(mainClass);
    command.addAll(arguments);
    return command;
  }

  /** The program and its flags, to be added to. */
  static List<String> java() {
    List<String> command = new ArrayList<>();
    command.add(Path.of(System.getProperty("java.home"), "bin", "java").toString());
    command.addAll(FLAGS);
    return command;
  }

  /**
   * Kills a daemon and the guard beside it, as the end of its host does. Its guard alone would
   * start it once more, and else end whoever has leases: this JVM, if it is a client.
   */
  public static void kill(Process daemon) {
    List<ProcessHandle> beside = daemon.descendants().toList(); // afterwards they are nobody's
    // Java finds them by the number alone. If it has ended, that may be another test's by now.
    if (daemon.isAlive()) {
      daemon.destroyForcibly();
      beside.forEach(ProcessHandle::destroyForcibly);
    }
  }
}

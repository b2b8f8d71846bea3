// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.testkit;

import java.io.IOException;
import java.io.InputStream;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.stream.Stream;

/**
 * Builds command lines that run our programs in a new JVM, with the Java and the class path of this
 * JVM.
 */
public final class JvmCommand {

  static final String MAIN = "dev.leasehold.cli.Main";

  private JvmCommand() {}

  /** Returns the command line for {@code leasehold}, whose classes must be on this class path. */
  public static List<String> leasehold(List<String> arguments) {
    return command(MAIN, arguments);
  }

  /** Returns the command line for any main class on this class path. */
  public static List<String> command(String mainClass, List<String> arguments) {
    // The single argument "sanlock" counts as a daemon, because the caller may append "daemon".
    boolean daemon = arguments.contains("daemon") || arguments.equals(List.of("sanlock"));
    List<String> command = java(daemon ? "daemon" : "command");
    command.addAll(StartUpCache.OPTIONS);
    command.add(mainClass);
    command.addAll(arguments);
    return command;
  }

  /** Returns the path of java and a command's options, as a list that the caller may extend. */
  static List<String> java() {
    return java("command");
  }

  private static List<String> java(String kind) {
    List<String> command = new ArrayList<>();
    command.add(Path.of(System.getProperty("java.home"), "bin", "java").toString());
    command.addAll(options("common"));
    command.addAll(options(kind));
    return command;
  }

  /**
   * Reads the JVM options in one of the product's argument files. The product's {@code JvmOptions}
   * does the same, but the testkit cannot depend on its module, whose tests use the testkit.
   */
  private static List<String> options(String kind) {
    String name = "/dev/leasehold/linux/process/" + kind + ".options";
    try (InputStream file =
        Objects.requireNonNull(JvmCommand.class.getResourceAsStream(name), name)) {
      String text = new String(file.readAllBytes(), StandardCharsets.UTF_8);
      return List.of(text.replaceAll("#.*", "").strip().split("\\s+", -1));
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  /**
   * Kills a daemon and its guard, as a power cut does. A guard that survived would kill the holders
   * of leases, which may include this JVM.
   */
  public static void kill(Process daemon) {
    // List the descendants first: after the kill they are orphans.
    List<ProcessHandle> beside =
        Stream.concat(daemon.descendants(), guardOf(daemon.pid()).stream()).toList();
    // Java finds descendants by the parent's pid alone. If the daemon has exited, a process of
    // another test may have that pid by now.
    if (daemon.isAlive()) {
      daemon.destroyForcibly();
      beside.forEach(ProcessHandle::destroyForcibly);
    }
  }

  /** Finds the guard of a running daemon, which may be the child of an earlier daemon. */
  public static Optional<ProcessHandle> guardOf(long daemon) {
    String variable = "SANLOCK_RUN_DIR=";
    return procFile(daemon, "environ").stream()
        .filter(line -> line.startsWith(variable) && procFile(daemon, "cmdline").contains("daemon"))
        .map(line -> List.of("leasehold-daemon-guard", line.substring(variable.length())))
        .flatMap(arguments ->
            ProcessHandle.allProcesses()
                .filter(it -> procFile(it.pid(), "cmdline").containsAll(arguments)))
        .findFirst();
  }

  private static List<String> procFile(long pid, String name) {
    try {
      return List.of(Files.readString(Path.of("/proc/" + pid, name)).split("\0", -1));
    } catch (IOException e) {
      return List.of();
    }
  }
}

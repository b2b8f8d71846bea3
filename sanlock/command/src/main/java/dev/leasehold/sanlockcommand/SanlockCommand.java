// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.sanlockcommand;

import dev.leasehold.console.args.UsageException;
import java.io.PrintStream;
import java.util.List;
import java.util.Map;
import java.util.function.ToIntFunction;

/**
 * {@code leasehold sanlock …}, also under the name {@code sanlock}. It parses its arguments itself,
 * because their syntax is that of the original sanlock command.
 */
public final class SanlockCommand {
  /** The name of the command. */
  public static final String NAME = "sanlock";

  /** The version in the encoding of the socket protocol. */
  static final int VERSION_NUMBER = 0x03080500;

  private static final String VERSION = "3.8.5";

  private SanlockCommand() {}

  /**
   * Runs the command.
   *
   * @param arguments the arguments after {@code sanlock}
   * @param out where everything is printed
   * @param daemon runs {@code sanlock daemon} with the parsed options, and returns its exit code
   * @return the exit code, 0 or 1
   */
  public static int run(
      List<String> arguments,
      Map<String, String> environment,
      PrintStream out,
      ToIntFunction<Line> daemon) {
    String first = arguments.isEmpty() ? "help" : arguments.getFirst();
    return switch (first) {
      case "help", "--help", "-h" -> print(Usage.TEXT, out);
      case "version" -> print(VERSION + "\n", out);
      case "--version", "-V" -> print("sanlock " + VERSION + " (leasehold)\n", out);
      default -> act(arguments, environment, out, daemon);
    };
  }

  private static int print(String text, PrintStream out) {
    out.print(text);
    return 0;
  }

  private static int act(
      List<String> arguments,
      Map<String, String> environment,
      PrintStream out,
      ToIntFunction<Line> daemon) {
    if (arguments.equals(List.of("client")) || arguments.equals(List.of("direct"))) {
      out.print(Usage.TEXT);
      return 1;
    }
    try {
      Line line = new Line(arguments, out::println);
      SafeOutput safe = new SafeOutput(out);
      return switch (line.kind()) {
        case DAEMON -> daemon.applyAsInt(line);
        case CLIENT ->
            new ClientActions(line, safe, new Caller(environment, safe)).act() == 0 ? 0 : 1;
        case DIRECT -> new DirectActions(line, safe).act() == 0 ? 0 : 1;
      };
    } catch (UsageException e) {
      out.println(e.message());
      return 1;
    }
  }
}

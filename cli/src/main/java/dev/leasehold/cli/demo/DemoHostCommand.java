// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.demo;

import dev.leasehold.console.ExitCode;
import dev.leasehold.console.Failure;
import dev.leasehold.console.Faults;
import dev.leasehold.console.Terminal;
import dev.leasehold.console.args.Subcommand;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.storage.Reason;
import java.io.IOException;
import java.nio.file.Path;
import picocli.CommandLine.Command;
import picocli.CommandLine.Parameters;

/**
 * {@code leasehold demo-host}, which help does not list: the process of one {@link DemoHost}. It
 * reads commands from standard input, and answers each with a line.
 */
@Command(name = DemoHostCommand.NAME)
public final class DemoHostCommand extends Subcommand {
  /** The name of the command. */
  public static final String NAME = "demo-host";

  @Parameters(index = "0", paramLabel = "DIR")
  Path directory = Path.of("");

  @Parameters(index = "1", paramLabel = "NAME")
  String hostName = "";

  @Override
  public int run(Terminal terminal) throws Failure {
    try (DemoHost host = new DemoHost(directory, hostName, terminal)) {
      for (String line = IO.readln(); line != null; line = IO.readln()) {
        terminal.print(answer(host, line.split(" ", 2)).replace('\n', ' ') + "\n");
        terminal.flush();
      }
    } catch (LeaseException e) {
      throw Faults.of(directory.toString(), e);
    } catch (IOException e) {
      throw new Failure(ExitCode.INTERNAL, Reason.of(e), e);
    }
    return ExitCode.OK.number();
  }

  private static String answer(DemoHost host, String[] command) throws LeaseException, IOException {
    return switch (command[0]) {
      case "format" -> host.format();
      case "join" -> host.join(Long.parseLong(command[1]));
      case "meet" -> host.meet(command[1]);
      case "start" -> host.start();
      case "unplug" -> host.plugStorage(false);
      case "outlast" -> host.outlast();
      case "replug" -> host.plugStorage(true);
      case "recover" -> host.recover();
      case "await-failover" -> host.awaitFailover();
      default -> "does not know the command " + command[0];
    };
  }
}

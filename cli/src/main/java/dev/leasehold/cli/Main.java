// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli;

import dev.leasehold.cli.cluster.CleanupCommand;
import dev.leasehold.cli.cluster.KeyCommand;
import dev.leasehold.cli.cluster.MaintenanceCommand;
import dev.leasehold.cli.cluster.MuteCommand;
import dev.leasehold.cli.cluster.SettingsCommand;
import dev.leasehold.cli.cluster.StoresCommand;
import dev.leasehold.cli.cluster.VirtSanlockCleanup;
import dev.leasehold.cli.demo.DemoCommand;
import dev.leasehold.cli.demo.DemoHostCommand;
import dev.leasehold.cli.dump.DumpCommand;
import dev.leasehold.cli.fencing.FencedCommand;
import dev.leasehold.cli.fencing.RetireCommand;
import dev.leasehold.cli.libvirt.CheckCommand;
import dev.leasehold.cli.libvirt.DrainCommand;
import dev.leasehold.cli.libvirt.GuestsCommand;
import dev.leasehold.cli.libvirt.HaCommand;
import dev.leasehold.cli.libvirt.HomeCommand;
import dev.leasehold.cli.libvirt.MigrateCommand;
import dev.leasehold.cli.libvirt.StartCommand;
import dev.leasehold.cli.libvirt.StopCommand;
import dev.leasehold.cli.local.AuditTrail;
import dev.leasehold.cli.local.EventsCommand;
import dev.leasehold.cli.local.TestNotifyCommand;
import dev.leasehold.cli.setup.SetupCommand;
import dev.leasehold.cli.verify.VerifyStorageCommand;
import dev.leasehold.cli.view.StatusCommand;
import dev.leasehold.cli.view.WhyCommand;
import dev.leasehold.cluster.config.ConfigFiles;
import dev.leasehold.cluster.config.Nearest;
import dev.leasehold.console.ExitCode;
import dev.leasehold.console.Failure;
import dev.leasehold.console.Program;
import dev.leasehold.console.Terminal;
import dev.leasehold.console.args.CommandLines;
import dev.leasehold.console.args.Subcommand;
import dev.leasehold.console.args.UsageException;
import dev.leasehold.libvirt.RunningGuest;
import dev.leasehold.linux.VirtualTasks;
import dev.leasehold.run.OtherWriters;
import dev.leasehold.run.RunCommand;
import dev.leasehold.sanlockcommand.SanlockCommand;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.SequencedMap;
import picocli.CommandLine;
import picocli.CommandLine.Command;
import picocli.CommandLine.Help;
import picocli.CommandLine.Help.Ansi;
import picocli.CommandLine.Model.UsageMessageSpec;

/** Entry point of the {@code leasehold} command. */
@Command(
    name = "leasehold",
    customSynopsis = "leasehold COMMAND [ARG]...",
    mixinStandardHelpOptions = true,
    descriptionHeading = "%n",
    description = "High availability (HA) and disk locking for KVM guests under libvirt.",
    optionListHeading = "%nOptions:%n",
    footer = "%n\"leasehold help COMMAND\" shows the options of a command with examples.")
public final class Main {

  private Main() {}

  /** Runs one command and ends the process with its exit code. */
  public static void main(String[] args) {
    VirtualTasks.ensureEnoughCarriers();
    Terminal terminal = Terminal.ofProcess();
    Program.main(terminal, () -> dispatch(Arrays.asList(args), terminal));
  }

  /** The commands by the headings under which help lists them, in its order. */
  private static SequencedMap<String, List<Subcommand>> groups() {
    SequencedMap<String, List<Subcommand>> groups = new LinkedHashMap<>();
    groups.put(
        "Every day",
        List.of(
            new StatusCommand(),
            new GuestsCommand(),
            new WhyCommand(),
            new EventsCommand(),
            new StartCommand(),
            new StopCommand(),
            new MigrateCommand(),
            new DrainCommand()));
    groups.put(
        "Setup",
        List.of(
            new SetupCommand(),
            new CheckCommand(),
            new HaCommand(),
            new SettingsCommand(),
            new TestNotifyCommand()));
    groups.put(
        "Maintenance and faults",
        List.of(
            new HomeCommand(),
            new MaintenanceCommand(),
            new FencedCommand(),
            new RetireCommand(),
            new MuteCommand(),
            new BugReportCommand()));
    groups.put(
        "Rarely needed",
        List.of(
            new KeyCommand(),
            new StoresCommand(),
            new CleanupCommand(),
            new VerifyStorageCommand(),
            new DaemonCommand()));
    groups.put(
        "Without libvirt",
        List.of(new DemoCommand(), new RunCommand(Main::guests), new DumpCommand()));
    return groups;
  }

  /** Every command, in the order in which help lists them. */
  public static List<Subcommand> commands() {
    return groups().values().stream().flatMap(List::stream).toList();
  }

  /**
   * Builds the model of all commands, for the overview, man pages and completion. To run a command,
   * only its own model is built, which saves a third of the start-up time.
   */
  public static CommandLine model() {
    CommandLine root = new CommandLine(new Main());
    commands().forEach(command -> root.addSubcommand(CommandLines.of(command)));
    root.getHelpSectionMap().remove(UsageMessageSpec.SECTION_KEY_COMMAND_LIST_HEADING);
    root.getHelpSectionMap().put(UsageMessageSpec.SECTION_KEY_COMMAND_LIST, Main::groupedCommands);
    return root;
  }

  private static String groupedCommands(Help help) {
    StringBuilder text = new StringBuilder();
    for (Map.Entry<String, List<Subcommand>> group : groups().entrySet()) {
      Map<String, Help> listed = new LinkedHashMap<>(help.subcommands());
      listed.keySet().retainAll(group.getValue().stream().map(Subcommand::commandName).toList());
      text.append('\n').append(group.getKey()).append(":\n").append(help.commandList(listed));
    }
    return text.toString();
  }

  private static List<OtherWriters.GuestProcess> guests() {
    return RunningGuest.allWriters(ConfigFiles.RUNNING_GUESTS).stream()
        .map(it -> new OtherWriters.GuestProcess(it.name(), it.pid(), it.disks(), it.backing()))
        .toList();
  }

  /** Runs one command; never throws. */
  static int run(List<String> args, Terminal terminal) {
    return Program.exitCode(terminal, () -> dispatch(args, terminal));
  }

  private static int dispatch(List<String> args, Terminal terminal) throws Failure {
    return StatusCommand.isMonitor(args)
        ? StatusCommand.monitored(terminal, () -> runCommand(args, terminal))
        : runCommand(args, terminal);
  }

  private static int runCommand(List<String> args, Terminal terminal) throws Failure {
    if (args.isEmpty()) {
      throw new UsageException(
          "a command is missing. Give one of "
              + String.join(", ", names())
              + "; \"leasehold --help\" explains them");
    }
    checkEncoding(args);
    String name = args.getFirst();
    List<String> rest = args.subList(1, args.size());
    if (name.equals("--help") || name.equals("-h") || name.equals("help")) {
      if (!rest.isEmpty() && !rest.getFirst().startsWith("-")) {
        return dispatch(List.of(rest.getFirst(), "--help"), terminal);
      }
      terminal.print(model().getUsageMessage(Ansi.OFF));
      return ExitCode.OK.number();
    }
    if (name.equals("--version") || name.equals("-V") || name.equals("version")) {
      terminal.print("leasehold " + Version.TEXT + "\n" + Version.java() + "\n");
      return ExitCode.OK.number();
    }
    if (name.equals(SanlockCommand.NAME)) {
      return SanlockCommand.run(
          rest,
          System.getenv(),
          terminal.out(),
          line -> DaemonAction.run(line, System.getenv(), terminal.out()));
    }
    if (name.equals(VirtSanlockCleanup.NAME)) {
      return VirtSanlockCleanup.run(rest, terminal);
    }
    List<Subcommand> all = new ArrayList<>(commands());
    all.addAll(List.of(new DemoHostCommand(), new WarmUpCommand(), new HideCommandsCommand()));
    for (Subcommand command : all) {
      if (command.commandName().equals(name)) {
        return CommandLines.run(
            command, rest, terminal, () -> AuditTrail.ofThisHost().run(command, rest, terminal));
      }
    }
    // An abbreviation goes first, so that "stat" does not lead to "start".
    List<String> longer = names().stream().filter(it -> it.startsWith(name)).toList();
    String guess =
        (longer.size() == 1 ? Optional.of(longer.getFirst()) : Nearest.of(name, names()))
            .map(word -> "; did you mean " + word + "?")
            .orElse("");
    throw new UsageException(
        "there is no command \"%s\"%s\nThe commands are %s."
            .formatted(name, guess, String.join(", ", names())));
  }

  private static List<String> names() {
    return commands().stream().map(Subcommand::commandName).toList();
  }

  /**
   * Refuses arguments that the JVM could not decode. The JVM replaces such bytes by U+FFFD, and the
   * lease for a path with that character would be the lease of another disk.
   */
  private static void checkEncoding(List<String> args) throws UsageException {
    for (String arg : args) {
      if (arg.indexOf('\uFFFD') >= 0) {
        throw new UsageException(
            ("the argument \"%s\" is not valid %s text; start leasehold with LC_ALL=C.UTF-8, or"
                    + " give the disk a name in UTF-8")
                .formatted(arg, System.getProperty("sun.jnu.encoding", "text")));
      }
    }
  }
}

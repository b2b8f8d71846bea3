// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.sanlockcommand;

import dev.leasehold.console.Terminal;
import dev.leasehold.linux.Scripts;
import dev.leasehold.linux.process.ChildProgram;
import dev.leasehold.ondisk.Name;
import dev.leasehold.ondisk.ShellWord;
import dev.leasehold.sanlock.client.RegisteredProcess;
import dev.leasehold.sanlock.wire.Flags;
import dev.leasehold.sanlock.wire.Octets;
import dev.leasehold.sanlock.wire.WireCommand;
import dev.leasehold.sanlock.wire.WireHost;
import dev.leasehold.sanlock.wire.WireMessage;
import dev.leasehold.sanlock.wire.WireOptions;
import dev.leasehold.sanlock.wire.WirePart;
import dev.leasehold.sanlock.wire.WireResource;
import java.io.BufferedOutputStream;
import java.io.IOException;
import java.io.PrintStream;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.locks.LockSupport;

/** The actions for holders: {@code command}, {@code acquire}, {@code release} and others. */
record HolderActions(Line line, SafeOutput out, Caller caller) {
  private static final int NO_PID = -1;
  private static final int EINVAL = -22;

  /**
   * The holder that the action is for: the client id of {@code -C}, or else the pid of {@code -p}.
   */
  private int target() {
    return line.has('C') ? line.number('C', 0) : line.number('p', NO_PID);
  }

  private int targetFlag() {
    return line.has('C') ? Flags.FOR_CLIENT_ID : 0;
  }

  private String describeTarget() {
    return (line.has('C') ? "client_id " : "pid ") + target();
  }

  int act() {
    return switch (line.action()) {
      case "command" -> command();
      case "spawn" -> spawn();
      case "acquire" -> acquire();
      case "convert" -> convert();
      case "release" -> release();
      default -> inquire();
    };
  }

  private WirePart[] acquisition() {
    int more =
        (line.flag('P') ? Flags.RES_PERSISTENT : 0) | (line.flag('n') ? Flags.RES_NUM_HOSTS : 0);
    List<WireResource> wanted =
        line.resources().stream()
            .map(one -> one.withFlags(one.flags() | more).withData32(line.number('n', 0)))
            .toList();
    return WireOptions.NONE.after(wanted).toArray(WirePart[]::new);
  }

  private int orphanFlag() {
    return line.flag('O') ? Flags.ACQUIRE_ORPHAN : 0;
  }

  private int acquire() {
    out.println("acquire " + describeTarget());
    return ask(
        "acquire", WireCommand.ACQUIRE, orphanFlag(), line.resources().size(), acquisition());
  }

  /** Sends a request about the target, and prints and returns its result code. */
  private int ask(String what, WireCommand command, int flags, int data, WirePart... parts) {
    return out.done(
        what, caller.ask(command, flags | targetFlag(), data, target(), parts).result());
  }

  private int convert() {
    out.println("convert " + describeTarget());
    return line.resources().isEmpty()
        ? out.done("convert", EINVAL)
        : ask("convert", WireCommand.CONVERT, 0, 0, line.resources().getFirst().withoutDisks());
  }

  private int release() {
    out.println("release " + describeTarget());
    List<WireResource> resources =
        line.resources().stream().map(WireResource::withoutDisks).toList();
    if (line.flag('O')) {
      Name lockspace = line.lockspace().name();
      WireResource orphan =
          resources.isEmpty()
              ? WireResource.of(lockspace, Name.EMPTY, List.of())
              : resources.getFirst();
      return ask("release", WireCommand.RELEASE, Flags.RELEASE_ORPHAN, 1, orphan);
    }
    if (line.flag('a')) {
      return ask("release", WireCommand.RELEASE, Flags.RELEASE_ALL, 0);
    }
    return ask(
        "release", WireCommand.RELEASE, 0, resources.size(), resources.toArray(WirePart[]::new));
  }

  private int inquire() {
    out.println("inquire " + describeTarget());
    WireMessage reply = caller.ask(WireCommand.INQUIRE, targetFlag(), 0, target());
    out.println("inquire done " + reply.result() + " res_count " + reply.header().data2());
    if (reply.result() < 0) {
      return reply.result();
    }
    String state = reply.first(Octets.class).toString().replaceFirst("(?s)\0.*", "");
    out.println(state.isEmpty() ? "\"(null)\"" : "\"" + state + "\"");
    if (line.debug()) {
      parsed(state);
    }
    return reply.result();
  }

  /**
   * Prints the debug output in which the original sanlock command parses the state string and
   * formats it again.
   */
  private void parsed(String state) {
    List<String> resources = state.isEmpty() ? List.of() : List.of(state.split("(?<!\\\\) ", -1));
    out.println();
    out.println("state_to_args done 0 res_count " + resources.size());
    // Each resource is printed with its parsed lver, which is 0 for a shared lease.
    resources.forEach(one -> out.println("\"" + one.replaceFirst(":SH$", ":0") + "\""));
    out.println();
    out.println("args_to_state done 0");
    out.println("\"" + state + "\"");
  }

  // ---- command and spawn ----

  /**
   * Acquires the leases and executes the program of {@code command} in place of this process. A
   * script wants only the program's output, so the progress lines are buffered unless there is no
   * program or the output is a terminal.
   */
  private int command() {
    boolean reads = line.program().isEmpty() || Terminal.isTerminal(1);
    SafeOutput lines =
        reads
            ? out
            : new SafeOutput(new PrintStream(new BufferedOutputStream(out), false, out.charset()));
    int result = executeWithLeases(line.program(), lines);
    lines.flush();
    return result;
  }

  /**
   * Runs programs one after the other as long as they succeed. This process executes a shell for
   * that. The shell and its children inherit the connection to the daemon, so the leases are held
   * until all of them have ended, even if the daemon kills the shell because the leases are lost.
   */
  private int spawn() {
    if (line.programs().isEmpty()) {
      out.println("spawn requires at least one -c command");
      return EINVAL;
    }
    List<String> shell =
        new ArrayList<>(
            List.of("/bin/sh", "-c", Scripts.text(HolderActions.class, "spawn.sh"), "/bin/sh"));
    for (List<String> program : line.programs()) {
      shell.add(program.getFirst());
      shell.add(String.join(" ", program.stream().map(ShellWord::quoted).toList()));
    }
    return executeWithLeases(shell, out);
  }

  /**
   * Registers with the daemon, acquires the leases, and executes the program, which inherits the
   * connection.
   *
   * @param lines where the progress lines are printed
   * @return the result code, if the program was not executed
   */
  private int executeWithLeases(List<String> program, SafeOutput lines) {
    lines.println("register");
    try {
      boolean tellOwner =
          line.flag('h')
              && line.resources().size() == 1
              && caller.client().has(WireCommand.ACQUIRE2);
      RegisteredProcess holder = caller.client().register();
      int descriptor = holder.keepOnExec();
      lines.println("register done " + descriptor);
      if (!line.resources().isEmpty()) {
        lines.println("acquire fd " + descriptor);
        WireCommand command = tellOwner ? WireCommand.ACQUIRE2 : WireCommand.ACQUIRE;
        WireMessage reply =
            holder.exchange(command, orphanFlag(), line.resources().size(), List.of(acquisition()));
        lines.done("acquire", reply.result());
        for (WireHost host : reply.all(WireHost.class)) {
          Name hostName = Name.ofBytes(reply.first(Octets.class).bytes());
          lines.println("owner: " + HostReport.ownerText(host, hostName));
        }
        if (reply.result() < 0) {
          return reply.result();
        }
      }
    } catch (IOException e) {
      lines.println("register done " + Caller.number(e));
      return 0;
    }
    out.flush();
    execute(program);
    return 0;
  }

  @SuppressWarnings("SystemOut") // sanlock's command prints this to standard error
  private static void execute(List<String> program) {
    if (program.isEmpty()) {
      while (true) {
        LockSupport.park(HolderActions.class);
      }
    }
    int errno = ChildProgram.replaceProcess(program);
    System.err.println("execv failed: errno " + errno);
  }
}

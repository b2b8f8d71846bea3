// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.demo;

import dev.leasehold.console.ExitCode;
import dev.leasehold.console.Failure;
import dev.leasehold.console.FileTree;
import dev.leasehold.console.Printable;
import dev.leasehold.console.Terminal;
import dev.leasehold.daemon.startup.Background;
import dev.leasehold.storage.Reason;
import java.io.IOException;
import java.io.Writer;
import java.lang.ProcessBuilder.Redirect;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Optional;
import java.util.stream.Stream;

/** The script of the demo: its steps, and the text that explains them. */
final class DemoScript {
  private final Path directory;
  private final Terminal terminal;
  private final List<Host> hosts = new ArrayList<>();
  private int scene;
  private long sentAt;

  /** The process of a {@link DemoHostCommand}. */
  private record Host(String name, Process process) {
    /** Simulates a power cut: kills the engine and the guest at once, without any cleanup. */
    void kill() {
      Stream.concat(Stream.of(process.toHandle()), process.descendants())
          .filter(_ -> process.isAlive()) // the pid of an exited host may have been reused
          .toList()
          .forEach(ProcessHandle::destroyForcibly);
    }
  }

  DemoScript(Path directory, Terminal terminal) {
    this.directory = directory;
    this.terminal = terminal;
  }

  void perform() throws Failure {
    terminal.print(
        """
        Two hosts, one disk, one guest. Everything happens in %s,
        with a tenth of the real timeouts, and without libvirt or a watchdog. The guest
        is a paused QEMU, or a shell that writes to the disk if QEMU is not installed.
        """
            .formatted(directory));
    scene("Two hosts join a lease store, and write heartbeats to it.");
    Host one = host("kvm1");
    Host two = host("kvm2");
    ask(one, "format", "has created");
    send(one, "join 1");
    send(two, "join 2");
    String first = lastWord(show(one, "has joined"));
    String second = lastWord(show(two, "has joined"));
    send(one, "meet " + second);
    send(two, "meet " + first);
    answer(one, "can reach");
    answer(two, "can reach");

    scene("Guest web1 is started on kvm1. It may run once its disk has a lease.");
    ask(one, "start", "granted");

    scene("No split brain: somebody starts the same guest on kvm2, too.");
    ask(two, "start", "refused");

    scene("Storage outage: the lease I/O of both hosts fails, as in a reboot of the NAS.");
    explain(
        "Leases expire after %d s without a heartbeat, and their guests are stopped,"
            .formatted(8 * DemoHost.IO_TIMEOUT));
    explain("unless the other host promises over the network not to take them.");
    sendToAll("unplug", "cannot reach");
    ask(one, "outlast", "keeps its leases");
    explain("The storage comes back.");
    sendToAll("replug", "can reach");
    ask(one, "recover", "writes heartbeats");
    send(two, "recover");
    answer(two, "writes heartbeats");

    scene("Failover: kvm1 loses its power, and its guest dies with it.");
    one.kill();
    explain("kvm2 sees only that the heartbeat has stopped. It waits until the leases of kvm1");
    explain("have expired, and a watchdog would have fenced that host.");
    ask(two, "await-failover", "has restarted");
  }

  private static String lastWord(String line) {
    return line.substring(line.lastIndexOf(' ') + 1);
  }

  private Host host(String name) throws Failure {
    List<String> line = Background.commandLine();
    line.removeLast(); // drops the word "demo"
    line.addAll(List.of(DemoHostCommand.NAME, directory.toString(), name));
    Host host;
    try {
      host = new Host(name, new ProcessBuilder(line).redirectError(Redirect.INHERIT).start());
    } catch (IOException e) {
      throw new Failure(
          ExitCode.INTERNAL, "a host of the demo cannot be started: " + Reason.of(e), e);
    }
    synchronized (this) {
      hosts.add(host);
    }
    return host;
  }

  private void scene(String message) {
    scene++;
    terminal.print("\n" + scene + ". " + message + "\n");
  }

  private void explain(String message) {
    terminal.print("   " + message + "\n");
  }

  private void ask(Host host, String command, String wanted) throws Failure {
    send(host, command);
    show(host, wanted);
  }

  /** Gives all hosts a command, and does not print their answers. */
  private void sendToAll(String command, String wanted) throws Failure {
    for (Host host : hosts) {
      send(host, command);
      answer(host, wanted);
    }
  }

  private void send(Host host, String command) throws Failure {
    terminal.flush();
    sentAt = System.nanoTime();
    try {
      Writer in = host.process().outputWriter(StandardCharsets.UTF_8);
      in.write(command + "\n");
      in.flush();
    } catch (IOException e) {
      throw new Failure(ExitCode.INTERNAL, host.name() + " has ended: " + Reason.of(e), e);
    }
  }

  /** Prints and returns the answer to a host's last command, with the time that it took. */
  private String show(Host host, String wanted) throws Failure {
    String answer = answer(host, wanted);
    double seconds = (System.nanoTime() - sentAt) / 1e9;
    explain(
        String.format(
            Locale.ROOT, "%s: %s (%.1f s)", host.name(), Printable.line(answer), seconds));
    return answer;
  }

  /**
   * Waits for the answer to a host's last command.
   *
   * @param wanted the prefix that the answer must have
   */
  private static String answer(Host host, String wanted) throws Failure {
    String answer;
    try {
      answer =
          Optional.ofNullable(host.process().inputReader(StandardCharsets.UTF_8).readLine())
              .orElse("nothing, and ended");
    } catch (IOException e) {
      answer = Reason.of(e);
    }
    if (!answer.startsWith(wanted)) {
      throw new Failure(
          ExitCode.INTERNAL,
          "the demo went wrong: %s was expected to say \"%s\" but said \"%s\""
              .formatted(host.name(), wanted, Printable.line(answer)));
    }
    return answer;
  }

  /** Kills the hosts and removes the directory, however the demo has ended. */
  synchronized void leaveNothing() {
    hosts.forEach(Host::kill);
    try {
      FileTree.remove(directory);
    } catch (IOException e) {
      terminal.printError(directory + " could not be removed: " + Reason.of(e));
    }
  }
}

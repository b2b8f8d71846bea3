// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.demo;

import dev.leasehold.console.ExitCode;
import dev.leasehold.console.Failure;
import dev.leasehold.console.FileTree;
import dev.leasehold.console.Printable;
import dev.leasehold.console.Terminal;
import dev.leasehold.daemon.Background;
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

/** The script of the demonstration: its steps, and the text that explains them. */
final class Play {
  private final Path directory;
  private final Terminal terminal;
  private final List<Host> hosts = new ArrayList<>();
  private int scene;

  /** The process of a {@link DemoHostCommand}. */
  private record Host(String name, Process process) {
    /** Simulates a power cut: kills the engine and the guest at once, without any cleanup. */
    void kill() {
      Stream.concat(Stream.of(process.toHandle()), process.descendants())
          .filter(_ -> process.isAlive()) // else its pid may have been reused
          .toList()
          .forEach(ProcessHandle::destroyForcibly);
    }
  }

  Play(Path directory, Terminal terminal) {
    this.directory = directory;
    this.terminal = terminal;
  }

  void perform() throws Failure {
    terminal.print(
        """
        One disk, two hosts, one guest. Everything happens in %s,
        with an io timeout of %d s and a watchdog time of %d s (10 and 60 for real),
        so that it is quick. The guest is a paused QEMU, or, where that is not
        installed, a shell that writes to the disk.
        """
            .formatted(directory, DemoHostCommand.IO_TIMEOUT, DemoHostCommand.WATCHDOG));
    scene("Two hosts join the lockspace, each with a host id of its own.");
    Host one = host("kvm1", 1);
    Host two = host("kvm2", 2);
    scene("Guest web1 starts on kvm1: its disk gets a lease, then the guest may run.");
    ask(one, "start", "granted");
    scene("Somebody starts the same guest on kvm2 as well.");
    ask(two, "start", "refused");
    explain("Two writers would have destroyed the disk. Nothing was started.");
    scene("Hand-over: the guest is shut down on kvm1, then started on kvm2.");
    ask(one, "stop", "has shut");
    ask(two, "start", "granted");
    scene("kvm2 loses its power: engine and guest are gone, nothing was given back.");
    two.kill();
    explain("From far away, a host without power looks like one that lost its network: its guest");
    explain("may still write. So kvm1 waits until kvm2 must have ended its guest (8 io timeouts)");
    explain("and, had it failed in that, must have been reset by its watchdog.");
    ask(one, "take", "granted");
    explain("Taken over, without anybody having to say that it is safe.");
    ask(one, "stop", "has shut");
  }

  private Host host(String name, int id) throws Failure {
    List<String> line = Background.commandLine();
    line.removeLast(); // "demo"
    line.addAll(List.of(DemoHostCommand.NAME, directory.toString(), name, Integer.toString(id)));
    Host host;
    try {
      host = new Host(name, new ProcessBuilder(line).redirectError(Redirect.INHERIT).start());
    } catch (IOException e) {
      throw new Failure(
          ExitCode.INTERNAL, "a host of the demonstration cannot be started: " + Reason.of(e), e);
    }
    synchronized (this) {
      hosts.add(host);
    }
    ask(host, "join", "has joined");
    return host;
  }

  private void scene(String words) {
    scene++;
    terminal.print("\n" + scene + ". " + words + "\n");
  }

  private void explain(String words) {
    terminal.print("   " + words + "\n");
  }

  /**
   * Sends a host a command, and prints its answer.
   *
   * @param wanted the prefix that the answer must have
   */
  private void ask(Host host, String command, String wanted) throws Failure {
    terminal.flush();
    long begin = System.nanoTime();
    String answer;
    try {
      Writer in = host.process().outputWriter(StandardCharsets.UTF_8);
      in.write(command + "\n");
      in.flush();
      answer =
          Optional.ofNullable(host.process().inputReader(StandardCharsets.UTF_8).readLine())
              .orElse("nothing, and ended");
    } catch (IOException e) {
      answer = Reason.of(e);
    }
    if (!answer.startsWith(wanted)) {
      throw new Failure(
          ExitCode.INTERNAL,
          "the demonstration went wrong: %s was expected to say \"%s\" but said \"%s\""
              .formatted(host.name(), wanted, Printable.line(answer)));
    }
    double seconds = (System.nanoTime() - begin) / 1e9;
    explain(
        String.format(
            Locale.ROOT, "%s: %s (%.1f s)", host.name(), Printable.line(answer), seconds));
  }

  /** Kills the hosts and removes the directory, however the demonstration has ended. */
  synchronized void leaveNothing() {
    hosts.forEach(Host::kill);
    try {
      FileTree.remove(directory);
    } catch (IOException e) {
      terminal.say(directory + " could not be removed: " + Reason.of(e));
    }
  }
}

// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.run;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.console.HostPorts;
import dev.leasehold.console.Terminal;
import dev.leasehold.engine.port.Processes;
import dev.leasehold.engine.port.Processes.Handle;
import dev.leasehold.engine.port.Processes.ProcessId;
import dev.leasehold.linux.OwnName;
import dev.leasehold.linux.process.InheritedLock;
import dev.leasehold.run.local.RunProcesses;
import dev.leasehold.run.local.RunRecord.Peer;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.OutputStream;
import java.io.PrintStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** What may be alive counts as alive. */
class RunningCommandTest {
  private static final int SIGKILL = 9;

  private final String mark = OwnName.ofRun();
  private final ByteArrayOutputStream said = new ByteArrayOutputStream();
  private final PrintStream err = new PrintStream(said, true, StandardCharsets.UTF_8);
  private final Announcer announcer = new Announcer(new Terminal(err, err, false));
  private final Faulty processes = new Faulty(HostPorts.processes());

  private RunningCommand command;

  /** No leases of others are to be seen to. */
  private record Nothing() implements KeptConnection {
    @Override
    public Peer peer() {
      return Peer.NOTHING;
    }

    @Override
    public int descriptor() {
      throw new UnsupportedOperationException();
    }

    @Override
    public boolean isNeeded() {
      return false;
    }
  }

  @BeforeEach
  void startACommand() throws Exception {
    RunOptions options = RunOptionsTest.parse("/nowhere", 60, List.of("--", "sleep", "300"));
    command =
        new RunningCommand(
            mark, Path.of("/dev/null"), options, new Nothing(), Map.of(), announcer, processes);
    command.open();
  }

  @AfterEach
  void endIt() {
    processes.fails = false;
    kill();
    command.awaitAllExitedAndWrites();
    command.close();
    announcer.close();
    // One that was slow to end was killed a moment ago.
    guards().forEach(guard -> guard.onExit().orTimeout(60, TimeUnit.SECONDS).join());
    assertThat(guards()).isEmpty();
  }

  private void kill() {
    HostPorts.processes()
        .find(command.id())
        .ifPresent(handle -> {
          handle.signal(SIGKILL);
          handle.close();
        });
  }

  private List<ProcessHandle> guards() {
    return ProcessHandle.current().children().filter(RunningCommandTest::isGuard).toList();
  }

  /** A process has no command line in the middle of exec(2), and setsid becomes the shell so. */
  private static boolean isGuard(ProcessHandle child) {
    String line = commandLine(child);
    while (line.isEmpty() && child.isAlive()) {
      Thread.onSpinWait();
      line = commandLine(child);
    }
    return line.contains("leasehold-guard");
  }

  private static String commandLine(ProcessHandle process) {
    try {
      return Files.readString(
          Path.of("/proc/" + process.pid() + "/cmdline"), StandardCharsets.ISO_8859_1);
    } catch (IOException e) {
      return "";
    }
  }

  /** Whoever knew it could keep the leases held with a process of his own. */
  @Test
  void theMarkStandsOnNoCommandLine() {
    assertThat(guards()).isNotEmpty().noneMatch(guard -> commandLine(guard).contains(mark));
    assertThat(ProcessHandle.allProcesses().toList())
        .noneMatch(process -> commandLine(process).contains(mark));
  }

  @Test
  void whileItCannotBeToldWhetherAnybodyLivesTheLeasesAreKept() throws Exception {
    processes.fails = true;
    Thread waiting = Thread.ofPlatform().start(command::awaitAllExitedAndWrites);
    processes.failures.await();
    assertThat(waiting.isAlive()).isTrue();
    processes.fails = false;
    kill();
    waiting.join();
    announcer.close();
    assertThat(said.toString(StandardCharsets.UTF_8))
        .contains("is not known whether the command has left processes behind")
        .contains("too many open files");
  }

  /** So the next run sees a process that has closed the lock, if supervisor and guard are dead. */
  @Test
  void theKeeperHoldsTheLockUntilTheLastProcessHasEnded(@TempDir Path directory) throws Exception {
    Path fifo = directory.resolve("fifo");
    assertThat(new ProcessBuilder("mkfifo", fifo.toString()).start().waitFor()).isZero();
    InheritedLock lock = InheritedLock.create(directory.resolve("lock"), new byte[0]);
    List<String> arguments =
        List.of("bash", "-c", "exec 31<&-; cat \"$0\" & exit 3", fifo.toString());
    try (Gate gate = new Gate(mark, arguments, Map.of(31, lock.descriptor()), processes)) {
      Path file = Files.createLink(directory.resolve("link"), lock.file());
      lock.close();
      gate.open();
      assertThat(gate.ended().join()).isEqualTo(3);
      try (OutputStream _ = Files.newOutputStream(fifo)) {
        assertThat(InheritedLock.isHeld(file)).isTrue();
        assertThat(gate.keeperEnded().isDone()).isFalse();
        assertThat(RunProcesses.haveAllEnded(file)).isFalse();
      }
      assertThat(gate.keeperEnded().join()).isZero();
      assertThat(InheritedLock.isHeld(file)).isFalse();
      assertThat(RunProcesses.haveAllEnded(file)).isTrue();
    }
  }

  @Test
  void theGuardStaysUntilItIsCertainThatNobodyLives() {
    command.close();
    assertThat(guards()).hasSize(1);
  }

  /** As the real ones when no file can be opened. */
  private static final class Faulty implements Processes {
    private final Processes real;

    /** Some seconds of looks: so long nothing is said. */
    private final CountDownLatch failures = new CountDownLatch(30);

    private volatile boolean fails;

    Faulty(Processes real) {
      this.real = real;
    }

    private void check() {
      if (fails) {
        failures.countDown();
        throw new IllegalStateException("too many open files");
      }
    }

    @Override
    public Optional<Handle> find(int pid) {
      check();
      return real.find(pid);
    }

    @Override
    public Optional<Handle> find(ProcessId id) {
      check();
      return real.find(id);
    }

    @Override
    public boolean run(List<String> argv) {
      return real.run(argv);
    }

    @Override
    public String bootId() {
      return real.bootId();
    }

    @Override
    public ProcessId self() {
      return real.self();
    }
  }
}

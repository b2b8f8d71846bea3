// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.journal;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.leasehold.cluster.config.WatchdogChoice;
import dev.leasehold.daemon.events.EventLog;
import dev.leasehold.daemon.files.JournalFile;
import dev.leasehold.daemon.files.JournalText;
import dev.leasehold.daemon.files.LossFile;
import dev.leasehold.daemon.files.ResetKind;
import dev.leasehold.daemon.watchdog.WatchdogSettings;
import dev.leasehold.engine.EngineConfig;
import dev.leasehold.engine.EngineConfig.Setting;
import dev.leasehold.engine.JoinOptions;
import dev.leasehold.engine.LeaseManager;
import dev.leasehold.engine.LockspaceSpec;
import dev.leasehold.engine.Resumption;
import dev.leasehold.engine.holder.HolderId;
import dev.leasehold.engine.holder.HolderLabel;
import dev.leasehold.engine.holder.HolderSnapshot;
import dev.leasehold.engine.holder.KillPath;
import dev.leasehold.engine.holder.Lifetime;
import dev.leasehold.engine.holder.Restrictions;
import dev.leasehold.engine.port.Processes.Handle;
import dev.leasehold.engine.port.Processes.ProcessId;
import dev.leasehold.engine.resource.DiskLocation;
import dev.leasehold.engine.resource.LeaseSnapshot;
import dev.leasehold.engine.resource.ResourceId;
import dev.leasehold.engine.resource.ResourceLocation;
import dev.leasehold.engine.resource.ResourceState;
import dev.leasehold.lease.DeltaHold;
import dev.leasehold.lease.HoldMode;
import dev.leasehold.lease.Member;
import dev.leasehold.linux.LinuxPorts;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.ondisk.Name;
import dev.leasehold.testkit.Slow;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Order;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;

/** What becomes of the holders of a daemon that was killed, and that the next cannot go on with. */
@Order(1)
@Execution(ExecutionMode.CONCURRENT) // Each test has its own files, and mostly waits.
class DaemonRecoveryTest {
  private static final Name LS = Name.of("LS");
  private static final Member MEMBER = new Member(1, 1);

  @TempDir Path dir;
  private final List<String> faults = new CopyOnWriteArrayList<>();
  private final List<String> said = new CopyOnWriteArrayList<>();
  private final LinuxPorts ports = new LinuxPorts((task, failure) -> faults.add(task + failure));

  private final List<Process> started = new ArrayList<>();
  private final List<LeaseManager> managers = new ArrayList<>();

  @AfterEach
  void leaveNothing() throws Exception {
    for (Process process : started) {
      process.destroyForcibly().waitFor();
    }
    for (LeaseManager manager : managers) {
      awaitGone(manager); // what they note in the end goes into our directory
    }
    while (LossFile.of(JournalFile.recordsIn(dir)).stream()
        .flatMap(loss -> loss.holders().stream())
        .anyMatch(holder -> holder.ended().isEmpty())) {
      Thread.sleep(5); // their ends are noted there, too, by tasks of the ports
    }
  }

  private static void awaitGone(LeaseManager manager) throws InterruptedException {
    while (!manager.lockspaces().all().isEmpty()) {
      Thread.sleep(5);
    }
  }

  private Process start(String script) throws IOException {
    Process process = new ProcessBuilder("/bin/sh", "-c", script).start();
    started.add(process);
    return process;
  }

  /** Ignores SIGTERM from the moment it is returned. */
  private Process stubborn() throws IOException {
    Process process = start("trap '' TERM; echo ready; while :; do sleep 0.1; done");
    assertThat(process.inputReader().readLine()).isEqualTo("ready");
    return process;
  }

  private ProcessId id(Process process) {
    try (Handle handle = ports.processes().find((int) process.pid()).orElseThrow()) {
      return handle.id();
    }
  }

  /** What a daemon has left that had a lease in LS for a process, and lost it. */
  private Path journal(String bootId, long renewed, ProcessId holder, Optional<KillPath> killPath)
      throws IOException {
    return journal(bootId, space(renewed, 1, true), ResetKind.NONE, holder, killPath);
  }

  private Resumption.Joined space(long renewed, int ioTimeout, boolean isLost) {
    return new Resumption.Joined(
        new LockspaceSpec(LS, 1, dir.resolve("ls").toString(), 0),
        JoinOptions.DEFAULT.withIoTimeout(ioTimeout),
        new DeltaHold(MEMBER, renewed, renewed * 1_000_000_000L),
        isLost,
        false,
        false);
  }

  private Path journal(
      String bootId,
      Resumption.Joined space,
      ResetKind guard,
      ProcessId holder,
      Optional<KillPath> killPath)
      throws IOException {
    HolderSnapshot registered =
        new HolderSnapshot(
            new HolderId(3),
            holder,
            Lifetime.PROCESS,
            HolderLabel.NONE,
            Restrictions.NONE,
            killPath,
            false,
            false,
            0,
            "");
    LeaseSnapshot lease =
        new LeaseSnapshot(
            ResourceLocation.of(ResourceId.of("LS", "disk"), DiskLocation.of("/none")),
            ResourceState.HELD,
            HoldMode.EXCLUSIVE,
            MEMBER,
            Optional.empty(),
            Optional.empty(),
            Optional.of(dir.resolve("disk").toString()),
            Optional.empty(),
            List.of(new LeaseSnapshot.Share(registered.id(), holder.pid(), 0, false)));
    Path file = dir.resolve("journal");
    new JournalFile(file)
        .replace(
            JournalText.program(bootId, new ProcessId(1, 2), Name.of("kvm1"))
                + JournalText.lockspace(space, guard, Optional.empty())
                + JournalText.holder(registered)
                + JournalText.lease(lease));
    return file;
  }

  /** A daemon that goes on from a journal. */
  private final class Next {

    private final EventLog events = new EventLog(ports.clock(), (level, line) -> said.add(line));

    private final LeaseManager manager;

    Next(Path journal, int grace) throws IOException {
      manager =
          TestRecovery.start(
                  journal,
                  ports,
                  new WatchdogSettings(WatchdogChoice.NONE, "/none", 60, 60),
                  events,
                  (name, watchdog, notes) -> {
                    EngineConfig config =
                        EngineConfig.of(name.orElse(Name.of("kvm2")))
                            .with(Setting.GRACE_PERIOD, grace);
                    LeaseManager engine = ports.engine(config, watchdog, notes);
                    engine.addListener(events);
                    return engine;
                  })
              .manager();
      managers.add(manager);
    }
  }

  private long now() {
    return ports.clock().bootNanos() / 1_000_000_000L;
  }

  private String boot() {
    return ports.processes().bootId();
  }

  @Test
  @Slow
  void nothingIsJoinedWhileAHolderOfALostLeaseRuns() throws Exception {
    Process stubborn = stubborn();
    Next next = new Next(journal(boot(), now() - 8, id(stubborn), Optional.empty()), 20);
    LockspaceSpec spec = new LockspaceSpec(LS, 1, dir.resolve("ls").toString(), 0);
    assertThatThrownBy(() -> next.manager.lockspaces().addLockspace(spec, JoinOptions.DEFAULT))
        .isInstanceOf(LeaseException.class);
    assertThat(stubborn.isAlive()).isTrue();
    assertThat(stubborn.waitFor(300, TimeUnit.SECONDS)).isTrue();
    awaitGone(next.manager);
    assertThat(said).anyMatch(line -> line.startsWith("event=lease_lost lockspace=\"LS\""));
    String killed = "event=holder_killed lockspace=\"LS\" pid=" + stubborn.pid() + " ";
    assertThat(said).filteredOn(line -> line.startsWith(killed)).hasSize(2); // asked first
    assertThat(faults).isEmpty();
  }

  @Test
  void leasesThatAreLostForLongLeaveNoGrace() throws Exception {
    Process stubborn = stubborn();
    Next _ = new Next(journal(boot(), now() - 100, id(stubborn), Optional.empty()), 40);
    assertThat(stubborn.waitFor(300, TimeUnit.SECONDS)).isTrue();
  }

  /** Killed in its turn, a daemon leaves what it had found itself. */
  @Test
  void whoeverIsStillBeingStoppedIsNotedAgain() throws Exception {
    Process stubborn = stubborn();
    Path journal = journal(boot(), now() - 8, id(stubborn), Optional.empty());
    Next _ = new Next(journal, 60);
    JournalText.Content noted = new JournalFile(journal).read().orElseThrow();
    assertThat(noted.left().program()).isEqualTo(ports.processes().self());
    assertThat(noted.left().lockspaces())
        .singleElement()
        .satisfies(space -> assertThat(space.lost()).isTrue());
    assertThat(noted.left().resources().holders())
        .extracting(HolderSnapshot::process)
        .contains(id(stubborn));
    assertThat(noted.left().resources().leases()).hasSize(1);
  }

  /** Its host id is not free on the disk: this host comes back to it, and no other one can. */
  @Test
  void whatWasLostIsStillKnownToTheNextDaemon() throws Exception {
    Path journal = journal(boot(), now() - 8, new ProcessId(1, 1), Optional.empty());
    Next next = new Next(journal, 1);
    awaitGone(next.manager);
    assertThat(next.manager.lockspaces().resumption(_ -> true))
        .extracting(space -> space.renewed().member())
        .containsExactly(MEMBER);
    assertThat(new JournalFile(journal).read().orElseThrow().left().lockspaces())
        .singleElement()
        .satisfies(space -> assertThat(space.lost()).isTrue());
  }

  @Test
  void itsKillProgramIsRunFirst() throws Exception {
    Path note = dir.resolve("note");
    Path program = dir.resolve("program");
    Files.writeString(program, "#!/bin/sh\necho \"$1\" > " + note + "\nkill \"$1\"\n");
    assertThat(program.toFile().setExecutable(true)).isTrue();
    Process holder = start("exec sleep 600");
    KillPath killPath = new KillPath(program.toString(), "", true);
    Next _ = new Next(journal(boot(), now() - 8, id(holder), Optional.of(killPath)), 40);
    assertThat(holder.waitFor(300, TimeUnit.SECONDS)).isTrue();
    assertThat(Files.readString(note)).isEqualTo(holder.pid() + "\n");
  }

  @Test
  void anotherProcessWithThePidIsLeftAlone() throws Exception {
    Process innocent = start("exec sleep 600");
    ProcessId its = id(innocent);
    ProcessId other = new ProcessId(its.pid(), its.startTicks() - 1);
    Next next = new Next(journal(boot(), 1, other, Optional.empty()), 0);
    awaitGone(next.manager);
    Next afterBoot = new Next(journal("another boot", 1, its, Optional.empty()), 0);
    assertThat(afterBoot.manager.lockspaces().all()).isEmpty();
    assertThat(innocent.isAlive()).isTrue();
  }
}

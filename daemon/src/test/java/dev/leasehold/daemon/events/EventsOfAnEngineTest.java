// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.events;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.leasehold.cluster.fault.Problem;
import dev.leasehold.cluster.fault.ProblemKind;
import dev.leasehold.engine.EngineConfig;
import dev.leasehold.engine.JoinOptions;
import dev.leasehold.engine.LeaseManager;
import dev.leasehold.engine.LeaseSession;
import dev.leasehold.engine.LockspaceFormat;
import dev.leasehold.engine.LockspaceSpec;
import dev.leasehold.engine.holder.HolderId;
import dev.leasehold.engine.holder.HolderLabel;
import dev.leasehold.engine.holder.Lifetime;
import dev.leasehold.engine.resource.AcquireOptions;
import dev.leasehold.engine.resource.AcquireRequest;
import dev.leasehold.engine.resource.AcquireResult;
import dev.leasehold.engine.resource.CreatePolicy;
import dev.leasehold.engine.resource.DiskLocation;
import dev.leasehold.engine.resource.LeaseRequest;
import dev.leasehold.engine.resource.ResourceId;
import dev.leasehold.engine.resource.ResourceLocation;
import dev.leasehold.lease.HoldMode;
import dev.leasehold.linux.LinuxPorts;
import dev.leasehold.linux.NoWatchdog;
import dev.leasehold.ondisk.Geometry;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.ondisk.Name;
import dev.leasehold.testkit.Slow;
import dev.leasehold.testkit.Waiting;
import java.io.RandomAccessFile;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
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

/** What a real engine on real files leads to in the log. */
@Order(1) // This class mostly waits, so it begins first and runs beside the others.
@Execution(ExecutionMode.CONCURRENT)
@Slow
class EventsOfAnEngineTest {
  private static final Duration TIMEOUT = Duration.ofMinutes(5);
  private static final Name LS = Name.of("LS");
  private static final int MAJOR_VERSION = 6;

  /** Seconds. On a busy machine a transfer takes some now and then. */
  private static final int IO_TIMEOUT = 3;

  /**
   * Seconds between silent and dead: others look only when they renew, and even one that is late is
   * to see both.
   */
  private static final int FIRE_TIMEOUT = 15;

  @TempDir Path dir;
  private final List<String> faults = new CopyOnWriteArrayList<>();
  private final List<String> lines = new CopyOnWriteArrayList<>();
  private final List<EventLog> logs = new CopyOnWriteArrayList<>();
  private final List<LeaseManager> managers = new CopyOnWriteArrayList<>();

  @AfterEach
  void end() {
    managers.forEach(LeaseManager::close);
    assertThat(faults).isEmpty();
  }

  private LeaseManager manager(String host) {
    LinuxPorts ports = new LinuxPorts((task, failure) -> faults.add(task + failure));
    LeaseManager manager =
        ports.engine(
            EngineConfig.of(Name.of(host)).withIoTimeout(IO_TIMEOUT).withWatchdog(FIRE_TIMEOUT, 1),
            new NoWatchdog());
    EventLog events = new EventLog(ports.clock(), (level, line) -> lines.add(level + " " + line));
    events.follow(manager);
    manager.addListener(new ProblemRegistry(events));
    logs.add(events);
    managers.add(manager);
    return manager;
  }

  private static void join(LeaseManager manager, Path directory, long hostId)
      throws LeaseException {
    String area = directory.resolve("ls").toString();
    manager.lockspaces().createLockspace(new LockspaceFormat(LS, area, 0, Geometry.SECTOR_512, 0));
    manager.lockspaces().addLockspace(new LockspaceSpec(LS, hostId, area, 0), JoinOptions.DEFAULT);
  }

  private static LeaseRequest web1(Path directory) {
    String file = directory.resolve("web1").toString();
    return LeaseRequest.of(
            ResourceLocation.of(ResourceId.of("LS", "web1"), DiskLocation.of(file)),
            HoldMode.EXCLUSIVE)
        .creating(CreatePolicy.DEFAULT)
        .forDisk("/srv/web1.qcow2");
  }

  private void await(String start) throws Exception {
    await(start, () -> {});
  }

  private boolean mayPersist(ProblemKind kind, String host) {
    return logs.getLast().mayPersist(Facts.in(LS, kind.problem()).with(Problem.Field.HOST, host));
  }

  private interface Step {
    void run() throws Exception;
  }

  private void await(String start, Step meanwhile) throws Exception {
    long deadline = System.nanoTime() + TIMEOUT.toNanos();
    while (lines.stream().noneMatch(line -> line.startsWith(start))) {
      meanwhile.run();
      assertThat(System.nanoTime() - deadline).as("%s in %s", start, lines).isNegative();
      Thread.sleep(20);
    }
  }

  private static void patch(Path file, int offset, int value) throws Exception {
    try (RandomAccessFile bytes = new RandomAccessFile(file.toFile(), "rw")) {
      bytes.seek(offset);
      bytes.write(value);
    }
  }

  @Test
  void aHostThatVanished() throws Exception {
    Path before = Files.createDirectory(dir.resolve("before"));
    Path after = Files.createDirectory(dir.resolve("after"));
    LeaseManager first = manager("kvm2");
    join(first, before, 2);
    first.session(HolderLabel.command("billing")).acquire(web1(before));
    for (String file : List.of("ls", "web1")) {
      Files.copy(before.resolve(file), after.resolve(file)); // where nobody renews any more
    }
    await("INFO event=lockspace_joined lockspace=\"LS\" host_id=2 generation=1 msg=");
    first.close();
    await("INFO event=lockspace_left lockspace=\"LS\" msg=");
    lines.clear();

    LeaseManager second = manager("kvm1");
    join(second, after, 1);
    try (LeaseSession session = second.session(HolderLabel.guest("web1", Optional.empty()))) {
      session.acquire(web1(after));
      String host = "lockspace=\"LS\" host_id=2 generation=1 host=\"kvm2\" ";
      await("WARNING event=host_silent lockspace=\"LS\" host=\"kvm2\" host_id=2 ");
      await("WARNING event=host_dead " + host);
      assertThat(mayPersist(ProblemKind.HOST_SILENT, "kvm2")).isTrue();
      assertThat(mayPersist(ProblemKind.HOST_DRAINED, "kvm1")).isFalse();
      await(
          "INFO event=lease_taken_over lockspace=\"LS\" lease=\"web1\" file=\""
              + after.resolve("web1")
              + "\" disk=\"/srv/web1.qcow2\" host_id=2 generation=1 host=\"kvm2\" pid="
              + ProcessHandle.current().pid()
              + " holder=\"guest web1\" msg=");
    }
    assertThat(lines).filteredOn(line -> line.contains("event=lease_taken_over")).hasSize(1);
  }

  /** A NAS that boots may show an empty directory, and a host without guests then leaves. */
  @Test
  void aLockspaceThatIsLeftBecauseItsFileIsMissing() throws Exception {
    LeaseManager manager = manager("kvm1");
    join(manager, dir, 1);
    Files.move(dir.resolve("ls"), dir.resolve("hidden"));
    Waiting.until(
        "the missing file", TIMEOUT, () -> manager.lockspaces().all().getFirst().missing());

    manager.lockspaces().removeLockspace(manager.lockspaces().all().getFirst().spec(), true);

    await("INFO event=lockspace_left");
    assertThat(lines)
        .anyMatch(it -> it.contains("lockspace LS: the file " + dir + "/ls is missing"));
  }

  @Test
  void storageThatGoesAway() throws Exception {
    LeaseManager manager = manager("kvm1");
    join(manager, dir, 1);
    Process guest = new ProcessBuilder("sleep", "600").start();
    try {
      int pid = (int) guest.pid();
      HolderId holder = manager.leases().register(pid, Lifetime.PROCESS, HolderLabel.NONE);
      assertThat(
              manager
                  .leases()
                  .acquire(holder, new AcquireRequest(List.of(web1(dir)), AcquireOptions.DEFAULT)))
          .isInstanceOf(AcquireResult.Granted.class);
      try (RandomAccessFile area = new RandomAccessFile(dir.resolve("ls").toFile(), "rw")) {
        area.setLength(0);
      }
      await("INFO event=renewal_failed lockspace=\"LS\" store=");
      await("ERROR event=lease_at_risk lockspace=\"LS\" store=");
      await("ERROR event=lease_lost lockspace=\"LS\" ");
      assertThat(mayPersist(ProblemKind.LEASE_AT_RISK, "")).isTrue();
      await(
          "WARNING event=holder_killed lockspace=\"LS\" pid="
              + pid
              + " incident=\"storage in LS\" msg=");
      assertThat(guest.waitFor(TIMEOUT.toSeconds(), TimeUnit.SECONDS)).isTrue();
    } finally {
      guest.destroyForcibly().waitFor();
    }
  }

  @Test
  void aLockspaceThatIsInitialisedWhileInUse() throws Exception {
    LeaseManager manager = manager("kvm1");
    Path area = dir.resolve("ls");
    manager
        .lockspaces()
        .createLockspace(new LockspaceFormat(LS, area.toString(), 0, Geometry.SECTOR_512, 0));
    byte[] fresh = Files.readAllBytes(area);
    join(manager, dir, 1);
    String told = "ERROR event=host_id_conflict lockspace=\"LS\" ";
    await(
        told,
        () -> {
          // Again: a renewal that was under way may have put the record back.
          try (RandomAccessFile file = new RandomAccessFile(area.toFile(), "rw")) {
            file.write(fresh);
          }
        });
  }

  @Test
  void anUnknownFormat() throws Exception {
    LeaseManager manager = manager("kvm1");
    join(manager, dir, 1);
    try (LeaseSession session = manager.session(HolderLabel.command("x"))) {
      session.acquire(web1(dir));
      session.releaseAll();
      Path file = dir.resolve("web1");
      patch(file, MAJOR_VERSION, 9);
      assertThatThrownBy(() -> session.acquire(web1(dir))).isInstanceOf(LeaseException.class);
      await(
          "ERROR event=unknown_lease_format lockspace=\"LS\" lease=\"web1\" file=\""
              + file
              + "\" disk=\"/srv/web1.qcow2\" msg=");
    }
    manager
        .lockspaces()
        .removeLockspace(new LockspaceSpec(LS, 1, dir.resolve("ls").toString(), 0), false);
    patch(dir.resolve("ls"), MAJOR_VERSION, 9);
    assertThatThrownBy(() -> join(manager, dir, 1)).isInstanceOf(LeaseException.class);
    await("ERROR event=unknown_lease_format lockspace=\"LS\" file=\"" + dir.resolve("ls") + "\"");
  }
}

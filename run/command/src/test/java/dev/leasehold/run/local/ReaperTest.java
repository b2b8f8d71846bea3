// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.run.local;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.console.HostPorts;
import dev.leasehold.console.disk.LeaseDirectory;
import dev.leasehold.engine.port.Processes.ProcessId;
import dev.leasehold.ondisk.AreaImages;
import dev.leasehold.ondisk.Geometry;
import dev.leasehold.ondisk.LeaderRecord;
import dev.leasehold.ondisk.Name;
import dev.leasehold.run.local.RunRecord.Peer;
import dev.leasehold.testkit.NeedsRoot;
import java.io.IOException;
import java.lang.foreign.MemorySegment;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Only what is certainly dead is given back, and only if nobody else can have it. */
class ReaperTest {
  private static final Name SPACE = Name.of(LeaseDirectory.LOCKSPACE);
  private static final int HOST_ID = 3;

  /** Longer than one write takes on a busy machine. */
  private static final int IO_TIMEOUT = 3;

  @TempDir private Path directory;
  private final Origin here = Origin.now();
  private LeaseDirectory leases;
  private Path journal;
  private LocalRuns runs;
  private Reaper reaper;

  @BeforeEach
  void aLeaseDirectory() throws Exception {
    Path path = Files.createDirectory(directory.resolve("leases"));
    leases = new LeaseDirectory(path.toString(), false);
    byte[] area = new byte[Geometry.SECTOR_512.alignSize()];
    AreaImages.lockspace(SPACE, Geometry.SECTOR_512, 1).writeTo(MemorySegment.ofArray(area), 0);
    Files.write(Path.of(leases.lockspacePath()), area);
    journal = Files.createDirectory(directory.resolve("journal"));
    runs = new LocalRuns(List.of(journal));
    reaper = new Reaper(runs, leases, 60);
  }

  @Test
  @NeedsRoot
  void anotherUserCannotFillTheMemoryWithRecords() throws Exception {
    String text =
        "x".repeat(400_000) + "\n" + RunRecordText.encode(RunRecord.local("his", List.of()));
    for (int i = 0; i < 5; i++) {
      Path file = Files.writeString(journal.resolve("leasehold-run." + i), text);
      Files.setAttribute(file, "unix:uid", 60_001);
    }
    try (RunEntry _ = runs.enter(RunRecord.local("ours", List.of()))) {
      assertThat(runs.all()).hasSize(3).extracting(RunRecord::commandLine).contains("ours");
    }
  }

  /** A run of this machine that is dead, with nothing left of it but its files. */
  private RunRecord dead() {
    return dead(here);
  }

  private RunRecord dead(Origin origin) {
    RunRecord some = RunRecordTextTest.RUN;
    return new RunRecord(
        origin,
        new ProcessId(4_000_000, 1),
        some.owner(),
        LocalRuns.realPath(leases),
        HOST_ID,
        IO_TIMEOUT,
        some.since(),
        RunRecord.Phase.HELD,
        Optional.of(new ProcessId(4_000_001, 1)),
        "some command",
        some.disks(),
        Peer.NOTHING);
  }

  /** Its record in the lockspace, renewed so many seconds ago. */
  private void renewed(String owner, long secondsAgo) throws IOException {
    long now = HostPorts.clock().monotonicSeconds();
    LeaderRecord record =
        LeaderRecord.freshDelta(SPACE, Geometry.SECTOR_512, IO_TIMEOUT)
            .deltaAcquired(HOST_ID, Name.ofOwner(owner), now - secondsAgo, IO_TIMEOUT);
    Path file = Path.of(leases.lockspacePath());
    byte[] area = Files.readAllBytes(file);
    record.encode(MemorySegment.ofArray(area), Geometry.SECTOR_512.deltaOffset(HOST_ID));
    Files.write(file, area);
  }

  private LeaderRecord record() throws IOException {
    byte[] area = Files.readAllBytes(Path.of(leases.lockspacePath()));
    return LeaderRecord.decode(
        MemorySegment.ofArray(area), Geometry.SECTOR_512.deltaOffset(HOST_ID));
  }

  /** Notes a run down as one that has died: nobody has its lock. */
  private void noteDown(RunRecord run) throws IOException {
    Files.writeString(journal.resolve("leasehold-run.1"), RunRecordText.encode(run));
  }

  /** It looks at all processes of this machine; one that starts or ends leaves it in doubt. */
  private List<String> reap() throws Exception {
    List<String> remarks = reaper.reap();
    while (remarks.stream().anyMatch(remark -> remark.contains("is not known whether"))) {
      remarks = reaper.reap();
    }
    return remarks;
  }

  private void assertGivenBack() throws Exception {
    LeaderRecord before = record();
    assertThat(reap()).isEmpty();
    assertThat(record()).isEqualTo(before.deltaReleased());
    assertThat(record().isFree()).isTrue();
    assertThat(journal).isEmptyDirectory();
  }

  /** What was said. */
  private List<String> assertLeftAlone() throws Exception {
    byte[] before = Files.readAllBytes(Path.of(leases.lockspacePath()));
    List<String> remarks = reap();
    assertThat(Files.readAllBytes(Path.of(leases.lockspacePath()))).isEqualTo(before);
    return remarks;
  }

  /** It is not this machine's business, and whoever looks next removes it. */
  private void assertForgotten() throws Exception {
    assertThat(assertLeftAlone()).isEmpty();
    assertThat(runs.all()).isEmpty();
    assertThat(journal).isEmptyDirectory();
  }

  private void assertNotForgotten() throws Exception {
    assertThat(runs.all()).isEmpty();
    assertThat(journal).isNotEmptyDirectory();
  }

  @Test
  void aDeadRunIsGivenBack() throws Exception {
    noteDown(dead());
    renewed(dead().owner(), 5);
    assertGivenBack();
  }

  /** That may still land. */
  @Test
  void aRunThatDiedWhileItWroteToLeasesIsLeftToTime() throws Exception {
    noteDown(dead().in(RunRecord.Phase.ACQUIRING));
    renewed(dead().owner(), 5);
    assertThat(assertLeftAlone()).isEmpty();
    assertThat(journal).isEmptyDirectory();
  }

  /** The daemon sees to its leases; the lockspace is not even looked at. */
  @Test
  void aDeadRunOfTheDaemonsIsForgotten() throws Exception {
    String text = RunRecordText.encode(dead()).replace("end\n", "leases-by daemon\nend\n");
    RunRecord run = RunRecordText.decode(text).orElseThrow();
    assertThat(run.peer()).isEqualTo(Peer.DAEMON);
    assertThat(RunRecordText.encode(run)).isEqualTo(text);
    noteDown(run);
    renewed(run.owner(), 5);
    assertForgotten();
  }

  @Test
  void aLiveRunIsLeftAlone() throws Exception {
    renewed(dead().owner(), 5);
    try (RunEntry entry = runs.enter(dead())) {
      assertLeftAlone();
      assertThat(runs.all()).containsExactly(entry.run());
      entry.noteFreedHostId();
    }
    assertThat(journal).isEmptyDirectory();
  }

  @Test
  void aCommandThatLivesOnKeepsItsLeases() throws Exception {
    RunRecord run = dead().running(HostPorts.processes().self(), Peer.NOTHING);
    noteDown(run);
    renewed(run.owner(), 5);
    assertThat(assertLeftAlone()).isEmpty();
    assertThat(runs.all()).containsExactly(run);
  }

  @Test
  void aProcessWithTheMarkKeepsTheLeases() throws Exception {
    noteDown(dead());
    renewed(dead().owner(), 5);
    ProcessBuilder builder = new ProcessBuilder("sleep", "300");
    builder.environment().put(MarkedProcesses.VARIABLE, MarkedProcesses.newMark(dead().owner()));
    Process sleep = builder.start();
    try {
      assertThat(assertLeftAlone()).isEmpty();
      assertThat(runs.all()).containsExactly(dead());
    } finally {
      sleep.destroyForcibly().waitFor();
    }
    assertGivenBack();
  }

  @Test
  void anotherPidNamespaceCannotBeJudged() throws Exception {
    noteDown(dead(new Origin(here.bootId(), here.suspendedSeconds(), here.pidNamespace() + 1)));
    renewed(dead().owner(), 5);
    assertLeftAlone();
    assertNotForgotten();
  }

  @Test
  void anEarlierBootIsForgotten() throws Exception {
    noteDown(dead(new Origin("another boot", here.suspendedSeconds(), here.pidNamespace())));
    renewed(dead().owner(), 5);
    assertForgotten();
  }

  @Test
  void aRecordThatIsSomebodyElsesIsLeftAlone() throws Exception {
    noteDown(dead());
    renewed("other.0123456789ab", 5);
    assertLeftAlone();
    assertThat(journal).isEmptyDirectory();
  }

  /** Everybody may make files there, and say that a host id of others is free. */
  @Test
  @NeedsRoot
  void whatOthersNoteDownIsNotBelieved() throws Exception {
    noteDown(dead());
    Files.setAttribute(journal.resolve("leasehold-run.1"), "unix:uid", 65534);
    renewed(dead().owner(), 5);
    assertLeftAlone();
    assertNotForgotten();
    // But whoever lives keeps us off his disks.
    RunRecord alive = dead().running(HostPorts.processes().self(), Peer.NOTHING);
    Files.writeString(journal.resolve("leasehold-run.1"), RunRecordText.encode(alive));
    assertThat(runs.all()).containsExactly(alive);
    assertThat(runs.own()).isEmpty();
  }

  @Test
  void aRecordThatAnotherHostMayBeTakingIsLeftAlone() throws Exception {
    // 8N + W is 84 s; three for the write and two for the clocks leave 79 s.
    noteDown(dead());
    renewed(dead().owner(), 81);
    List<String> remarks = assertLeftAlone();
    assertThat(remarks).hasSize(1);
    assertThat(remarks.getFirst()).contains("another host may be about to take it");
    assertThat(journal).isEmptyDirectory();
  }

  @Test
  void hostsWithAShorterWatchdogTimeMayBeTakingItSooner() throws Exception {
    // 8N + W is 54 s.
    reaper = new Reaper(runs, leases, 30);
    noteDown(dead());
    renewed(dead().owner(), 51);

    assertThat(assertLeftAlone()).singleElement().asString().contains("another host may be about");
  }

  @Test
  void timeThatTheHostWasSuspendedCounts() throws Exception {
    noteDown(dead(new Origin(here.bootId(), here.suspendedSeconds() - 80, here.pidNamespace())));
    renewed(dead().owner(), 2);
    assertThat(assertLeftAlone()).hasSize(1);
  }

  @Test
  void theLastWholeRecordCounts() throws Exception {
    String first = RunRecordText.encode(dead().in(RunRecord.Phase.RELEASING));
    String last = RunRecordText.encode(dead());
    Path file = journal.resolve("leasehold-run.1");
    Files.writeString(file, first + last + first.substring(0, first.length() / 2));
    assertThat(runs.own()).containsExactly(dead());
    Files.writeString(file, last.substring(0, last.length() / 2));
    assertThat(runs.own()).isEmpty();
  }
}

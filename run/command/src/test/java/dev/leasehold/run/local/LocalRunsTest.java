// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.run.local;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.leasehold.console.Failure;
import dev.leasehold.console.disk.Disk;
import dev.leasehold.console.disk.DiskMode;
import dev.leasehold.testkit.NeedsRoot;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Collections;
import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** What other users put into the directory of the runs costs nobody but themselves. */
@NeedsRoot
class LocalRunsTest {
  private static final int STRANGER = 60_001;
  private static final Disk DISK = new Disk("/d", DiskMode.SHARED, Optional.empty());

  @TempDir private Path directory;
  private LocalRuns runs;
  private int files;

  @BeforeEach
  void asRoot() {
    runs = new LocalRuns(List.of(directory));
  }

  /** The record of a run that lives, because it names this process. */
  private static String record(String commandLine, int disks) {
    return RunRecordText.encode(RunRecord.local(commandLine, Collections.nCopies(disks, DISK)));
  }

  private void put(int user, String text) throws IOException {
    Path file = Files.writeString(directory.resolve("leasehold-run." + files++), text);
    Files.setAttribute(file, "unix:uid", user);
  }

  private static String padded(String record, int size) {
    return "x".repeat(size - record.length() - 1) + "\n" + record;
  }

  /** Each line behind the record used to be compared with each disk: eight billion times here. */
  @Test
  @Timeout(value = 60, threadMode = Timeout.ThreadMode.SEPARATE_THREAD)
  void aMegabyteOfDisksAndLinesHidesNoOtherRun() throws Exception {
    put(STRANGER, record("bad", 16_000) + "\n".repeat(500_000));
    put(STRANGER, record("his", 1));
    put(0, record("root's", 1));
    assertThat(runs.all()).extracting(RunRecord::commandLine).containsExactly("root's", "his");
  }

  /** Each such record used to cause two searches through the environments of all processes. */
  @Test
  @Timeout(value = 30, threadMode = Timeout.ThreadMode.SEPARATE_THREAD)
  void oneSearchTellsWhichOfManyDeadRunsHasLeftAProcess() throws Exception {
    for (int i = 0; i < 700; i++) {
      put(STRANGER, dead("forged" + i));
    }
    put(0, dead("orphaned"));
    ProcessBuilder builder = new ProcessBuilder("sleep", "300");
    builder.environment().put(MarkedProcesses.VARIABLE, MarkedProcesses.newMark("orphaned"));
    Process orphan = builder.start();
    try {
      List<RunRecord> living = runs.all();
      while (living.size() > 1) { // on a busy machine a search may give up, and then all runs count
        living = runs.all();
      }
      assertThat(living).extracting(RunRecord::owner).containsExactly("orphaned");
    } finally {
      orphan.destroyForcibly().waitFor();
    }
  }

  /** The record of a run with leases whose supervisor has ended. */
  private static String dead(String owner) {
    return RunRecordText.encode(RunRecord.of("/srv/leases", 10, "dead", List.of(DISK)))
        .replaceFirst("\nsupervisor .*", "\nsupervisor 1 999999999999")
        .replaceFirst("\nowner .*", "\nowner " + owner);
  }

  @Test
  void onlyTheLargestFilesOfAUserAreIgnored() throws Exception {
    for (int i = 0; i < 10; i++) {
      put(STRANGER, padded(record("fills the quota", 0), RecordFiles.QUOTA));
      put(STRANGER, record("small", 1));
    }
    put(STRANGER + 1, padded(record("of a third user", 0), RecordFiles.QUOTA));
    assertThat(runs.all())
        .extracting(RunRecord::commandLine)
        .hasSize(11)
        .containsOnly("small", "of a third user");
  }

  @Test
  void manyUserIdsCannotFillTheMemory() throws Exception {
    for (int i = 0; i < 17; i++) {
      put(STRANGER + i, padded(record("his", 0), RecordFiles.QUOTA));
    }
    assertThatThrownBy(runs::all)
        .isInstanceOf(Failure.class)
        .hasMessageContaining("more than 16 MiB of records in " + directory);
    assertThat(runs.own("/srv/leases")).isEmpty();
  }

  /** To go on with the runs that were seen so far would let two runs share a disk. */
  @Test
  void aScanThatTakesTooLongFails() throws Exception {
    put(STRANGER, record("his", 1));
    RecordFiles scan = new RecordFiles(List.of(directory), Duration.ofNanos(-1));
    assertThatThrownBy(() -> scan.read(_ -> true))
        .isInstanceOf(Failure.class)
        .hasMessageContaining("to scan the files in " + directory);
  }

  @Test
  void linksAndPipesAreNotRead() throws Exception {
    Path elsewhere = Files.writeString(directory.resolve("elsewhere"), record("linked", 1));
    Files.createSymbolicLink(directory.resolve("leasehold-run.link"), elsewhere);
    assertThat(new ProcessBuilder("mkfifo", directory + "/leasehold-run.pipe").start().waitFor())
        .isZero();
    put(STRANGER, record("his", 1));
    assertThat(runs.all()).extracting(RunRecord::commandLine).containsExactly("his");
  }

  @Test
  void aDiskThatAStrangerHasMadeMeanwhileIsKnownByItsFile() throws Exception {
    String path = Files.createFile(directory.resolve("new.img")).toString();
    List<Disk> disks = List.of(new Disk(path, DiskMode.EXCLUSIVE, Optional.empty()));
    put(STRANGER, RunRecordText.encode(RunRecord.local("his", disks)));
    assertThat(runs.allWithNewDisks().getFirst().disks())
        .containsExactly(new Disk(path, DiskMode.EXCLUSIVE, Disk.fileAt(path)));
  }
}

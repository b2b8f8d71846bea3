// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.journal;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.daemon.files.JournalFile;
import dev.leasehold.daemon.files.LossFile;
import dev.leasehold.engine.LossReason;
import dev.leasehold.engine.holder.HolderId;
import dev.leasehold.engine.holder.HolderLabel;
import dev.leasehold.engine.holder.HolderSnapshot;
import dev.leasehold.engine.holder.Lifetime;
import dev.leasehold.engine.holder.Restrictions;
import dev.leasehold.lease.Member;
import dev.leasehold.linux.LinuxPorts;
import dev.leasehold.ondisk.Name;
import dev.leasehold.report.LossReport;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CopyOnWriteArrayList;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** What is noted of guests whose leases are lost, for whoever asks later. */
class LossRecorderTest {
  private static final Name LS = Name.of("LS");

  @TempDir private Path directory;
  private final List<String> faults = new CopyOnWriteArrayList<>();
  private final LinuxPorts ports = new LinuxPorts((task, failure) -> faults.add(task + failure));

  private LossRecorder book() {
    return new LossRecorder(
        JournalFile.recordsIn(directory), ports.processes(), ports.clock(), faults::add);
  }

  private List<LossReport> read() {
    return LossFile.of(JournalFile.recordsIn(directory));
  }

  private HolderSnapshot guest(Process process) {
    return new HolderSnapshot(
        new HolderId(1),
        ports.processes().find((int) process.pid()).orElseThrow().id(),
        Lifetime.PROCESS,
        HolderLabel.guest("web 1", Optional.empty()),
        Restrictions.NONE,
        Optional.empty(),
        false,
        false,
        0,
        "");
  }

  @Test
  void aLossLastsUntilTheHostHasJoinedAgainAlsoWithAnotherDaemon() throws Exception {
    Process process = new ProcessBuilder("sleep", "300").start();
    HolderSnapshot guest = guest(process);
    LossRecorder first = book();
    first.holderStopped(LS, guest, "SIGTERM"); // somebody leaves the lockspace by force
    assertThat(read()).isEmpty();
    first.lost(LS, LossReason.EXPIRED, "the storage is away");
    first.holderStopped(LS, guest, "SIGTERM");
    first.holderStopped(LS, guest, "SIGKILL");
    LossReport loss = read().getFirst();
    assertThat(loss.why()).isEqualTo("the storage is away");
    assertThat(loss.holders()).hasSize(1);
    assertThat(loss.holders().getFirst().label().describe()).isEqualTo("guest web 1");
    assertThat(loss.holders().getFirst().ended()).isEmpty();

    process.destroyForcibly().waitFor();
    while (read().getFirst().holders().getFirst().ended().isEmpty()) {
      Thread.onSpinWait();
    }
    LossRecorder second = book();
    second.lost(LS, LossReason.EXPIRED, "still");
    assertThat(read()).as("it has not joined since").hasSize(1);
    assertThat(read().getFirst().over()).isEmpty();
    second.joined(LS, new LossRecorder.Membership("/ls", Optional.of(new Member(3, 7))));
    assertThat(read().getFirst().over()).isPresent();
    second.lost(LS, LossReason.REMOVED, "as asked");
    second.lost(LS, LossReason.CORRUPT, "overwritten");
    assertThat(read())
        .extracting(LossReport::why)
        .containsExactly("the storage is away", "overwritten");
    assertThat(read().getLast().path()).isEqualTo("/ls");
    assertThat(read().getLast().member()).hasValue(new Member(3, 7));
    assertThat(faults).isEmpty();
  }

  /** Whoever reads of the loss before they are told to stop must not believe that nobody writes. */
  @Test
  void whoHasLeasesIsNamedFromTheStart() throws Exception {
    Process process = new ProcessBuilder("sleep", "300").start();
    try {
      LossRecorder book = book();
      HolderSnapshot guest = guest(process);
      book.follow(lockspace -> lockspace.equals(LS) ? List.of(guest) : List.of());
      book.lost(LS, LossReason.EXPIRED, "the storage is away");
      assertThat(read().getFirst().holders())
          .extracting(LossReport.Stopped::process)
          .containsExactly(guest.process());
      book.holderStopped(LS, guest, "SIGTERM");
      assertThat(read().getFirst().holders()).hasSize(1);
    } finally {
      process.destroyForcibly();
    }
    while (read().getFirst().holders().getFirst().ended().isEmpty()) {
      Thread.onSpinWait(); // the last that is written
    }
  }
}

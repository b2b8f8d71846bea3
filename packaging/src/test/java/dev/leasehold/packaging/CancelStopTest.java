// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.packaging;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.daemon.files.JournalText;
import dev.leasehold.engine.holder.HolderId;
import dev.leasehold.engine.holder.HolderLabel;
import dev.leasehold.engine.holder.HolderSnapshot;
import dev.leasehold.engine.holder.Lifetime;
import dev.leasehold.engine.holder.Restrictions;
import dev.leasehold.engine.port.Processes.ProcessId;
import dev.leasehold.engine.resource.DiskLocation;
import dev.leasehold.engine.resource.LeaseSnapshot;
import dev.leasehold.engine.resource.ResourceId;
import dev.leasehold.engine.resource.ResourceLocation;
import dev.leasehold.engine.resource.ResourceState;
import dev.leasehold.lease.HoldMode;
import dev.leasehold.lease.Member;
import dev.leasehold.linux.ProcFile;
import dev.leasehold.ondisk.Name;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** For which journals and jobs of systemd {@code cancel-stop} starts the daemon again. */
class CancelStopTest {
  private static final Path SCRIPT =
      Tool.SOURCES.resolve("packaging/src/main/files/bin/cancel-stop").toAbsolutePath();
  private static final String STOP = "7 leasehold.service stop running\n";
  private static final HolderId GUEST = new HolderId(5);
  private static final ResourceId DISK = new ResourceId(Name.of("a space"), Name.of("disk 1"));
  private static final int PID = (int) ProcessHandle.current().pid();
  private static final ProcessId RUNNING =
      new ProcessId(PID, ProcFile.startTicks(PID).orElseThrow());
  private static final String HELD = heldBy(RUNNING);

  @TempDir private Path directory;

  @Test
  void aStopIsCancelledWhileARunningGuestHasALease() throws Exception {
    ResourceId other = new ResourceId(DISK.lockspace(), Name.of("disk 2"));
    assertThat(output(STOP, HELD + JournalText.free(other)))
        .contains("the stop is cancelled", "--no-block start leasehold.service");
  }

  @Test
  void aStopWithoutLeasesOrRunningHoldersStaysAStop() throws Exception {
    assertThat(output(STOP, HELD + JournalText.free(DISK))).isEmpty();
    assertThat(output(STOP, HELD + JournalText.gone(GUEST))).isEmpty();
    assertThat(output(STOP, heldBy(new ProcessId(Integer.MAX_VALUE, 1)))).isEmpty();
    ProcessId formerOwnerOfPid = new ProcessId(RUNNING.pid(), RUNNING.startTicks() - 1);
    assertThat(output(STOP, heldBy(formerOwnerOfPid))).isEmpty();
  }

  @Test
  void aCrashARestartAndAShutdownStartNothing() throws Exception {
    assertThat(output("7 other.service stop running\n", HELD)).isEmpty();
    assertThat(output("7 leasehold.service restart running\n", HELD)).isEmpty();
    assertThat(output(STOP + "8 shutdown.target start waiting\n", HELD)).isEmpty();
  }

  /** Returns the journal's lines for a guest with one lease. */
  private static String heldBy(ProcessId process) {
    HolderSnapshot holder =
        new HolderSnapshot(
            GUEST,
            process,
            Lifetime.PROCESS,
            HolderLabel.NONE,
            Restrictions.NONE,
            Optional.empty(),
            false,
            false,
            0,
            "");
    LeaseSnapshot lease =
        new LeaseSnapshot(
            new ResourceLocation(DISK, List.of(DiskLocation.of("/lease"))),
            ResourceState.HELD,
            HoldMode.EXCLUSIVE,
            new Member(1, 1),
            Optional.empty(),
            Optional.empty(),
            Optional.empty(),
            Optional.empty(),
            List.of(new LeaseSnapshot.Share(GUEST, process.pid(), 0, false)));
    return JournalText.holder(holder) + JournalText.lease(lease);
  }

  /** Runs the script, and returns its messages and its starts of units. */
  private String output(String jobs, String journal) throws Exception {
    Files.writeString(directory.resolve("jobs"), jobs);
    Files.writeString(directory.resolve("leasehold.holders"), journal);
    String fake = "#!/bin/sh\ncase $1 in list-jobs) cat jobs ;; *) echo \"$*\" ;; esac\n";
    Files.setAttribute(Files.writeString(directory.resolve("systemctl"), fake), "unix:mode", 0755);
    String run = "cd \"$1\" && SANLOCK_RUN_DIR=$1 PATH=$1:$PATH timeout 60 sh \"$2\"";
    return Tool.ok("sh", "-c", run, "sh", directory.toString(), SCRIPT.toString());
  }
}

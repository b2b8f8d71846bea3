// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.journal;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.daemon.files.JournalFile;
import dev.leasehold.daemon.files.ResetKind;
import dev.leasehold.engine.EngineConfig;
import dev.leasehold.engine.LeaseManager;
import dev.leasehold.engine.holder.HolderId;
import dev.leasehold.engine.holder.HolderLabel;
import dev.leasehold.engine.holder.HolderSnapshot;
import dev.leasehold.engine.holder.Lifetime;
import dev.leasehold.linux.LinuxPorts;
import dev.leasehold.linux.NoWatchdog;
import dev.leasehold.ondisk.Name;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CopyOnWriteArrayList;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class DaemonJournalTest {
  @TempDir Path dir;
  private final List<String> faults = new CopyOnWriteArrayList<>();

  private interface Work {
    void run(LeaseManager manager, JournalFile file) throws Exception;
  }

  private void withEngine(Work work) throws Exception {
    LinuxPorts ports = new LinuxPorts((task, failure) -> faults.add(task + failure));
    JournalFile file = new JournalFile(dir.resolve("journal"));
    DaemonJournal journal =
        new DaemonJournal(
            file,
            ports.processes().self(),
            () -> ResetKind.NONE,
            _ -> Optional.empty(),
            faults::add);
    try (LeaseManager manager =
        ports.engine(EngineConfig.of(Name.of("kvm1")), new NoWatchdog(), journal)) {
      journal.follow(manager);
      journal.startFresh();
      work.run(manager, file);
    }
    assertThat(faults).isEmpty();
  }

  private static List<HolderSnapshot> noted(JournalFile file) throws IOException {
    return file.read().orElseThrow().left().resources().holders();
  }

  private static HolderId self(LeaseManager manager) throws Exception {
    int pid = Math.toIntExact(ProcessHandle.current().pid());
    return manager.leases().register(pid, Lifetime.PROCESS, HolderLabel.command("test"));
  }

  @Test
  void whatAServiceKeepsOfAHolderIsOnRecord() throws Exception {
    withEngine((manager, file) -> {
      HolderId holder = self(manager);
      manager.leases().remember(holder, "its disks");
      assertThat(noted(file)).extracting(HolderSnapshot::memo).containsExactly("its disks");
      manager.leases().unregister(holder);
      assertThat(noted(file)).isEmpty();
    });
  }

  /** Whatever happened often before, the file stays short. */
  @Test
  void theJournalBeginsAnewNowAndThen() throws Exception {
    withEngine((manager, file) -> {
      HolderId holder = self(manager);
      String message = "x".repeat(10_000);
      for (int i = 0; i < 1_000; i++) {
        manager.leases().remember(holder, message + i);
      }
      assertThat(noted(file)).extracting(HolderSnapshot::memo).containsExactly(message + 999);
      assertThat(Files.size(file.path())).isLessThan(1_200_000);
    });
  }
}

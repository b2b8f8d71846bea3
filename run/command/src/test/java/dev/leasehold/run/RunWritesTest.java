// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.run;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.engine.port.Processes;
import dev.leasehold.run.local.RunProcesses;
import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.Test;

/** A process that has ended, and whose writes have not. */
class RunWritesTest {
  private static final Processes.ProcessId ID = new Processes.ProcessId(42, 1);

  private final Writing process = new Writing();

  private RunWrites noted(List<String> disks) {
    RunWrites writes = new RunWrites(new One(), disks);
    writes.note(new RunProcesses.Found(List.of(process), Optional.empty()));
    return writes;
  }

  @Test
  void theLeasesWaitForWhatLandsLate() {
    RunWrites writes = noted(List.of("/no/such/disk"));
    process.ending = true;
    assertThat(writes.settled(true)).isFalse();
    assertThat(writes.where()).isEqualTo("nfs1:/images");
    process.settled = true;
    assertThat(writes.settled(true)).isTrue();
    assertThat(process.closed).isTrue();
  }

  /** A shell's short-lived children: else the host would be reset for them. */
  @Test
  void whoEndedBeforeItWasSeenIsNotWaitedFor() {
    process.ending = true;
    process.where = "";
    RunWrites writes = noted(List.of("/no/such/disk"));
    assertThat(process.closed).isTrue();
    assertThat(writes.settled(true)).isTrue();
  }

  @Test
  void whoStillEndsInGoodOrderIsNotCutOff() {
    RunWrites writes = noted(List.of("/no/such/disk"));
    writes.cutOff(false);
    assertThat(process.cut).isFalse();
    process.ending = true;
    writes.cutOff(false);
    assertThat(process.cut).isTrue();
  }

  @Test
  void leasesOfThisMachineAloneWaitForNothing() {
    RunWrites writes = noted(List.of());
    assertThat(writes.hasDisks()).isFalse();
    assertThat(writes.settled(false)).isTrue();
    assertThat(process.noted).isFalse();
  }

  private static final class Writing implements Processes.Handle {
    private boolean noted;
    private boolean ending;
    private boolean settled;
    private boolean cut;
    private boolean closed;
    private String where = "nfs1:/images";

    @Override
    public Processes.ProcessId id() {
      return ID;
    }

    @Override
    public boolean alive() {
      return !ending;
    }

    @Override
    public void noteWrites() {
      noted = true;
    }

    @Override
    public boolean ending() {
      return ending;
    }

    @Override
    public boolean settled() {
      return settled;
    }

    @Override
    public void cutOff() {
      cut = true;
    }

    @Override
    public String mayLandOn() {
      return where;
    }

    @Override
    public void onExit(Runnable action) {
      throw new UnsupportedOperationException();
    }

    @Override
    public boolean signal(int signal) {
      return false;
    }

    @Override
    public void close() {
      closed = true;
    }
  }

  private final class One implements Processes {
    @Override
    public Optional<Handle> find(int pid) {
      return Optional.of(process);
    }

    @Override
    public Optional<Handle> find(ProcessId id) {
      return Optional.of(process);
    }

    @Override
    public boolean run(List<String> argv) {
      return false;
    }

    @Override
    public String bootId() {
      return "";
    }

    @Override
    public ProcessId self() {
      return ID;
    }
  }
}

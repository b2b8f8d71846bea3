// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.engine.resource;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.leasehold.engine.holder.HolderId;
import dev.leasehold.engine.holder.HolderLabel;
import dev.leasehold.engine.holder.HolderTable;
import dev.leasehold.engine.holder.Lifetime;
import dev.leasehold.engine.resource.fake.FakeProcesses;
import dev.leasehold.ondisk.LeaseException;
import java.util.List;
import org.junit.jupiter.api.Test;

/** What the table refuses whoever asks. */
class ResourceTableTest {
  private record Asked(ResourceTable table, HolderId holder, Token token) {
    static Asked in(World world) throws LeaseException {
      FakeProcesses processes = new FakeProcesses(world.time);
      processes.spawn(10);
      ResourceTable table = new ResourceTable(processes, world.time);
      HolderTable holders = table.holders();
      HolderId holder = holders.register(10, Lifetime.PROCESS, HolderLabel.NONE, id -> {});
      ResourceTable.LocalDecision place =
          table.place(
              FakeHost.exclusive("a"),
              AcquireOptions.DEFAULT,
              holders.get(holder).orElseThrow(),
              world.host(1).lockspace,
              List.of());
      return new Asked(table, holder, ((ResourceTable.LocalDecision.Fresh) place).token());
    }
  }

  @Test
  void nothingIsGrantedThatIsNotOnTheDisk() throws Exception {
    World.run(world -> {
      Asked asked = Asked.in(world);
      assertThatThrownBy(() -> asked.table.grant(asked.holder, List.of(asked.token)))
          .hasMessageContaining("LS:a");
      assertThat(asked.table.tokensOf(asked.holder)).isEmpty();
      assertThat(asked.table.snapshot().leases().getFirst().state())
          .isEqualTo(ResourceState.ACQUIRING);
    });
  }

  /** Else it would not be given back yet when its holder is told so, and takes it again. */
  @Test
  void nobodyWritesANoteIntoALeaseThatIsGivenUp() throws Exception {
    World.run(world -> {
      Resource lease = Asked.in(world).token.resource;
      assertThat(lease.takeDiskIfKept()).isTrue();
      lease.giveDisk();
      lease.abandon();
      assertThat(lease.takeDiskIfKept()).isFalse();
      assertThat(lease.diskTaken()).isFalse();
    });
  }
}

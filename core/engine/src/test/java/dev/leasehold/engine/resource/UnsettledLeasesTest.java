// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.engine.resource;

import static dev.leasehold.engine.resource.FakeHost.exclusive;
import static dev.leasehold.engine.resource.FakeHost.shared;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.leasehold.engine.holder.HolderId;
import dev.leasehold.engine.holder.HolderLabel;
import dev.leasehold.engine.holder.Lifetime;
import dev.leasehold.engine.resource.AcquireOptions.Choice;
import dev.leasehold.engine.resource.fake.FakeProcesses.FakeProcess;
import dev.leasehold.engine.spi.KillPhase;
import dev.leasehold.engine.spi.LateWriter;
import dev.leasehold.lease.HoldMode;
import dev.leasehold.ondisk.ErrorCode;
import dev.leasehold.ondisk.LeaseException;
import org.junit.jupiter.api.Test;

/** What a process wrote may land after its end; nobody else may have its leases before. */
class UnsettledLeasesTest {
  private static HolderId register(FakeHost host, Lifetime lifetime) throws LeaseException {
    return host.engine.register(10, lifetime, HolderLabel.NONE);
  }

  @Test
  void aLeaseIsKeptUntilTheWritesOfItsDeadHolderHaveLanded() throws Exception {
    World.runSeeds(
        5,
        world -> {
          world.format("a", "b");
          FakeHost host = world.host(1);
          FakeProcess process = host.processes.spawn(10).writing(true);
          host.granted(register(host, Lifetime.PROCESS), exclusive("a"), exclusive("b"));
          process.die();
          world.pass(300);
          world.assertOwner("a", host);
          world.assertOwner("b", host);
          assertThat(process.wasCutOff()).isFalse();
          host.refused(host.holder(11), ErrorCode.EAGAIN, exclusive("a"));
          assertThat(host.engine.mayStillWrite()).isTrue();
          process.writing(false);
          world.pass(2);
          world.assertFree("a", "b");
          assertThat(host.engine.mayStillWrite()).isFalse();
          host.assertClean();
          assertThat(world.storage.openStores()).isZero();
        });
  }

  @Test
  void aConnectionThatADyingProcessClosesDoesNotFreeTheLease() throws Exception {
    World.run(world -> {
      world.format("a");
      FakeHost host = world.host(1);
      FakeProcess process = host.processes.spawn(10).writing(true);
      HolderId holder = register(host, Lifetime.CONNECTION);
      host.granted(holder, exclusive("a"));
      process.die();
      host.engine.unregister(holder);
      world.pass(60);
      world.assertOwner("a", host);
      process.writing(false);
      world.pass(2);
      world.assertFree("a");
    });
  }

  @Test
  void aReleaseOnBehalfOfAKilledGuestWaitsToo() throws Exception {
    World.run(world -> {
      world.format("a");
      FakeHost host = world.host(1);
      FakeProcess process = host.processes.spawn(10).writing(true);
      HolderId holder = register(host, Lifetime.CONNECTION);
      host.granted(holder, exclusive("a"));
      process.die();
      assertThatThrownBy(() -> host.release(holder, "a"))
          .isInstanceOfSatisfying(
              LeaseException.class,
              e -> {
                assertThat(e.code()).isEqualTo(ErrorCode.AIO_TIMEOUT);
                assertThat(e.detail()).contains("process 10 has ended", "nfs1:/images");
              });
      world.assertOwner("a", host);
      process.writing(false);
      world.pass(2);
      world.assertFree("a");
    });
  }

  @Test
  void aLivingProcessGivesItsLeaseBackAtOnce() throws Exception {
    World.run(world -> {
      world.format("a", "b");
      FakeHost host = world.host(1);
      host.processes.spawn(10).writing(true);
      HolderId holder = register(host, Lifetime.CONNECTION);
      host.granted(holder, exclusive("a"), exclusive("b"));
      host.release(holder, "a");
      world.assertFree("a");
      host.engine.unregister(holder);
      world.pass(1);
      world.assertFree("b");
    });
  }

  @Test
  void theLastSharerWaitsForThoseThatDiedBefore() throws Exception {
    World.run(world -> {
      world.format("a");
      FakeHost host = world.host(1);
      FakeProcess process = host.processes.spawn(10).writing(true);
      host.granted(register(host, Lifetime.PROCESS), shared("a"));
      HolderId other = host.holder(11);
      host.granted(other, shared("a"));
      process.die();
      world.pass(1);
      host.engine.unregister(other);
      world.pass(60);
      assertThat(world.sector("a", 1).mode().isShared()).isTrue();
      process.writing(false);
      world.pass(2);
      assertThat(world.sector("a", 1).mode().isShared()).isFalse();
    });
  }

  @Test
  void aSharerIsNotAloneBeforeTheWritesOfThoseThatDiedHaveLanded() throws Exception {
    World.run(world -> {
      world.format("a");
      FakeHost host = world.host(1);
      FakeProcess process = host.processes.spawn(10).writing(true);
      host.granted(register(host, Lifetime.PROCESS), shared("a"));
      HolderId other = host.holder(11);
      host.granted(other, shared("a"));
      process.die();
      world.pass(1);
      assertThatThrownBy(() -> host.engine.convert(other, World.id("a"), HoldMode.EXCLUSIVE, false))
          .isInstanceOfSatisfying(
              LeaseException.class,
              e -> {
                assertThat(e.code()).isEqualTo(ErrorCode.EAGAIN);
                assertThat(e.detail()).contains("process 10 has ended", "nfs1:/images");
              });
      assertThat(world.sector("a", 1).mode().isShared()).isTrue();
      process.writing(false);
      assertThat(host.engine.convert(other, World.id("a"), HoldMode.EXCLUSIVE, false).mode())
          .isEqualTo(HoldMode.EXCLUSIVE);
    });
  }

  @Test
  void anOrphanIsAdoptedOnlyWhenNothingOfItsHolderCanLand() throws Exception {
    World.run(world -> {
      world.format("a");
      FakeHost host = world.host(1);
      FakeProcess process = host.processes.spawn(10).writing(true);
      host.granted(register(host, Lifetime.PROCESS), exclusive("a").asPersistent());
      process.die();
      world.pass(1);
      HolderId heir = host.holder(11);
      AcquireOptions adopting = AcquireOptions.DEFAULT.with(Choice.ORPHAN);
      host.refused(heir, adopting, ErrorCode.EAGAIN, exclusive("a"));
      process.writing(false);
      world.pass(1);
      host.granted(heir, adopting, exclusive("a"));
    });
  }

  @Test
  void aLostLockspaceIsInUseUntilNothingCanLand() throws Exception {
    World.run(world -> {
      world.format("a");
      FakeHost host = world.host(1);
      FakeProcess process = host.processes.spawn(10).writing(true);
      host.granted(register(host, Lifetime.PROCESS), exclusive("a"));
      host.lockspace.kill();
      host.supervision().lockspaceDead(host.lockspace);
      host.supervision().killStep(host.lockspace, KillPhase.GRACEFUL);
      world.pass(60);
      assertThat(process.alive()).isFalse();
      assertThat(host.supervision().inUse(host.lockspace)).isTrue();
      assertThat(host.supervision().lateWriters(host.lockspace))
          .singleElement()
          .satisfies(writer -> assertThat(writer.where()).isEqualTo("nfs1:/images"));
      assertThat(process.wasCutOff()).isFalse();
      host.supervision().cutOff(host.lockspace);
      assertThat(process.wasCutOff()).isTrue();
      process.writing(false);
      assertThat(host.supervision().inUse(host.lockspace)).isFalse();
      world.pass(1);
      host.assertClean();
      world.assertOwner("a", host);
    });
  }

  @Test
  void onlyWhatWasKilledForGoodIsCutOffAlive() throws Exception {
    World.run(world -> {
      world.format("a");
      FakeHost host = world.host(1);
      FakeProcess process = host.processes.spawn(10).makeImmune();
      host.granted(register(host, Lifetime.PROCESS), exclusive("a"));
      host.lockspace.kill();
      host.supervision().lockspaceDead(host.lockspace);
      host.supervision().killStep(host.lockspace, KillPhase.GRACEFUL);
      host.supervision().cutOff(host.lockspace);
      assertThat(process.wasCutOff()).isFalse();
      host.supervision().killStep(host.lockspace, KillPhase.KILL);
      host.supervision().cutOff(host.lockspace);
      assertThat(process.wasCutOff()).isTrue();
    });
  }

  /** 10 and 12 hang on their storage; the connection of 11 is kept by the guard of its run. */
  @Test
  void whoKeepsItsLeaseAlthoughItWasKilledIsNamed() throws Exception {
    World.run(world -> {
      world.format("a", "b", "c");
      FakeHost host = world.host(1);
      FakeProcess guest = host.processes.spawn(12).makeImmune();
      host.granted(host.engine.register(12, Lifetime.CONNECTION, HolderLabel.NONE), exclusive("c"));
      host.processes.spawn(10).makeImmune();
      host.granted(register(host, Lifetime.PROCESS), exclusive("a"));
      FakeProcess run = host.processes.spawn(11).makeImmune();
      host.granted(host.engine.register(11, Lifetime.CONNECTION, HolderLabel.NONE), exclusive("b"));
      host.lockspace.kill();
      host.supervision().lockspaceDead(host.lockspace);
      host.supervision().killStep(host.lockspace, KillPhase.GRACEFUL);
      assertThat(host.supervision().lateWriters(host.lockspace)).isEmpty();
      run.die();
      guest.writing(true).die();
      assertThat(host.supervision().lateWriters(host.lockspace))
          .containsExactly(new LateWriter(12, "process 12", "nfs1:/images"));
      host.supervision().killStep(host.lockspace, KillPhase.KILL);
      assertThat(host.supervision().lateWriters(host.lockspace))
          .contains(
              new LateWriter(10, "process 10", "nfs1:/images"),
              new LateWriter(11, "process 11", ""));
    });
  }
}

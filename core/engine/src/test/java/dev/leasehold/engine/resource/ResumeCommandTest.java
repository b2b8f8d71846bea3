// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.engine.resource;

import static dev.leasehold.engine.resource.FakeHost.exclusive;
import static dev.leasehold.engine.resource.FakeHost.shared;
import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.engine.holder.HolderId;
import dev.leasehold.engine.holder.HolderLabel;
import dev.leasehold.engine.holder.HolderSnapshot;
import dev.leasehold.engine.holder.Lifetime;
import dev.leasehold.engine.resource.AcquireOptions.Choice;
import dev.leasehold.engine.resource.fake.FakeProcesses.FakeProcess;
import dev.leasehold.lease.HoldMode;
import dev.leasehold.ondisk.ErrorCode;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.function.BooleanSupplier;
import org.junit.jupiter.api.Test;

/** A program goes on with what the one before it had (docs/internals/design.md). */
class ResumeCommandTest {

  @Test
  void holdersAndLeasesAreAsTheyWere() throws Exception {
    World.run(world -> {
      world.format("a", "b");
      FakeHost first = world.host(1);
      HolderId guest = first.holder(10);
      HolderId client = first.holder(11);
      first.granted(guest, exclusive("a"), shared("b"));
      first.granted(client, shared("b"));
      first.engine.remember(guest, "its disks");
      FakeHost next = first.next();
      next.resumeFrom(first);
      assertThat(next.holds(guest)).containsExactly("a", "b");
      assertThat(next.holds(client)).containsExactly("b");
      assertThat(next.processes.log())
          .as("of whom writes are waited for; without a file that takes ten seconds")
          .containsExactlyInAnyOrder(
              "ended 1 [/lease/a]",
              "ended 1 [/lease/b]",
              "ended 1 []"); // of who shared the disk of b before, which nobody has named
      assertThat(next.engine.snapshot().holders())
          .extracting(HolderSnapshot::memo)
          .containsExactly("its disks", "");
      FakeHost other = world.host(2);
      other.refused(other.holder(20), ErrorCode.EAGAIN, exclusive("b"));
      next.release(guest, "b");
      next.release(client, "b");
      next.engine.convert(guest, World.id("a"), HoldMode.SHARED, true);
      next.release(guest, "a");
      world.assertFree("a", "b");
      next.assertClean();
    });
  }

  @Test
  void theSameWritesAreWatchedOnceHoweverManyLeasesWaitForThem() throws Exception {
    World.run(world -> {
      world.format("a", "b", "c");
      FakeHost first = world.host(1);
      first.granted(first.holder(10), shared("a"), shared("b"), shared("c"));
      first.granted(first.holder(11), shared("a"), shared("b"), shared("c"));
      FakeHost next = first.next();
      next.resumeFrom(first);
      assertThat(next.processes.log()).contains("ended 1 []").doesNotHaveDuplicates();
    });
  }

  @Test
  void whoeverHasEndedMeanwhileLosesHisLeases() throws Exception {
    World.run(world -> {
      world.format("a");
      FakeHost first = world.host(1);
      FakeProcess process = first.processes.spawn(10);
      first.granted(first.engine.register(10, Lifetime.PROCESS, HolderLabel.NONE), exclusive("a"));
      process.die();
      FakeHost next = first.next();
      next.resumeFrom(first);
      world.pass(2);
      world.assertFree("a");
      next.assertClean();
      assertThat(next.engine.snapshot().holders()).isEmpty();
    });
  }

  @Test
  void theDisksOfAHolderThatHasEndedMeanwhileAreFlushed() throws Exception {
    World.run(world -> {
      world.format("a", "b", "migration");
      FakeHost first = world.host(1);
      FakeProcess plain = first.processes.spawn(10);
      FakeProcess arriving = first.processes.spawn(11);
      first.granted(
          first.engine.register(10, Lifetime.PROCESS, HolderLabel.NONE),
          exclusive("a").forDisk("/srv/a"));
      first.granted(
          first.engine.register(11, Lifetime.PROCESS, HolderLabel.NONE),
          exclusive("b").forDisk("/srv/b"),
          exclusive("migration"));
      first.notes.killedAfter(0);
      plain.die();
      arriving.die();
      FakeHost next = first.next();
      next.resumeFrom(first);
      assertThat(next.processes.log()).contains("ended 10 [/srv/a]", "ended 1 [/srv/b]");
    });
  }

  /** Somebody has written to the lease: two may be writing to the disk. */
  @Test
  void aLeaseThatIsNotOursAnyMoreCostsItsHolder() throws Exception {
    World.run(world -> {
      world.format("a");
      FakeHost first = world.host(1);
      HolderId guest = first.holder(10);
      first.granted(guest, exclusive("a"));
      world.format("a");
      FakeHost next = first.next();
      next.resumeFrom(first);
      world.pass(3);
      assertThat(next.processes.find(10)).isEmpty();
      assertThat(next.heard).anyMatch(message -> message.contains("LS:a is not ours any more"));
    });
  }

  /** Whoever adopts it has it when he is told so; until then nobody may release it. */
  @Test
  void anOrphanStaysOneUntilItsNewHolderIsTold() throws Exception {
    World.run(world -> {
      int orphans = 0;
      int held = 0;
      for (int notes = 0; notes < 4; notes++) {
        world.format("a");
        FakeHost first = world.host(1);
        HolderId gone = first.holder(10);
        first.granted(gone, exclusive("a").asPersistent());
        first.engine.unregister(gone);
        HolderId client = first.holder(11);
        first.notes.killedAfter(notes);
        first.granted(client, AcquireOptions.DEFAULT.with(Choice.ORPHAN), exclusive("a"));
        FakeHost next = first.next();
        next.resumeFrom(first);
        world.pass(3);
        if (next.state("a").equals(Optional.of(ResourceState.ORPHAN))) {
          orphans++;
        } else {
          assertThat(next.holds(client)).containsExactly("a");
          held++;
        }
        world.assertOwner("a", next);
      }
      assertThat(orphans).isPositive();
      assertThat(held).isPositive();
    });
  }

  @Test
  void anOrphanOfALostLockspaceStaysUntilItIsReleased() throws Exception {
    World.run(world -> {
      world.format("a");
      FakeHost first = world.host(1);
      HolderId gone = first.holder(10);
      first.granted(gone, exclusive("a").asPersistent());
      first.engine.unregister(gone);
      FakeHost next = first.next();
      next.lockspace.kill();
      next.resumeFrom(first);
      world.pass(3);
      assertThat(next.supervision().hasOrphans(next.lockspace)).isTrue();
      assertThat(next.supervision().inUse(next.lockspace)).as("without the flag").isFalse();
      assertThat(next.engine.releaseOrphans(next.lockspace.name(), Optional.empty())).isOne();
      world.pass(1);
      next.assertClean();
    });
  }

  @Test
  void anOrphanThatIsGoneIsNotInTheWay() throws Exception {
    World.run(world -> {
      world.format("a");
      FakeHost first = world.host(1);
      HolderId gone = first.holder(10);
      first.granted(gone, exclusive("a").asPersistent());
      first.engine.unregister(gone);
      world.format("a");
      FakeHost next = first.next();
      next.resumeFrom(first);
      world.pass(3);
      next.granted(next.holder(11), exclusive("a"));
    });
  }

  @Test
  void withoutARecordNothingIsAcquired() throws Exception {
    World.run(world -> {
      world.format("a");
      FakeHost host = world.host(1);
      HolderId guest = host.holder(10);
      host.notes.full(true);
      int before = world.storage.log().size();
      host.refused(guest, ErrorCode.EIO, exclusive("a"));
      assertThat(world.storage.log()).hasSize(before);
      host.notes.full(false);
      host.granted(guest, exclusive("a"));
      FakeHost next = host.next();
      next.resumeFrom(host);
      assertThat(next.holds(guest)).containsExactly("a");
    });
  }

  /** It may run and use the lease, whatever the notes say. */
  @Test
  void whoeverAskedForALeaseThatIsOnTheDiskKeepsItUntilHeEnds() throws Exception {
    World.run(world -> {
      world.format("a", "b");
      FakeHost first = world.host(1);
      HolderId guest = first.holder(10);
      first.granted(guest, exclusive("a"));
      first.notes.killedAfter(1);
      first.granted(guest, exclusive("b"));
      FakeHost next = first.next();
      next.resumeFrom(first);
      world.pass(3);
      assertThat(next.holds(guest)).containsExactly("a", "b");
      world.assertOwner("b", next);
      next.processes.find(10).orElseThrow().signal(9);
      world.pass(3);
      world.assertFree("a", "b");
      next.assertClean();
    });
  }

  @Test
  void aBallotThatWasWonBesideALiveSharerIsNoLease() throws Exception {
    World.run(world -> {
      world.format("a");
      FakeHost first = world.host(1);
      FakeHost other = world.host(2);
      other.granted(other.holder(20), shared("a"));
      HolderId guest = first.holder(10);
      Runnable rewind = killWhen(world, first, () -> world.leader("a").ownerId() == 1);
      first.refused(guest, ErrorCode.EAGAIN, exclusive("a"));
      rewind.run();
      world.assertOwner("a", first);
      FakeHost next = first.next();
      next.resumeFrom(first);
      world.pass(3);
      assertThat(next.holds(guest)).isEmpty();
      world.assertFree("a");
    });
  }

  @Test
  void aHandoverShareThatWasNotCheckedIsRetracted() throws Exception {
    World.run(world -> {
      world.format("a");
      FakeHost first = world.host(1);
      FakeHost other = world.host(2);
      other.granted(other.holder(20), shared("a"));
      HolderId guest = first.holder(10);
      Runnable rewind = killWhen(world, first, () -> world.sector("a", 1).mode().isShared());
      first.granted(guest, AcquireOptions.DEFAULT.with(Choice.HANDOVER), shared("a"));
      rewind.run();
      assertThat(world.sector("a", 1).mode().isShared()).isTrue();
      FakeHost next = first.next();
      next.resumeFrom(first);
      world.pass(3);
      assertThat(next.holds(guest)).isEmpty();
      assertThat(world.sector("a", 1).mode().isShared()).isFalse();
    });
  }

  /**
   * Ends a host's journal before the first transfer at which a condition holds.
   *
   * @return an action that puts lease "a" back to what it was at that moment
   */
  private static Runnable killWhen(World world, FakeHost host, BooleanSupplier condition) {
    byte[] lease = world.storage.content(World.path("a"));
    byte[] left = new byte[lease.length];
    world.storage.before(
        _ -> condition.getAsBoolean(),
        () -> {
          host.notes.killedAfter(0);
          System.arraycopy(lease, 0, left, 0, lease.length);
        });
    return () -> System.arraycopy(left, 0, lease, 0, lease.length);
  }

  /** The journal had no room for that. */
  @Test
  void whoeverHadGivenOneOfTwoLeasesBackLivesOnWithTheOther() throws Exception {
    for (HoldMode mode : HoldMode.values()) {
      for (boolean taken : List.of(false, mode == HoldMode.EXCLUSIVE)) {
        World.run(world -> {
          world.format("a", "b");
          FakeHost first = world.host(1);
          HolderId guest = first.holder(10);
          first.granted(guest, exclusive("a"), LeaseRequest.of(World.at("b"), mode));
          first.notes.killedAfter(0);
          first.release(guest, "b");
          FakeHost other = world.host(2);
          if (taken) {
            other.granted(other.holder(20), exclusive("b"));
          }
          FakeHost next = first.next();
          next.resumeFrom(first);
          world.pass(3);
          assertThat(next.processes.find(10)).isPresent();
          assertThat(next.holds(guest)).containsExactly("a");
          assertThat(next.state("b")).isEmpty();
          if (taken) {
            world.assertOwner("b", other);
          }
        });
      }
    }
  }

  /**
   * A machine that stood still for long: its mark is on the disk, and another host has the disk.
   */
  @Test
  void aSharedLeaseThatAnotherHostHasTakenForItselfCostsItsHolder() throws Exception {
    World.run(world -> {
      world.format("a");
      FakeHost first = world.host(1);
      first.granted(first.holder(10), shared("a"));
      first.die();
      world.pass(200);
      FakeHost other = world.host(2);
      world.pass(200);
      other.granted(other.holder(20), exclusive("a"));
      world.deltas.put(1L, new FakeDelta(world, 1, "kvm1", 1));
      FakeHost next = first.next();
      next.resumeFrom(first);
      world.pass(15);
      assertThat(next.processes.find(10)).isEmpty();
      world.pass(3);
      next.assertClean();
      assertThat(world.sector("a", 1).mode().isShared()).isFalse();
      world.assertOwner("a", other);
    });
  }

  /** It looks like an owner for a moment, and finds out that the lease is shared. */
  @Test
  void whoeverOnlyTriesToHaveASharedLeaseAloneCostsNobody() throws Exception {
    World.run(world -> {
      world.format("a");
      FakeHost first = world.host(1);
      HolderId guest = first.holder(10);
      first.granted(guest, shared("a"));
      FakeHost next = first.next();
      FakeHost other = world.host(2);
      HolderId rival = other.holder(20);
      world.storage.latency(Duration.ofMillis(300));
      world.time.start("rival", () -> other.refused(rival, ErrorCode.EAGAIN, exclusive("a")));
      while (world.leader("a").isFree()) {
        world.passMillis(10);
      }
      next.resumeFrom(first);
      world.pass(15);
      assertThat(next.holds(guest)).containsExactly("a");
      next.granted(next.holder(11), shared("a"));
    });
  }
}

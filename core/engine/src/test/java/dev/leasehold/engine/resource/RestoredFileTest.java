// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.engine.resource;

import static dev.leasehold.engine.resource.FakeHost.created;
import static dev.leasehold.engine.resource.FakeHost.exclusive;
import static dev.leasehold.engine.resource.FakeHost.shared;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.leasehold.engine.holder.HolderId;
import dev.leasehold.ondisk.ErrorCode;
import dev.leasehold.ondisk.LeaseException;
import java.util.Optional;
import org.junit.jupiter.api.Test;

/** The file of a held lease is removed or replaced, and its holder puts the lease back. */
class RestoredFileTest {
  private static final ResourceId LEASE = World.id("a");

  private interface Story {
    void run(World world, FakeHost host, HolderId holder) throws Exception;
  }

  /** Tells what happens after the file was removed of a lease that kvm1 holds in version 2. */
  private static void afterRemoval(LeaseRequest request, Story story) throws Exception {
    World.run(world -> {
      world.format("a");
      FakeHost host = world.host(1);
      HolderId holder = host.holder(10);
      host.granted(holder, request);
      host.release(holder, "a");
      host.granted(holder, request);
      world.pass(1);
      assertThat(host.engine.hasLostFile(LEASE)).isFalse();
      assertThat(restore(host)).isFalse();

      world.storage.remove(World.path("a"));
      assertThat(host.engine.hasLostFile(LEASE)).isTrue();
      story.run(world, host, holder);
    });
  }

  private static boolean restore(FakeHost host) throws LeaseException {
    return host.engine.restoreFile(LEASE, CreatePolicy.DEFAULT);
  }

  private static void isHeldUntilItsRelease(World world, FakeHost host, HolderId holder)
      throws LeaseException {
    FakeHost rival = world.host(2);
    HolderId newcomer = rival.holder(20);
    world.pass(1);
    assertThat(host.engine.hasLostFile(LEASE)).isFalse();
    assertThat(rival.acquire(newcomer, created("a"))).isInstanceOf(AcquireResult.Refused.class);

    host.release(holder, "a");
    world.pass(1);
    host.assertClean();
    assertThat(world.storage.openStores()).isZero();
    rival.granted(newcomer, created("a"));
  }

  @Test
  void anExclusiveLeaseComesBackHeldAndInItsVersion() throws Exception {
    afterRemoval(
        exclusive("a"),
        (world, host, holder) -> {
          assertThat(restore(host)).isTrue();
          world.assertOwner("a", host);
          assertThat(world.leader("a").lver()).isEqualTo(2);
          isHeldUntilItsRelease(world, host, holder);
        });
  }

  @Test
  void aSharedLeaseComesBackShared() throws Exception {
    afterRemoval(
        shared("a"),
        (world, host, holder) -> {
          assertThat(restore(host)).isTrue();
          FakeHost third = world.host(3);
          HolderId reader = third.holder(30);
          third.granted(reader, shared("a"));
          third.release(reader, "a");
          isHeldUntilItsRelease(world, host, holder);
        });
  }

  @Test
  void aFreeLeaseInItsPlaceIsAcquired() throws Exception {
    afterRemoval(
        exclusive("a"),
        (world, host, holder) -> {
          world.format("a");
          assertThat(restore(host)).isTrue();
          isHeldUntilItsRelease(world, host, holder);
        });
  }

  @Test
  void aHeldLeaseInItsPlaceIsLeftToItsHolder() throws Exception {
    afterRemoval(
        exclusive("a"),
        (world, host, holder) -> {
          FakeHost rival = world.host(2);
          rival.granted(rival.holder(20), created("a"));
          assertThatThrownBy(() -> restore(host))
              .isInstanceOfSatisfying(
                  LeaseException.class, e -> assertThat(e.code().isInUse()).isTrue());
          assertThat(host.holds(holder)).hasSize(1);
          assertThat(host.engine.hasLostFile(LEASE)).isTrue();

          host.release(holder, "a");
          world.assertOwner("a", rival);
        });
  }

  @Test
  void aReleasedLeaseIsNotPutBack() throws Exception {
    afterRemoval(
        exclusive("a"),
        (world, host, holder) -> {
          host.release(holder, "a");
          assertThat(restore(host)).isFalse();
          assertThat(world.storage.exists(World.path("a"))).isFalse();
        });
  }

  @Test
  void theGuardPreventsOnlyTheCreationOfALease() throws Exception {
    World.run(world -> {
      FakeHost host = world.host(1);
      HolderId holder = host.holder(10);
      host.engine.guardCreation(
          lease -> Optional.of("web holds it").filter(_ -> lease.equals(LEASE)));
      host.refused(holder, ErrorCode.EPERM, created("a"));
      assertThat(world.storage.exists(World.path("a"))).isFalse();

      world.format("a");
      host.granted(holder, created("a"), created("b"));
    });
  }
}

// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.sanlock.server;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.engine.resource.DiskLocation;
import dev.leasehold.engine.resource.GrantedLease;
import dev.leasehold.engine.resource.ResourceId;
import dev.leasehold.engine.resource.ResourceLocation;
import dev.leasehold.lease.HoldMode;
import dev.leasehold.sanlock.wire.WireCommand;
import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.Test;

/** What INQUIRE answers (docs/spec/wire.md 6.2 to 6.4), and what a later daemon tells from it. */
class StateOfAHolderTest {
  private static GrantedLease lease(String name, HoldMode mode) {
    return new GrantedLease(
        0,
        ResourceLocation.of(ResourceId.of("LS", name), new DiskLocation("/lease/" + name, 0)),
        mode,
        3);
  }

  @Test
  void aCommandTookEffectOnlyIfTheLeasesChangedInItsWay() {
    GrantedLease a = lease("a", HoldMode.EXCLUSIVE);
    GrantedLease b = lease("b", HoldMode.EXCLUSIVE);
    GrantedLease sharedA = lease("a", HoldMode.SHARED);
    int acquire = WireCommand.ACQUIRE.number();
    int release = WireCommand.RELEASE.number();
    int convert = WireCommand.CONVERT.number();
    String had = memo(a, b);
    assertThat(LeaseCommands.tookEffect(acquire, had, List.of(a, b))).isTrue();
    assertThat(LeaseCommands.tookEffect(acquire, had, List.of(a))).isFalse();
    // It was lost with its lockspace while the other one was being acquired.
    assertThat(LeaseCommands.tookEffect(acquire, had, List.of())).isFalse();
    assertThat(LeaseCommands.tookEffect(acquire, had, List.of(sharedA))).isFalse();
    assertThat(LeaseCommands.tookEffect(release, had, List.of())).isTrue();
    assertThat(LeaseCommands.tookEffect(release, had, List.of(a))).isFalse();
    assertThat(LeaseCommands.tookEffect(convert, had, List.of(sharedA))).isTrue();
    assertThat(LeaseCommands.tookEffect(convert, had, List.of(a))).isFalse();
    assertThat(LeaseCommands.tookEffect(convert, had, List.of())).isFalse();
  }

  @Test
  void anAcquisitionTookEffectOnlyIfAllThatItNamesIsHeld() {
    GrantedLease one = lease("c d", HoldMode.EXCLUSIVE);
    GrantedLease two = lease("c:d", HoldMode.EXCLUSIVE);
    GrantedLease other = lease("e", HoldMode.EXCLUSIVE);
    int acquire = WireCommand.ACQUIRE.number();
    String had =
        LeaseCommands.memo(List.of(one.where().id(), two.where().id()), _ -> Optional.empty());
    assertThat(LeaseCommands.tookEffect(acquire, had, List.of(other))).isFalse();
    assertThat(LeaseCommands.tookEffect(acquire, had, List.of(one, other))).isFalse();
    assertThat(LeaseCommands.tookEffect(acquire, had, List.of(one, two, other))).isTrue();
    assertThat(LeaseCommands.tookEffect(acquire, "", List.of(other))).isFalse();
    assertThat(LeaseCommands.tookEffect(WireCommand.RELEASE.number(), "1f:EX", List.of(other)))
        .as("a memo that cannot be understood")
        .isFalse();
  }

  /** Of a command that names both. */
  private static String memo(GrantedLease held, GrantedLease notHeld) {
    return LeaseCommands.memo(
        List.of(held.where().id(), notHeld.where().id()),
        id -> Optional.of(held.mode()).filter(_ -> id.equals(held.where().id())));
  }

  @Test
  void printsWhatSanlockPrints() {
    ResourceId id = ResourceId.of("LS", "a");
    GrantedLease plain =
        new GrantedLease(
            0,
            ResourceLocation.of(id, new DiskLocation("/lease/a", 1048576)),
            HoldMode.EXCLUSIVE,
            1);
    GrantedLease odd =
        new GrantedLease(
            1,
            new ResourceLocation(
                id, List.of(DiskLocation.of("/with space:colon\\ escaped"), DiskLocation.of("/x"))),
            HoldMode.SHARED,
            7);
    assertThat(LeaseCommands.state(List.of())).isEmpty();
    assertThat(LeaseCommands.state(List.of(plain, odd)))
        .isEqualTo("LS:a:/lease/a:1048576:1 LS:a:/with\\ space\\:colon\\ escaped:0:/x:0:SH");
  }
}

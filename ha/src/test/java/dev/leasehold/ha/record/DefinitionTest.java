// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.record;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.ha.record.Definition.Local;
import java.time.Instant;
import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.Test;

class DefinitionTest {
  private static final Instant ARRIVED = SampleRecords.THEN;

  private static Local defined(int mebibytes, String devices, int secondsAfterArrival) {
    String xml =
        "<domain><memory unit='KiB'>%d</memory><vcpu>2</vcpu><devices>%s</devices></domain>";
    return new Local(
        "web",
        xml.formatted(mebibytes * 1024, devices),
        List.of(),
        ARRIVED.plusSeconds(secondsAfterArrival),
        false);
  }

  private static Definition next(Definition before, Local local, boolean marked, boolean stays) {
    return before.next(
        Optional.of(new Local(local.name(), local.xml(), local.disks(), local.written(), marked)),
        "m1",
        stays,
        ARRIVED);
  }

  @Test
  void autostartFollowsTheGuestUntilItIsDisabledWhereTheGuestRuns() {
    Local local = defined(1024, "", -100);
    Definition marked = next(Definition.UNKNOWN, local, true, false);
    Definition migrated = next(marked, local, false, false);
    assertThat(migrated.autostart()).isTrue();
    assertThat(next(migrated, local, false, true).autostart()).isTrue();
    Definition markedThere = next(migrated, local, true, true);
    assertThat(next(markedThere, local, false, true).autostart()).isFalse();
  }

  /** {@code virsh migrate --undefinesource} removes the mark while the source still has QEMU. */
  @Test
  void aMarkThatGoesWithItsDefinitionDisablesNothing() {
    Definition marked = next(Definition.UNKNOWN, defined(1024, "", -100), true, false);
    assertThat(marked.next(Optional.empty(), "m1", true, ARRIVED).autostart()).isTrue();
  }

  @Test
  void aDefinitionIsOlderOnlyIfItLacksAnEdit() {
    Local standby = defined(512, "", -200);
    Definition first = next(Definition.UNKNOWN, defined(1024, "", -100), false, false);
    Local laterStandby = defined(512, "", -50);
    assertThat(first.isOlder(standby)).isTrue();
    assertThat(first.isOlder(laterStandby)).isFalse();
    assertThat(next(first, laterStandby, false, false).isOlder(defined(1024, "", -100))).isFalse();

    Local grown = defined(4096, "<disk device='disk'><target dev='vdb'/></disk>", 50);
    Definition edited = next(first, grown, false, true);
    assertThat(edited.isOlder(standby)).isTrue();
    assertThat(edited.isOlder(defined(512, "", 60))).isFalse();
    assertThat(edited.hardware().differenceFrom(standby.hardware()))
        .contains("has 4096 MiB of memory, disk vdb, and no longer has 512 MiB of memory");
    // A migration without --persistent leaves the older definition of its destination as it is.
    assertThat(next(edited, standby, false, false).with(edited.leftovers())).isEqualTo(edited);
  }

  @Test
  void aCdOrADescriptionIsNoHardware() {
    String cd = "<disk device='cdrom'><target dev='sda'/></disk>";
    assertThat(defined(1024, cd, 0).hardware()).isEqualTo(defined(1024, "", 0).hardware());
  }
}

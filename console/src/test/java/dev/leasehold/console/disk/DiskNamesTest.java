// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.console.disk;

import static org.assertj.core.api.Assertions.assertThat;

import java.nio.file.Path;
import java.util.Optional;
import org.junit.jupiter.api.Test;

/** By which names two hosts could mean two disks. */
class DiskNamesTest {
  private static final String ID = "3600508b400105e210000900000490000";

  private static boolean isHostSpecific(String device, String multipathId) {
    return DiskNames.isHostSpecific(
        Path.of(device), Optional.of(multipathId).filter(id -> !id.isEmpty()));
  }

  @Test
  void namesThatEachHostGivesItself() {
    assertThat(isHostSpecific("/dev/mapper/mpatha", ID)).isTrue();
    assertThat(isHostSpecific("/dev/mapper/mpatha-part1", ID)).isTrue();
    assertThat(isHostSpecific("/dev/mapper/" + ID, ID)).isFalse();
    assertThat(isHostSpecific("/dev/mapper/" + ID + "-part1", ID)).isFalse();
    assertThat(isHostSpecific("/dev/disk/by-id/dm-uuid-mpath-" + ID, ID)).isFalse();
    assertThat(isHostSpecific("/dev/mapper/vg-disk", "")).isFalse();
    assertThat(isHostSpecific("/dev/vg/disk", "")).isFalse();
    assertThat(isHostSpecific("/dev/disk/by-path/pci-0000:00:17.0-ata-2", "")).isTrue();
  }
}

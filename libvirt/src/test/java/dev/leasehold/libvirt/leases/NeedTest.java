// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.leases;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.engine.resource.DiskLocation;
import dev.leasehold.engine.resource.ResourceId;
import dev.leasehold.engine.resource.ResourceLocation;
import dev.leasehold.lease.HoldMode;
import java.util.Optional;
import org.junit.jupiter.api.Test;

class NeedTest {
  private static Need need(String disk, HoldMode mode) {
    ResourceLocation lease =
        ResourceLocation.of(ResourceId.of("LS", "a"), DiskLocation.of("/leases/a"));
    return new Need(lease, mode, Optional.empty(), Optional.of(disk));
  }

  /** With {@code lease_identity}, two paths of one file have a lease in common. */
  @Test
  void aLeaseIsExclusiveIfOneOfItsDisksNeedsThat() {
    Need written = need("/srv/a", HoldMode.EXCLUSIVE);
    Need read = need("/srv/link-to-a", HoldMode.SHARED);

    assertThat(written.stronger(read)).isEqualTo(written);
    assertThat(read.stronger(written)).isEqualTo(written);
    assertThat(read.stronger(read)).isEqualTo(read);
  }
}
